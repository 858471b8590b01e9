"""Converts between Python values and the text forms of SQL values."""
from __future__ import annotations

import json
import math
import numbers
import re
from collections.abc import Callable, Sequence
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from typing import Any

from kvd.errors import Corruption
from kvd.job import text

Row = tuple[Any, ...]

FIELD = re.compile(rb'"([^"]*(?:""[^"]*)*)"|[^,"]*')
TIMESTAMP = re.compile(r"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d)(?:\.(\d{1,6}))?(?:([+-])([\d:]+))?")
INTERVAL = re.compile(r"(?:([+-]?\d+) days? ?)?(?:([+-]?)(\d+:\d\d:\d\d)(?:\.(\d{1,6}))?)?")


def _clock(fields: str, fraction: str | None = None) -> timedelta:
    hours, minutes, seconds = (int(part) for part in (fields + ":0:0").split(":")[:3])
    return timedelta(hours=hours, minutes=minutes, seconds=seconds,
                     microseconds=int((fraction or "").ljust(6, "0")))


def _timestamp(cell: str) -> datetime:
    if not (match := TIMESTAMP.fullmatch(cell)):
        raise ValueError(cell)
    time, fraction, sign, offset = match.groups()
    zone = timezone(-_clock(offset) if sign == "-" else _clock(offset)) if sign else None
    return datetime.fromisoformat(time).replace(microsecond=int((fraction or "").ljust(6, "0")),
                                                tzinfo=zone)


def _interval(cell: str) -> timedelta:
    if not (match := INTERVAL.fullmatch(cell)):
        raise ValueError(cell)
    days, sign, fields, fraction = match.groups()
    time = _clock(fields or "0", fraction)
    return timedelta(days=int(days or 0)) + (-time if sign == "-" else time)


def _or_text(parse: Callable[[str], object]) -> Callable[[bytes], object]:
    """Keeps the text of a value that Python's type cannot hold, such as a month or a year BC."""
    def convert(cell: bytes) -> object:
        try:
            return parse(cell.decode())
        except (ValueError, OverflowError):
            return text(cell)
    return convert


CONVERTERS: dict[str, Callable[[bytes], object]] = {
    "boolean": lambda cell: cell == b"true", "bigint": int, "double precision": float,
    "numeric": lambda cell: Decimal(cell.decode()), "jsonb": lambda cell: json.loads(text(cell)),
    "date": _or_text(date.fromisoformat), "timestamp": _or_text(_timestamp),
    "timestamptz": _or_text(_timestamp), "interval": _or_text(_interval)}


def _split(row: bytes) -> list[bytes | None]:
    """An empty field without quotes is NULL. Returns no cells if the quotes are wrong."""
    if b'"' not in row:
        return [cell or None for cell in row.split(b",")]
    cells: list[bytes | None] = []
    position = 0
    while match := FIELD.match(row, position):
        cells.append(match[0] or None if match[1] is None else match[1].replace(b'""', b'"'))
        if match.end() == len(row):
            return cells
        if row[match.end()] != ord(","):
            break
        position = match.end() + 1
    return []


def row_parser(types: Sequence[str]) -> Callable[[bytes], Row]:
    """Returns a function that converts a row of CSV with columns of these SQL types."""
    converters = [CONVERTERS.get(name, text) for name in types]

    def parse(row: bytes) -> Row:
        cells = _split(row) if converters else []
        if len(cells) != len(converters):
            raise Corruption(f"the result row {row[:64]!r} is not CSV with {len(types)} columns")
        return tuple([None if cell is None else convert(cell)
                      for convert, cell in zip(converters, cells)])
    return parse


def to_parameter(value: object, number: int) -> bytes | None:
    """The text form of the parameter $`number`."""
    if value is None or isinstance(value, bytes):
        return value
    if isinstance(value, bool):
        value = "true" if value else "false"
    elif isinstance(value, float) and not math.isfinite(value):
        value = Decimal(value)
    elif isinstance(value, timedelta):
        sign, size = "-" if value < timedelta() else "", abs(value)
        value = f"{sign}{size.days} days {sign}{size.seconds}.{size.microseconds:06} seconds"
    elif isinstance(value, (dict, list)):
        value = json.dumps(value, ensure_ascii=False, allow_nan=False)
    elif not isinstance(value, (str, numbers.Number, date)):
        raise TypeError(f"parameter ${number} is a {type(value).__name__}, which has no SQL type")
    return str(value).encode("utf-8", "surrogateescape")
