"""Validates and converts the arguments of public methods."""
import inspect
import math
from datetime import timedelta
from typing import Protocol, Union

from kvd.errors import InvalidArgument, LimitExceeded
from kvd.job import KEY_BYTES_MAX, VALUE_BYTES_MAX


class HasId(Protocol):
    @property
    def id(self) -> int: ...


Data = Union[bytes, bytearray, memoryview, str]
Duration = Union[float, timedelta]
LeaseRef = Union[int, HasId]

SECONDS_MAX = 10 * 365 * 24 * 3600


def to_bytes(data: Data, name: str) -> bytes:
    if isinstance(data, str):
        data = data.encode("utf-8", "surrogateescape")
    elif isinstance(data, (bytearray, memoryview)):
        data = bytes(data)
    elif not isinstance(data, bytes):
        raise TypeError(f"{name} must be bytes or str, not {type(data).__name__}")
    if len(data) > VALUE_BYTES_MAX:
        raise LimitExceeded(f"{name} has {len(data)} bytes, the limit is {VALUE_BYTES_MAX}")
    return data


def to_key(data: Data) -> bytes:
    key = to_bytes(data, "key")
    if not 0 < len(key) <= KEY_BYTES_MAX:
        raise LimitExceeded(f"key has {len(key)} bytes, it must have 1 to {KEY_BYTES_MAX}")
    return key


def to_text(text: str, name: str) -> str:
    """For the strings of the protocol, which cannot have surrogates."""
    if not isinstance(text, str):
        raise TypeError(f"{name} must be a str, not {type(text).__name__}")
    try:
        text.encode()
    except UnicodeEncodeError:
        raise InvalidArgument(f"{name} is {text!r:.80}, which is not valid UTF-8") from None
    return text


def check_collection(items: object, name: str) -> None:
    if isinstance(items, (str, bytes)):
        raise TypeError(f"{name} must be a list, not a single {type(items).__name__}")


def check_callback(callback: object, name: str) -> None:
    if inspect.iscoroutinefunction(callback):
        raise TypeError(f"{name} must not be an `async def` function: it may create a task instead")


def seconds(duration: Duration | None, name: str) -> float:
    """None is infinite."""
    if duration is None:
        return math.inf
    if isinstance(duration, timedelta):
        duration = duration.total_seconds()
    if not isinstance(duration, (int, float)) or isinstance(duration, bool):
        raise TypeError(f"{name} must be seconds or a timedelta, not {duration!r}")
    if not duration >= 0:
        raise InvalidArgument(f"{name} is {duration} s, it must not be negative")
    return duration


def millis(duration: Duration | None, name: str) -> int:
    """For fields of the protocol, where 0 stands for None."""
    if duration is None:
        return 0
    value = seconds(duration, name)
    if not 0 < value <= SECONDS_MAX:
        raise LimitExceeded(f"{name} is {value} s, it must be above 0 and at most {SECONDS_MAX}")
    return max(1, round(value * 1000))


def required_millis(duration: Duration, name: str) -> int:
    if duration is None:
        raise TypeError(f"{name} must be seconds or a timedelta, not None")
    return millis(duration, name)


def delay_millis(duration: Duration, name: str) -> int:
    """For a duration that may be 0."""
    return millis(value, name) if (value := seconds(duration, name)) else 0


def check_count(count: int, name: str, limit: int) -> None:
    if not isinstance(count, int):
        raise TypeError(f"{name} must be an int, not {count!r}")
    if not 1 <= count <= limit:
        raise LimitExceeded(f"{name} is {count}, it must be 1 to {limit}")


def lease_id(lease: LeaseRef | None) -> int:
    if lease is None or isinstance(lease, int):
        return lease or 0
    return lease.id


def prefix_end(prefix: bytes) -> bytes:
    stem = prefix.rstrip(b"\xff")
    return stem[:-1] + bytes([stem[-1] + 1]) if stem else b""


def key_range(prefix: Data | None, start: Data | None, end: Data | None,
              required: bool = False) -> tuple[bytes, bytes]:
    """An empty end is unbounded. `required`: all keys must be requested explicitly."""
    if prefix is not None:
        if start is not None or end is not None:
            raise InvalidArgument("give either prefix, or start and end")
        first = to_bytes(prefix, "prefix")
        if required and not first:
            raise InvalidArgument('prefix is empty: for all keys, use start=""')
        return first, prefix_end(first)
    if required and start is None and end is None:
        raise InvalidArgument("give prefix, or start and end")
    return (to_bytes(b"" if start is None else start, "start"),
            to_bytes(b"" if end is None else end, "end"))


def in_range(key: bytes, start: bytes, end: bytes) -> bool:
    return start <= key and (not end or key < end)
