"""Executes requests at their leaders, and writes exactly once."""
import itertools
import math

from kvd import errors
from kvd._core.arguments import Duration
from kvd._core.connection.failure import Failure
from kvd._core.connection.stores import ATTEMPT_SECONDS, Stores
from kvd._core.io import IO, Settings
from kvd._core.protocol import Message, RequestItem

TOKEN_SECONDS_MAX = 60.0
REQUEST_BYTES_MAX = 16 << 20
ENVELOPE_BYTES = 1 << 20
WRITES = {"put": "write", "append": "write", "delete": "write", "increment": "write",
          "batch": "batch", "delete_range": "delete_range"}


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

    async def execute_now(self, item: Message, key: bytes, deadline: float) -> Message:
        """Bypasses the queue."""
        kind = item.WhichOneof("request")
        header = getattr(item, kind).header
        if kind in WRITES:
            # A store recognises a retry only if the token is within its history.
            if self.io.now() > self._token_at + TOKEN_SECONDS_MAX:
                fetch = RequestItem(get={"key": key or b"\0", "token_only": True})
                await self.execute_now(fetch, key, deadline)
                self._token_at = self.io.now()
            writer = header.writer
            writer.client_id, writer.token = self._client_id, self._token
            writer.sequence = next(self._sequence)
        attempt, ambiguous = 0, False
        try:
            while True:
                attempt += 1
                group = await self.locate(key, deadline)
                now = self.io.now()
                if now >= deadline:
                    raise errors.Timeout(f"timed out before attempt {attempt}")
                address = self.routing.address_for(group, now)
                header.cluster_id = self.cluster_id
                if kind in WRITES:
                    header.writer.attempt = attempt
                try:
                    # Later attempts get more time, so that a slow link or store cannot starve them.
                    limit = min(ATTEMPT_SECONDS * (1 + attempt // 3), deadline - now)
                    return await self._attempt(address, item, kind, key, group, limit)
                except Failure as caught:
                    failure = caught
                ambiguous = kind in WRITES and (
                    failure.ambiguous or ambiguous and not failure.recorded)
                if failure.action == "renew token" and not ambiguous:
                    header.writer.token = self._token = failure.detail.fresh_token
                elif not self._redirect(failure, key, group) or attempt > 1:
                    await self.pause(failure, address, attempt, deadline)
        except errors.Error as error:
            if ambiguous:
                raise errors.OutcomeUnknown(f"the write may have been applied: {error}") from None
            raise

    async def _attempt(self, address: str, item: Message, kind: str, key: bytes, group: int,
                       limit: float) -> Message:
        result = await self.io.exchange(await self.login.target(address, limit), item, limit)
        if result.HasField("error"):
            raise Failure.of(result.error)
        response = getattr(result, WRITES.get(kind, kind))
        header = response.header
        self._responded_at = self.io.now()
        self.cluster_id = self.cluster_id or header.cluster_id
        self._token = max(self._token, header.token)
        if kind in WRITES:
            self._token_at = self._responded_at
        # Any replica may serve other reads.
        if kind in WRITES or kind == "get" and not item.get.read.consistency:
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
