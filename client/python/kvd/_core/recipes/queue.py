"""A work queue with attempt counts, delays and a dead-letter queue."""
import contextlib
from collections.abc import AsyncIterator

from kvd import errors
from kvd._core.arguments import (
    Data, Duration, check_callback, check_count, delay_millis, seconds, to_bytes, to_text)
from kvd._core.connection.session import Session
from kvd._core.connection.waits import Wait
from kvd._core.kv.leases import CLEANUP_SECONDS, Lease, LeaseKeeper, OnLost
from kvd._core.kv.plans import execute_in
from kvd._core.kv.transaction import Transaction
from kvd._core.protocol import Message, RequestItem
from kvd._core.recipes.work import Claim, Work
from kvd.model import QueueItem, QueueLength

BATCH_MAX = 256


class Queue:
    """Items are delivered at least once, the oldest first."""

    def __init__(self, session: Session, keeper: LeaseKeeper, name: bytes, retry: Message) -> None:
        self._session, self._keeper, self._name, self._retry = session, keeper, name, retry

    async def push(self, value: Data, *, delay: Duration = 0) -> str:
        """Adds an item, which becomes available after `delay`. Returns its ID."""
        return str((await self._session.serve(self._push_item(value, delay))).id)

    async def push_in(self, txn: Transaction, value: Data, *, delay: Duration = 0) -> str:
        """Adds an item when the transaction commits, and returns its ID."""
        return str((await execute_in(self._session, txn, self._push_item(value, delay))).id)

    def _push_item(self, value: Data, delay: Duration) -> Message:
        return RequestItem(push={"name": self._name, "value": to_bytes(value, "value"),
                                 "delay_ms": delay_millis(delay, "delay")})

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
        waiting = Wait(self._session.io, seconds(wait, "wait"))
        item = RequestItem(take={"name": self._name, "count": count, "retry": self._retry,
                                 "owner": to_bytes(owner, "owner")})
        while True:
            lease = await self._keeper.borrow(ttl)
            try:
                taken = await self._await_items(item, lease, waiting)
                break
            except BaseException as error:
                await self._keeper.abandon(lease)
                # A worker whose lease has ended continues with a new one.
                if not isinstance(error, (errors.NotFound, errors.LeaseLost)):
                    raise
        if not taken.items:
            self._keeper.give_back(lease)
            raise errors.WaitTimeout(f"queue {self._name!r} has no unclaimed work")
        lease._on_lost = on_lost
        claim = Claim(self._session, self._keeper, self._name, self._retry, lease, taken.version)
        return [Work(claim, one) for one in taken.items]

    async def _await_items(self, item: Message, lease: Lease, wait: Wait) -> Message:
        request = item.take
        request.lease_id = lease.id
        while True:
            request.ClearField("header")
            request.wait.CopyFrom(wait.next_options())
            try:
                taken = await self._session.serve(item)
            except errors.Error:
                raise
            except BaseException:
                await self._withdraw(item)
                raise
            request.ticket = taken.ticket
            if not lease.alive:
                await self._put_back(taken, self._session.io.now() + CLEANUP_SECONDS)
                raise errors.LeaseLost(f"the wait for queue {self._name!r} has lost its lease")
            if taken.items or wait.is_over:
                return taken

    async def _withdraw(self, item: Message) -> None:
        """An interrupted take may have claimed items, and the end of its lease would cost them an
        attempt. Its retry returns them, and ends its wait."""
        if item.take.header.writer.attempt:
            deadline = self._session.io.now() + CLEANUP_SECONDS
            item.take.ClearField("wait")
            with contextlib.suppress(errors.Error):
                taken = await self._session.send(item, self._name, deadline)
                await self._put_back(taken, deadline)

    async def _put_back(self, taken: Message, deadline: float) -> None:
        with contextlib.suppress(errors.Error):
            for one in taken.items:
                finish = {"name": self._name, "receipt": one.receipt, "action": "RETURN"}
                await self._session.execute_now(RequestItem(finish=finish), self._name, deadline)

    async def cancel(self, id: str) -> bool:
        """Removes a ready or delayed item. Returns False if it is taken or no longer queued."""
        item = RequestItem(cancel_item={"name": self._name, "id": to_text(id, "an item's ID")})
        return bool((await self._session.serve(item)).removed)

    async def length(self) -> QueueLength:
        """Counts the items at one timestamp. The store scans their keys."""
        last = [page async for page in self._pages(0)][-1]
        return QueueLength(last.ready, last.taken, last.delayed)

    async def peek(self, count: int = 1) -> list[QueueItem]:
        """Up to `count` of the first ready items, without taking them."""
        check_count(count, "count", BATCH_MAX)
        return [QueueItem(one.id, one.value)
                async for page in self._pages(count) for one in page.items]

    async def _pages(self, peek: int) -> AsyncIterator[Message]:
        item = RequestItem(get_queue={"name": self._name, "peek": peek})
        while True:
            yield (page := await self._session.serve(item))
            if not page.next_page_token:
                return
            item.get_queue.page_token = page.next_page_token
