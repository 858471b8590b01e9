"""Leases without keys, which the next lock or take uses instead of requesting a grant."""
from __future__ import annotations

import threading
from collections import deque
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from kvd._core.kv.leases import Lease

IDLE_SECONDS_MAX = 2.0
HOLDS_MAX = 1000
"""A lease can keep references to its deleted keys, which it must visit when it ends."""


class LeasePool:
    """Thread-safe. The leases remain with their keeper, which renews and revokes them."""

    def __init__(self) -> None:
        self._mutex = threading.Lock()
        self._idle: dict[float, deque[tuple[float, Lease]]] = {}
        """By TTL, with the time at which each became idle, the oldest first."""
        self._retired: list[Lease] = []

    def take(self, ttl: float, now: float) -> Lease | None:
        with self._mutex:
            while idle := self._idle.get(ttl):
                _, lease = idle.pop()
                if lease.alive and now < lease._renewed_at + ttl / 2:
                    lease._idle = False
                    return lease
                self._retired.append(lease)
        return None

    def put(self, lease: Lease, now: float) -> None:
        """Requires that the lease has no key, and that no request in flight can give it one."""
        lease._on_lost, lease._idle = None, True
        lease._holds += 1
        with self._mutex:
            if lease._holds < HOLDS_MAX:
                self._idle.setdefault(lease.ttl, deque()).append((now, lease))
            else:
                self._retired.append(lease)

    def take_retired(self, now: float) -> list[Lease]:
        """Removes the leases that must be revoked."""
        with self._mutex:
            retired, self._retired = self._retired, []
            for idle in self._idle.values():
                while idle and now >= idle[0][0] + IDLE_SECONDS_MAX:
                    retired.append(idle.popleft()[1])
            self._idle = {ttl: idle for ttl, idle in self._idle.items() if idle}
        return retired
