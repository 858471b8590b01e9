"""The objects that the blocking client returns."""
from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from kvd import aio
from kvd._blocking.facade import Attribute, Context, Facade, advance, blocking, plain, returning
from kvd.model import BulkResult, Change, Entry


class Scan(Facade[aio.Scan]):
    __doc__ = aio.Scan.__doc__
    timestamp = Attribute[int]()
    close = plain(aio.Scan.close)

    def __iter__(self) -> Scan:
        return self

    def __next__(self) -> Entry:
        return advance(self._core)


class Watcher(Context[aio.Watcher]):
    __doc__ = aio.Watcher.__doc__
    resume = Attribute[bytes]()
    poll = blocking(aio.Watcher.poll)
    close = plain(aio.Watcher.close)

    def __iter__(self) -> Watcher:
        return self

    def __next__(self) -> Change:
        return advance(self._core)


class Mirror(Context[aio.Mirror]):
    __doc__ = aio.Mirror.__doc__
    timestamp = Attribute[int]()
    staleness = Attribute[float]()
    get = plain(aio.Mirror.get)
    items = plain(aio.Mirror.items)
    close = plain(aio.Mirror.close)
    wait_for = blocking(aio.Mirror.wait_for)


class Collection(Facade[aio.Collection]):
    __doc__ = aio.Collection.__doc__
    get = blocking(aio.Collection.get)
    put = blocking(aio.Collection.put)
    patch = blocking(aio.Collection.patch)
    delete = blocking(aio.Collection.delete)
    clear = blocking(aio.Collection.clear)
    scan = blocking(aio.Collection.scan)
    find = blocking(aio.Collection.find)
    describe = blocking(aio.Collection.describe)
    indexes = blocking(aio.Collection.indexes)
    create_index = blocking(aio.Collection.create_index)
    drop_index = blocking(aio.Collection.drop_index)
    verify = blocking(aio.Collection.verify)


class Lease(Context[aio.Lease]):
    __doc__ = aio.Lease.__doc__
    ttl = Attribute[float]()
    alive = Attribute[bool]()
    revoke = blocking(aio.Lease.revoke)

    @property
    def id(self) -> int:
        return self._core.id


class Transaction(Facade[aio.Transaction]):
    """Reads see one snapshot and the transaction's own writes. Used by one thread at a time."""

    get = blocking(aio.Transaction.get)
    get_many = blocking(aio.Transaction.get_many)
    scan = blocking(aio.Transaction.scan)
    delete_range = blocking(aio.Transaction.delete_range)
    put = plain(aio.Transaction.put)
    delete = plain(aio.Transaction.delete)
    append = plain(aio.Transaction.append)
    increment = plain(aio.Transaction.increment)
    put_ordered = plain(aio.Transaction.put_ordered)
    set_ttl = plain(aio.Transaction.set_ttl)
    extend_ttl = plain(aio.Transaction.extend_ttl)
    remove_ttl = plain(aio.Transaction.remove_ttl)
    require = plain(aio.Transaction.require)
    on_commit = plain(aio.Transaction.on_commit)


class BulkWriter(Context[aio.BulkWriter]):
    __doc__ = aio.BulkWriter.__doc__
    opened = Attribute[int]()
    result: Attribute[BulkResult | None] = Attribute()
    put = plain(aio.BulkWriter.put)
    delete = plain(aio.BulkWriter.delete)
    commit = blocking(aio.BulkWriter.commit)
    cancel = blocking(aio.BulkWriter.cancel)


class Job(Facade[aio.Job]):
    __doc__ = aio.Job.__doc__
    id = Attribute[int]()
    status = blocking(aio.Job.status)
    wait = blocking(aio.Job.wait)
    cancel = blocking(aio.Job.cancel)
    logs = blocking(aio.Job.logs)
    to_pandas = blocking(aio.Job.to_pandas)

    def __iter__(self) -> Iterator[tuple[bytes, bytes]]:
        rows = aiter(self._core)
        return iter(lambda: advance(rows), None)


class SqlResult(Facade[aio.SqlResult]):
    __doc__ = aio.SqlResult.__doc__
    columns = Attribute[list[str]]()
    types = Attribute[list[str]]()
    row_count = Attribute[int]()
    skipped = Attribute[int]()
    warnings = Attribute[list[str]]()
    all = blocking(aio.SqlResult.all)
    to_pandas = blocking(aio.SqlResult.to_pandas)

    @property
    def job(self) -> Job | None:
        """None for EXPLAIN. Cancel it to stop the maintenance of a materialized view."""
        return Job(self._core.job) if self._core.job else None

    def __iter__(self) -> Iterator[tuple[Any, ...]]:
        rows = aiter(self._core)
        return iter(lambda: advance(rows), None)


class Jobs(Facade[aio.Jobs]):
    submit = returning(Job, blocking(aio.Jobs.submit))
    run = returning(Job, blocking(aio.Jobs.run))
    dry_run = blocking(aio.Jobs.dry_run)
    get = returning(Job, plain(aio.Jobs.get))
    functions = blocking(aio.Jobs.functions)
    views = blocking(aio.Jobs.views)
    list = blocking(aio.Jobs.list)
