"""The exceptions of the client. After any of them but `OutcomeUnknown`, an atomic write has not
been applied and will not be."""


class Error(Exception):
    """The base class of all errors of the client and the cluster."""


class OutcomeUnknown(Error):
    """The write may have been applied, or may still be. Repeating it could apply it twice."""


class Timeout(Error, TimeoutError):
    """The cluster did not complete the call in time."""


class WaitTimeout(Error, TimeoutError):
    """The cluster is reachable, but a wait for a lock, work item, barrier or job has timed out."""


class InvalidArgument(Error, ValueError):
    """An argument is not valid."""


class LimitExceeded(InvalidArgument):
    """An argument is outside of its limits."""


class FailedPrecondition(Error):
    """The stored data does not allow the operation, such as an increment of a word."""


class ConditionFailed(FailedPrecondition):
    """A condition of a write does not hold."""

    key = b""
    current_version = 0
    """The version of `key`; 0 if it is missing."""


class UniqueViolation(Error):
    """Another record of a collection has the same values in a unique index."""

    index = ""
    id = ""
    """The ID of the other record."""


class HistoryDiscarded(FailedPrecondition):
    """The timestamp is older than the retained history."""

    oldest = 0
    """The oldest timestamp that can be read; 0 if the store has not named it."""


class NotFound(Error, LookupError):
    """A lease, job or index does not exist. A missing key is an error only for `ttl`."""


class Aborted(Error):
    """A concurrent operation prevents this one."""


class LeaseLost(Aborted):
    """A lock or work item is no longer held: another program may have it."""


class Unauthenticated(Error):
    """The credentials are missing or wrong."""


class PermissionDenied(Error):
    """The user lacks a permission."""


class DiskFull(Error):
    """The cluster accepts no more data. Reads and deletes still work."""


class QuotaExceeded(Error):
    """A storage quota has refused the write. Nothing was applied."""


class Corruption(Error):
    """A value does not match its checksum."""


class JobFailed(Error):
    """A job has failed or was cancelled."""


class ClientClosed(Error):
    """The client has been closed."""


class ForkError(Error):
    """The client cannot be used in this child process."""


class ResultWarning(UserWarning):
    """The result of a job may be wrong or outdated, for example because it read a stale view."""


class RepairWarning(UserWarning):
    """A write has bypassed the indexes of a collection, so its queries may miss records."""
