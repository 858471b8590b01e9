"""One call that takes work items. docs/internals/queues.md describes its steps."""
import contextlib
import math
from dataclasses import dataclass, replace
from functools import partial

from kvd import errors
from kvd._core.arguments import Duration
from kvd._core.connection.session import Session
from kvd._core.kv.leases import CLEANUP_SECONDS, Lease, LeaseKeeper, OnLost
from kvd._core.kv.transact import transact
from kvd._core.kv.transaction import Transaction
from kvd._core.recipes.entries import await_change, number_of, read_entries
from kvd._core.recipes.queue_keys import TAKEN_MARK, Item, QueueKeys, Retries
from kvd._core.recipes.queue_line import Line
from kvd._core.recipes.work import Claim, Work
from kvd.model import Entry

LOOKAHEAD = 8
IDLE_INTERVALS_MAX = 15
POSTPONED_SECONDS = 60


@dataclass(frozen=True)
class TakeOptions:
    count: int
    until: float
    ttl: Duration
    owner: bytes
    on_lost: OnLost | None


async def read_free(session: Session, keys: QueueKeys, count: int,
                    at: int | None) -> tuple[list[Entry], int]:
    """The keys of the first items without a claim, and the timestamp of the first read."""
    claims, timestamp = await read_entries(session, keys.claims, keys_only=True, at=at)
    items, _ = await read_entries(session, keys.items, limit=len(claims) + count, keys_only=True,
                                  at=at)
    taken = set(map(number_of, claims))
    return [item for item in items if number_of(item) not in taken][:count], timestamp


class Consumer:
    def __init__(self, session: Session, keeper: LeaseKeeper, keys: QueueKeys, retries: Retries,
                 options: TakeOptions) -> None:
        self._session, self._io, self._keeper = session, session.io, keeper
        self._keys, self._retries, self._options = keys, retries, options
        self._line = Line(session, keys.waiters)
        self._lease: Lease | None = None
        self._claimed: list[Work] = []
        self._abandoned: list[Item] = []

    async def take(self) -> list[Work]:
        try:
            first = True
            while not self._claimed:
                try:
                    await self._round(first)
                except errors.NotFound:
                    await self._revoke()  # the lease has expired
                first = False
        except BaseException:
            try:
                if self._claimed:
                    with contextlib.suppress(errors.Error):
                        await transact(self._session, self._unclaim, CLEANUP_SECONDS)
            finally:
                await self._revoke()
            raise
        # An item that the caller drops must be collected at once, so that its claim expires.
        claimed, self._claimed = self._claimed, []
        return claimed

    async def _round(self, first: bool) -> None:
        line, options, began = self._line, self._options, self._io.now()
        if first or line.key:
            await line.read()
        if entering := line.may_enter and (bool(line.ahead) or not first):
            await line.enter(await self._live_lease(), options.count)
        # Workers that arrive together would all move the same items.
        promotes = not entering or self._io.random() % (len(line.ahead) + 1) == 0
        next_due = await self._promote_due() if promotes else math.inf
        ahead = line.wanted_ahead
        free, timestamp = await read_free(self._session, self._keys, ahead + options.count,
                                          line.timestamp if ahead else None)
        if free:
            await line.evict_stalled(free[0], self._io.now() - began)
        if assigned := free[line.wanted_ahead:][:options.count]:
            await self._claim([self._keys.position(item) for item in assigned])
        elif self._io.now() >= options.until:
            if not ahead:
                raise errors.WaitTimeout(f"queue {self._keys.name!r} has no unclaimed work")
            line.ignore()
        elif not line.may_enter:
            await self._wait(line.timestamp if line.key else timestamp, next_due)

    async def _wait(self, after: int, next_due: float) -> None:
        keys, until = self._keys, self._options.until
        if self._line.ahead:
            number = number_of(self._line.watched)
            # Reading again only detects stalled waiters, and those further ahead do that first.
            intervals = min(len(self._line.ahead), IDLE_INTERVALS_MAX)
            await await_change(self._session, [keys.waiters], after, until, first=number,
                               last=number, intervals=intervals)
        else:
            await await_change(self._session, [keys.claims, keys.items, keys.delayed], after,
                               min(until, next_due))

    async def _live_lease(self) -> Lease:
        if not self._lease or not self._lease.alive:
            await self._revoke()
            self._lease = await self._keeper.grant(self._options.ttl, None)
        return self._lease

    async def _revoke(self) -> None:
        lease, self._lease = self._lease, None
        if lease:
            await self._keeper.abandon(lease)

    async def _promote_due(self) -> float:
        """Returns the time at which the next delayed item is due."""
        keys, limit = self._keys, LOOKAHEAD + self._line.wanted_ahead + self._options.count
        delayed, _ = await read_entries(self._session, keys.delayed, limit=limit, keys_only=True)
        now = self._io.wall_time()
        due = [entry for entry in delayed if number_of(entry) / 1e6 <= now]
        for entry in due:
            await transact(self._session, partial(keys.promote, keys.position(entry)))
        if due and self._line.ahead:
            await self._line.read()
        if len(due) == len(delayed):
            return math.inf
        return self._io.now() + number_of(delayed[len(due)]) / 1e6 - self._io.wall_time()

    async def _claim(self, positions: list[bytes]) -> None:
        claim = partial(self._claim_in, positions, await self._live_lease())
        try:
            await self._io.shield(transact(self._session, claim), CLEANUP_SECONDS)
        except (errors.InvalidArgument, errors.QuotaExceeded):
            if len(positions) == 1:
                raise
            return await self._claim(positions[:len(positions) // 2])
        for item in self._abandoned:
            await self._retry_abandoned(item)

    async def _claim_in(self, positions: list[bytes], lease: Lease, txn: Transaction) -> None:
        items = await self._keys.read(txn, positions)
        self._abandoned = [item for item in items if item.abandoned]
        items = [replace(item, attempts=item.attempts + 1) for item in items if not item.claimed]
        if self._abandoned or not items:
            return
        items = self._first_batch(items)
        for item in items:
            txn.put(self._keys.attempts + item.position, b"%d%b" % (item.attempts, TAKEN_MARK))
            txn.put(self._keys.claims + item.position, self._options.owner, lease=lease)
        if self._line.key:
            txn.delete(self._line.key)
        txn.on_commit(partial(self._note_claimed, items, lease))

    def _first_batch(self, items: list[Item]) -> list[Item]:
        """A last retry is taken alone: another item's crash must not make it a dead letter."""
        for count, item in enumerate(items):
            if item.attempts > 1 and self._retries.exhausted_by(item.attempts):
                return items[:max(count, 1)]
        return items

    def _note_claimed(self, items: list[Item], lease: Lease, version: int) -> None:
        lease._on_lost = self._options.on_lost
        claim = Claim(self._session, self._keeper, self._keys, self._retries, lease, version)
        self._claimed = [Work(claim, item) for item in items]

    async def _retry_abandoned(self, item: Item) -> None:
        retries = self._retries
        try:
            await transact(self._session, partial(self._retry_in, item.position, retries))
        except (errors.PermissionDenied, errors.QuotaExceeded) as error:
            if retries.exhausted_by(item.attempts):
                # At the head of the queue, the item would block all others.
                postponed = replace(retries, max_attempts=None, delay=POSTPONED_SECONDS)
                await transact(self._session, partial(self._retry_in, item.position, postponed))
                error.args = (f"the dead-letter queue {retries.dead_letter.name!r} has refused an "
                              f"item, which is retried in {POSTPONED_SECONDS} s: {error}",)
            raise

    async def _retry_in(self, position: bytes, retries: Retries, txn: Transaction) -> None:
        for item in await self._keys.read(txn, [position]):
            if item.abandoned:
                await self._keys.retry(txn, item, retries)

    async def _unclaim(self, txn: Transaction) -> None:
        for work in self._claimed:
            work._unclaim(txn)
