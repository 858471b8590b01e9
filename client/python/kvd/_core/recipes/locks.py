"""Locks, semaphores and elections: a place has its turn when the places ahead allow it."""
from __future__ import annotations

import threading
from dataclasses import dataclass

from kvd import errors
from kvd._core.arguments import Duration
from kvd._core.connection.session import Session
from kvd._core.kv.leases import CLEANUP_SECONDS, Lease, LeaseKeeper, OnLost
from kvd._core.recipes.entries import DIGITS, await_change, number_of, read_entries
from kvd._core.recipes.place import EXCLUSIVE, SHARED, take_place
from kvd.model import Condition, Entry, Leader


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
        self._condition: Condition | None = None
        self._in_use = threading.Lock()

    @property
    def held(self) -> bool:
        """By this machine's clock. To protect a write, use `still_held`."""
        return self._lease is not None and self._lease.alive

    @property
    def still_held(self) -> Condition:
        """For writes that must not be applied once another program has the lock."""
        if self._condition is None:
            raise RuntimeError(f"lock {self._options.name!r} has not been acquired")
        return self._condition

    @property
    def number(self) -> int:
        """The fencing number. Each later holder has a higher one."""
        return int(self.still_held.key[-DIGITS:])

    async def acquire(self) -> None:
        """Raises WaitTimeout after the lock's `wait`."""
        options, lease = self._options, None
        if not self._in_use.acquire(blocking=False):
            raise RuntimeError(f"this object of lock {options.name!r} is already in use: call "
                               "lock() again for each holder")
        try:
            lease = await self._keeper.grant(options.ttl, None)
            value = (SHARED if options.shared else EXCLUSIVE) + options.owner
            number = await take_place(self._session, options.name, value, lease)
            own = await self._await_turn(number, lease)
        except BaseException:
            self._in_use.release()
            if lease:
                await self._keeper.abandon(lease)
            raise
        self._condition = Condition.version_equals(own.key, own.version)
        lease._depends_on.add(self._condition)
        self._lease, lease._on_lost = lease, options.on_lost

    async def _await_turn(self, number: int, lease: Lease) -> Entry:
        options, line = self._options, self._options.name + b"/"
        until = self._session.io.now() + options.wait
        while True:
            places, timestamp = await read_entries(
                self._session, line, last=number, reverse=True,
                limit=None if options.shared else options.permits + 1)
            if not lease.alive or not places or number_of(places[0]) != number:
                raise errors.LeaseLost(f"the wait for lock {options.name!r} has lost its lease")
            ahead = [place for place in places[1:]
                     if not options.shared or place.value.startswith(EXCLUSIVE)]
            if len(ahead) < options.permits:
                return places[0]
            if self._session.io.now() >= until:
                owner = ahead[-1].value[1:]
                raise errors.WaitTimeout(
                    f"lock {options.name!r} is held" + (f" by {owner!r}" if owner else ""))
            await await_change(self._session, [line], timestamp, until,
                               first=number_of(ahead[-1]), last=number)

    async def release(self) -> None:
        """If the cluster is unreachable, the lock expires instead."""
        lease, self._lease = self._lease, None
        if lease:
            self._in_use.release()
            await self._keeper.abandon(lease, quickly=False)

    async def __aenter__(self) -> Lock:
        await self.acquire()
        return self

    async def __aexit__(self, kind: object, *exception: object) -> None:
        try:
            if self._lease and kind is None:
                await self._keeper.check_keys([self._lease], CLEANUP_SECONDS)
            lost = self._lease is not None and not self.held
        finally:
            await self.release()
        if lost and kind is None:
            raise errors.LeaseLost(f"lock {self._options.name!r} was lost before its release")


async def find_leader(session: Session, name: bytes) -> tuple[Leader | None, int]:
    places, timestamp = await read_entries(session, name + b"/", limit=1)
    return Leader(number_of(places[0]), places[0].value[1:]) if places else None, timestamp


async def await_leader(session: Session, name: bytes, known: Leader | None,
                       wait: float) -> Leader | None:
    until = session.io.now() + wait
    while True:
        leader, timestamp = await find_leader(session, name)
        if leader != known:
            return leader
        if session.io.now() >= until:
            raise errors.WaitTimeout(f"the leader of {name!r} has not changed")
        await await_change(session, [name + b"/"], timestamp, until)
