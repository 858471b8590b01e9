"""Bulk changes: any number of writes that take effect at one timestamp."""
from __future__ import annotations

import contextlib

from kvd import errors
from kvd._core.arguments import Data, Duration, in_range, millis, to_bytes, to_key
from kvd._core.batch.sorted_rows import BLOCK_BYTES, SortedRows
from kvd._core.connection.cluster import Cluster
from kvd._core.connection.stores import Stores, log
from kvd._core.protocol import Message, v1
from kvd.model import BulkResult

STAGING, COMMITTING, COMMITTED, CANCELLED = 1, 2, 3, 4
REQUEST_BYTES = 1 << 20
ROUNDS_MAX = 100
KEEP_SECONDS = 5.0


class BulkWriter:
    """Collects rows in any order. As a context manager, it commits on exit, or discards the rows
    after an exception."""

    def __init__(self, stores: Stores, begin: Message, last_wins: bool, timeout: float) -> None:
        self._stores, self._begin, self._timeout = stores, begin, timeout
        self._ranges = [(one.range.start, one.range.end) for one in begin.ranges]
        self._rows = SortedRows(last_wins)
        self._state = v1.ChangeResponse()
        self._owner: Cluster | None = None
        """The cluster in which the change is open."""
        self._closed = False
        self.result: BulkResult | None = None

    @property
    def opened(self) -> int:
        """Within the `with` block of an exclusive change: the timestamp to read at."""
        return int(self._state.opened)

    def put(self, key: Data, value: Data, *, ttl: Duration | None = None) -> None:
        self._add(to_key(key), to_bytes(value, "value"), millis(ttl, "ttl"))

    def delete(self, key: Data) -> None:
        self._add(to_key(key), None, 0)

    def _add(self, key: bytes, value: bytes | None, ttl_ms: int) -> None:
        self._check_open()
        if not any(in_range(key, start, end) for start, end in self._ranges):
            raise errors.InvalidArgument(f"key {key!r} is outside of the ranges {self._ranges}")
        self._rows.add(key, value, ttl_ms)

    def _check_open(self) -> None:
        if self._closed:
            raise RuntimeError("the bulk change has already been committed or cancelled")

    async def commit(self) -> BulkResult:
        """Sends the rows and publishes them."""
        self._check_open()
        try:
            await self._open()
            while self._state.state != COMMITTED:
                # A shard move starts a new round, in which all rows are staged again.
                current = self._state.round
                if current > (1 if self._begin.exclusive else ROUNDS_MAX):
                    raise errors.Aborted("a shard has moved during the bulk change: start again")
                rows = await self._stage(current)
                await self._publish(current, rows)
        finally:
            await self.cancel()
        self.result = BulkResult(self._state.committed, rows, self._state.undo_seconds)
        return self.result

    async def cancel(self) -> None:
        """Discards the rows, unless they are committed."""
        self._closed = True
        self._rows.close()
        if self._state.state in (STAGING, COMMITTING):
            # Otherwise the change ends at its timeout.
            with contextlib.suppress(errors.Error):
                request = v1.CancelChangeRequest(change_id=self._state.change_id)
                await self._stores.call("Bulk/CancelChange", request, timeout=2, owner=self._owner)

    async def _call(self, method: str, request: Message) -> None:
        self._state = await self._stores.call(method, request, takes=10, timeout=self._timeout,
                                              owner=self._owner)
        if self._state.over_quota:
            raise errors.QuotaExceeded(self._state.reason)
        if self._state.state == CANCELLED:
            raise errors.Aborted(
                f"bulk change {self._state.change_id} was cancelled: {self._state.reason}")

    async def _open(self) -> None:
        io, begin = self._stores.io, self._begin
        begin.request_id = io.random() | 1
        begin.expected_rows, begin.expected_bytes = self._rows.added, self._rows.size
        deadline = io.now() + self._timeout
        while not self._state.change_id:
            # A move to another cluster also raises Aborted, and the change then begins there.
            self._owner = self._stores.failover.cluster
            try:
                await self._call("Bulk/BeginChange", begin)
            except errors.Aborted as conflict:
                if self._state.change_id or io.now() >= deadline:
                    raise
                log.info("waiting: %s", conflict)
                await io.sleep(0.2)

    async def _keep_open(self) -> None:
        request = v1.KeepChangeRequest(change_id=self._state.change_id)
        while not self._closed:
            with contextlib.suppress(errors.Error):
                await self._stores.call("Bulk/KeepChange", request, owner=self._owner)
            await self._stores.io.sleep(KEEP_SECONDS)

    async def _stage(self, current: int) -> int:
        request = v1.StageBlocksRequest(change_id=self._state.change_id, round=current)
        rows = size = 0
        for block, count in self._rows.blocks(self._state.opened >> 18):
            request.blocks.append(block)
            rows, size = rows + count, size + max(len(block), BLOCK_BYTES)
            if size >= REQUEST_BYTES:
                await self._call("Bulk/StageBlocks", request)
                del request.blocks[:]
                size = 0
            if self._state.round != current:
                break
        if request.blocks:
            await self._call("Bulk/StageBlocks", request)
        return rows

    async def _publish(self, current: int, rows: int) -> None:
        request = v1.CommitChangeRequest(change_id=self._state.change_id, round=current, rows=rows)
        while self._state.round == current and self._state.state != COMMITTED:
            try:
                await self._call("Bulk/CommitChange", request)
            except errors.Error as error:
                if self._state.state == CANCELLED:
                    raise
                raise errors.OutcomeUnknown(f"bulk change {request.change_id} takes effect "
                                            f"entirely or not at all: {error}") from None

    async def __aenter__(self) -> BulkWriter:
        if self._begin.exclusive:
            await self._open()
            self._stores.io.spawn(self._keep_open())
        return self

    async def __aexit__(self, kind: object, *exception: object) -> None:
        if not self._closed:
            await (self.commit() if kind is None else self.cancel())
