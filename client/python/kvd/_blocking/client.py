"""The blocking client."""
import functools
import inspect
from collections.abc import Callable
from typing import Concatenate

from kvd import aio
from kvd._blocking.facade import Context, P, blocking, plain, returning
from kvd._blocking.handles import (
    BulkWriter, Collection, Jobs, Lease, Mirror, Scan, SqlResult, Transaction, Watcher)
from kvd._blocking.pipeline import Pipeline
from kvd._blocking.recipes import Lock, Queue
from kvd._core.arguments import Duration
from kvd._core.io import Settings, T
from kvd._core.kv.transactional import Transactional, in_transaction
from kvd._io.blocking import BlockingIO, run
from kvd._io.settings import connector, read_settings


class Client(Context[aio.Client]):
    """A connection to a cluster, which threads may share. Create it with `connect`."""

    def __init__(self, settings: Settings) -> None:
        self._io = BlockingIO(settings)
        super().__init__(aio.Client(self._io, settings))
        self.jobs = Jobs(self._core.jobs)

    close = blocking(aio.Client.close)
    get = blocking(aio.Client.get)
    get_entry = blocking(aio.Client.get_entry)
    get_many = blocking(aio.Client.get_many)
    get_entries = blocking(aio.Client.get_entries)
    put = blocking(aio.Client.put)
    append = blocking(aio.Client.append)
    increment = blocking(aio.Client.increment)
    put_ordered = blocking(aio.Client.put_ordered)
    ttl = blocking(aio.Client.ttl)
    set_ttl = blocking(aio.Client.set_ttl)
    extend_ttl = blocking(aio.Client.extend_ttl)
    remove_ttl = blocking(aio.Client.remove_ttl)
    delete = blocking(aio.Client.delete)
    batch = blocking(aio.Client.batch)
    delete_range = blocking(aio.Client.delete_range)
    scan = returning(Scan, plain(aio.Client.scan))
    scan_page = blocking(aio.Client.scan_page)
    count = blocking(aio.Client.count)
    watch = returning(Watcher, blocking(aio.Client.watch))
    mirror = returning(Mirror, blocking(aio.Client.mirror))
    collection = returning(Collection, plain(aio.Client.collection))
    lease = returning(Lease, blocking(aio.Client.lease))
    leases = blocking(aio.Client.leases)
    lease_info = blocking(aio.Client.lease_info)
    revoke = blocking(aio.Client.revoke)
    lock = returning(Lock, plain(aio.Client.lock))
    lead = returning(Lock, plain(aio.Client.lead))
    leader = blocking(aio.Client.leader)
    await_leader = blocking(aio.Client.await_leader)
    barrier = blocking(aio.Client.barrier)
    queue = returning(Queue, plain(aio.Client.queue))
    bulk = returning(BulkWriter, plain(aio.Client.bulk))
    clear = blocking(aio.Client.clear)
    sql = returning(SqlResult, blocking(aio.Client.sql))
    health = blocking(aio.Client.health)
    status = blocking(aio.Client.status)

    def pipeline(self) -> Pipeline:
        """Sends many independent calls together. With asyncio, concurrent calls always are."""
        return Pipeline(self._core, self._io.watchdog)

    def transact(self, function: Callable[[Transaction], T], *,
                 timeout: Duration | None = None) -> T:
        async def attempt(txn: aio.Transaction) -> T:
            result = function(Transaction(txn))
            if inspect.iscoroutine(result):
                result.close()
                raise TypeError("an `async def` function needs the client of kvd.aio.connect")
            return result
        return run(self._core.transact(attempt, timeout=timeout))

    def transactional(self, function: Callable[Concatenate[Transaction, P], T],
                      ) -> Transactional[Transaction, P, T]:
        return functools.wraps(function)(in_transaction(function, Transaction, self.transact))

    transact.__doc__ = aio.Client.transact.__doc__
    transactional.__doc__ = aio.Client.transactional.__doc__


connect = connector(read_settings, Client)
