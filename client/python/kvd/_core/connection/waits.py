"""Requests that wait in a store: for a lock, a leader, a work item or an index."""
import math

from kvd._core.io import IO
from kvd._core.protocol import Message, v1

SHORT_WAIT_SECONDS = 0.5
"""Most waits end at once, so the first request is short enough to be sent like any other."""
LONG_WAIT_SECONDS = 30.0


class Wait:
    """Divides a caller's wait into the waits of single requests."""

    def __init__(self, io: IO, seconds: float) -> None:
        self._io, self._until = io, io.now() + seconds
        self._limit, self._continues = SHORT_WAIT_SECONDS, True

    def next_options(self) -> Message:
        left = max(0, self._until - self._io.now())
        limit, self._limit = self._limit, LONG_WAIT_SECONDS
        self._continues = left > limit
        return v1.WaitOptions(ms=math.ceil(min(left, limit) * 1000), continues=self._continues)

    @property
    def is_over(self) -> bool:
        """A response can come early, and is conclusive only if its request did not continue."""
        return not self._continues and self._io.now() >= self._until
