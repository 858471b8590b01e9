"""Calls that any store can serve, and the retry policy of all calls."""
import logging
import math

from kvd import errors
from kvd._core.arguments import Duration, seconds
from kvd._core.connection.failure import Failure
from kvd._core.connection.liveness import ATTEMPT_SECONDS, AttemptTimer, Liveness
from kvd._core.connection.login import Login
from kvd._core.connection.long_call import long_call
from kvd._core.connection.routing import Routing
from kvd._core.io import IO, Settings, Target
from kvd._core.protocol import Message, RequestItem

log = logging.getLogger("kvd")

BACKOFF_SECONDS_MAX = 0.5
REFRESH_SECONDS = 10.0
LOCATE_PAUSE_SECONDS = 0.1


class Stores:
    def __init__(self, io: IO, settings: Settings) -> None:
        self.io, self.settings = io, settings
        self.routing = Routing(settings.addresses, io.random())
        self.login = Login(io, settings)
        self.liveness = Liveness(io)
        self.cluster_id = settings.cluster_id
        self._located_at = -math.inf

    def timeout(self, timeout: Duration | None) -> float:
        return self.settings.timeout if timeout is None else seconds(timeout, "timeout")

    async def locate(self, key: bytes, deadline: float) -> int:
        """Returns the group of the key, or 0. Refreshes the map if it is old or lacks the key."""
        group, now = self.routing.group_of(key), self.io.now()
        if now < self._located_at + (REFRESH_SECONDS if group else LOCATE_PAUSE_SECONDS):
            return group
        await self.refresh_map(self.routing.address_for(group, now), key, deadline)
        return self.routing.group_of(key)

    async def refresh_map(self, address: str, key: bytes, deadline: float) -> None:
        now = self.io.now()
        timeout = min(ATTEMPT_SECONDS, (deadline - now) / 2)
        self._located_at = now + timeout
        item = RequestItem(locate={"start": key, "limit": 1000, "stores": True,
                                   "header": {"cluster_id": self.cluster_id}})
        try:
            target = await self.login.target(address, timeout)
            timer = AttemptTimer(self.liveness, target, timeout, deadline)
            located = (await self.io.exchange(target, item, timer)).locate
            self.cluster_id = self.cluster_id or located.header.cluster_id
            self.routing.note_located(located)
        except Failure as failure:
            self.routing.note_failure(address, self.io.now(), failure.lost)
        self._located_at = self.io.now()

    async def pause(self, failure: Failure, address: str, attempt: int, deadline: float) -> None:
        """Waits before the next attempt, or raises the error of the call."""
        if not failure.transient and not (attempt < 4 and self.login.discard_token(failure)):
            raise failure.to_error() from None
        log.debug("attempt %d at %s has failed: %s", attempt, address, failure)
        if failure.action != "wait":
            self.routing.note_failure(address, self.io.now(), failure.lost)
        ceiling = min(0.005 * 2 ** min(attempt, 16), BACKOFF_SECONDS_MAX)
        delay = max(ceiling * (1 + self.io.random() / 2**64) / 2,
                    getattr(failure.detail, "retry_after_ms", 0) / 1000)
        remaining = deadline - self.io.now()
        await self.io.sleep(max(0, min(delay, remaining)))
        if delay >= remaining or self.io.now() >= deadline:
            raise errors.Timeout(f"timed out in attempt {attempt}: {address}: {failure}") from None

    async def _check_store(self, target: Target, probe: Message, timeout: float) -> None:
        try:
            result = await self.io.exchange(target, probe,
                                            AttemptTimer(self.liveness, target, timeout))
        except Failure as failure:
            raise Failure(failure.code, str(failure), lost=failure.lost,
                          sent=not failure.lost) from None
        if (refusal := Failure.of(result.error)).kind == "wrong_cluster":
            raise refusal
        self.cluster_id = self.cluster_id or result.locate.header.cluster_id

    async def call(self, method: str, request: Message, *, takes: float = 2.0,
                   timeout: Duration | None = None, changes: bool = False) -> Message:
        """Makes an idempotent call, for which a store may need `takes` seconds. If it `changes`
        anything, an unanswered attempt leads to OutcomeUnknown."""
        deadline, attempt, ambiguous = self.io.now() + self.timeout(timeout), 0, False
        await self.locate(b"", deadline)
        # These requests do not name their cluster, and a frozen store would block them for long.
        probe = RequestItem(locate={"limit": 1, "header": {"cluster_id": self.cluster_id}})
        while True:
            attempt += 1
            address = self.routing.address_for(0, self.io.now())
            limit = min(ATTEMPT_SECONDS, deadline - self.io.now())
            try:
                target = await self.login.target(address, limit)
                await self._check_store(target, probe, limit)
                timer = AttemptTimer(self.liveness, target, limit + takes, deadline)
                return await long_call(self.io, target, method, request, timer)
            except Failure as caught:
                failure = caught
            ambiguous |= failure.ambiguous
            try:
                await self.pause(failure, address, attempt, deadline)
            except errors.Timeout as error:
                if changes and ambiguous:
                    raise errors.OutcomeUnknown(f"{method} may have succeeded: {error}") from None
                raise
