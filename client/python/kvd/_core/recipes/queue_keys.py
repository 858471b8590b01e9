"""The keys of one queue, and the transactional steps that move an item between them."""
from __future__ import annotations

import re
from dataclasses import dataclass

from kvd._core.arguments import millis
from kvd._core.connection.session import Session
from kvd._core.crc32c import crc32c
from kvd._core.kv.transaction import Transaction
from kvd._core.recipes.entries import NUMBER_MAX, numbered, parse_counter
from kvd._core.recipes.queue_counter import initial_count
from kvd.errors import InvalidArgument, LimitExceeded
from kvd.job import VALUE_BYTES_MAX
from kvd.model import Entry

ATTEMPTS_BYTES_MAX = 21
TAKEN_MARK, DELAYED_MARK = b"!", b"@"


def item_id(origin: bytes, value: bytes) -> str:
    return f"{origin.decode(errors='replace')}-{crc32c(value):08x}"


@dataclass(frozen=True)
class Item:
    """The state of an item, in the terms of docs/internals/queues.md."""

    position: bytes
    origin: bytes
    value: bytes
    attempts: int
    claimed: bool
    abandoned: bool


@dataclass(frozen=True)
class Retries:
    dead_letter: QueueKeys
    max_attempts: int | None
    delay: float

    def exhausted_by(self, attempts: int) -> bool:
        return bool(self.max_attempts and attempts >= self.max_attempts)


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
        self.attempts, self.waiters = name + b"!#", name + b"!?"
        self.origins, self._positions = name + b"!=", name + b"!>"

    def position(self, entry: Entry) -> bytes:
        return entry.key[len(self.items):]

    async def read(self, txn: Transaction, positions: list[bytes]) -> list[Item]:
        """The items that exist at these positions."""
        prefixes = self.items, self.claims, self.attempts, self.origins
        values = iter(await txn.get_many(prefix + one for one in positions for prefix in prefixes))
        items = []
        for position, value, claim, count, origin in zip(positions, values, values, values, values):
            if value is None:
                continue
            count_key, count = self.attempts + position, count or b"0"
            if position.startswith(DELAYED_MARK):
                count_key, (count, _, value) = self.items + position, value.partition(b":")
            attempts = parse_counter(count_key, count.removesuffix(TAKEN_MARK))
            items.append(Item(position, origin or position, value, attempts, claim is not None,
                              abandoned=claim is None and count.endswith(TAKEN_MARK)))
        return items

    async def add(self, txn: Transaction, value: bytes, attempts: int = 0,
                  delay: float = 0) -> bytes:
        """Returns the position."""
        # An item without room for its attempts would block the queue, so it is retried at once.
        if delay and (not attempts or len(value) <= VALUE_BYTES_MAX - ATTEMPTS_BYTES_MAX):
            due = int(self._session.io.wall_time() * 1e6) + millis(delay, "delay") * 1000
            due = await _put_at_free_number(txn, self.delayed, due, b"%d:%b" % (attempts, value))
            return numbered(DELAYED_MARK, due)
        stored = await txn.get(self.counter)
        last = (await initial_count(self._session, self.counter) if stored is None
                else parse_counter(self.counter, stored))
        number = await _put_at_free_number(txn, self.items, last + 1, value)
        txn.put(self.counter, b"%d" % number)
        if attempts:
            txn.put(numbered(self.attempts, number), b"%d" % attempts)
        return numbered(b"", number)

    def remove(self, txn: Transaction, item: Item) -> None:
        txn.delete(self.items + item.position)
        if not item.position.startswith(DELAYED_MARK):
            txn.delete(self.claims + item.position)
            txn.delete(self.attempts + item.position)
        if item.origin != item.position:
            txn.delete(self.origins + item.position)
            txn.delete(self._positions + item.origin)

    async def _move(self, txn: Transaction, item: Item, delay: float) -> None:
        self.remove(txn, item)
        position = await self.add(txn, item.value, item.attempts, delay)
        txn.put(self.origins + position, item.origin)
        txn.put(self._positions + item.origin, position)

    async def promote(self, position: bytes, txn: Transaction) -> None:
        """Moves a delayed item into the queue, unless another client has done so."""
        for item in await self.read(txn, [position]):
            await self._move(txn, item, 0)

    async def retry(self, txn: Transaction, item: Item, retries: Retries) -> None:
        if retries.exhausted_by(item.attempts):
            self.remove(txn, item)
            await retries.dead_letter.add(txn, item.value)
        else:
            await self._move(txn, item, retries.delay)

    async def cancel(self, txn: Transaction, id: str) -> bool:
        if not (parts := re.fullmatch(r"(@?[0-9]{16})-[0-9a-f]{8}", id)):
            raise InvalidArgument(f"{id!r:.80} is not the ID of a work item")
        origin = parts[1].encode()
        moved_to = await txn.get(self._positions + origin)
        items = await self.read(txn, [moved_to or origin])
        if moved_to and not items:
            # A client up to 0.3.0 has removed the item without these keys, or an undo has moved
            # it back.
            txn.delete(self.origins + moved_to)
            txn.delete(self._positions + origin)
            items = await self.read(txn, [origin])
        if not items or items[0].claimed or item_id(items[0].origin, items[0].value) != id:
            return False
        self.remove(txn, items[0])
        return True
