"""Makes an operation on a queue or a collection a part of a transaction (TransactionPlan)."""
from collections.abc import Sequence

from kvd import errors
from kvd._core.connection.failure import ABORTED, Failure
from kvd._core.connection.session import Session
from kvd._core.kv.transaction import Transaction
from kvd._core.kv.write_buffer import SET_VALUE
from kvd._core.protocol import Message, v1
from kvd.model import Operation

Spec = tuple[bytes, bytes, int, bool]


async def execute_in(session: Session, txn: Transaction, item: Message) -> Message:
    """Returns the response, whose reads and writes now belong to the transaction. After an error,
    no write has been added."""
    txn._check_open()
    request = getattr(item, item.WhichOneof("request"))
    request.plan.SetInParent()
    reads = _OwnReads(txn)
    while True:
        response = await session.execute(item, request.name, txn._snapshot.remaining())
        plan = response.plan
        if await reads.repeat(plan.reads):
            if not plan.HasField("error"):
                for operation in [*map(_to_operation, plan.writes)]:
                    txn._write(operation)
                return response
            # After a conflict, the store plans the push at another position.
            if (failure := Failure.of(plan.error)).code != ABORTED or failure.kind != "conflict":
                raise failure.to_error()
        request.plan.CopyFrom(reads.to_plan())


def _spec(read: Message) -> Spec:
    return read.key, read.end, read.limit, read.reverse


class _OwnReads:
    """The transaction's results for the reads of one operation's plans."""

    def __init__(self, txn: Transaction) -> None:
        self._txn, self._writes = txn, txn._buffer.added
        self._rows: dict[Spec, list[tuple[bytes, bytes]]] = {}

    async def repeat(self, reads: Sequence[Message]) -> bool:
        """Returns whether the results, with all writes of the transaction so far, are the same."""
        await self._read(reads)
        # A concurrent task of the transaction may have written one of the keys meanwhile.
        while self._writes != self._txn._buffer.added:
            self._writes, self._rows = self._txn._buffer.added, {}
            await self._read(reads)
        return all(self._rows[_spec(read)] == [(row.key, row.value) for row in read.rows]
                   for read in reads)

    async def _read(self, reads: Sequence[Message]) -> None:
        unread = [read for read in reads if _spec(read) not in self._rows]
        points = [read for read in unread if not read.end]
        for read, value in zip(points, await self._txn.get_many(read.key for read in points)):
            self._rows[_spec(read)] = [] if value is None else [(read.key, value)]
        for read in unread:
            if read.end:
                self._rows[_spec(read)] = await self._txn.scan(
                    start=read.key, end=read.end, limit=read.limit or None, reverse=read.reverse)

    def to_plan(self) -> Message:
        return v1.TransactionPlan(reads=[
            {"key": start, "end": end, "limit": limit, "reverse": reverse,
             "rows": [{"key": key, "value": value} for key, value in rows]}
            for (start, end, limit, reverse), rows in self._rows.items()])


def _to_operation(write: Message) -> Operation:
    if (kind := write.WhichOneof("operation")) == "delete":
        return Operation.delete(write.key)
    if kind != "put":
        raise errors.FailedPrecondition(
            f"the store has planned a write of key {write.key!r} that needs a later client")
    put = write.put
    return Operation(SET_VALUE if put.keep_lifetime else "put", write.key, put.value,
                     ttl_ms=put.ttl_ms, lease=put.lease_id)
