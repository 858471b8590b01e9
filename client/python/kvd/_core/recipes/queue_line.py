"""The line in which the workers of a queue divide its free items (docs/internals/queues.md)."""
import contextlib
import re
from itertools import takewhile

from kvd import errors
from kvd._core.connection.session import Session
from kvd._core.kv.keys import Keys
from kvd._core.kv.leases import Lease
from kvd._core.kv.messages import unix_time
from kvd._core.recipes.entries import numbered, read_entries
from kvd.model import Entry, Operation

BATCH_MAX = 256
STALLED_SECONDS, STALLED_ROUNDS = 1.0, 10
EVICTED_MAX = 1000
STRIDE = 16


def _wanted(waiter: Entry) -> int:
    return int(waiter.value) if re.fullmatch(rb"[1-9][0-9]{0,2}", waiter.value) else 1


class Line:
    """One worker's view of the line."""

    def __init__(self, session: Session, prefix: bytes) -> None:
        self._session, self._prefix = session, prefix
        self._ignored, self._timestamp_read_at = False, 0.0
        self.key = b""
        """The worker's waiter; empty while it has none."""
        self.ahead: list[Entry] = []
        self.timestamp = 0

    @property
    def may_enter(self) -> bool:
        return not self.key and not self._ignored

    @property
    def wanted_ahead(self) -> int:
        return sum(map(_wanted, self.ahead))

    @property
    def watched(self) -> Entry:
        """The waiter whose departure ends this worker's wait. If all watched their neighbours, a
        burst of items would wake one worker at a time."""
        return self.ahead[-STRIDE if len(self.ahead) >= STRIDE else -1]

    def ignore(self) -> None:
        self._ignored, self.ahead = True, []

    async def read(self) -> None:
        if self._ignored:
            return
        waiters, timestamp = await read_entries(self._session, self._prefix)
        if timestamp != self.timestamp:
            self.timestamp, self._timestamp_read_at = timestamp, self._session.io.now()
        waiters.sort(key=lambda waiter: waiter.version)
        self.ahead = list(takewhile(lambda waiter: waiter.key != self.key, waiters))
        if len(self.ahead) == len(waiters):
            self.key = b""

    async def enter(self, lease: Lease, count: int) -> None:
        # Rising keys keep the deleted waiters in one range, which the store's scans skip.
        key = numbered(self._prefix, int(self._session.io.wall_time() * 1e6))
        try:
            await Keys(self._session).put(key, b"%d" % count, lease=lease)
            self.key = key
        except (errors.QuotaExceeded, errors.PermissionDenied, errors.DiskFull):
            self.ignore()
        except errors.OutcomeUnknown as error:
            raise errors.Timeout(f"no work item was taken: {error}") from None
        await self.read()

    async def evict_stalled(self, first_free: Entry, round_seconds: float) -> None:
        """Removes the waiters ahead that leave an item unclaimed."""
        # The clock of an idle group stands still.
        now = unix_time(self.timestamp) + self._session.io.now() - self._timestamp_read_at
        # With a fixed limit, overloaded workers would keep evicting each other.
        limit = STALLED_SECONDS + STALLED_ROUNDS * round_seconds
        stalled = [waiter for waiter in self.ahead[:EVICTED_MAX]
                   if now - unix_time(max(waiter.version, first_free.version)) > limit]
        with contextlib.suppress(errors.OutcomeUnknown):
            await Keys(self._session).batch(Operation.delete(waiter.key) for waiter in stalled)
        del self.ahead[:len(stalled)]
