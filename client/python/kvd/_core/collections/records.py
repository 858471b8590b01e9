"""Encodes records and the values of queries as JSON, and decodes stored records."""
import json
import math
from typing import Any

from kvd._core.arguments import check_count, to_text
from kvd.errors import FailedPrecondition, InvalidArgument, LimitExceeded
from kvd.model import Record

Document = dict[str, Any]
Value = str | int | float | bool | None

ID_BYTES_MAX = 512
RECORD_BYTES_MAX, DEPTH_MAX = 256 << 10, 100

_ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))


def encode_id(id: str) -> bytes:
    encoded = to_text(id, "a record's ID").encode()
    check_count(len(encoded), f"the length of the ID {id!r:.80}", ID_BYTES_MAX)
    return encoded


def encode_record(id: str, record: Document) -> bytes:
    try:
        data = _ENCODER.encode(record).encode()
    except (ValueError, RecursionError) as error:
        raise InvalidArgument(f"record {id!r} is not valid JSON: {error}") from None
    _check_size(id, data)
    return data


def encode_value(value: object, subject: str) -> str:
    if isinstance(value, str):
        return _ENCODER.encode(to_text(value, subject))
    # A number must round to a finite double.
    if value is None or isinstance(value, (int, float)) and abs(value) < 2**1024 - 2**970:
        return _ENCODER.encode(value)
    raise InvalidArgument(f"{subject} is {value!r:.80}, but an index has only strings, finite "
                          "numbers, booleans and null")


def parse_stored(prefix: bytes, id: bytes, data: bytes) -> Record:
    """A direct write of the record's key, which is `prefix + id`, can have stored any bytes."""
    try:
        text = id.decode()
        encode_id(text)
        _check_size(text, data)
        record = json.loads(data.decode())
        _check_portable(record, 1)
        if not isinstance(record, dict):
            raise ValueError(f"{data!r:.80} is not a JSON object")
    except (ValueError, OverflowError, RecursionError) as error:
        raise FailedPrecondition(f"key {prefix + id!r} is not a valid record: {error}") from None
    return Record(text, record)


def _check_size(id: str, data: bytes) -> None:
    if len(data) > RECORD_BYTES_MAX:
        raise LimitExceeded(f"record {id!r} has {len(data)} bytes, the limit is {RECORD_BYTES_MAX}")


def _check_portable(value: object, depth: int) -> None:
    """Python's parser accepts more than that of the stores."""
    if isinstance(value, str):
        value.encode()
    elif isinstance(value, (int, float)) and not math.isfinite(value):
        raise ValueError(f"it has the number {value}")
    elif isinstance(value, (dict, list)):
        if depth > DEPTH_MAX:
            raise ValueError(f"it has more than {DEPTH_MAX} levels")
        for member in [*value, *value.values()] if isinstance(value, dict) else value:
            _check_portable(member, depth + 1)
