"""Tells a frozen store from one that has nothing to send."""
import math

from kvd import errors
from kvd._core.connection.failure import DEADLINE_EXCEEDED, Failure
from kvd._core.io import IO, Target
from kvd._core.protocol import RequestItem

CHECK_SECONDS = 1.0
"""The interval at which a silent stream calls `is_frozen`."""
PROBE_SECONDS = 0.9


class Liveness:
    """The streams of a client share its probes, which run in the background."""

    def __init__(self, io: IO) -> None:
        self._io = io
        self._probed_at: dict[str, float] = {}
        self._unanswered_at: dict[str, float] = {}

    def is_frozen(self, target: Target, silent_since: float) -> bool:
        """Whether the store has not responded to a probe that was sent during the silence."""
        address, now = target[0], self._io.now()
        if self._unanswered_at.get(address, -math.inf) >= silent_since:
            return True
        if now >= self._probed_at.get(address, -math.inf) + CHECK_SECONDS / 2:
            self._probed_at[address] = now
            self._io.spawn(self._probe(target, now))
        return False

    async def _probe(self, target: Target, began: float) -> None:
        try:
            await self._io.exchange(target, RequestItem(locate={"limit": 1}), PROBE_SECONDS)
        except Failure as failure:
            if failure.code == DEADLINE_EXCEEDED:
                self._unanswered_at[target[0]] = began
        except errors.Error:  # the stream reports that the client is closed
            pass
