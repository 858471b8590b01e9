"""Grants leases and keeps them alive."""
from __future__ import annotations

import contextlib
import math
import threading
from collections.abc import Callable, Sequence

from kvd import errors
from kvd._core.arguments import Duration, check_callback, millis
from kvd._core.connection.cluster import History
from kvd._core.connection.session import Session
from kvd._core.connection.stores import log
from kvd._core.io import slices
from kvd._core.kv.lease_pool import LeasePool
from kvd._core.protocol import Message, RequestItem
from kvd.model import Condition

OnLost = Callable[[], object]

TICK_SECONDS = 0.05
CHECK_KEYS_SECONDS = 0.5
CLEANUP_SECONDS = 2.0
CERTAIN_SHARE = 0.95  # of a TTL: the store's clock may be faster


class Lease:
    """Keys that are put with a lease are deleted when it ends. As a context manager, it is revoked
    on exit."""

    def __init__(self, keeper: LeaseKeeper, id: int, ttl: float, on_lost: OnLost | None) -> None:
        self.id, self.ttl = id, ttl
        self._keeper, self._on_lost = keeper, on_lost
        self._renewed_at = -math.inf
        self._history: History = keeper._session.history
        self._depends_on: set[Condition] = set()
        self._ended = False
        self._idle: bool = False
        self._holds: int = 0
        """The number of times that it has been returned to the pool."""

    @property
    def alive(self) -> bool:
        """Whether the lease certainly has not ended, by this machine's clock."""
        return not self._ended and not self._orphaned and (
            self._keeper.io.now() < self._renewed_at + self.ttl * CERTAIN_SHARE)

    @property
    def _orphaned(self) -> bool:
        """Whether the client has moved to a cluster that may lack the lease or its keys."""
        return self._history is not self._keeper._session.history

    async def revoke(self) -> None:
        """Ends the lease and deletes its keys."""
        await self._keeper.revoke(self.id)
        self._ended = True

    async def __aenter__(self) -> Lease:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self._keeper.abandon(self, quickly=False)


class LeaseKeeper:
    """One background task renews all leases of a client."""

    def __init__(self, session: Session) -> None:
        self._session, self.io = session, session.io
        self._leases: dict[int, Lease] = {}
        self._inherited: set[int] = set()
        self._pool = LeasePool()
        self._mutex, self._running = threading.Lock(), False
        self._runs = 0

    def after_fork(self) -> None:
        """The leases remain the parent's."""
        self._inherited.update(self._leases)
        self._leases, self._mutex, self._running = {}, threading.Lock(), False
        self._pool = LeasePool()

    async def request(self, timeout: float | None = None, history: History | None = None,
                      **fields: object) -> Message:
        deadline = self.io.now() + self._session.timeout(timeout)
        return await self._session.execute_now(RequestItem(lease=fields), b"", deadline, history)

    async def grant(self, ttl: Duration, on_lost: OnLost | None = None, id: int = 0,
                    keep_alive: bool = True) -> Lease:
        check_callback(on_lost, "on_lost")
        ttl_ms = millis(ttl, "ttl")
        # The client chooses the ID, so that a retry grants no second lease.
        lease = Lease(self, id or self.io.random() >> 1 | 1, ttl_ms / 1000, on_lost)
        lease._renewed_at = self.io.now()
        await self.request(action="GRANT", lease_ids=[lease.id], ttl_ms=ttl_ms)
        lease._history = self._session.history
        with self._mutex:
            if keep_alive:
                self._leases[lease.id] = lease
            if not self._running:
                self._start()
        return lease

    async def borrow(self, ttl: Duration) -> Lease:
        """A lease without keys, for one lock or take. End its use with `give_back` or `abandon`."""
        return self._pool.take(millis(ttl, "ttl") / 1000, self.io.now()) or await self.grant(ttl)

    def give_back(self, lease: Lease) -> None:
        """Requires that the lease certainly has no key."""
        self._pool.put(lease, self.io.now())

    def idle_ids(self) -> set[int]:
        return {lease.id for lease in [*self._leases.values()] if lease._idle}

    def _start(self) -> None:
        self._running, self._runs = True, self._runs + 1
        self.io.on_new_loop(self._start)
        self.io.spawn(self._run(self._runs))

    async def revoke(self, id: int, timeout: float | None = None) -> None:
        if lease := self._leases.pop(id, None):
            lease._ended = True
        await self.request(timeout, action="REVOKE", lease_ids=[id])

    def forget(self, lease: Lease) -> None:
        """Lets the lease expire."""
        self._leases.pop(lease.id, None)

    async def abandon(self, lease: Lease, quickly: bool = True) -> bool:
        """Tries to revoke the lease. If that fails, it expires. `quickly` leaves no time for a
        second attempt after a frozen store."""
        timeout = CLEANUP_SECONDS if quickly else min(lease.ttl, self._session.timeout(None))
        self.forget(lease)
        lease._ended = True
        try:
            if lease.id not in self._inherited:
                await self.revoke(lease.id, timeout)
            return True
        except errors.Error as error:
            log.info("lease %d was not revoked and will expire: %s", lease.id, error)
            return False

    async def close(self) -> None:
        leases, self._leases = self._leases, {}
        await self._abandon_all([*leases.values()])

    async def _abandon_all(self, leases: list[Lease]) -> None:
        reachable = True
        for lease in leases:
            self.forget(lease)
            lease._ended = True
            reachable = reachable and await self.abandon(lease)

    async def _run(self, number: int) -> None:
        checked_at = self.io.now()
        try:
            while leases := self._kept():
                timeout, now = min(lease.ttl for lease in leases) / 4, self.io.now()
                due = [lease for lease in leases
                       if now >= lease._renewed_at + lease.ttl / 4 and not lease._orphaned]
                for part in slices(due, 10_000):
                    await self._renew(part, timeout)
                if not due and now >= checked_at + CHECK_KEYS_SECONDS or now >= checked_at + 1:
                    await self._check_keys(leases, min(timeout, CHECK_KEYS_SECONDS))
                    checked_at = self.io.now()
                for lease in leases:
                    if not lease.alive and self._leases.pop(lease.id, None) is not None:
                        self._report_loss(lease)
                if retired := self._pool.take_retired(self.io.now()):
                    self.io.spawn(self._abandon_all(retired))
                await self.io.sleep(TICK_SECONDS)
        except BaseException:
            # The task of a closed loop gets here when it is collected, beside its successor.
            if number == self._runs:
                self._running = False
                if used := len(self._leases) - len(self.idle_ids()):
                    log.warning("the renewal of %d leases has stopped", used)
            raise

    def _kept(self) -> list[Lease]:
        with self._mutex:
            leases = list(self._leases.values())
            self._running = bool(leases)
            return leases

    async def _renew(self, leases: Sequence[Lease], timeout: float) -> None:
        asked = self.io.now()
        try:
            response = await self.request(timeout, leases[0]._history, action="KEEP_ALIVE",
                                          lease_ids=[lease.id for lease in leases])
        except errors.Error as error:
            # One lease that the user may no longer renew must not make the others expire.
            if isinstance(error, errors.PermissionDenied) and len(leases) > 1:
                for half in slices(leases, len(leases) // 2):
                    await self._renew(half, timeout)
            return
        for lease, state in zip(leases, response.leases):
            lease._renewed_at = asked if state.ttl_ms else -math.inf

    async def _check_keys(self, leases: list[Lease], timeout: float) -> None:
        """A lock is also lost if its key is deleted, for example by a restore."""
        deadline = self.io.now() + timeout
        for part in slices([(lease, key) for lease in leases for key in [*lease._depends_on]], 256):
            item = RequestItem(multi_get={"keys": [held.key for _, held in part]})
            with contextlib.suppress(errors.Error):
                response = await self._session.execute_now(item, part[0][1].key, deadline)
                for (lease, held), read in zip(part, response.items):
                    if held in lease._depends_on and read.version.version != held.operand:
                        lease._ended = True

    def _report_loss(self, lease: Lease) -> None:
        lease._ended = True
        if lease._idle:
            return
        log.warning("lease %d is lost: it has expired, or it or its key was removed", lease.id)
        if on_lost := lease._on_lost:
            # A callback that blocks or exits must not end the renewal of the other leases.
            self.io.spawn(_call_on_lost(on_lost, lease.id))


async def _call_on_lost(on_lost: OnLost, id: int) -> None:
    try:
        on_lost()
    except Exception:
        log.exception("on_lost of lease %d has failed", id)
