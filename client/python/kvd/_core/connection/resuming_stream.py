"""A server stream that continues at another store when it breaks or stays silent."""
import math

from kvd._core.connection.cluster import Cluster, HistoryChanged
from kvd._core.connection.failure import OUT_OF_RANGE, UNAVAILABLE, Failure
from kvd._core.connection.liveness import ATTEMPT_SECONDS, CHECK_SECONDS, POLL_SECONDS
from kvd._core.connection.stores import Stores, log
from kvd._core.io import Stream, Target
from kvd._core.protocol import Message
from kvd.errors import ClientClosed, Timeout

PAGED_METHODS = ("Kv/Scan", "Jobs/FetchResult")
FAILURES_BEFORE_WARNING = 10
FOLLOW_SECONDS = 5.0
"""A wait for a promotion is interrupted after this time, so that it notices `close`."""
FROZEN_INTERVAL_SECONDS = 10.0
"""On a slow link, probes can queue behind data, and would end the stream again and again."""


class ResumingStream:
    def __init__(self, stores: Stores, method: str, request: Message, key: bytes = b"",
                 silence: float = 4.0, owner: Cluster | None = None) -> None:
        """The caller updates `request` after each response, so that it requests the remainder.
        `owner`: the only cluster at which the stream may continue."""
        self._stores, self._method, self._request, self._key = stores, method, request, key
        self._stream: Stream | None = None
        self._owner, self._cluster, self._address = owner, stores.failover.cluster, ""
        self._target: Target = "", ()
        self._silent_since = self._frozen_at = -math.inf
        self._silence, self._silent_for = silence, 0.0
        self._paged, self._announced = method in PAGED_METHODS, False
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
            except Timeout:  # of the first choice of a cluster
                raise
            except TimeoutError:
                if io.now() >= until and self._silent_for < self._silence:
                    return None
                failure = Failure(UNAVAILABLE, f"no response{cause}", lost=True)
            except Failure as caught:
                failure, cause = caught, f"; before that, {self._address}: {caught}"
            except ClientClosed:
                self.close()
                raise
            if stream := self._stream:
                stream.cancel()
            self._disconnect()
            if not self.closed:
                self._note(failure)
                await self._recover(failure, deadline, until)
            if io.now() >= until:
                break
        self._disconnect()
        return None

    async def _recover(self, failure: Failure, deadline: float, until: float) -> None:
        stores, cluster = self._stores, self._cluster
        end = min(deadline, until, stores.io.now() + FOLLOW_SECONDS)
        try:
            if await stores.failover.follow(cluster, self._address, failure, end):
                return
        except Timeout:
            if end == deadline:
                raise
            return
        if (failure.code == OUT_OF_RANGE and self._method == "Kv/Watch" and self.opened > 1
                and stores.io.now() < cluster.settles_at):
            failure = Failure(UNAVAILABLE, str(failure))
        await stores.pause(cluster, failure, self._address, self._failures, deadline)

    def _note(self, failure: Failure) -> None:
        self._failures += 1
        self.error = f"{self._address}: {failure}"
        if self._failures == FAILURES_BEFORE_WARNING:
            log.warning("%s is interrupted and keeps retrying: %s", self._method, self.error)

    async def _read_once(self, deadline: float, until: float) -> Message | None:
        stores, io, stream = self._stores, self._stores.io, self._stream
        if stream is None:
            cluster, group = await stores.locate(self._key, deadline)
            cluster.check_owns(self._owner, self._method)
            # The timestamp of a scan may lie beyond a forced promotion.
            if (self._method == "Kv/Scan" and self._request.read.timestamp and self.opened
                    and cluster.history is not self._cluster.history):
                raise HistoryChanged
            self._cluster, self._address = cluster, cluster.routing.address_for(group, io.now())
            self._target = await cluster.login.target(self._address, ATTEMPT_SECONDS)
            if hasattr(self._request, "header"):
                self._request.header.cluster_id = cluster.id
            stream = self._stream = io.stream(self._target, self._method, self._request)
            self.opened += 1
            self._silent_since, self._announced = io.now(), False
            # A page that is merely slow gets more time in later attempts.
            self._silent_for = -self._silence * min(self._failures, 4)
        return await self._read_unless_frozen(stream, min(deadline, until))

    async def _read_unless_frozen(self, stream: Stream, end: float) -> Message | None:
        io, failover = self._stores.io, self._stores.failover
        while True:
            failover.note_use()
            if self._method == "Kv/Watch" and self._cluster is not failover.cluster:
                raise Failure(UNAVAILABLE, "the client has moved to another cluster")
            began = io.now()
            interval = POLL_SECONDS if self._announced or self._paged else CHECK_SECONDS
            pause = max(0, min(end - began, self._silence - self._silent_for, interval))
            try:
                response = await stream.read(pause)
            except TimeoutError:
                self._silent_for += io.now() - began
                if self._is_frozen(stream):
                    self._frozen_at = io.now()
                    raise Failure(UNAVAILABLE, "the store has stopped responding",
                                  lost=True) from None
                if io.now() >= end or self._silent_for >= self._silence:
                    raise
                continue
            self._silent_since = io.now()
            self._announced = bool(getattr(response, "announced_bytes", 0))
            if self._announced:
                self._silent_for = min(self._silent_for, 0)
                continue
            if header := getattr(response, "header", None):
                self._cluster.id = self._cluster.id or header.cluster_id
                if header.read_only:
                    failover.suspect()
            return response

    def _is_frozen(self, stream: Stream) -> bool:
        """During a transfer, a response to a probe also ends the silence."""
        stores, now = self._stores, self._stores.io.now()
        may_leave = (now >= self._frozen_at + FROZEN_INTERVAL_SECONDS
                     and self._cluster.routing.has_several_stores())
        # Without announcements, any page after the initial metadata may be a large one.
        if self._announced or stream.started and self._paged:
            if (responded_at := stores.liveness.responded_at(self._target)) > self._silent_since:
                self._silent_since = responded_at
                self._silent_for = min(self._silent_for, now - responded_at)
            return may_leave and self._silent_for >= ATTEMPT_SECONDS
        return (may_leave and now >= self._silent_since + CHECK_SECONDS / 2
                and stores.liveness.is_frozen(self._target, self._silent_since))

    def _disconnect(self) -> None:
        stream, self._stream = self._stream, None
        if stream:
            stream.close()

    def close(self) -> None:
        self.closed = True
        self._disconnect()

    __del__ = close
