"""Compares two results of a query."""
import collections
import decimal
import json
import math
import re

# How the values of a column are compared.
EXACT = "exact"
EQUAL = "equal"  # any of several equal values may be returned: 1.0 or 1.00, 0 or -0
CLOSE = "close"  # depends on the order of floating-point operations


def interval_length(text):
    days = sum(int(count) * {"y": 360, "m": 30, "d": 1}[unit]
               for count, unit in re.findall(r"(-?\d+) ([ymd])", text))
    sign, *parts = (re.findall(r"(-?)(\d+):(\d+):([\d.]+)", text) or [("", 0, 0, 0)])[0]
    seconds = sum(decimal.Decimal(part) * unit for part, unit in zip(parts, (3600, 60, 1)))
    return days * 86400 + (-seconds if sign else seconds)


def json_value(text):
    def number(digits):
        return ["number", str(decimal.Decimal(digits).as_integer_ratio())]
    return json.dumps(json.loads(text, parse_int=number, parse_float=number))


VALUE_OF = {"numeric": decimal.Decimal, "double precision": float, "interval": interval_length,
            "jsonb": json_value}


def value_of(text, type_name):
    return text if text in (None, "NaN") else VALUE_OF.get(type_name, str)(text)


def is_close(a, b):
    return a == b or (None not in (a, b)
                      and math.isclose(float(a), float(b), rel_tol=1e-9, abs_tol=1e-9))


def unmatched(found, expected, types, modes):
    """The rows of each side that have no counterpart on the other."""
    def key(row):
        return tuple(text if mode == EXACT else value_of(text, type_name)
                     for text, type_name, mode in zip(row, types, modes) if mode != CLOSE)
    close = [n for n, mode in enumerate(modes) if mode == CLOSE]
    missing, extra = collections.defaultdict(list), []
    for row in expected:
        missing[key(row)].append(row)
    for row in found:
        candidates = missing[key(row)]
        match = next((other for other in candidates
                      if all(is_close(row[n], other[n]) for n in close)), None)
        if match is None:
            extra.append(row)
        else:
            candidates.remove(match)
    return extra, [row for rows in missing.values() for row in rows]


def difference(found, expected, modes=None, sorted_by=()):
    """Describes the first difference, or returns None. `sorted_by`: the columns of ORDER BY."""
    if found.error or expected.error:
        return f"error {found.error!r}, expected {expected.error!r}"
    if found.types != expected.types:
        return f"types {found.types}, expected {expected.types}"
    types = expected.types
    extra, missing = unmatched(found.rows, expected.rows, types, modes or [EXACT] * len(types))
    if extra or missing:
        return (f"{len(found.rows)} rows, expected {len(expected.rows)}\n"
                f"  extra   {extra[:3]!r:.600}\n  missing {missing[:3]!r:.600}")
    for position, (a, b) in enumerate(zip(found.rows, expected.rows)):
        if any(value_of(a[n], types[n]) != value_of(b[n], types[n]) for n in sorted_by):
            return f"row {position} is {a!r:.600}, expected {b!r:.600}"
    if found.columns != expected.columns:
        return f"columns {found.columns}, expected {expected.columns}"
    return None
