"""Encodes records, and the values of their fields in indexes."""
import json
import math
from typing import Any

from kvd import tuples
from kvd.errors import InvalidArgument, LimitExceeded

Document = dict[str, Any]
Value = str | int | float | bool | None

RECORD_BYTES_MAX, DEPTH_MAX = 256 << 10, 100
EXACT_INTEGERS = range(-1 << 63, 1 << 64)


def encode_record(id: str, record: Document) -> bytes:
    try:
        return json.dumps(record, ensure_ascii=False, allow_nan=False,
                          separators=(",", ":")).encode()
    except (ValueError, RecursionError) as error:
        raise InvalidArgument(f"record {id!r} is not valid JSON: {error}") from None


def parse_record(id: str, data: bytes) -> Document:
    if len(data) > RECORD_BYTES_MAX:
        raise LimitExceeded(f"record {id!r} has {len(data)} bytes, the limit is {RECORD_BYTES_MAX}")
    try:
        record = json.loads(data.decode())
        _check_portable(record, 1)
    except (ValueError, OverflowError, RecursionError) as error:
        raise InvalidArgument(f"record {id!r} is not valid JSON: {error}") from None
    if not isinstance(record, dict):
        raise InvalidArgument(f"record {id!r} is not a JSON object: {data!r:.80}")
    return record


def _check_portable(value: object, depth: int) -> None:
    """Python's parser accepts more than those of the other clients."""
    if isinstance(value, str):
        value.encode()
    elif isinstance(value, (int, float)) and not math.isfinite(value):
        raise ValueError(f"it has the number {value}")
    elif isinstance(value, (dict, list)):
        if depth > DEPTH_MAX:
            raise ValueError(f"it has more than {DEPTH_MAX} levels")
        for member in [*value, *value.values()] if isinstance(value, dict) else value:
            _check_portable(member, depth + 1)


def field_of(record: object, path: str) -> object:
    """A path through an array gives that array, which no index accepts."""
    for name in path.split("."):
        if isinstance(record, list):
            break
        record = record.get(name) if isinstance(record, dict) else None
    return record


def pack_value(value: object, subject: str) -> bytes:
    if value is None or isinstance(value, (str, bool)):
        return tuples.pack([value])
    if isinstance(value, (int, float)) and abs(value) < 2**1024 - 2**970:  # rounds to a double
        nearest = float(value) or 0.0
        exact = isinstance(value, int) and int(value) in EXACT_INTEGERS
        return tuples.pack([nearest, int(value) - int(nearest) if exact else 0])
    raise InvalidArgument(f"{subject} is {value!r:.80}, but an index has only strings, finite "
                          "numbers, booleans and null")
