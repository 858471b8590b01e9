"""A server stream that continues at another store when it breaks or stays silent."""
import math

from kvd._core.connection.failure import UNAVAILABLE, Failure
from kvd._core.connection.liveness import CHECK_SECONDS
from kvd._core.connection.stores import ATTEMPT_SECONDS, Stores, log
from kvd._core.io import Stream, Target
from kvd._core.protocol import Message
from kvd.errors import ClientClosed

FAILURES_BEFORE_WARNING = 10
FROZEN_INTERVAL_SECONDS = 10.0
"""On a slow link, probes queue behind the stream's data, and would end it again and again."""


class ResumingStream:
    def __init__(self, stores: Stores, method: str, request: Message, key: bytes = b"",
                 silence: float = 4.0) -> None:
        """The owner updates `request` after each response, so that it requests the remainder."""
        self._stores, self._method, self._request, self._key = stores, method, request, key
        self._stream: Stream | None = None
        self._address = ""
        self._target: Target = "", ()
        self._silent_since = self._frozen_at = -math.inf
        self._silence, self._silent_for = silence, 0.0
        self._failures = 0
        self.opened = 0
        """The number of streams so far."""
        self.closed = False
        self.error: str | None = None
        """The last failure, until a store responds again."""

    async def read(self, timeout: float, wait: float = math.inf,
                   may_end: bool = False) -> Message | None:
        """Raises Timeout after `timeout`. Returns None after `wait`, after `close`, and at the end
        of a stream that `may_end`."""
        io = self._stores.io
        deadline, until = io.now() + timeout, io.now() + wait
        cause = ""
        while not self.closed:
            try:
                response = await self._read_once(deadline, until)
                if response is not None or may_end:
                    self._failures, self._silent_for, self.error = 0, 0.0, None
                    return response
                failure = Failure(UNAVAILABLE, "the stream has ended early")
            except TimeoutError:
                if io.now() >= until and self._silent_for < self._silence:
                    return None
                failure = Failure(UNAVAILABLE, f"no response{cause}", lost=True)
            except Failure as caught:
                failure, cause = caught, f"; before that, {self._address}: {caught}"
            except ClientClosed:
                self.close()
                raise
            self._disconnect()
            if not self.closed:
                self._note(failure)
                await self._stores.pause(failure, self._address, self._failures, deadline)
            if io.now() >= until:
                break
        self._disconnect()
        return None

    def _note(self, failure: Failure) -> None:
        self._failures += 1
        self.error = f"{self._address}: {failure}"
        if self._failures == FAILURES_BEFORE_WARNING:
            log.warning("%s is interrupted and keeps retrying: %s", self._method, self.error)

    async def _read_once(self, deadline: float, until: float) -> Message | None:
        stores, io, stream = self._stores, self._stores.io, self._stream
        if stream is None:
            group = await stores.locate(self._key, deadline)
            self._address = stores.routing.address_for(group, io.now())
            self._target = await stores.login.target(self._address, ATTEMPT_SECONDS)
            if hasattr(self._request, "header"):
                self._request.header.cluster_id = stores.cluster_id
            stream = self._stream = io.stream(self._target, self._method, self._request)
            self.opened += 1
            self._silent_since = io.now()
            # A page that is merely slow gets more time in later attempts.
            self._silent_for = -self._silence * min(self._failures, 4)
        began = io.now()
        try:
            return await self._read_unless_frozen(
                stream, min(began + self._silence - self._silent_for, deadline, until))
        finally:
            self._silent_for += io.now() - began

    async def _read_unless_frozen(self, stream: Stream, end: float) -> Message | None:
        io = self._stores.io
        while True:
            remaining = max(0, end - io.now())
            try:
                response = await stream.read(min(remaining, CHECK_SECONDS))
            except TimeoutError:
                if self._is_frozen():
                    self._frozen_at = io.now()
                    raise Failure(UNAVAILABLE, "the store has stopped responding",
                                  lost=True) from None
                if remaining <= CHECK_SECONDS:
                    raise
            else:
                self._silent_since = io.now()
                if not self._stores.cluster_id and (header := getattr(response, "header", None)):
                    self._stores.cluster_id = header.cluster_id
                return response

    def _is_frozen(self) -> bool:
        stores, now = self._stores, self._stores.io.now()
        return (now >= self._silent_since + CHECK_SECONDS / 2
                and now >= self._frozen_at + FROZEN_INTERVAL_SECONDS
                and stores.routing.has_several_stores()
                and stores.liveness.is_frozen(self._target, self._silent_since))

    def _disconnect(self) -> None:
        stream, self._stream = self._stream, None
        if stream:
            stream.close()

    def close(self) -> None:
        self.closed = True
        self._disconnect()

    __del__ = close
