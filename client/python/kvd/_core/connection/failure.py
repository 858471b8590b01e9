"""A failed attempt, and its translation to a public exception."""
from __future__ import annotations

from kvd import errors
from kvd._core.connection.released_errors import QUOTA_EXCEEDED, UNKNOWN_ITEM, released_reason
from kvd._core.protocol import Message, v1

CANCELLED, UNKNOWN, INVALID_ARGUMENT, DEADLINE_EXCEEDED, NOT_FOUND = 1, 2, 3, 4, 5
PERMISSION_DENIED, RESOURCE_EXHAUSTED, FAILED_PRECONDITION, ABORTED, OUT_OF_RANGE = 7, 8, 9, 10, 11
UNIMPLEMENTED, INTERNAL, UNAVAILABLE, DATA_LOSS, UNAUTHENTICATED = 12, 13, 14, 15, 16
ALREADY_EXISTS = 6

NOT_SUPPORTED = ("the server does not support this call: it is an older version of kvd, or the "
                 "address is not that of kvd's --listen")
CLASSES: dict[int, type[errors.Error]] = {
    INVALID_ARGUMENT: errors.InvalidArgument, DEADLINE_EXCEEDED: errors.Timeout,
    NOT_FOUND: errors.NotFound, PERMISSION_DENIED: errors.PermissionDenied,
    FAILED_PRECONDITION: errors.FailedPrecondition, ABORTED: errors.Aborted,
    OUT_OF_RANGE: errors.FailedPrecondition, DATA_LOSS: errors.Corruption,
    UNAUTHENTICATED: errors.Unauthenticated}
# The table of docs/reference/errors.md, by the name of a detail, or else by the code. All other
# errors are ("fail", "not applied"). A reason without a detail of its own has the rule of its code.
RULES: dict[str | int, tuple[str, str]] = {
    "not_leader": ("redirect", "not applied"), "shard_moved": ("redirect", "not applied"),
    "busy": ("wait", "not applied"), "session_expired": ("renew token", "not applied"),
    "outcome_unknown": ("repeat", "unknown"), UNKNOWN: ("repeat", "unknown"),
    UNAVAILABLE: ("try another store", "not applied"),
    DEADLINE_EXCEEDED: ("try another store", "unknown"),
    **dict.fromkeys((INVALID_ARGUMENT, FAILED_PRECONDITION, OUT_OF_RANGE), ("fail", "final"))}


class Failure(Exception):
    def __init__(self, code: int, text: str, detail: Message = None, *, lost: bool = False,
                 sent: bool = True, reason: int = 0) -> None:
        """`lost`: no store has responded. `sent`: the request may have reached one."""
        super().__init__(text)
        self.code, self.lost, self.sent = code, lost, sent
        self.kind: str | None = detail.WhichOneof("detail") if detail else None
        self.detail: Message = getattr(detail, self.kind) if self.kind else None
        self.reason = reason or released_reason(text)
        self.action, self.outcome = RULES.get(self.kind or code, ("fail", "not applied"))

    @staticmethod
    def of(status: Message) -> Failure:
        detail = v1.ErrorDetail.FromString(status.details[0].value) if status.details else None
        return Failure(status.code, status.message, detail, reason=status.reason)

    @property
    def ambiguous(self) -> bool:
        """Whether this attempt of a write may have been applied."""
        return self.sent if self.lost else self.outcome == "unknown"

    @property
    def transient(self) -> bool:
        return self.lost or self.action not in ("fail", "renew token")

    @property
    def recorded(self) -> bool:
        """Whether the group has stored this error as the result of all attempts of the write."""
        return self.outcome == "final"

    @property
    def not_primary(self) -> bool:
        return self.reason in (v1.Status.READ_ONLY, v1.Status.REPLACED)

    @property
    def unknown_request(self) -> bool:
        """Whether the store belongs to a release that does not have the request."""
        return self.code == INVALID_ARGUMENT and str(self) in UNKNOWN_ITEM

    def to_error(self) -> errors.Error:
        if self.kind == "conflict" and self.code == ALREADY_EXISTS:
            violation = errors.UniqueViolation(str(self))
            names = self.detail.key.decode(errors="replace")
            violation.index, _, violation.id = names.partition("\0")
            return violation
        if self.kind == "limit_exceeded" and self.code == OUT_OF_RANGE:
            discarded = errors.HistoryDiscarded(str(self))
            discarded.oldest = self.detail.limit if self.detail.field == "timestamp" else 0
            return discarded
        if self.kind == "limit_exceeded":
            return errors.LimitExceeded(str(self))
        if self.kind == "disk_full":
            return errors.DiskFull(str(self))
        if self.code == RESOURCE_EXHAUSTED and self.reason == QUOTA_EXCEEDED:
            return errors.QuotaExceeded(str(self))
        if self.code == UNIMPLEMENTED:
            return errors.FailedPrecondition(NOT_SUPPORTED)
        return CLASSES.get(self.code, errors.Error)(str(self))


def silence() -> Failure:
    return Failure(DEADLINE_EXCEEDED, "the store has not responded in time", lost=True)
