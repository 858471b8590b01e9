"""A work queue with attempt counts, delays and a dead-letter queue."""
from __future__ import annotations

import contextlib
import math
from functools import partial

from kvd import errors
from kvd._core.arguments import Data, Duration, seconds, to_bytes
from kvd._core.connection.session import Session
from kvd._core.kv.keys import Keys
from kvd._core.kv.leases import CLEANUP_SECONDS, Lease, LeaseKeeper, OnLost
from kvd._core.kv.transact import transact
from kvd._core.kv.transaction import Transaction
from kvd._core.recipes.entries import (
    await_change, number_of, numbered, parse_counter, read_entries)
from kvd._core.recipes.queue_counter import increment_counter
from kvd._core.recipes.queue_keys import TAKEN_MARK, QueueKeys
from kvd.model import Condition, Entry

LOOKAHEAD = 8


class Work:
    """A taken item. As a context manager, it is done on exit, or retried after an exception or
    after a `done_in` that has not committed."""

    def __init__(self, queue: Queue, item: Entry, attempt: int, claim: Condition,
                 lease: Lease) -> None:
        self._queue, self._item, self._lease, self._settled = queue, item, lease, False
        self._joined_transaction = False
        self.value, self.attempt = item.value, attempt
        self.still_held = lease._depends_on = claim
        self.number: int = claim.operand

    @property
    def held(self) -> bool:
        return not self._settled and self._lease.alive

    def done_in(self, txn: Transaction) -> None:
        """Removes the item when the transaction commits. It commits only while the item is held."""
        self._lease._depends_on, self._joined_transaction = None, True
        txn.require(self.still_held)
        self._queue._keys.remove(txn, number_of(self._item))
        txn.on_commit(self._note_settled)

    def _note_settled(self, _: int) -> None:
        self._settled = True
        self._queue._keeper.forget(self._lease)

    async def done(self) -> None:
        """Removes the item. Raises LeaseLost if another worker may have taken it."""
        await self._settle(None)

    async def retry(self, delay: Duration | None = None) -> None:
        """Moves the item to the end of the queue after `delay`, or to the dead-letter queue."""
        await self._settle(self._queue._retry_delay if delay is None else seconds(delay, "delay"))

    async def _settle(self, retry_delay: float | None) -> None:
        async def settle(txn: Transaction) -> None:
            self.done_in(txn)
            if retry_delay is not None:
                await self._queue._requeue(txn, self._item, self.attempt, retry_delay)

        if self._settled:
            raise RuntimeError("the work item has already been completed or retried")
        try:
            await transact(self._queue._session, settle)
        except errors.ConditionFailed:
            raise errors.LeaseLost(f"the claim of {self._item.key!r} has expired or was deleted: "
                                   "another worker may have taken the item") from None
        finally:
            await self._queue._keeper.abandon(self._lease)

    async def _unclaim(self, txn: Transaction) -> None:
        """An item that the caller never received keeps its position and its attempt count."""
        _, claim_key, count_key = self._queue._keys.of(number_of(self._item))
        self._lease._depends_on = None
        txn.require(self.still_held)
        txn.delete(claim_key)
        txn.put(count_key, b"%d" % (self.attempt - 1))

    async def __aenter__(self) -> Work:
        return self

    async def __aexit__(self, kind: object, *exception: object) -> None:
        if self._settled:
            await self._queue._keeper.abandon(self._lease)
        elif kind is None and not self._joined_transaction:
            await self.done()
        else:
            # If this fails, the next worker finds the item without a claim and retries it.
            with contextlib.suppress(errors.Error):
                await self.retry()

    def __del__(self) -> None:
        self._queue._keeper.forget(self._lease)


class Queue:
    """Items are delivered at least once, the oldest first."""

    def __init__(self, session: Session, keeper: LeaseKeeper, name: bytes, dead_letter: bytes,
                 max_attempts: int | None, retry_delay: float) -> None:
        self._session, self._keeper = session, keeper
        self._keys, self._dead = QueueKeys(session, name), QueueKeys(session, dead_letter)
        self._max_attempts, self._retry_delay = max_attempts or math.inf, retry_delay

    async def push(self, value: Data, *, delay: Duration = 0) -> None:
        """Adds an item, which becomes available after `delay`."""
        data, keys = to_bytes(value, "value"), Keys(self._session)
        if not seconds(delay, "delay"):
            # Unlike a transaction, this does not conflict with other producers.
            number = await increment_counter(self._session, self._keys.counter)
            key = numbered(self._keys.items, number)
            with contextlib.suppress(errors.ConditionFailed):
                try:
                    await keys.put(key, data, when=Condition.absent(key))
                except errors.PermissionDenied:
                    # A producer need not have the permission to read items.
                    await keys.put(key, data)
                return
        await transact(self._session, lambda txn: self.push_in(txn, data, delay=delay))

    async def push_in(self, txn: Transaction, value: Data, *, delay: Duration = 0) -> None:
        """Adds an item when the transaction commits."""
        await self._keys.add(txn, to_bytes(value, "value"), 0, seconds(delay, "delay"))

    async def take(self, *, wait: Duration | None = None, ttl: Duration = 10, owner: Data = "",
                   on_lost: OnLost | None = None) -> Work:
        """Claims the oldest item; raises WaitTimeout after `wait`. If this program dies, the item
        is retried after `ttl`."""
        until, name = self._session.io.now() + seconds(wait, "wait"), to_bytes(owner, "owner")
        while True:
            items = await self._await_unclaimed(until)
            lease = await self._keeper.grant(ttl, on_lost)
            claimed: list[Work] = []
            try:
                for item in items:
                    claim = partial(self._claim, item, lease, name, claimed)
                    await self._session.io.shield(transact(self._session, claim), CLEANUP_SECONDS)
                    if claimed:
                        return claimed[0]
            except errors.NotFound:
                pass  # the lease has expired
            except BaseException:
                if claimed:
                    with contextlib.suppress(errors.Error):
                        await transact(self._session, claimed.pop()._unclaim, CLEANUP_SECONDS)
                raise
            finally:
                if not claimed:
                    await self._keeper.abandon(lease)

    async def _await_unclaimed(self, until: float) -> list[Entry]:
        session, keys = self._session, self._keys
        while True:
            claims, timestamp = await read_entries(session, keys.claims, keys_only=True)
            next_due = await self._promote_due()
            items, _ = await read_entries(session, keys.items, limit=len(claims) + LOOKAHEAD)
            taken = set(map(number_of, claims))
            if unclaimed := [item for item in items if number_of(item) not in taken]:
                return unclaimed
            if session.io.now() >= until:
                raise errors.WaitTimeout(f"queue {keys.name!r} has no unclaimed work")
            await await_change(session, [keys.claims, keys.items, keys.delayed], timestamp,
                               min(until, next_due))

    async def _promote_due(self) -> float:
        """Returns the time at which the next delayed item is due."""
        session, io = self._session, self._session.io
        delayed, _ = await read_entries(session, self._keys.delayed, limit=LOOKAHEAD,
                                        keys_only=True)
        for entry in delayed:
            if (remaining := number_of(entry) / 1e6 - io.wall_time()) > 0:
                return io.now() + remaining
            await transact(session, partial(self._keys.promote, entry.key))
        return math.inf

    async def _claim(self, item: Entry, lease: Lease, owner: bytes, claimed: list[Work],
                     txn: Transaction) -> None:
        _, claim_key, count_key = keys = self._keys.of(number_of(item))
        value, claim, count = await txn.get_many(keys)
        if claim is not None or value != item.value:
            return
        attempts = parse_counter(count_key, count and count.removesuffix(TAKEN_MARK))
        if count and count.endswith(TAKEN_MARK):
            # It was taken and has no claim: that attempt has failed.
            return await self._requeue(txn, item, attempts, self._retry_delay)
        txn.put(count_key, b"%d%b" % (attempts + 1, TAKEN_MARK))
        txn.put(claim_key, owner, lease=lease)
        txn.on_commit(lambda version: claimed.append(
            Work(self, item, attempts + 1, Condition.version_equals(claim_key, version), lease)))

    async def _requeue(self, txn: Transaction, item: Entry, attempts: int, delay: float) -> None:
        self._keys.remove(txn, number_of(item))
        if attempts >= self._max_attempts:
            await self._dead.add(txn, item.value)
        else:
            await self._keys.add(txn, item.value, attempts, delay)
