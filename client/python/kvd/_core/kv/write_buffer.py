"""The writes of a transaction, until its commit."""
import dataclasses
import re

from kvd.errors import FailedPrecondition
from kvd.model import Operation

INT64 = range(-1 << 63, 1 << 63)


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


class WriteBuffer:
    def __init__(self) -> None:
        self.writes: dict[bytes, list[Operation]] = {}
        """For each key, a put or delete, or neither, followed by modifications."""

    def add(self, operation: Operation) -> None:
        writes = self.writes.setdefault(operation.key, [])
        if operation.kind in ("put", "delete"):
            writes.clear()
        elif (writes and writes[-1].kind == operation.kind
              and writes[-1].delta + operation.delta in INT64):
            last = writes.pop()
            operation = dataclasses.replace(last, value=last.value + operation.value,
                                            delta=last.delta + operation.delta)
        writes.append(operation)

    def replaces(self, key: bytes) -> bool:
        """Whether the stored value is irrelevant."""
        return key in self.writes and self.writes[key][0].kind in ("put", "delete")

    def apply(self, key: bytes, value: bytes | None) -> bytes | None:
        for operation in self.writes.get(key, ()):
            if operation.kind == "increment":
                value = _sum(operation, value)
            elif operation.kind == "append":
                value = (value or b"") + operation.value
            else:
                value = operation.value if operation.kind == "put" else None
        return value

    def compound_keys(self) -> list[bytes]:
        """The keys whose writes no single operation expresses."""
        return [key for key, writes in self.writes.items() if len(writes) > 1]

    def operations(self, results: dict[bytes, bytes | None]) -> list[Operation]:
        """`results` has the final values of the compound keys."""
        return [dataclasses.replace(writes[0], kind="put", value=results[key],
                                    keep_lifetime=not self.replaces(key))
                if key in results else writes[0] for key, writes in sorted(self.writes.items())]
