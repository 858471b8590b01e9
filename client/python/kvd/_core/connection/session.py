"""Executes requests at their leaders, and writes exactly once."""
import itertools
import math

from kvd import errors
from kvd._core.arguments import Duration
from kvd._core.connection.failure import Failure
from kvd._core.connection.liveness import ATTEMPT_SECONDS, AttemptTimer
from kvd._core.connection.long_call import long_call
from kvd._core.connection.stores import Stores
from kvd._core.connection.waits import SHORT_WAIT_SECONDS
from kvd._core.io import IO, Settings
from kvd._core.protocol import Message, RequestItem, v1

TOKEN_SECONDS_MAX = 60.0
REQUEST_BYTES_MAX = 16 << 20
ENVELOPE_BYTES = 1 << 20
SINGLE_WRITES = {"put", "append", "delete", "increment"}
RECIPE_WRITES = {"acquire", "release", "push", "take", "finish", "cancel_item", "write_record",
                 "change_index"}
RECIPES = RECIPE_WRITES | {"get_leader", "get_queue", "find_records", "get_collection",
                           "verify_collection", "clear_collection"}
"""The requests that stores serve since 0.5.0."""
WRITES = SINGLE_WRITES | RECIPE_WRITES | {"batch", "delete_range"}
PLANNED_WRITES = {"push", "write_record"}
WAITS = {"acquire", "get_leader", "take", "change_index"}
LEASED_WRITES = {"acquire", "take"}
"""After an error, the caller undoes these by revoking their lease, so the outcome is known."""


def _is_write(kind: str, request: Message) -> bool:
    return kind in WRITES and not (kind in PLANNED_WRITES and request.HasField("plan"))


class Session(Stores):
    def __init__(self, io: IO, settings: Settings) -> None:
        super().__init__(io, settings)
        self._sequence = itertools.count(1)
        self._token = 0
        self._token_at = self._responded_at = -math.inf
        self._draw_identity()

    def after_fork(self) -> None:
        self.io.after_fork()
        # With the parent's identity, new writes would be taken for retries.
        self._draw_identity()

    def _draw_identity(self) -> None:
        # Jobs write under their timestamps, which lack the highest bit.
        self._client_id = self.io.random() | 1 << 63

    async def execute(self, item: Message, key: bytes, timeout: Duration | None) -> Message:
        """Returns the response. `key` selects the group. The timeout of a queued request does not
        run while the cluster responds to earlier ones."""
        size, limit, submitted = item.ByteSize(), self.timeout(timeout), self.io.now()
        if size > REQUEST_BYTES_MAX + ENVELOPE_BYTES:
            raise errors.LimitExceeded(
                f"the request has {size} bytes, the limit is {REQUEST_BYTES_MAX}")
        await self.io.admit(size)
        try:
            return await self.execute_now(item, key, max(submitted, self._responded_at) + limit)
        finally:
            self.io.release(size)

    async def serve(self, item: Message, timeout: Duration | None = None) -> Message:
        """Executes one of RECIPES. The time for which it waits in a store is added to the timeout,
        and it does not keep other requests in the queue meanwhile."""
        kind = item.WhichOneof("request")
        request = getattr(item, kind)
        if kind in WAITS and request.wait.ms:
            return await self.execute_now(item, request.name, self.io.now() + self.timeout(timeout))
        return await self.execute(item, request.name, timeout)

    async def execute_now(self, item: Message, key: bytes, deadline: float) -> Message:
        """Bypasses the queue."""
        kind = item.WhichOneof("request")
        if _is_write(kind, request := getattr(item, kind)):
            # A store recognises a retry only if the token is within its history.
            if self.io.now() > self._token_at + TOKEN_SECONDS_MAX:
                fetch = RequestItem(get={"key": key or b"\0", "token_only": True})
                await self.execute_now(fetch, key, deadline)
                self._token_at = self.io.now()
            writer = request.header.writer
            writer.client_id, writer.token = self._client_id, self._token
            writer.sequence, writer.attempt = next(self._sequence), 0
        return await self.send(item, key, deadline)

    async def send(self, item: Message, key: bytes, deadline: float) -> Message:
        """Makes the attempts of a request. A write must have its writer, which counts them."""
        kind = item.WhichOneof("request")
        request = getattr(item, kind)
        header, is_write = request.header, _is_write(kind, request)
        attempt, ambiguous = 0, False
        outdated: set[str] = set()
        try:
            while True:
                attempt += 1
                group = await self.locate(key, deadline)
                now = self.io.now()
                if now >= deadline:
                    raise errors.Timeout(f"timed out before attempt {attempt}")
                address = (self.routing.address_for_recipe(group, now, outdated)
                           if kind in RECIPES else self.routing.address_for(group, now))
                header.cluster_id = self.cluster_id
                if is_write:
                    header.writer.attempt += 1
                try:
                    # Later attempts get more time, so that a slow link or store cannot starve them.
                    limit = min(ATTEMPT_SECONDS * (1 + attempt // 3), deadline - now)
                    return await self._attempt(address, item, kind, key, group, limit, deadline)
                except Failure as caught:
                    failure = caught
                if kind in RECIPES and failure.unknown_request:
                    # The next store need not search for the result of this attempt.
                    if is_write:
                        header.writer.attempt -= 1
                    await self._exclude(address, outdated, key, deadline)
                    continue
                outdated.clear()  # a store may be upgraded during the pause
                if kind in WAITS and request.wait.ms:
                    waited_ms = min(request.wait.ms, int((self.io.now() - now) * 1000))
                    request.wait.ms -= waited_ms
                    deadline += waited_ms / 1000
                ambiguous = is_write and (failure.ambiguous or ambiguous and not failure.recorded)
                if failure.action == "renew token" and not ambiguous:
                    header.writer.token = self._token = failure.detail.fresh_token
                elif not self._redirect(failure, key, group) or attempt > 1:
                    await self.pause(failure, address, attempt, deadline)
        except errors.Error as error:
            if ambiguous and kind not in LEASED_WRITES:
                raise errors.OutcomeUnknown(f"the write may have been applied: {error}") from None
            raise

    async def _exclude(self, address: str, outdated: set[str], key: bytes, deadline: float) -> None:
        """Adds a store to those that do not serve RECIPES. Fails if no other store remains."""
        self.routing.note_outdated(address, self.io.now())
        outdated.add(address)
        if not self.routing.has_other_stores(outdated):
            await self.refresh_map(address, key, deadline)
        if not self.routing.has_other_stores(outdated):
            raise errors.FailedPrecondition(
                "locks, queues and collections need at least one store of release 0.5.0 or later, "
                f"but all stores are older: {', '.join(sorted(outdated))}")

    async def _attempt(self, address: str, item: Message, kind: str, key: bytes, group: int,
                       limit: float, deadline: float) -> Message:
        request, target = getattr(item, kind), await self.login.target(address, limit)
        wait = request.wait.ms / 1000 if kind in WAITS else 0
        timer = AttemptTimer(self.liveness, target, limit + wait, deadline + wait)
        if wait > SHORT_WAIT_SECONDS:
            def is_frozen(since: float) -> bool:
                return self.routing.has_several_stores() and self.liveness.is_frozen(target, since)

            result = (await long_call(self.io, target, "Kv/Pipeline",
                                      v1.PipelineRequest(items=[item]), timer, is_frozen)).items[0]
        else:
            result = await self.io.exchange(target, item, timer)
        if result.HasField("error"):
            raise Failure.of(result.error)
        response = getattr(result, "write" if kind in SINGLE_WRITES else kind)
        header, is_write = response.header, _is_write(kind, request)
        self._responded_at = self.io.now()
        self.cluster_id = self.cluster_id or header.cluster_id
        self._token = max(self._token, header.token)
        # The token of a response may be as old as its wait.
        if is_write and header.token:
            self._token_at = max(self._token_at, self._responded_at - wait)
        # Any replica may serve other reads, and any store serves RECIPES during an upgrade.
        if header.group_id and (is_write or kind == "get" and not request.read.consistency):
            self.routing.note_leader(header.group_id, header.leader_address)
            if header.group_id != group:
                self.routing.forget(key)
        return response

    def _redirect(self, failure: Failure, key: bytes, group: int) -> bool:
        """Corrects the map. Returns whether the store has named the leader."""
        if failure.kind == "shard_moved":
            self.routing.forget(key)
            self.routing.note_leader(failure.detail.shard.group_id, failure.detail.leader_address)
        elif failure.kind == "not_leader":
            self.routing.note_leader(group, failure.detail.leader_address)
            return bool(group and failure.detail.leader_address)
        return False
