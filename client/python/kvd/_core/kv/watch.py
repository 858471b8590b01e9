"""Follows the changes of a range."""
from __future__ import annotations

import math
from collections import deque

from kvd._core.arguments import Duration, seconds
from kvd._core.connection.resuming_stream import ResumingStream
from kvd._core.connection.stores import Stores
from kvd._core.kv.messages import checked_value
from kvd._core.protocol import Message
from kvd.errors import ClientClosed
from kvd.model import Change, Changes

PROGRESS_MS = 2000
SILENCE_SECONDS = 6.0


class Watcher:
    """An iterator over changes, by timestamp and then by key. It continues at another store without
    a gap or a duplicate, however long the cluster is unavailable."""

    def __init__(self, stores: Stores, request: Message) -> None:
        request.progress_ms, request.announce = PROGRESS_MS, True
        self._io, self._request = stores.io, request
        self._stream = ResumingStream(stores, "Kv/Watch", request, request.range.start,
                                      SILENCE_SECONDS)
        self._events: deque[Message] = deque()
        self._resolved = 0
        self._iterating = False

    @property
    def resume(self) -> bytes:
        """For `watch(resume=...)`, to continue after the last change that was returned."""
        if not self._events:
            return bytes(self._request.resume)
        # The encoding of change_point.h: a store sends only the token for the end of a response.
        event, token = self._events[0], bytes(self._request.resume)
        history = token[:17] if token.startswith(b"\x02") else b"\x01"
        return b"%b%b%b" % (history, event.version.version.to_bytes(8, "big"), event.key)

    async def _receive(self, timeout: float, wait: float) -> None:
        response = await self._stream.read(timeout, wait)
        if response is not None:
            self._request.after, self._request.resume = 0, response.resume
            self._resolved = response.resolved
            self._events.extend(response.events)

    def _to_change(self, event: Message) -> Change:
        key, version, keys_only = event.key, event.version, self._request.keys_only
        return Change(
            key, None if event.deleted else checked_value(key, version, keys_only), version.version,
            checked_value(key, event.previous, keys_only) if event.HasField("previous") else None,
            version.expires_at or None)

    async def poll(self, wait: Duration | None = None) -> Changes:
        """Returns the next changes with their resume token; after `wait`, without changes. Directly
        after an iteration, `poll(0)` returns only the position of that iteration."""
        if self._stream.closed:
            raise ClientClosed("the watch is closed")
        iterated, self._iterating = self._iterating, False
        if iterated and seconds(wait, "wait") == 0:
            resolved = self._events[0].version.version - 1 if self._events else self._resolved
            return Changes([], resolved, self.resume, self._stream.error)
        until = self._io.now() + seconds(wait, "wait")
        while not self._events and not self._stream.closed:
            await self._receive(math.inf, until - self._io.now())
            if self._io.now() >= until:
                break
        changes = [self._to_change(event) for event in self._events]
        self._events.clear()
        return Changes(changes, self._resolved, self.resume, self._stream.error)

    def __aiter__(self) -> Watcher:
        return self

    async def __anext__(self) -> Change:
        self._iterating = True
        while not self._stream.closed:
            if self._events:
                return self._to_change(self._events.popleft())
            await self._receive(math.inf, math.inf)
        raise StopAsyncIteration

    def close(self) -> None:
        """Ends the iteration, also from another thread or task."""
        self._stream.close()

    async def __aenter__(self) -> Watcher:
        return self

    async def __aexit__(self, *exception: object) -> None:
        self.close()


async def open_watch(stores: Stores, request: Message, timeout: float) -> Watcher:
    """Waits for the first response, so that the watch covers all later writes."""
    watcher = Watcher(stores, request)
    await watcher._receive(timeout, math.inf)
    return watcher
