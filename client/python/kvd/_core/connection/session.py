"""Executes requests at their leaders, and writes exactly once."""
import functools
import itertools
import math

from kvd import errors
from kvd._core.arguments import Duration
from kvd._core.connection.cluster import Cluster, History, HistoryChanged
from kvd._core.connection.failure import Failure
from kvd._core.connection.liveness import ATTEMPT_SECONDS, AttemptTimer
from kvd._core.connection.long_call import long_call
from kvd._core.connection.routing import Routing
from kvd._core.connection.stores import Stores
from kvd._core.connection.waits import SHORT_WAIT_SECONDS
from kvd._core.io import IO, Settings, Target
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
        self._responded_at = -math.inf
        self._draw_identity()

    def after_fork(self) -> None:
        self.io.after_fork()
        self.failover.after_fork()
        # With the parent's identity, new writes would be taken for retries.
        self._draw_identity()

    def _draw_identity(self) -> None:
        # Jobs write under their timestamps, which lack the highest bit.
        self._client_id = self.io.random() | 1 << 63

    @property
    def history(self) -> History:
        return self.failover.cluster.history

    async def execute(self, item: Message, key: bytes, timeout: Duration | None,
                      history: History | None = None) -> Message:
        """Returns the response. `key` selects the group. The timeout of a queued request does not
        run while the cluster responds to earlier ones. A request that depends on a `history` raises
        HistoryChanged instead of continuing in another one."""
        size, limit, submitted = item.ByteSize(), self.timeout(timeout), self.io.now()
        if size > REQUEST_BYTES_MAX + ENVELOPE_BYTES:
            raise errors.LimitExceeded(
                f"the request has {size} bytes, the limit is {REQUEST_BYTES_MAX}")
        await self.io.admit(size)
        try:
            deadline = max(submitted, self._responded_at) + limit
            return await self.execute_now(item, key, deadline, history)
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

    async def execute_now(self, item: Message, key: bytes, deadline: float,
                          history: History | None = None) -> Message:
        """Bypasses the queue."""
        kind = item.WhichOneof("request")
        if not _is_write(kind, request := getattr(item, kind)):
            return await self.send(item, key, deadline, history)
        while True:
            current = history or self.history
            try:
                # A store recognises a retry only if the token is within its history.
                if self.io.now() > current.token_at + TOKEN_SECONDS_MAX:
                    fetch = RequestItem(get={"key": key or b"\0", "token_only": True})
                    await self.send(fetch, key, deadline, current)
                    current.token_at = self.io.now()
                writer = request.header.writer
                writer.client_id, writer.token = self._client_id, current.token
                writer.sequence, writer.attempt = next(self._sequence), 0
                return await self.send(item, key, deadline, current)
            except HistoryChanged as error:
                if kind in LEASED_WRITES:
                    raise errors.LeaseLost(str(error)) from None
                if history:
                    raise

    async def send(self, item: Message, key: bytes, deadline: float,
                   history: History | None = None) -> Message:
        """Makes the attempts of a request. A write must have its writer, which counts them."""
        kind = item.WhichOneof("request")
        request = getattr(item, kind)
        header, is_write = request.header, _is_write(kind, request)
        attempt, ambiguous = 0, False
        outdated: set[str] = set()
        try:
            while True:
                attempt += 1
                cluster, group = await self.locate(key, deadline)
                now, routing = self.io.now(), cluster.routing
                if history and history is not cluster.history:
                    raise HistoryChanged
                if now >= deadline:
                    raise errors.Timeout(f"timed out before attempt {attempt}")
                address = (routing.address_for_recipe(group, now, outdated)
                           if kind in RECIPES else routing.address_for(group, now))
                header.cluster_id = cluster.id
                if is_write:
                    header.writer.attempt += 1
                try:
                    # Later attempts get more time, so that a slow link or store cannot starve them.
                    limit = min(ATTEMPT_SECONDS * (1 + attempt // 3), deadline - now)
                    response = await self._attempt(cluster, address, item, kind, key, group, limit,
                                                   deadline)
                    if cluster.history is self.history:
                        return response
                    # The former primary has responded, and the new one may lack its writes.
                    ambiguous = is_write
                    continue
                except Failure as caught:
                    failure = caught
                if kind in RECIPES and failure.unknown_request:
                    # The next store need not search for the result of this attempt.
                    if is_write:
                        header.writer.attempt -= 1
                    await self._exclude(cluster, address, outdated, key, deadline)
                    continue
                outdated.clear()  # a store may be upgraded during the pause
                if kind in WAITS and request.wait.ms:
                    waited_ms = min(request.wait.ms, int((self.io.now() - now) * 1000))
                    request.wait.ms -= waited_ms
                    deadline += waited_ms / 1000
                ambiguous = is_write and (failure.ambiguous or ambiguous)
                if await self.failover.follow(cluster, address, failure, deadline, ambiguous):
                    continue
                ambiguous &= failure.ambiguous or not failure.recorded
                if failure.action == "renew token" and not ambiguous:
                    header.writer.token = cluster.history.token = failure.detail.fresh_token
                elif not _redirect(routing, failure, key, group) or attempt > 1:
                    await self.pause(cluster, failure, address, attempt, deadline)
        except errors.Error as error:
            if ambiguous and kind not in LEASED_WRITES:
                raise errors.OutcomeUnknown(f"the write may have been applied: {error}") from None
            raise

    async def _exclude(self, cluster: Cluster, address: str, outdated: set[str], key: bytes,
                       deadline: float) -> None:
        """Adds a store to those that do not serve RECIPES. Fails if no other store remains."""
        cluster.routing.note_outdated(address, self.io.now())
        outdated.add(address)
        if not cluster.routing.has_other_stores(outdated):
            await self.refresh_map(cluster, address, key, deadline)
        if not cluster.routing.has_other_stores(outdated):
            raise errors.FailedPrecondition(
                "locks, queues and collections need at least one store of release 0.5.0 or later, "
                f"but all stores are older: {', '.join(sorted(outdated))}")

    def _abandons_wait(self, cluster: Cluster, target: Target, since: float) -> bool:
        self.failover.note_use()
        return cluster is not self.failover.cluster or (
            cluster.routing.has_several_stores() and self.liveness.is_frozen(target, since))

    async def _attempt(self, cluster: Cluster, address: str, item: Message, kind: str, key: bytes,
                       group: int, limit: float, deadline: float) -> Message:
        request, target = getattr(item, kind), await cluster.login.target(address, limit)
        wait = request.wait.ms / 1000 if kind in WAITS else 0
        timer = AttemptTimer(self.liveness, target, limit + wait, deadline + wait)
        if wait > SHORT_WAIT_SECONDS:
            message = v1.PipelineRequest(items=[item], announce=True)
            result, = (await long_call(
                self.io, target, "Kv/Pipeline", message, timer,
                functools.partial(self._abandons_wait, cluster, target))).items
        else:
            result = await self.io.exchange(target, item, timer)
        if result.HasField("error"):
            raise Failure.of(result.error)
        response = getattr(result, "write" if kind in SINGLE_WRITES else kind)
        header, is_write, history = response.header, _is_write(kind, request), cluster.history
        self._responded_at = self.io.now()
        cluster.id = cluster.id or header.cluster_id
        history.token = max(history.token, header.token)
        # The token of a response may be as old as its wait.
        if is_write and header.token:
            history.token_at = max(history.token_at, self._responded_at - wait)
        if header.read_only:
            self.failover.suspect()
        # Any replica may serve other reads, and any store serves RECIPES during an upgrade.
        if header.group_id and (is_write or kind == "get" and not request.read.consistency):
            cluster.routing.note_leader(header.group_id, header.leader_address)
            if header.group_id != group:
                cluster.routing.forget(key)
        return response


def _redirect(routing: Routing, failure: Failure, key: bytes, group: int) -> bool:
    """Corrects the map. Returns whether the store has named the leader."""
    if failure.kind == "shard_moved":
        routing.forget(key)
        routing.note_leader(failure.detail.shard.group_id, failure.detail.leader_address)
    elif failure.kind == "not_leader":
        routing.note_leader(group, failure.detail.leader_address)
        return bool(group and failure.detail.leader_address)
    return False
