"""The reads of one attempt of a transaction."""
from collections.abc import Iterable

from kvd._core.connection.session import Session
from kvd._core.io import slices
from kvd._core.kv import messages
from kvd._core.kv.keys import Keys
from kvd._core.protocol import RequestItem
from kvd.errors import Error, InvalidArgument, LimitExceeded
from kvd.model import Condition, Entry, Operation

SCANNED_ROWS_MAX = 10_000
KEYS_MAX = 25_000
CLOCK_RATE_MARGIN = 1.125


class Snapshot:
    def __init__(self, session: Session, began: float, deadline: float, timestamp: int,
                 turn_key: bytes) -> None:
        """`timestamp` 0 is the time of the first read. A read of `turn_key` waits for its turn."""
        self._session, self._began, self._deadline = session, began, deadline
        self._turn_key, self._opening = turn_key, False
        self._rows = self._requests = 0
        self._started = session.io.now()
        self._unchanged, self._one_instant = True, False
        self.timestamp, self.history = timestamp, session.history
        self.entries: dict[bytes, Entry | None] = {}
        self.ranges: list[Condition] = []
        self.requested_ranges: list[tuple[bytes, bytes]] = []
        self.in_turn = False
        self.failure: Error | None = None

    def remaining(self) -> float:
        return max(0, self._deadline - self._session.io.now())

    async def __aenter__(self) -> None:
        """Encloses a read. Concurrent tasks wait until the first read has fixed the timestamp."""
        while self._opening:
            await self._session.io.sleep(0.001)
        self._opening = not self.timestamp

    async def __aexit__(self, _: object, error: BaseException | None, traceback: object) -> None:
        self._opening = False
        if isinstance(error, Error):
            self.failure = error

    async def fetch(self, keys: Iterable[bytes]) -> None:
        missing = [key for key in dict.fromkeys(keys) if key not in self.entries]
        if (total := len(self.entries) + len(missing)) > KEYS_MAX:
            raise LimitExceeded(f"the transaction reads {total} keys, the limit is {KEYS_MAX}")
        io = self._session.io
        for part in slices(missing, messages.MULTI_GET_KEYS_MAX):
            item = RequestItem(multi_get={"keys": part, "tell_unchanged": True})
            if self._turn_key in part:
                item.multi_get.turn_key, self._turn_key = self._turn_key, b""
                item.multi_get.tried_ms = int((io.now() - self._began) * 1000)
            async with self:
                messages.set_read_mode(item.multi_get, self.timestamp, None)
                response = await self._session.execute(item, part[0], self.remaining())
                self.timestamp = self.timestamp or response.read_timestamp
            self.entries.update(zip(part, messages.to_entries(part, response)))
            self.in_turn |= response.in_turn
            self._requests += 1
            self._one_instant = self._requests == 1 and response.one_instant
            elapsed_us = (io.now() - self._started) * 1e6
            self._unchanged &= response.unchanged_us > elapsed_us * CLOCK_RATE_MARGIN

    async def as_operation(self, key: bytes) -> Operation:
        """The put or delete that gives the key its stored value and TTL."""
        await self.fetch([key])
        if not (entry := self.entries[key]):
            return Operation.delete(key)
        item = RequestItem(get={"key": key, "without_value": True})
        messages.set_read_mode(item.get, self.timestamp, None)
        response = await self._session.execute(item, key, self.remaining())
        if response.version.leased:
            raise InvalidArgument(f"key {key!r} has a lease, so a transaction cannot both modify "
                                  "its value and change its TTL: put it with its lease and TTL")
        ttl_ms = messages.remaining_ms(response, self._session.io.wall_time())
        return Operation("put", key, entry.value, ttl_ms=ttl_ms)

    async def scan(self, start: bytes, end: bytes, limit: int | None,
                   reverse: bool) -> tuple[list[Entry], tuple[bytes, bytes]]:
        """Returns the rows, and the part of the range that they cover."""
        allowed = SCANNED_ROWS_MAX - self._rows + 1
        async with self:
            scan = Keys(self._session).scan(start=start, end=end, at=self.timestamp,
                                            limit=min(limit or allowed, allowed), reverse=reverse,
                                            timeout=self.remaining())
            rows = [row async for row in scan]
            self.timestamp = scan.timestamp
            if len(rows) == allowed:
                raise LimitExceeded(f"the transaction scans more than {SCANNED_ROWS_MAX} rows")
        self._rows += len(rows)
        covered = start, end
        if len(rows) == limit:
            covered = (rows[-1].key, end) if reverse else (start, rows[-1].key + b"\0")
        if (unchanged := Condition.unchanged(*covered, self.timestamp)) not in self.ranges[-1:]:
            self.ranges.append(unchanged)
            self.requested_ranges.append((start or b"\0", end))
        return rows, covered

    def was_current(self) -> bool:
        """Whether the stores have shown that all reads were current at one timestamp."""
        return not self.ranges and (self._one_instant or self._unchanged)

    def conditions(self) -> list[Condition]:
        return [Condition.version_equals(key, entry.version) if entry else Condition.absent(key)
                for key, entry in sorted(self.entries.items())] + self.ranges
