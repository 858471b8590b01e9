"""Locks, semaphores and elections."""
from __future__ import annotations

import contextlib
import threading
from dataclasses import dataclass
from typing import Any

from kvd import errors
from kvd._core.arguments import Duration
from kvd._core.connection.session import Session
from kvd._core.connection.waits import Wait
from kvd._core.kv.leases import Lease, LeaseKeeper, OnLost
from kvd._core.protocol import Message, RequestItem
from kvd.model import Condition, Leader


@dataclass(frozen=True)
class LockOptions:
    name: bytes
    ttl: Duration
    wait: float
    owner: bytes
    shared: bool
    permits: int
    on_lost: OnLost | None


class Lock:
    """A context manager that acquires and releases the lock. It raises LeaseLost on exit if the
    lock was lost meanwhile. Each thread or task needs its own object."""

    def __init__(self, session: Session, keeper: LeaseKeeper, options: LockOptions) -> None:
        self._session, self._keeper, self._options = session, keeper, options
        self._lease: Lease | None = None
        self._place: Message = None
        """The response that has granted the lock."""
        self._in_use = threading.Lock()

    @property
    def held(self) -> bool:
        """By this machine's clock. To protect a write, use `still_held`."""
        return self._lease is not None and self._lease.alive

    @property
    def still_held(self) -> Condition:
        """For writes that must not be applied once another program has the lock."""
        place = self._granted_place()
        return Condition.version_equals(place.key, place.version)

    @property
    def number(self) -> int:
        """The fencing number. Each later holder has a higher one."""
        return int(self._granted_place().number)

    def _granted_place(self) -> Message:
        if self._place is None:
            raise RuntimeError(f"lock {self._options.name!r} has not been acquired")
        return self._place

    async def acquire(self) -> None:
        """Raises WaitTimeout after the lock's `wait`."""
        options = self._options
        if not self._in_use.acquire(blocking=False):
            raise RuntimeError(f"this object of lock {options.name!r} is already in use: call "
                               "lock() again for each holder")
        try:
            lease, self._place = await self._acquire()
        except BaseException:
            self._in_use.release()
            raise
        lease._depends_on.add(self.still_held)
        self._lease, lease._on_lost = lease, options.on_lost

    async def _acquire(self) -> tuple[Lease, Message]:
        options = self._options
        wait = Wait(self._session.io, options.wait)
        while True:
            lease = await self._keeper.borrow(options.ttl)
            try:
                place = await self._await_turn(lease, wait)
                break
            except BaseException as error:
                await self._keeper.abandon(lease)
                # Another client may have revoked the lease while it was idle.
                revoked = isinstance(error, errors.NotFound) and lease._holds
                lost = isinstance(error, (errors.NotFound, errors.LeaseLost))
                if not (revoked or lost and lease._orphaned):
                    raise
        if place.acquired:
            return lease, place
        await self._leave(lease, place)
        raise errors.WaitTimeout(
            f"lock {options.name!r} is held" + (f" by {place.holder!r}" if place.holder else ""))

    async def _await_turn(self, lease: Lease, wait: Wait) -> Message:
        options, number = self._options, 0
        with contextlib.suppress(errors.Aborted):  # the place has been deleted
            while True:
                place = await self._session.serve(RequestItem(acquire={
                    "name": options.name, "lease_id": lease.id, "owner": options.owner,
                    "mode": "SHARED" if options.shared else "EXCLUSIVE", "permits": options.permits,
                    "wait": wait.next_options(), "number": number}))
                if not lease.alive:
                    break
                if place.acquired or wait.is_over:
                    return place
                number = place.number
        raise errors.LeaseLost(f"the wait for lock {options.name!r} has lost its lease")

    async def _leave(self, lease: Lease, place: Message) -> bool:
        """Ends the use of the lease. Returns False if the place had been lost."""
        intact, removed = lease.alive, not place.number
        try:
            if intact and not removed:
                item = RequestItem(release={"name": self._options.name, "number": place.number,
                                            "version": place.version, "lease_id": lease.id})
                with contextlib.suppress(errors.Error):
                    timeout = min(lease.ttl, self._session.timeout(None))
                    intact = removed = (await self._session.serve(item, timeout)).released
        finally:
            if removed:
                self._keeper.give_back(lease)
            else:
                await self._keeper.abandon(lease)
        return intact

    async def release(self) -> None:
        """If the cluster is unreachable, the lock expires instead."""
        await self._release()

    async def _release(self) -> bool:
        """Returns False if the lock had been lost."""
        lease, self._lease, place = self._lease, None, self._place
        if not lease:
            return True
        lease._on_lost = None
        lease._depends_on.clear()
        self._in_use.release()
        return await self._leave(lease, place)

    async def __aenter__(self) -> Lock:
        await self.acquire()
        return self

    async def __aexit__(self, kind: object, *exception: object) -> None:
        if not await self._release() and kind is None:
            raise errors.LeaseLost(f"lock {self._options.name!r} was lost before its release")


async def find_leader(session: Session, name: bytes, **options: Any) -> Leader | None:
    """`options` are further fields of the request."""
    found = await session.serve(RequestItem(get_leader={"name": name, **options}))
    return Leader(found.number, found.owner) if found.number else None


async def await_leader(session: Session, name: bytes, known: Leader | None,
                       seconds: float) -> Leader | None:
    wait = Wait(session.io, seconds)
    while not wait.is_over:
        leader = await find_leader(session, name, other_than=known.number if known else 0,
                                   wait=wait.next_options())
        if leader != known:
            return leader
    raise errors.WaitTimeout(f"the leader of {name!r} has not changed")
