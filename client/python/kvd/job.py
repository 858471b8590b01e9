"""The module that a job's file may import: `from kvd.job import count, params`.

The rest of this module defines how such a file is loaded and how its keys and values are converted.
Stores embed it, so it must import only the standard library, and as little of it as possible.
"""
from __future__ import annotations

import sys
import types

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence
    from typing import Any

__all__ = ["count", "params"]

FILE_NAME = "<job>"
KEY_BYTES_MAX = 4096
VALUE_BYTES_MAX = 8 << 20

params: dict[str, str] = {}
"""The job's parameters."""
counters: dict[str, int] = {}


def count(name: str, delta: int = 1) -> None:
    """Adds to a counter of the job."""
    if not hasattr(delta, "__index__"):
        raise TypeError(f"counter {name!r}: the delta {delta!r} is not an int")
    if name not in counters and (not 0 < len(name.encode()) <= 64 or len(counters) >= 256):
        raise ValueError(f"counter {name!r}: a name has 1 to 64 B, and a task has at most 256")
    counters[name] = counters.get(name, 0) + int(delta)


def defines(source: str, name: str) -> bool:
    """Whether the file defines a function at its top level. Does not run the file."""
    import re
    code = re.sub(r"""(?s)#[^\n]*|"{3}(\\.|[^\\])*?"{3}|'{3}(\\.|[^\\])*?'{3}|"""
                  r"""\"(\\.|[^"\\\n])*"|'(\\.|[^'\\\n])*'""", " ", source)
    return bool(re.search(rf"(?m)^\ufeff?(def\s+{name}\s*\(|(\w+ *= *)*{name} *=[^=])", code))


def text(data: bytes) -> str:
    """Decodes any bytes, so that `encode_value` restores them."""
    return data.decode("utf-8", "surrogateescape")


def encode_key(key: Any) -> bytes:
    if isinstance(key, str):
        data = key.encode("utf-8", "surrogateescape")
    elif isinstance(key, tuple):
        fields = (encode_key(field).replace(b'"', b'""') for field in key)
        data = b",".join(b'"%b"' % field if field.translate(None, b',"\r\n') != field else field
                         for field in fields)
    elif isinstance(key, (bytes, int, float)) or getattr(key, "ndim", None) == 0:
        data = encode_value(key)
    else:
        raise TypeError(f"a key must be a str, bytes, a number or a tuple of these, not {key!r}")
    if len(data) > KEY_BYTES_MAX:
        raise ValueError(f"a key has {len(data)} B, the limit is {KEY_BYTES_MAX}")
    return data


def encode_value(value: Any) -> bytes:
    """The stored form of a value: text and bytes unchanged, and other types as JSON."""
    if isinstance(value, str):
        return value.encode("utf-8", "surrogateescape")
    if isinstance(value, (bytes, bytearray)):
        return bytes(value)
    if type(value) in (int, float) or type(value).__name__ == "Decimal":
        return str(value).encode()
    import json
    return encode_value(json.dumps(value, ensure_ascii=False, allow_nan=False,
                                   separators=(",", ":"), default=_from_numpy))


def _from_numpy(value: Any) -> Any:
    if not hasattr(value, "tolist"):
        raise TypeError(f"JSON has no {type(value).__name__}: {value!r:.60}")
    return value.tolist()


def to_pair(yielded: Any) -> Sequence[Any]:
    """A string or a dict of two elements must not pass as a key and a value."""
    if not isinstance(yielded, (tuple, list)):
        raise TypeError(f"the function yielded {yielded!r:.60}: use `yield key, value`")
    return yielded


class Values:
    """The values of one key. They are streamed, so a second loop over them is an error."""

    def __init__(self, values: Iterator[Any]) -> None:
        self._values, self._iterated = values, False

    def __iter__(self) -> Iterator[Any]:
        if self._iterated:
            raise RuntimeError("the values can be read only once: use values = list(values)")
        self._iterated = True
        return self._values

    def __next__(self) -> Any:
        return next(self._values)


class Script:
    """A job's file, loaded as a module."""

    def __init__(self, source: str) -> None:
        self.source = source.removeprefix("\ufeff")
        module = sys.modules["kvd_job"] = types.ModuleType("kvd_job")
        exec(compile(self.source, FILE_NAME, "exec", dont_inherit=True), vars(module))
        self.names = vars(module)
        self.decode: Callable[[bytes], Any] = text
        if self.names.get("BINARY"):
            self.decode = bytes

    def function(self, name: str) -> Callable[..., Any]:
        found: Callable[..., Any] | None = self.names.get(name)
        if not callable(found):
            raise LookupError(f"the file defines no function {name}")
        return found

    def producer(self, name: str) -> Callable[..., Iterable[Any]]:
        """The function `name`, which yields pairs or returns a list of them."""
        function = self.function(name)
        generator_flag = 0x20
        if getattr(getattr(function, "__code__", None), "co_flags", 0) & generator_flag:
            return function

        def checked(*arguments: Any) -> Iterable[Any]:
            pairs = function(*arguments)
            if pairs is None:
                return ()
            if isinstance(pairs, (str, bytes, tuple, dict, int, float)):
                raise TypeError(f"{name} returned {pairs!r:.60}: use `yield key, value`")
            return (pair for pair in pairs)
        return checked

    def finish(self, role: str) -> Iterable[Any]:
        return self.producer(f"{role}_finish")() if f"{role}_finish" in self.names else ()

    def check_no_reduce(self) -> None:
        """A job must not silently skip a reduce function that `defines` cannot see."""
        if getattr(self.names.get("reduce"), "__module__", "") == "kvd_job":
            raise LookupError("the file defines reduce, but the job does not use it: define it "
                              "without indentation, and submit the whole file (--python)")

    def row_parser(self, format: str, delimiter: str,
                   columns: Sequence[str]) -> Callable[[bytes], Any]:
        """Converts the values of a table to the second argument of `map`."""
        if self.decode is bytes or format not in ("csv", "json"):
            return self.decode
        if format == "json":
            import json
            return lambda value: json.loads(text(value))
        import csv
        csv.field_size_limit(max(csv.field_size_limit(), VALUE_BYTES_MAX))

        def parse(value: bytes) -> Any:
            line = text(value)
            fields = line.split(delimiter)
            if '"' in line or "\n" in line or "\r" in line:
                fields = next(csv.reader([line], delimiter=delimiter, strict=True))
            if len(fields) > len(columns) > 0:
                raise ValueError(f"the row has {len(fields)} fields, but its table has "
                                 f"{len(columns)} columns")
            return dict(zip(columns, fields)) if columns else fields
        return parse
