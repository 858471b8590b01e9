"""The writes of a transaction, until its commit."""
import dataclasses
import re
from collections.abc import Iterable

from kvd._core.kv.messages import TTL_CHANGES
from kvd.errors import FailedPrecondition
from kvd.model import Operation, OrderedKey

INT64 = range(-1 << 63, 1 << 63)
UPDATES = ("append", "increment")
SET_VALUE = "set_value"
"""The kind of a put that keeps the key's TTL and lease."""


def _sum(operation: Operation, value: bytes | None) -> bytes:
    """As a store computes it."""
    text = b"0" if value is None else value
    if not re.fullmatch(rb"-?0*[0-9]{1,19}", text) or int(text) not in INT64:
        raise FailedPrecondition(
            f"the value of key {operation.key!r} is not a decimal 64-bit integer")
    if int(text) + operation.delta not in INT64:
        raise FailedPrecondition(
            f"incrementing key {operation.key!r} would overflow a 64-bit integer")
    return b"%d" % (int(text) + operation.delta)


def _with_ttl_change(first: Operation, change: Operation) -> Operation:
    """One operation for a put, delete or TTL change, followed by a TTL change."""
    if first.kind == "delete":
        return first
    if change.kind == "extend_ttl":
        return dataclasses.replace(first, ttl_ms=first.ttl_ms and first.ttl_ms + change.ttl_ms)
    return dataclasses.replace(first, ttl_ms=change.ttl_ms) if first.kind == "put" else change


class WriteBuffer:
    def __init__(self) -> None:
        self.writes: dict[bytes, list[Operation]] = {}
        """For each key: a delete, or an optional put followed by modifications."""
        self.ordered: dict[OrderedKey, Operation] = {}
        self.added = 0
        """The number of calls of `add`."""

    def add(self, operation: Operation) -> None:
        self.added += 1
        writes = self.writes.get(operation.key)
        if not writes or operation.kind in ("put", "delete"):
            self.writes[operation.key] = [operation]
            return
        first, last = writes[0], writes[-1]
        changes_ttl, modifies = operation.kind in TTL_CHANGES, last.kind in (*UPDATES, SET_VALUE)
        if changes_ttl and (first.kind == "put" or len(writes) == 1 and not modifies):
            writes[0] = _with_ttl_change(first, operation)
        elif first.kind == "delete":
            value = _sum(operation, None) if operation.kind == "increment" else operation.value
            writes[0] = Operation("put", operation.key, value, ttl_ms=operation.ttl_ms)
        elif last.kind == operation.kind in UPDATES and last.delta + operation.delta in INT64:
            writes[-1] = dataclasses.replace(last, value=last.value + operation.value,
                                             delta=last.delta + operation.delta)
        else:
            writes.append(operation)

    def needs_lifetime(self, key: bytes) -> bool:
        """Whether the TTL that a compound key ends up with depends on the stored key."""
        return not self.replaces(key) and any(
            one.ttl_ms or one.kind in TTL_CHANGES for one in self.writes[key])

    def rebase(self, stored: Operation) -> None:
        """Lets a key's writes follow a put or delete that reproduces its stored state."""
        for operation in [stored, *self.writes[stored.key]]:
            self.add(operation)

    def check_scannable(self, start: bytes, end: bytes) -> None:
        for put in self.ordered.values():
            if start <= put.key + b"f" * 32 and (not end or put.key + b"0" * 32 < end):
                raise FailedPrecondition(f"the transaction scans its own ordered put under "
                                         f"{put.key!r}, whose key is known only after the commit")

    def complete_ordered_keys(self, keys: Iterable[bytes]) -> None:
        for pending, key in zip(self.ordered, keys):
            pending._key = key

    def replaces(self, key: bytes) -> bool:
        """Whether the stored value is irrelevant."""
        return key in self.writes and self.writes[key][0].kind in ("put", "delete")

    def apply(self, key: bytes, value: bytes | None) -> bytes | None:
        for operation in self.writes.get(key, ()):
            if operation.kind == "increment":
                value = _sum(operation, value)
            elif operation.kind == "append":
                value = (value or b"") + operation.value
            elif operation.kind not in TTL_CHANGES:
                value = None if operation.kind == "delete" else operation.value
        return value

    def compound_keys(self) -> list[bytes]:
        """The keys whose writes no single operation expresses."""
        return [key for key, writes in self.writes.items()
                if len(writes) > 1 or writes[0].kind == SET_VALUE]

    def operations(self, results: dict[bytes, bytes | None]) -> list[Operation]:
        """`results` has the final values of the compound keys."""
        keyed = [dataclasses.replace(writes[0], kind="put", value=results[key],
                                     keep_lifetime=not self.replaces(key))
                 if key in results else writes[0] for key, writes in sorted(self.writes.items())]
        return [*keyed, *self.ordered.values()]
