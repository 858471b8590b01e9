"""A work queue with attempt counts, delays and a dead-letter queue."""
import contextlib

from kvd import errors
from kvd._core.arguments import Data, Duration, check_callback, check_count, seconds, to_bytes
from kvd._core.connection.session import Session
from kvd._core.kv.keys import Keys
from kvd._core.kv.leases import LeaseKeeper, OnLost
from kvd._core.kv.transact import read_view, transact
from kvd._core.kv.transaction import Transaction
from kvd._core.recipes.entries import count_entries, number_of, numbered, read_entries
from kvd._core.recipes.queue_consumer import Consumer, TakeOptions, read_free
from kvd._core.recipes.queue_counter import increment_counter
from kvd._core.recipes.queue_keys import QueueKeys, Retries, item_id
from kvd._core.recipes.queue_line import BATCH_MAX
from kvd._core.recipes.work import Work
from kvd.model import Condition, QueueItem, QueueLength


class Queue:
    """Items are delivered at least once, the oldest first."""

    def __init__(self, session: Session, keeper: LeaseKeeper, keys: QueueKeys,
                 retries: Retries) -> None:
        self._session, self._keeper, self._keys, self._retries = session, keeper, keys, retries

    async def push(self, value: Data, *, delay: Duration = 0) -> str:
        """Adds an item, which becomes available after `delay`. Returns its ID."""
        data, keys = to_bytes(value, "value"), Keys(self._session)
        if not seconds(delay, "delay"):
            # Unlike a transaction, this does not conflict with other producers.
            position = numbered(b"", await increment_counter(self._session, self._keys.counter))
            key = self._keys.items + position
            with contextlib.suppress(errors.ConditionFailed):
                try:
                    await keys.put(key, data, when=Condition.absent(key))
                except errors.PermissionDenied:
                    # A producer need not have the permission to read items.
                    await keys.put(key, data)
                return item_id(position, data)
        return await transact(self._session, lambda txn: self.push_in(txn, data, delay=delay))

    async def push_in(self, txn: Transaction, value: Data, *, delay: Duration = 0) -> str:
        """Adds an item when the transaction commits, and returns its ID."""
        data = to_bytes(value, "value")
        return item_id(await self._keys.add(txn, data, 0, seconds(delay, "delay")), data)

    async def take(self, *, wait: Duration | None = None, ttl: Duration = 10, owner: Data = "",
                   on_lost: OnLost | None = None) -> Work:
        """Claims the oldest item; raises WaitTimeout after `wait`. If this program dies, the item
        is retried after `ttl`."""
        return (await self.take_batch(1, wait=wait, ttl=ttl, owner=owner, on_lost=on_lost))[0]

    async def take_batch(self, count: int, *, wait: Duration | None = None, ttl: Duration = 10,
                         owner: Data = "", on_lost: OnLost | None = None) -> list[Work]:
        """As `take`, for 1 to `count` items: it waits only for the first. Each is done or retried
        separately, but they share a lease, and are lost together."""
        check_count(count, "count", BATCH_MAX)
        check_callback(on_lost, "on_lost")
        options = TakeOptions(count, self._session.io.now() + seconds(wait, "wait"), ttl,
                              to_bytes(owner, "owner"), on_lost)
        consumer = Consumer(self._session, self._keeper, self._keys, self._retries, options)
        return await consumer.take()

    async def cancel(self, id: str) -> bool:
        """Removes a ready or delayed item. Returns False if it is taken or no longer queued."""
        return await transact(self._session, lambda txn: self._keys.cancel(txn, id))

    async def length(self) -> QueueLength:
        """Counts the items at one timestamp. It scans their keys."""
        session, keys, now = self._session, self._keys, self._micros()
        view = await self._view()
        at = view._snapshot.timestamp
        claims, _ = await read_entries(session, keys.claims, keys_only=True, at=at)
        items, taken = await count_entries(session, keys.items, at,
                                           set(map(number_of, claims)).__contains__)
        delayed, due = await count_entries(session, keys.delayed, at, lambda time: time <= now)
        return QueueLength(items - taken + due, taken, delayed - due)

    async def peek(self, count: int = 1) -> list[QueueItem]:
        """Up to `count` of the first ready items, without taking them."""
        check_count(count, "count", BATCH_MAX)
        view = await self._view()
        at = view._snapshot.timestamp
        free, _ = await read_free(self._session, self._keys, count, at)
        due, _ = await read_entries(self._session, self._keys.delayed, last=self._micros(),
                                    limit=count, keys_only=True, at=at)
        return await self._read(view, [self._keys.position(one) for one in (free + due)[:count]])

    async def _read(self, view: Transaction, positions: list[bytes]) -> list[QueueItem]:
        try:
            items = await self._keys.read(view, positions)
        except errors.InvalidArgument:
            # The values exceed the size of one response.
            if not (half := len(positions) // 2):
                raise
            first = await self._read(view, positions[:half])
            return first + await self._read(view, positions[half:])
        return [QueueItem(item_id(item.origin, item.value), item.value) for item in items]

    async def _view(self) -> Transaction:
        return await read_view(self._session, self._keys.claims, self._keys.items)

    def _micros(self) -> int:
        return int(self._session.io.wall_time() * 1e6)
