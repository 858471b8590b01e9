"""The entry point to all features."""
from __future__ import annotations

import functools
import inspect
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from typing import Any, Concatenate, Literal, ParamSpec

from kvd import errors
from kvd._core.arguments import (
    Data, Duration, LeaseRef, check_callback, delay_millis, key_range, lease_id, seconds, to_bytes,
    to_key)
from kvd._core.batch.bulk import BulkWriter
from kvd._core.batch.jobs import Jobs
from kvd._core.batch.sql import SqlResult, execute, to_query
from kvd._core.collections.collection import Collection
from kvd._core.connection.session import Session
from kvd._core.forks import renew_after_fork
from kvd._core.io import IO, Settings, T
from kvd._core.kv.keys import Keys
from kvd._core.kv.leases import Lease, LeaseKeeper, OnLost
from kvd._core.kv.mirror import Mirror
from kvd._core.kv.transact import transact
from kvd._core.kv.transaction import Transaction
from kvd._core.kv.transactional import Transactional, in_transaction
from kvd._core.kv.watch import Watcher, open_watch
from kvd._core.protocol import Message, to_dict, v1
from kvd._core.recipes import barrier, locks
from kvd._core.recipes.queue import Queue
from kvd.model import BulkResult, Health, Leader, LeaseInfo

P = ParamSpec("P")


def _lease_info(lease: Message) -> LeaseInfo:
    return LeaseInfo(lease.lease_id, lease.ttl_ms / 1000, lease.left_ms / 1000, list(lease.keys))


class Client(Keys):
    """A connection to a cluster. Create it with `connect`."""

    def __init__(self, io: IO, settings: Settings) -> None:
        super().__init__(Session(io, settings))
        self._keeper = LeaseKeeper(self._session)
        self.jobs = Jobs(self._session)
        renew_after_fork(self._session, self._keeper)

    async def close(self) -> None:
        """Releases the client's locks and leases, and closes its connections."""
        await self._keeper.close()
        await self._session.io.close()

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()

    async def transact(self, function: Callable[[Transaction], Awaitable[T]], *,
                       timeout: Duration | None = None) -> T:
        """Calls the function, commits its writes, and returns its result. After a conflict it is
        called again, so it should have no other effects. An exception discards the writes."""
        return await transact(self._session, function, timeout)

    def transactional(self, function: Callable[Concatenate[Transaction, P], Awaitable[T]],
                      ) -> Transactional[Transaction, P, Coroutine[Any, Any, T]]:
        """Decorates a function whose first parameter is a transaction. Callers omit that argument,
        or pass their own transaction to join it."""
        if not inspect.iscoroutinefunction(function):
            raise TypeError("the asyncio client needs an `async def` function")
        run = in_transaction(function, Transaction, self.transact)

        @functools.wraps(function)
        async def call(*args: Any, **kwargs: Any) -> Any:
            return await run(*args, **kwargs)
        return call

    async def watch(self, prefix: Data | None = None, *, key: Data | None = None,
                    start: Data | None = None, end: Data | None = None, after: int | None = None,
                    resume: bytes | None = None, previous: bool = False, keys_only: bool = False,
                    only: Literal["puts", "deletes"] | None = None, value_matches: str = "",
                    timeout: Duration | None = None) -> Watcher:
        """Watches a prefix, one key or [start, end): from now, `after` a timestamp, or from a
        `resume` token. The timeout applies to the start of the watch."""
        if key is not None:
            if (prefix, start, end) != (None, None, None):
                raise errors.InvalidArgument("give either key, or prefix, or start and end")
            start, end = key, to_key(key) + b"\0"
        if after == 0:
            raise errors.InvalidArgument("after is 0, it must be the timestamp of a read or write")
        if only not in (None, "puts", "deletes"):
            raise errors.InvalidArgument(f'only is {only!r}, it must be "puts" or "deletes"')
        request = v1.WatchRequest(after=after, resume=resume, previous=previous,
                                  keys_only=keys_only, only=only and only.upper(),
                                  value_matches=value_matches)
        request.range.start, request.range.end = key_range(prefix, start, end)
        return await open_watch(self._session, request, self._session.timeout(timeout))

    async def mirror(self, prefix: Data) -> Mirror:
        """Loads the keys of a prefix into memory, and keeps them current until it is closed."""
        mirror = Mirror(self._session, key_range(prefix, None, None))
        await mirror._start()
        return mirror

    def collection(self, name: Data) -> Collection:
        """JSON records with secondary indexes, in the keys under NAME/."""
        return Collection(self._session, to_bytes(name, "name"))

    async def lease(self, ttl: Duration = 10, *, keep_alive: bool = True,
                    on_lost: OnLost | None = None, id: int = 0) -> Lease:
        """Grants a lease, or adopts the one with this `id`, and renews it in the background.
        `on_lost` must not block."""
        return await self._keeper.grant(ttl, on_lost, id, keep_alive)

    async def leases(self) -> list[LeaseInfo]:
        """The leases of all clients, without their keys. Omits those that this client only keeps
        for its next locks and work items."""
        idle = self._keeper.idle_ids()
        return [_lease_info(one) for one in (await self._keeper.request(action="SHOW")).leases
                if one.lease_id not in idle]

    async def lease_info(self, lease: LeaseRef) -> LeaseInfo | None:
        """A lease with up to 1,000 of its keys, or None if it has ended."""
        found = (await self._keeper.request(lease_ids=[lease_id(lease)], keys=True)).leases[0]
        return _lease_info(found) if found.ttl_ms else None

    async def revoke(self, lease: LeaseRef) -> None:
        """Ends a lease of any client, and deletes its keys."""
        await self._keeper.revoke(lease_id(lease))

    def lock(self, name: Data, *, wait: Duration | None = None, ttl: Duration = 10,
             owner: Data = "", shared: bool = False, permits: int = 1,
             on_lost: OnLost | None = None) -> locks.Lock:
        """A fair lock, which is released `ttl` after its holder has died. A `shared` holder
        excludes only unshared ones. With `permits`, it is a semaphore."""
        check_callback(on_lost, "on_lost")
        if permits < 1 or shared and permits > 1:
            raise errors.InvalidArgument(
                f"permits is {permits}, it must be at least 1, and 1 for a shared lock")
        return locks.Lock(self._session, self._keeper, locks.LockOptions(
            to_key(name), ttl, seconds(wait, "wait"), to_bytes(owner, "owner"), shared, permits,
            on_lost))

    def lead(self, name: Data, owner: Data, *, wait: Duration | None = None, ttl: Duration = 10,
             on_lost: OnLost | None = None) -> locks.Lock:
        """A candidacy in an election. The holder of the returned lock is the leader."""
        return self.lock(name, owner=owner, wait=wait, ttl=ttl, on_lost=on_lost)

    async def leader(self, name: Data) -> Leader | None:
        """The leader of an election, or the holder of a lock."""
        return await locks.find_leader(self._session, to_key(name))

    async def await_leader(self, name: Data, other_than: Leader | None = None, *,
                           wait: Duration | None = None) -> Leader | None:
        """Waits until the result of `leader` differs from `other_than`."""
        return await locks.await_leader(self._session, to_key(name), other_than,
                                        seconds(wait, "wait"))

    async def barrier(self, name: Data, parties: int, *, wait: Duration | None = None,
                      ttl: Duration = 10) -> None:
        """Waits until `parties` callers have arrived."""
        async with await self.lease(ttl) as lease:
            await barrier.arrive(self._session, lease, to_key(name), parties, seconds(wait, "wait"))

    def queue(self, name: Data, *, max_attempts: int | None = 5, retry_delay: Duration = 0,
              dead_letter: Data | None = None) -> Queue:
        """A work queue. After `max_attempts` failures, an item moves to the queue `dead_letter`,
        by default NAME/dead."""
        if max_attempts is not None and max_attempts < 1:
            raise errors.InvalidArgument(f"max_attempts is {max_attempts}, it must be at least 1")
        retry = v1.RetryOptions(max_attempts=max_attempts,
                                delay_ms=delay_millis(retry_delay, "retry_delay"),
                                dead_letter=to_key(dead_letter) if dead_letter else b"")
        return Queue(self._session, self._keeper, to_key(name), retry)

    def bulk(self, prefix: Data | list[Data] | None = None, *, start: Data | None = None,
             end: Data | None = None, replace: bool = False, last_wins: bool = False,
             exclusive: bool = False, description: str = "", timeout: Duration = 60) -> BulkWriter:
        """An atomic write of any size within prefixes or a range. `replace` deletes all other keys
        there. `exclusive` blocks other writers during the `with` block. The timeout applies to
        each step."""
        begin = v1.BeginChangeRequest(description=description, exclusive=exclusive)
        prefixes: list[Data | None] = [*prefix] if isinstance(prefix, list) else [prefix]
        for first, last in sorted(key_range(one, start, end, required=True) for one in prefixes):
            begin.ranges.add(range={"start": first, "end": last}, replace=replace)
        return BulkWriter(self._session, begin, last_wins, seconds(timeout, "timeout"))

    async def clear(self, prefix: Data | None = None, *, start: Data | None = None,
                    end: Data | None = None, timeout: Duration = 60) -> BulkResult:
        """Deletes any number of keys atomically, in constant time."""
        writer = self.bulk(prefix, start=start, end=end, replace=True, timeout=timeout)
        writer._begin.kind = "delete"
        return await writer.commit()

    async def sql(self, statement: str, *parameters: object, time_zone: str = "",
                  at: int | None = None, replace: bool = False, name: str = "", priority: int = 0,
                  limits: Mapping[str, int] | None = None) -> SqlResult:
        """Runs a statement as a job, with `parameters` for $1, $2, ..., and waits for it. Tables
        are read `at` a timestamp, by default now. `replace` lets CREATE overwrite keys. `limits`
        has fields of kvd.v1.JobLimits. Ctrl-C or task cancellation cancels the job."""
        return await execute(self._session, to_query(statement, parameters, time_zone), at=at,
                             replace=replace, name=name, priority=priority, limits=limits)

    async def health(self) -> Health:
        """The problems that `kvctl health` reports."""
        response = await self._session.call("Cluster/ListTroubles", v1.ListTroublesRequest(),
                                            takes=8)
        problems = [to_dict(problem) for problem in response.troubles]
        return Health(response.whole and all(one["severity"] == "notice" for one in problems),
                      problems)

    async def status(self) -> dict[str, Any]:
        """`cluster_id`, `cluster_version`, and the lists `stores` and `groups`."""
        call = self._session.call
        store = await call("Cluster/Status", v1.StatusRequest())
        stores = to_dict(await call("Controller/ListStores", v1.ListStoresRequest()))["stores"]
        groups = to_dict(await call("Controller/ListGroups", v1.ListGroupsRequest()))["groups"]
        return {"cluster_id": store.cluster_id, "cluster_version": store.cluster_version,
                "stores": [one.pop("store") | one for one in stores],
                "groups": [one.pop("group") | one for one in groups]}
