"""Requests that wait in a store: for a lock, a leader, a work item or an index."""
import contextlib
import math

from kvd._core.connection.failure import DEADLINE_EXCEEDED, UNAVAILABLE, Failure
from kvd._core.connection.liveness import CHECK_SECONDS
from kvd._core.connection.stores import Stores
from kvd._core.io import IO, Target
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


async def exchange_long_wait(stores: Stores, target: Target, item: Message,
                             timeout: float) -> Message:
    """As `IO.exchange`, but leaves a frozen store long before the timeout."""
    io, began = stores.io, stores.io.now()
    request = v1.PipelineRequest(items=[item])
    with contextlib.closing(io.stream(target, "Kv/Pipeline", request)) as stream:
        while (left := began + timeout - io.now()) > 0:
            try:
                response = await stream.read(min(left, CHECK_SECONDS))
            except TimeoutError:
                if stores.routing.has_several_stores() and stores.liveness.is_frozen(target, began):
                    break
            else:
                if response is None:
                    raise Failure(UNAVAILABLE, "the store has ended the call", lost=True)
                return response.items[0]
    raise Failure(DEADLINE_EXCEEDED, "the store has stopped responding", lost=True)
