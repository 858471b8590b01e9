"""A local copy of a range, which a watch keeps current."""
from __future__ import annotations

import contextlib
import copy
import threading
from collections import deque

from kvd import errors
from kvd._core.arguments import Data, Duration, in_range, seconds, to_key
from kvd._core.connection.session import Session
from kvd._core.connection.stores import log
from kvd._core.kv.keys import Keys
from kvd._core.kv.messages import unix_time
from kvd._core.kv.watch import Watcher
from kvd._core.protocol import v1
from kvd.model import Change

POLL_SECONDS = 0.5
PAUSE_SECONDS_MIN, PAUSE_SECONDS_MAX = 0.001, 0.05


class Mirror:
    """The keys of a prefix as of `timestamp`: it never shows a part of a transaction. Reads are
    local, and continue during an outage. They raise once the mirror has stopped permanently."""

    def __init__(self, session: Session, keys: tuple[bytes, bytes]) -> None:
        self._session, self._range = session, keys
        self._mutex = threading.Lock()
        self._rows: dict[bytes, bytes] = {}
        self._failure: errors.Error | None = None
        self.timestamp, self._advanced_at = 0, 0.0

    @property
    def staleness(self) -> float:
        """The age of `timestamp` in seconds, by this machine's clock. Only younger writes can be
        missing. It reaches about 12 s while nothing is written to the prefix's groups."""
        io = self._session.io
        # The second term rises during an outage even if this machine's clock is behind.
        return max(io.wall_time() - unix_time(self.timestamp), io.now() - self._advanced_at)

    def get(self, key: Data) -> bytes | None:
        """Returns the value, or None if the key is missing. The key includes the prefix."""
        self._check_running()
        if not in_range(name := to_key(key), *self._range):
            raise errors.InvalidArgument(
                f"key {name!r} lacks the mirror's prefix {self._range[0]!r}")
        with self._mutex:
            return self._rows.get(name)

    def items(self) -> list[tuple[bytes, bytes]]:
        """All keys and values at one timestamp, in order."""
        self._check_running()
        with self._mutex:
            rows = self._rows.copy()
        return sorted(rows.items())

    async def wait_for(self, timestamp: int, *, wait: Duration | None = None) -> None:
        """Waits until the mirror has the write with this version. Raises WaitTimeout."""
        io = self._session.io
        until, pause = io.now() + seconds(wait, "wait"), PAUSE_SECONDS_MIN
        while self.timestamp < timestamp:
            self._check_running()
            if io.now() >= until:
                raise errors.WaitTimeout(f"the mirror is at {self.timestamp}, before {timestamp}")
            await io.sleep(pause)
            pause = min(pause * 1.5, PAUSE_SECONDS_MAX)

    def close(self) -> None:
        """Stops the updates. Closing the client does so too."""
        self._failure = self._failure or errors.ClientClosed(
            "the mirror, its client or its event loop is closed")

    async def __aenter__(self) -> Mirror:
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.close()

    def _check_running(self) -> None:
        if self._failure:
            raise copy.copy(self._failure)

    async def _start(self) -> None:
        await self._load()
        self._session.io.spawn(self._run())

    async def _load(self) -> None:
        scan = Keys(self._session).scan(start=self._range[0], end=self._range[1])
        rows = {row.key: row.value async for row in scan}
        with self._mutex:
            self._rows, self.timestamp = rows, scan.timestamp
            self._advanced_at = self._session.io.now()

    async def _run(self) -> None:
        try:
            while not self._failure:
                try:
                    await self._follow()
                except errors.FailedPrecondition as error:
                    log.info("the mirror of %r is loaded again: %s", self._range[0], error)
                    await self._reload()
        except errors.Error as error:
            self._failure = error
        finally:
            self.close()

    async def _reload(self) -> None:
        while not self._failure:
            await self._session.io.sleep(POLL_SECONDS)
            with contextlib.suppress(errors.Timeout, errors.HistoryDiscarded):
                return await self._load()

    async def _follow(self) -> None:
        request = v1.WatchRequest(after=self.timestamp)
        request.range.start, request.range.end = self._range
        # The changes of a large write arrive in several responses.
        pending: deque[Change] = deque()
        async with Watcher(self._session, request) as watcher:
            while not self._failure:
                polled = await watcher.poll(POLL_SECONDS)
                pending += polled.changes
                self._apply(pending, polled.resolved)

    def _apply(self, pending: deque[Change], resolved: int) -> None:
        with self._mutex:
            while pending and pending[0].version <= resolved:
                change = pending.popleft()
                if change.value is None:
                    self._rows.pop(change.key, None)
                else:
                    self._rows[change.key] = change.value
            if resolved > self.timestamp:
                self.timestamp, self._advanced_at = resolved, self._session.io.now()
