"""Client for kvd. `kvd.connect` returns a blocking client, `kvd.aio.connect` one for asyncio."""
import pkgutil

from kvd import aio
from kvd._blocking.client import Client, connect
from kvd._blocking.handles import (
    BulkWriter, Job, Jobs, Lease, Scan, SqlResult, Transaction, Watcher)
from kvd._blocking.pipeline import Pipeline
from kvd._blocking.recipes import Lock, Queue, Work
from kvd._core.batch.job_spec import Code
from kvd.errors import (
    Aborted, ClientClosed, ConditionFailed, Corruption, DiskFull, Error, FailedPrecondition,
    ForkError, HistoryDiscarded, InvalidArgument, JobFailed, LeaseLost, LimitExceeded, NotFound,
    OutcomeUnknown, PermissionDenied, QuotaExceeded, Timeout, Unauthenticated, WaitTimeout)
from kvd.model import (
    BatchResult, BulkResult, Change, Changes, Condition, Entry, Health, JobStatus, Leader,
    LeaseInfo, Operation)

__version__ = "0.4.0"
__all__ = [
    "Aborted", "BatchResult", "BulkResult", "BulkWriter", "Change", "Changes", "Client",
    "ClientClosed", "Code", "Condition", "ConditionFailed", "Corruption", "DiskFull", "Entry",
    "Error", "FailedPrecondition", "ForkError", "Health", "HistoryDiscarded", "InvalidArgument",
    "Job", "JobFailed", "JobStatus", "Jobs", "Leader", "Lease", "LeaseInfo", "LeaseLost",
    "LimitExceeded", "Lock", "NotFound", "Operation", "OutcomeUnknown", "PermissionDenied",
    "Pipeline", "Queue", "QuotaExceeded", "Scan", "SqlResult", "Timeout", "Transaction",
    "Unauthenticated", "WaitTimeout", "Watcher", "Work", "aio", "connect"]

# A program that has generated its own stubs can still import them from `kvd.v1`.
__path__ = pkgutil.extend_path(__path__, __name__)
