"""Runs a transaction's function until an attempt commits."""
from collections.abc import Awaitable, Callable

from kvd import errors
from kvd._core.arguments import Duration
from kvd._core.connection.session import Session
from kvd._core.io import T
from kvd._core.kv.locked_reads import LockedReads
from kvd._core.kv.messages import batch_item, condition_error
from kvd._core.kv.snapshot import Snapshot
from kvd._core.kv.transaction import Transaction
from kvd._core.protocol import v1
from kvd.model import Condition, Operation

PAUSE_SECONDS_MAX = 0.1
PAUSE_SECONDS_RESERVED = 0.01
STARVING_ATTEMPTS, STARVING_SECONDS = 5, 0.2
RESERVATION_MS_MAX = 1000
LED_CONDITIONS_MAX = 32


def _lead_with_blind_update(operations: list[Operation]) -> list[Operation]:
    """A key that is updated without being read is probably contended. As the first key of a write
    it needs no lock, so concurrent commits share a sync."""
    key = next((one.key for one in operations if one.kind in ("increment", "append")), None)
    return sorted(operations, key=lambda one: one.key != key or one.kind == "put_ordered")


def _counter_lead(operations: list[Operation], reads: list[Condition]) -> list[Condition]:
    """Conditions precede operations, so in a transaction with reads a condition that always holds
    must name the counter first."""
    key = next((one.key for one in operations if one.kind == "increment"), None)
    if key is None or not 0 < len(reads) <= LED_CONDITIONS_MAX or reads[0].key == key:
        return []
    return [Condition.unchanged(key, key + b"\0", 2**64 - 2)]


class Committer:
    """Commits attempts, and remembers the cause of the last conflict."""

    def __init__(self, session: Session) -> None:
        self._session, self._may_lock_prefixes = session, True
        self.locked, self.turn_key, self.conflict = LockedReads(), b"", ""
        self._first_snapshot, self._first_commit = 0, True
        self.reservation = v1.Reservation()

    def reserve(self, attempt_seconds: float) -> None:
        """Later commits that fail delay other writes to the keys that they have read."""
        if not self.reservation.id:
            # Many transactions can have the same snapshot.
            self.reservation.id = self._first_snapshot + self._session.io.random() % 4093
        self.reservation.duration_ms = min(50 + int(3000 * attempt_seconds), RESERVATION_MS_MAX)

    async def commit(self, txn: Transaction, operations: list[Operation]) -> int | None:
        """Returns the commit timestamp, or None after a conflict."""
        snapshot, locked = txn._snapshot, self.locked
        self.locked, self.turn_key = LockedReads(), b""
        reads, added = snapshot.conditions(), []
        read_only = not operations and not txn._required
        if read_only:
            if snapshot.was_current() or locked.cover(reads):
                return snapshot.timestamp
            added = locked.widen(reads, snapshot.requested_ranges, self._may_lock_prefixes)
        # After a conflict, a key that was read is the contended one.
        lead = _counter_lead(operations, reads) if self._first_commit else []
        self._first_commit, reads = False, lead + reads
        conditions = reads + added + txn._required
        if not conditions:
            operations = _lead_with_blind_update(operations)
        item, key = batch_item(conditions, operations)
        self._first_snapshot = self._first_snapshot or snapshot.timestamp
        if operations and self.reservation.id:
            item.batch.reservation.CopyFrom(self.reservation)
        try:
            response = await self._session.execute(item, key, snapshot.remaining(),
                                                   snapshot.history)
        except errors.Error as error:
            self.conflict = str(error)
            # A prefix may exceed the user's permissions.
            if added and self._may_lock_prefixes:
                self._may_lock_prefixes = False
            elif not operations and isinstance(error, errors.OutcomeUnknown):
                raise errors.Timeout("the transaction's reads were not validated") from error
            elif lead and isinstance(error, (errors.InvalidArgument, errors.FailedPrecondition)):
                pass  # the first release refuses conditions on ranges
            elif not isinstance(error, errors.Aborted):
                raise
            return None
        if response.conditions_held:
            txn._buffer.complete_ordered_keys(item.key for item in response.items if item.key)
            return int(response.version or response.header.token)
        if response.failed_condition >= len(reads + added):
            raise condition_error(conditions, response)
        failed = conditions[response.failed_condition]
        self.conflict = f"another client has changed the key or range at {failed.key!r}"
        if read_only:
            self.locked = LockedReads(conditions, response.header.token)
        elif failed.test != "unchanged":
            self.turn_key = failed.key
        return None


async def transact(session: Session, function: Callable[[Transaction], Awaitable[T]],
                   timeout: Duration | None = None) -> T:
    io, committer = session.io, Committer(session)
    began, attempt, history = io.now(), 0, session.history
    deadline = began + session.timeout(timeout)
    while True:
        attempt, attempt_began = attempt + 1, io.now()
        if history is not session.history:
            history, committer = session.history, Committer(session)
        snapshot = Snapshot(session, began, deadline, committer.locked.timestamp,
                            committer.turn_key)
        txn = Transaction(snapshot)
        try:
            result = await function(txn)
            operations = await txn._operations()
        except errors.Error as error:
            if error is not snapshot.failure or history is session.history:
                raise
        finally:
            txn._open = False
        # The reads may include writes that the new primary lacks.
        if history is not session.history:
            continue
        # The function may have caught the error of a read.
        if snapshot.failure:
            raise snapshot.failure
        timestamp = await committer.commit(txn, operations)
        if timestamp is not None:
            for callback in txn._on_commit:
                callback(timestamp)
            return result
        longest = 0 if snapshot.in_turn else min(PAUSE_SECONDS_MAX, 2 ** min(attempt, 10) / 1000)
        if committer.reservation.id:
            longest = min(longest, PAUSE_SECONDS_RESERVED)
        if attempt >= STARVING_ATTEMPTS and io.now() - began >= STARVING_SECONDS:
            committer.reserve(io.now() - attempt_began)
        if longest >= snapshot.remaining():
            raise errors.Timeout(f"not committed after {attempt} attempts: {committer.conflict}")
        await io.sleep(longest * io.random() / 2**64)
