"""Converts a job's output to a pandas DataFrame."""
import csv
import io
import json
import re
from collections.abc import Iterable, Sequence
from typing import Any

from kvd.job import text

NUMBER = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?(e[+-][0-9]+)?")


def _typed(column: list[str]) -> list[Any]:
    """Numbers only if all cells are written as numbers, so that "007" and "NA" remain text."""
    if any(column) and all(NUMBER.fullmatch(cell) for cell in column if cell):
        return [json.loads(cell) if cell else None for cell in column]
    return column


def _objects(values: list[str]) -> list[dict[str, Any]]:
    """Empty unless all values are JSON objects."""
    try:
        objects = [json.loads(value) for value in values if value.startswith("{")]
    except ValueError:
        return []
    return objects if len(objects) == len(values) else []


def _frame(names: Sequence[str], columns: Iterable[list[Any]]) -> Any:
    import pandas
    # Beside a missing value, pandas would round a large integer to a float.
    frame = pandas.DataFrame({
        index: pandas.Series(column, dtype=object) if None in column and any(
            type(cell) is int and abs(cell) > 2**53 for cell in column) else column
        for index, column in enumerate(columns)})
    frame.columns = list(names)
    return frame


def typed_data_frame(rows: list[tuple[Any, ...]], columns: list[str]) -> Any:
    """Column names may repeat."""
    return _frame(columns, ([row[index] for row in rows] for index in range(len(columns))))


def to_data_frame(rows: list[tuple[bytes, bytes]], columns: list[str]) -> Any:
    values = [text(value) for _, value in rows]
    if columns:
        cells = [next(csv.reader(io.StringIO(value, newline="")), [""]) for value in values]
        data = {name: _typed([row[index] for row in cells]) for index, name in enumerate(columns)}
    else:
        data = {"key": [text(key) for key, _ in rows]}
        objects = _objects(values)
        for name in dict.fromkeys(name for one in objects for name in one):
            data["value.key" if name == "key" else name] = [one.get(name) for one in objects]
        if not objects:
            data["value"] = _typed(values)
    return _frame(list(data), data.values())
