"""A server stream that continues at another store when it breaks or stays silent."""
import math

from kvd._core.connection.failure import UNAVAILABLE, Failure
from kvd._core.connection.stores import ATTEMPT_SECONDS, Stores, log
from kvd._core.io import Stream
from kvd._core.protocol import Message
from kvd.errors import ClientClosed

FAILURES_BEFORE_WARNING = 10


class ResumingStream:
    def __init__(self, stores: Stores, method: str, request: Message, key: bytes = b"",
                 silence: float = 4.0) -> None:
        """The owner updates `request` after each response, so that it requests the remainder."""
        self._stores, self._method, self._request, self._key = stores, method, request, key
        self._stream: Stream | None = None
        self._address = ""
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
            target = await stores.login.target(self._address, ATTEMPT_SECONDS)
            if hasattr(self._request, "header"):
                self._request.header.cluster_id = stores.cluster_id
            stream = self._stream = io.stream(target, self._method, self._request)
            self.opened += 1
            # A page that is merely slow gets more time in later attempts.
            self._silent_for = -self._silence * min(self._failures, 4)
        began = io.now()
        try:
            return await stream.read(
                max(0, min(self._silence - self._silent_for, deadline - began, until - began)))
        finally:
            self._silent_for += io.now() - began

    def _disconnect(self) -> None:
        stream, self._stream = self._stream, None
        if stream:
            stream.close()

    def close(self) -> None:
        self.closed = True
        self._disconnect()

    __del__ = close
