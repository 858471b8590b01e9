"""Reads a range page by page."""
from __future__ import annotations

from collections import deque

from kvd._core.connection.resuming_stream import ResumingStream
from kvd._core.connection.stores import Stores
from kvd._core.kv.messages import set_read_mode, to_entry
from kvd._core.kv.scan_range import is_empty
from kvd._core.protocol import Message
from kvd.model import Entry


class Scan:
    """An iterator over entries. If a store fails, it continues at the same timestamp."""

    def __init__(self, stores: Stores, request: Message, timeout: float) -> None:
        self._request, self._timeout = request, timeout
        self._stream = ResumingStream(stores, "Kv/Scan", request, request.range.start)
        self._rows: deque[Message] = deque()
        self._counted = 0
        if is_empty(request.range.start, request.range.end):
            self._stream.close()

    @property
    def timestamp(self) -> int:
        """The timestamp of the snapshot, for `at=` and `watch(after=)`."""
        if not self._request.read.timestamp:
            raise RuntimeError("a scan has a timestamp only once its iteration has begun, and "
                               "only if its start is below its end")
        return int(self._request.read.timestamp)

    def __aiter__(self) -> Scan:
        return self

    async def __anext__(self) -> Entry:
        while not self._rows:
            if not await self._read_page():
                raise StopAsyncIteration
        row = self._rows.popleft()
        return to_entry(row.key, row.version, self._request.keys_only)

    async def _read_page(self) -> bool:
        page, request = await self._stream.read(self._timeout), self._request
        if page is None:
            return False
        request.ClearField("read")
        set_read_mode(request, page.read_timestamp, None)
        self._rows.extend(page.rows)
        self._counted = page.count
        if page.rows and request.reverse:
            request.range.end = page.rows[-1].key
        elif page.rows:
            request.range.start = page.rows[-1].key + b"\0"
        if (page.done or 0 < request.limit <= len(page.rows)
                or is_empty(request.range.start, request.range.end)):
            self._stream.close()
        elif request.limit:
            request.limit -= len(page.rows)
        return True

    async def _count(self) -> int:
        self._request.count_only = True
        while await self._read_page():
            pass
        return self._counted

    def close(self) -> None:
        """Ends the scan early. Garbage collection does so too."""
        self._rows.clear()
        self._stream.close()
