"""The keys of one queue, and the transactional steps that move an item between them."""
from kvd._core.arguments import millis
from kvd._core.connection.session import Session
from kvd._core.kv.transaction import Transaction
from kvd._core.recipes.entries import NUMBER_MAX, numbered, parse_counter
from kvd._core.recipes.queue_counter import initial_count
from kvd.errors import LimitExceeded

TAKEN_MARK = b"!"


async def _put_at_free_number(txn: Transaction, prefix: bytes, number: int, value: bytes) -> int:
    step = 1
    while await txn.get(numbered(prefix, number)) is not None:
        # Keys that concurrent tasks of this transaction have taken must not widen the search.
        if numbered(prefix, number) in txn._buffer.writes:
            number += 1
        else:
            number, step = number + step, step * 2
    if number > NUMBER_MAX:
        raise LimitExceeded(f"a work item has the number {number}, the limit is {NUMBER_MAX}")
    txn.put(numbered(prefix, number), value)
    return number


class QueueKeys:
    def __init__(self, session: Session, name: bytes) -> None:
        self._session, self.name, self.counter = session, name, name + b"#"
        self.items, self.claims, self.delayed = name + b"/", name + b"!", name + b"/@"

    def of(self, number: int) -> list[bytes]:
        """The keys of an item, of its claim and of its attempt count."""
        return [numbered(prefix, number) for prefix in (self.items, self.claims, self.name + b"!#")]

    async def add(self, txn: Transaction, value: bytes, attempts: int = 0,
                  delay: float = 0) -> None:
        if delay:
            due = int(self._session.io.wall_time() * 1e6) + millis(delay, "delay") * 1000
            await _put_at_free_number(txn, self.delayed, due, b"%d:%b" % (attempts, value))
            return
        stored = await txn.get(self.counter)
        last = (await initial_count(self._session, self.counter) if stored is None
                else parse_counter(self.counter, stored))
        number = await _put_at_free_number(txn, self.items, last + 1, value)
        txn.put(self.counter, b"%d" % number)
        if attempts:
            txn.put(self.of(number)[2], b"%d" % attempts)

    def remove(self, txn: Transaction, number: int) -> None:
        for key in self.of(number):
            txn.delete(key)

    async def promote(self, key: bytes, txn: Transaction) -> None:
        """Moves a delayed item into the queue, unless another client has done so."""
        stored = await txn.get(key)
        if stored is not None:
            attempts, _, value = stored.partition(b":")
            txn.delete(key)
            await self.add(txn, value, parse_counter(key, attempts))
