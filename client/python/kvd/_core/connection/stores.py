"""Calls that any store can serve, and the retry policy of all calls."""
from kvd import errors
from kvd._core.arguments import Duration, seconds
from kvd._core.connection.cluster import Cluster
from kvd._core.connection.failover import Failover, log as log
from kvd._core.connection.failure import UNAVAILABLE, Failure
from kvd._core.connection.liveness import (
    ATTEMPT_SECONDS, LOCAL_SECONDS, TRANSFER_BYTES_MIN, AttemptTimer, Liveness)
from kvd._core.connection.long_call import long_call
from kvd._core.io import IO, Settings, Target
from kvd._core.protocol import Message, RequestItem

BACKOFF_SECONDS_MAX = 0.5
REFRESH_SECONDS = 10.0
LOCATE_PAUSE_SECONDS = 0.1


class Stores:
    def __init__(self, io: IO, settings: Settings) -> None:
        self.io, self.settings = io, settings
        self.liveness = Liveness(io)
        self.failover = Failover(self.liveness, settings)

    def timeout(self, timeout: Duration | None) -> float:
        return self.settings.timeout if timeout is None else seconds(timeout, "timeout")

    async def locate(self, key: bytes, deadline: float) -> tuple[Cluster, int]:
        """Returns the current cluster, and the group of the key or 0. Refreshes the map if it is
        old or lacks the key."""
        if not self.failover.chosen:
            await self.failover.choose(deadline)
        self.failover.note_use()
        cluster = self.failover.cluster
        group, now = cluster.routing.group_of(key), self.io.now()
        if now < cluster.located_at + (REFRESH_SECONDS if group else LOCATE_PAUSE_SECONDS):
            return cluster, group
        await self.refresh_map(cluster, cluster.routing.address_for(group, now), key, deadline)
        cluster = self.failover.cluster
        return cluster, cluster.routing.group_of(key)

    async def refresh_map(self, cluster: Cluster, address: str, key: bytes,
                          deadline: float) -> None:
        now = self.io.now()
        timeout = min(ATTEMPT_SECONDS, (deadline - now) / 2)
        cluster.located_at = now + timeout
        item = RequestItem(locate={"start": key, "limit": 1000, "stores": True,
                                   "header": {"cluster_id": cluster.id}})
        try:
            target = await cluster.login.target(address, timeout)
            timer = AttemptTimer(self.liveness, target, timeout, deadline)
            cluster.note_located((await self.io.exchange(target, item, timer)).locate)
        except Failure as failure:
            cluster.routing.note_failure(address, self.io.now(), failure.lost)
            if failure.lost:
                self.failover.suspect()
        cluster.located_at = self.io.now()

    async def pause(self, cluster: Cluster, failure: Failure, address: str, attempt: int,
                    deadline: float) -> None:
        """Waits before the next attempt, or raises the error of the call."""
        if not failure.transient and not (attempt < 4 and cluster.login.discard_token(failure)):
            raise failure.to_error() from None
        log.debug("attempt %d at %s has failed: %s", attempt, address, failure)
        if failure.action != "wait":
            cluster.routing.note_failure(address, self.io.now(), failure.lost)
        ceiling = min(0.005 * 2 ** min(attempt, 16), BACKOFF_SECONDS_MAX)
        delay = max(ceiling * (1 + self.io.random() / 2**64) / 2,
                    getattr(failure.detail, "retry_after_ms", 0) / 1000)
        remaining = deadline - self.io.now()
        await self.io.sleep(max(0, min(delay, remaining)))
        if delay >= remaining or self.io.now() >= deadline:
            raise errors.Timeout(f"timed out in attempt {attempt}: {address}: {failure}") from None

    async def _check_store(self, cluster: Cluster, target: Target, timeout: float) -> None:
        """Other calls do not name their cluster, and a frozen store would block them for long."""
        probe = RequestItem(locate={"limit": 1, "header": {"cluster_id": cluster.id}})
        try:
            result = await self.io.exchange(target, probe,
                                            AttemptTimer(self.liveness, target, timeout))
        except Failure as failure:
            raise Failure(failure.code, str(failure), lost=failure.lost,
                          sent=not failure.lost) from None
        if (refusal := Failure.of(result.error)).kind == "wrong_cluster":
            raise refusal
        cluster.id = cluster.id or result.locate.header.cluster_id

    async def call(self, method: str, request: Message, *, takes: float = 2.0,
                   timeout: Duration | None = None, changes: bool = False,
                   owner: Cluster | None = None) -> Message:
        """Makes an idempotent call, for which a store may need `takes` seconds. If it `changes`
        anything, an unanswered attempt leads to OutcomeUnknown. If the request has an ID that is
        valid only in the cluster `owner`, a move aborts the call."""
        deadline, attempt, ambiguous = self.io.now() + self.timeout(timeout), 0, False
        await self.locate(b"", deadline)
        while True:
            attempt, cluster = attempt + 1, self.failover.cluster
            if ambiguous and owner is not cluster:
                raise errors.OutcomeUnknown(f"{method} may have succeeded in the former primary")
            cluster.check_owns(owner, method)
            address = cluster.routing.address_for(0, self.io.now())
            limit = min(ATTEMPT_SECONDS, deadline - self.io.now())
            try:
                target = await cluster.login.target(address, limit)
                began = self.io.now()
                await self._check_store(cluster, target, limit)
                # A unary call is cheaper, but has a fixed timeout.
                if (attempt == 1 and self.io.now() < began + LOCAL_SECONDS
                        and request.ByteSize() < TRANSFER_BYTES_MIN):
                    response = await self.io.call(target, method, request, limit + takes)
                else:
                    timer = AttemptTimer(self.liveness, target, limit + takes, deadline)
                    response = await long_call(self.io, target, method, request, timer,
                                               lambda _: cluster is not self.failover.cluster)
                if cluster is self.failover.cluster:
                    return response
                failure = Failure(UNAVAILABLE, "the former primary has responded", lost=True)
            except Failure as caught:
                failure = caught
            # No other cluster recognises the repetition of such a call.
            if changes and failure.ambiguous:
                ambiguous, owner = True, cluster
            try:
                if not await self.failover.follow(cluster, address, failure, deadline):
                    await self.pause(cluster, failure, address, attempt, deadline)
            except errors.Timeout as error:
                if ambiguous:
                    raise errors.OutcomeUnknown(f"{method} may have succeeded: {error}") from None
                raise
