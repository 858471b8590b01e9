"""Arguments and results. Versions and timestamps are Unix milliseconds << 18, plus a counter."""
from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Generic, NamedTuple, TypeVar

from kvd._core.arguments import (
    Data, Duration, LeaseRef, lease_id, millis, required_millis, to_bytes, to_key)

Row = TypeVar("Row")


@dataclass(frozen=True, slots=True)
class Entry:
    """A stored key. Unpacks as `key, value`."""

    key: bytes
    value: bytes
    version: int
    expires_at: int | None = None

    def __iter__(self) -> Iterator[bytes]:
        return iter((self.key, self.value))


@dataclass(frozen=True, slots=True)
class Condition:
    """A test of the stored data. Create one with the static methods."""

    key: bytes
    test: str
    operand: Any

    @staticmethod
    def value_equals(key: Data, value: Data) -> Condition:
        return Condition(to_key(key), "value_equals", to_bytes(value, "value"))

    @staticmethod
    def version_equals(key: Data, version: int) -> Condition:
        return Condition(to_key(key), "version_equals", version)

    @staticmethod
    def absent(key: Data) -> Condition:
        return Condition(to_key(key), "absent", True)

    @staticmethod
    def present(key: Data) -> Condition:
        return Condition(to_key(key), "absent", False)

    @staticmethod
    def unchanged(start: Data, end: Data, since: int) -> Condition:
        """No key of [start, end) was written or deleted after the timestamp `since`."""
        return Condition(to_bytes(start, "start") or b"\0", "unchanged",
                         {"end": to_bytes(end, "end"), "since": since})


@dataclass(frozen=True, slots=True)
class Operation:
    """One write of a batch. Create one with the static methods."""

    kind: str
    key: bytes
    value: bytes = b""
    delta: int = 0
    ttl_ms: int = 0
    lease: int = 0
    keep_lifetime: bool = False

    @staticmethod
    def put(key: Data, value: Data, *, ttl: Duration | None = None,
            lease: LeaseRef | None = None) -> Operation:
        return Operation("put", to_key(key), to_bytes(value, "value"), 0, millis(ttl, "ttl"),
                         lease_id(lease))

    @staticmethod
    def append(key: Data, suffix: Data) -> Operation:
        return Operation("append", to_key(key), to_bytes(suffix, "suffix"))

    @staticmethod
    def delete(key: Data) -> Operation:
        return Operation("delete", to_key(key))

    @staticmethod
    def increment(key: Data, delta: int = 1, *, ttl: Duration | None = None) -> Operation:
        if not isinstance(delta, int):
            raise TypeError(f"delta must be an int, not {delta!r}")
        return Operation("increment", to_key(key), delta=delta, ttl_ms=millis(ttl, "ttl"))

    @staticmethod
    def put_ordered(prefix: Data, value: Data, *, ttl: Duration | None = None) -> Operation:
        return Operation("put_ordered", to_key(prefix), to_bytes(value, "value"),
                         ttl_ms=millis(ttl, "ttl"))

    @staticmethod
    def set_ttl(key: Data, ttl: Duration) -> Operation:
        return Operation("set_ttl", to_key(key), ttl_ms=required_millis(ttl, "ttl"))

    @staticmethod
    def extend_ttl(key: Data, by: Duration) -> Operation:
        return Operation("extend_ttl", to_key(key), ttl_ms=required_millis(by, "by"))

    @staticmethod
    def remove_ttl(key: Data) -> Operation:
        return Operation("remove_ttl", to_key(key))


class OrderedKey:
    """The key of a transaction's `put_ordered`."""

    _key = b""

    @property
    def key(self) -> bytes:
        if not self._key:
            raise RuntimeError("an ordered key is known only after its transaction has committed")
        return self._key


@dataclass(frozen=True)
class Page(Generic[Row]):
    """Unpacks as `rows, next_token`."""

    rows: list[Row]
    next_token: str | None
    """The `page_token` of the next page, which may be empty. None at the end."""
    needs_repair: bool = False
    """Of a collection: a write has bypassed its indexes, so the page may lack records."""

    def __iter__(self) -> Iterator[Any]:
        return iter((self.rows, self.next_token))


class Record(NamedTuple):
    id: str
    value: dict[str, Any]


@dataclass(frozen=True)
class Index:
    fields: tuple[str, ...]
    unique: bool
    state: str
    """building, ready or dropping"""


@dataclass(frozen=True)
class CollectionInfo:
    indexes: dict[str, Index]
    needs_repair: bool
    """A write has bypassed the indexes, so queries may miss records until a repair."""


@dataclass(frozen=True)
class Verification:
    """The findings in a collection, before any repair. True if there are none."""

    records: int
    missing: int
    """Index entries that a record lacks."""
    stale: int
    """Index entries that belong to no record."""
    invalid: int
    """Records that cannot be indexed. A repair does not change them."""
    examples: list[str]
    """Descriptions of the first findings."""

    def __bool__(self) -> bool:
        return not (self.missing or self.stale or self.invalid)


class QueueItem(NamedTuple):
    id: str
    value: bytes


@dataclass(frozen=True)
class QueueLength:
    ready: int
    taken: int
    delayed: int


@dataclass(frozen=True)
class BatchResult:
    conditions_held: bool
    version: int
    results: list[Any]
    """For each applied operation, the result of the client's method of the same name."""


@dataclass(frozen=True, slots=True)
class Change:
    key: bytes
    value: bytes | None
    """None if the key was deleted or has expired."""
    version: int
    previous: bytes | None = None
    expires_at: int | None = None

    @property
    def deleted(self) -> bool:
        return self.value is None


@dataclass(frozen=True)
class Changes:
    changes: list[Change]
    resolved: int
    """All changes up to this timestamp have been delivered."""
    resume: bytes
    """For `watch(resume=...)`, to continue after these changes."""
    error: str | None = None
    """The last failure, while the watch is reconnecting: changes may then be outstanding."""


@dataclass(frozen=True)
class LeaseInfo:
    id: int
    ttl: float
    remaining: float
    keys: list[bytes]


@dataclass(frozen=True)
class Leader:
    number: int
    owner: bytes


@dataclass(frozen=True)
class BulkResult:
    timestamp: int
    rows: int
    undo_seconds: int


@dataclass(frozen=True)
class JobStatus:
    id: int
    name: str
    state: str
    """pending, running, publishing, done, failed or cancelled"""
    reason: str
    counters: dict[str, int]
    details: dict[str, Any]
    """The other fields of the message kvd.v1.JobStatus."""


@dataclass(frozen=True)
class Health:
    """True if the cluster has no warning and no critical problem."""

    healthy: bool
    problems: list[dict[str, Any]]

    def __bool__(self) -> bool:
        return self.healthy
