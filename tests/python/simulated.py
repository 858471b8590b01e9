"""Scripted clusters for the client's core, with concurrent tasks and simulated time."""
import copy
import heapq
import itertools
import random
import types
from collections.abc import Callable, Coroutine, Generator
from typing import Any

import kvd
from kvd._core.connection import failure
from kvd._core.connection.failure import Failure
from kvd._core.connection.liveness import POLL_SECONDS, AttemptTimer
from kvd._core.io import Settings, Target
from kvd._core.protocol import Message, v1

Task = Coroutine[Any, Any, Any]
EPOCHS = itertools.count(1)


class Site:
    """A cluster. `state` is "up", "down" or "frozen"."""

    def __init__(self, id: int, *addresses: str, state: str = "up", **role: Any) -> None:
        self.id, self.addresses, self.state = id, addresses, state
        self.role = v1.ClusterRole(**role)
        self.writers: list[Message] = []
        self.renewals = 0
        self.before_response: Callable[[Message], float | None] = lambda item: None
        """Can raise a Failure, or return the seconds that the response takes."""

    def become(self, kind: str, **role: Any) -> None:
        self.role = v1.ClusterRole(kind=kind, epoch=next(EPOCHS), **role)

    def respond(self, item: Message) -> dict[str, Any]:
        kind, role = item.WhichOneof("request"), self.role
        request, writable = getattr(item, kind), role.kind in (0, role.PRIMARY)
        header = {"cluster_id": self.id, "token": self.id * 100, "read_only": not writable}
        if request.header.cluster_id not in (0, self.id):
            detail = v1.ErrorDetail(wrong_cluster={}).SerializeToString()
            return {"error": {"code": failure.FAILED_PRECONDITION, "message": "wrong cluster",
                              "details": [{"value": detail}]}}
        if kind == "locate":
            return {kind: {"header": header, "store_addresses": self.addresses, "role": role,
                           "shards": [{"group_id": 2}]}}
        if role.kind == role.REPLACED or not writable and kind not in ("get", "multi_get"):
            reason = "REPLACED" if role.kind == role.REPLACED else "READ_ONLY"
            return {"error": {"code": failure.FAILED_PRECONDITION, "message": reason,
                              "reason": reason}}
        if request.header.HasField("writer"):
            self.writers.append(copy.deepcopy(request.header.writer))
        self.renewals += item.lease.action == item.lease.KEEP_ALIVE
        fields = {"increment": {"applied": True, "counter": self.id}, "put": {"applied": True},
                  "batch": {"conditions_held": True, "version": 1},
                  "multi_get": {"items": [{}], "read_timestamp": self.id},
                  "lease": {"leases": [{"ttl_ms": 1}]}}.get(kind, {})
        return {"write" if kind in ("increment", "put") else kind: {"header": header, **fields}}


class Simulation:
    """Implements `IO`. The seed chooses the first address and the delays."""

    def __init__(self, seed: int, *sites: Site, addresses: str = "", **settings: Any) -> None:
        self.sites = {address: site for site in sites for address in site.addresses}
        self.time, self.chance = 0.0, random.Random(seed)
        self.sent: list[tuple[str, str]] = []
        self._tasks: list[tuple[float, int, Task]] = []
        self._numbers = itertools.count()
        self.db = kvd.aio.Client(self, Settings(addresses.split() or [*self.sites], **settings))

    def run(self, main: Task) -> Any:
        self.spawn(main)
        while True:
            self.time, _, task = heapq.heappop(self._tasks)
            try:
                heapq.heappush(self._tasks, (task.send(None), next(self._numbers), task))
            except StopIteration as stop:
                if task is main:
                    return stop.value

    def after(self, seconds: float, action: Callable[[], object]) -> None:
        async def act() -> None:
            await self.sleep(seconds)
            action()
        self.spawn(act())

    def spawn(self, task: Task) -> None:
        heapq.heappush(self._tasks, (self.time, next(self._numbers), task))

    @types.coroutine
    def sleep(self, seconds: float) -> Generator[float, None, None]:
        yield self.time + max(seconds, 1e-6)

    def now(self) -> float:
        return self.time

    def random(self) -> int:
        return self.chance.getrandbits(64)

    async def admit(self, size: int) -> None:
        pass

    def release(self, size: int) -> None:
        pass

    def on_new_loop(self, method: Callable[[], None]) -> None:
        pass

    async def call(self, target: Target, method: str, request: Message, timeout: float,
                   spare: bool) -> Message:
        if self.sites[target[0]].state != "up":
            raise failure.silence()

    async def exchange(self, target: Target, item: Message, timer: AttemptTimer) -> Message:
        site = self.sites[target[0]]
        self.sent.append((target[0], item.WhichOneof("request")))
        timer.expect(item.ByteSize())
        await self.sleep(self.chance.uniform(0.001, 0.02))
        if site.state == "down":
            raise Failure(failure.UNAVAILABLE, "no connection", lost=True, sent=False)
        await self._wait(timer, site, self.time)
        response = site.respond(item)
        await self._wait(timer, site, self.time + (site.before_response(item) or 0))
        timer.note_response(announces=False)
        return v1.PipelineResponse(items=[response]).items[0]

    async def _wait(self, timer: AttemptTimer, site: Site, until: float) -> None:
        while site.state == "frozen" or self.time < until:
            if (remaining := timer.remaining()) <= 0:
                raise failure.silence()
            await self.sleep(min(remaining, POLL_SECONDS))
