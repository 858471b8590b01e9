"""A work item that this client has claimed."""
from __future__ import annotations

import contextlib
from dataclasses import dataclass, field, replace

from kvd import errors
from kvd._core.arguments import Duration, seconds
from kvd._core.connection.session import Session
from kvd._core.kv.leases import Lease, LeaseKeeper
from kvd._core.kv.transact import transact
from kvd._core.kv.transaction import Transaction
from kvd._core.recipes.queue_keys import Item, QueueKeys, Retries, item_id
from kvd.model import Condition


@dataclass(frozen=True)
class Claim:
    """The state that the items of one take share."""

    session: Session
    keeper: LeaseKeeper
    keys: QueueKeys
    retries: Retries
    lease: Lease
    version: int
    positions: set[bytes] = field(default_factory=set)
    """The items that still need the lease."""


class Work:
    """A taken item. As a context manager, it is done on exit, or retried after an exception or
    after a `done_in` that has not committed."""

    def __init__(self, claim: Claim, item: Item) -> None:
        self._claim, self._item = claim, item
        self._settled = self._joined_transaction = False
        self.value, self.attempt, self.number = item.value, item.attempts, claim.version
        self.still_held = Condition.version_equals(claim.keys.claims + item.position, claim.version)
        claim.positions.add(item.position)
        claim.lease._depends_on.add(self.still_held)

    @property
    def id(self) -> str:
        """As returned by `push`, and the same in every attempt."""
        return item_id(self._item.origin, self._item.value)

    @property
    def held(self) -> bool:
        return self._item.position in self._claim.positions and self._claim.lease.alive

    def done_in(self, txn: Transaction) -> None:
        """Removes the item when the transaction commits. It commits only while the item is held."""
        self._join(txn)
        self._claim.keys.remove(txn, self._item)
        txn.on_commit(self._note_settled)

    def _join(self, txn: Transaction) -> None:
        self._joined_transaction = True
        self._claim.lease._depends_on.discard(self.still_held)
        txn.require(self.still_held)

    def _note_settled(self, _: int) -> None:
        self._settled = True
        self._leave_lease()

    def _leave_lease(self) -> None:
        self._claim.positions.discard(self._item.position)
        if not self._claim.positions:
            self._claim.keeper.forget(self._claim.lease)

    async def _release(self) -> None:
        self._leave_lease()
        if not self._claim.positions:
            await self._claim.keeper.abandon(self._claim.lease)

    async def done(self) -> None:
        """Removes the item. Raises LeaseLost if another worker may have taken it."""
        await self._settle(None)

    async def retry(self, delay: Duration | None = None) -> None:
        """Moves the item to the end of the queue after `delay`, or to the dead-letter queue."""
        retries = self._claim.retries
        if delay is not None:
            retries = replace(retries, delay=seconds(delay, "delay"))
        await self._settle(retries)

    async def _settle(self, retries: Retries | None) -> None:
        async def settle(txn: Transaction) -> None:
            self.done_in(txn)
            if retries:
                await self._claim.keys.retry(txn, self._item, retries)

        if self._settled:
            raise RuntimeError("the work item has already been completed or retried")
        try:
            await transact(self._claim.session, settle)
        except errors.ConditionFailed:
            key = self._claim.keys.items + self._item.position
            raise errors.LeaseLost(f"the claim of {key!r} has expired or was deleted: "
                                   "another worker may have taken the item") from None
        finally:
            await self._release()

    def _unclaim(self, txn: Transaction) -> None:
        """An item that the caller never received keeps its position and its attempt count."""
        self._join(txn)
        txn.delete(self.still_held.key)
        txn.put(self._claim.keys.attempts + self._item.position, b"%d" % (self.attempt - 1))

    async def __aenter__(self) -> Work:
        return self

    async def __aexit__(self, kind: object, *exception: object) -> None:
        if self._settled:
            await self._release()
        elif kind is None and not self._joined_transaction:
            await self.done()
        else:
            # If this fails, the next worker finds the item without a claim and retries it.
            with contextlib.suppress(errors.Error):
                await self.retry()

    __del__ = _leave_lease
