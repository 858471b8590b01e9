"""The client for asyncio. It has the methods of the blocking client, as coroutines."""
from kvd._core.batch.bulk import BulkWriter
from kvd._core.batch.jobs import Job, Jobs
from kvd._core.batch.sql import SqlResult
from kvd._core.client import Client
from kvd._core.collections.collection import Collection
from kvd._core.kv.leases import Lease
from kvd._core.kv.mirror import Mirror
from kvd._core.kv.scan import Scan
from kvd._core.kv.transaction import Transaction
from kvd._core.kv.watch import Watcher
from kvd._core.recipes.locks import Lock
from kvd._core.recipes.queue import Queue
from kvd._core.recipes.work import Work
from kvd._io.asynchronous import AsyncIO
from kvd._io.settings import connector, read_settings

__all__ = ["BulkWriter", "Client", "Collection", "Job", "Jobs", "Lease", "Lock", "Mirror", "Queue",
           "Scan", "SqlResult", "Transaction", "Watcher", "Work", "connect"]

connect = connector(read_settings, lambda settings: Client(AsyncIO(settings), settings))
