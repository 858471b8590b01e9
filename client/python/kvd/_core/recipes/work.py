"""A work item that this client has claimed."""
from __future__ import annotations

import contextlib

from kvd import errors
from kvd._core.arguments import Duration, delay_millis
from kvd._core.connection.session import Session
from kvd._core.kv.leases import Lease, LeaseKeeper
from kvd._core.kv.transaction import Transaction
from kvd._core.protocol import Message, RequestItem
from kvd.model import Condition


class Claim:
    """The state that the items of one take share. They may be finished by different threads."""

    def __init__(self, session: Session, keeper: LeaseKeeper, name: bytes, retry: Message,
                 lease: Lease, version: int) -> None:
        self.session, self.keeper, self.name, self.retry = session, keeper, name, retry
        self.lease, self.version = lease, version
        self.keys: set[bytes] = set()
        """The claims that still need the lease."""
        self._reusable = True
        # An atomic pop chooses the caller that disposes of the lease: a finalizer cannot lock.
        self._undisposed = {lease}

    def leave(self, key: bytes, deleted: bool) -> bool:
        """`deleted`: the key is certainly gone. Returns True if the caller should revoke the
        lease, which otherwise expires."""
        if key not in self.keys:
            return False
        if not deleted:
            self._reusable = False
        self.keys.discard(key)
        if self.keys:
            return False
        try:
            lease = self._undisposed.pop()
        except KeyError:
            return False
        if self._reusable:
            self.keeper.give_back(lease)
        else:
            self.keeper.forget(lease)
        return not self._reusable


class Work:
    """A taken item. As a context manager, it is done on exit, or retried after an exception or
    after a `done_in` that has not committed."""

    def __init__(self, claim: Claim, item: Message) -> None:
        self._claim, self._item = claim, item
        self._settled = self._joined_transaction = False
        self.value: bytes = item.value
        self.attempt: int = item.attempt
        self.number = claim.version
        self.still_held = Condition.version_equals(item.claim_key, claim.version)
        claim.keys.add(item.claim_key)
        claim.lease._depends_on.add(self.still_held)

    @property
    def id(self) -> str:
        """As returned by `push`, and the same in every attempt."""
        return str(self._item.id)

    @property
    def held(self) -> bool:
        return self._item.claim_key in self._claim.keys and self._claim.lease.alive

    def done_in(self, txn: Transaction) -> None:
        """Removes the item when the transaction commits. It commits only while the item is held,
        and has not been deleted, moved or replaced."""
        self._joined_transaction = True
        self._claim.lease._depends_on.discard(self.still_held)
        for condition in self._item.done_conditions:
            test = condition.WhichOneof("test")
            txn.require(Condition(condition.key, test, getattr(condition, test)))
        for key in self._item.done_keys:
            txn.delete(key)
        txn.on_commit(self._note_committed)

    def _note_committed(self, _: int) -> None:
        self._settled = True
        self._leave()

    def _leave(self) -> bool:
        self._claim.lease._depends_on.discard(self.still_held)
        return self._claim.leave(self._item.claim_key, deleted=self._settled)

    async def _release(self) -> None:
        if self._leave():
            await self._claim.keeper.abandon(self._claim.lease)

    async def done(self) -> None:
        """Removes the item. Raises LeaseLost if another worker may have taken it. After Timeout,
        the item is still held, and the call can be repeated."""
        await self._finish(action="DONE")

    async def retry(self, delay: Duration | None = None) -> None:
        """Moves the item to the end of the queue after `delay`, or to the dead-letter queue."""
        await self._finish(None if delay is None else delay_millis(delay, "delay"),
                           action="RETRY", retry=self._claim.retry)

    async def put_back(self) -> None:
        """Makes the item ready again at its position, and does not count this attempt."""
        await self._finish(action="RETURN")

    async def _finish(self, delay_ms: int | None = None, **fields: object) -> None:
        if self._settled:
            raise RuntimeError("the work item has already been completed or retried")
        claim = self._claim
        item = RequestItem(finish={"name": claim.name, "receipt": self._item.receipt, **fields})
        if delay_ms is not None:
            item.finish.retry.delay_ms = delay_ms
        # The keeper must not take the deletion of the claim for its loss.
        claim.lease._depends_on.discard(self.still_held)
        try:
            self._settled = (await claim.session.serve(item)).finished
        except BaseException as error:
            if item.finish.header.writer.attempt and not isinstance(error, errors.Timeout):
                await self._release()
            elif self.held:
                claim.lease._depends_on.add(self.still_held)
            raise
        await self._release()
        if not self._settled:
            raise errors.LeaseLost(
                f"work item {self.id} of queue {claim.name!r} is no longer held: its claim has "
                "expired, or it was deleted, moved or replaced; another worker may have taken it")

    async def __aenter__(self) -> Work:
        return self

    async def __aexit__(self, kind: object, *exception: object) -> None:
        if self._settled:
            return
        try:
            if kind is None and not self._joined_transaction:
                await self.done()
            else:
                # If this fails, the next worker finds the item without a claim and retries it.
                with contextlib.suppress(errors.Error):
                    await self.retry()
        finally:
            await self._release()

    def __del__(self) -> None:
        self._leave()
