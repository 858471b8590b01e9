"""Client for kvd. `kvd.connect` returns a blocking client, `kvd.aio.connect` one for asyncio."""
import pkgutil

from kvd import aio, tuples
from kvd._blocking.client import Client, connect
from kvd._blocking.handles import (
    BulkWriter, Collection, Job, Jobs, Lease, Mirror, Scan, SqlResult, Transaction, Watcher)
from kvd._blocking.pipeline import Pipeline
from kvd._blocking.recipes import Lock, Queue, Work
from kvd._core.batch.job_spec import Code
from kvd.errors import (
    Aborted, ClientClosed, ConditionFailed, Corruption, DiskFull, Error, FailedPrecondition,
    ForkError, HistoryDiscarded, InvalidArgument, JobFailed, LeaseLost, LimitExceeded, NotFound,
    OutcomeUnknown, PermissionDenied, QuotaExceeded, RepairWarning, ResultWarning, Timeout,
    Unauthenticated, UniqueViolation, WaitTimeout)
from kvd.model import (
    BatchResult, BulkResult, Change, Changes, CollectionInfo, Condition, Entry, Health, Index,
    JobStatus, Leader, LeaseInfo, Operation, OrderedKey, Page, QueueItem, QueueLength, Record,
    Verification)

__version__ = "0.5.0"
__all__ = [
    "Aborted", "BatchResult", "BulkResult", "BulkWriter", "Change", "Changes", "Client",
    "ClientClosed", "Code", "Collection", "CollectionInfo", "Condition", "ConditionFailed",
    "Corruption", "DiskFull", "Entry", "Error", "FailedPrecondition", "ForkError", "Health",
    "HistoryDiscarded", "Index", "InvalidArgument", "Job", "JobFailed", "JobStatus", "Jobs",
    "Leader", "Lease", "LeaseInfo", "LeaseLost", "LimitExceeded", "Lock", "Mirror", "NotFound",
    "Operation", "OrderedKey", "OutcomeUnknown", "Page", "PermissionDenied", "Pipeline", "Queue",
    "QueueItem", "QueueLength", "QuotaExceeded", "Record", "RepairWarning", "ResultWarning", "Scan",
    "SqlResult", "Timeout", "Transaction", "Unauthenticated", "UniqueViolation", "Verification",
    "WaitTimeout", "Watcher", "Work", "aio", "connect", "tuples"]

# A program that has generated its own stubs can still import them from `kvd.v1`.
__path__ = pkgutil.extend_path(__path__, __name__)
