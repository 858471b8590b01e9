"""Encodes the pairs that a Python function yields, for the next stage of its job."""
from __future__ import annotations

import marshal
import pickle

from kvd.job import encode_key, encode_value, to_pair
from worker_port import Port

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable
    from typing import Any

KEY_OVERHEAD_BYTES = 200
VALUE_OVERHEAD_BYTES = 48
CHUNK_BYTES = 1 << 20


class TextOutput:
    """For the job's result, and for functions in other languages."""

    def __init__(self, port: Port, memory_bytes: int) -> None:
        self.port = port
        self.held_max, self.held = memory_bytes // 3, 0

    def add(self, pairs: Iterable[Any]) -> None:
        emit = self.port.emit
        for pair in pairs:
            key, value = pair if type(pair) is tuple else to_pair(pair)
            emit(encode_key(key), encode_value(value))

    def flush(self) -> None:
        """Emits the pairs that are held back."""


class LiteralOutput(TextOutput):
    """For dry runs, which display the values."""

    def add(self, pairs: Iterable[Any]) -> None:
        for pair in pairs:
            key, value = pair if type(pair) is tuple else to_pair(pair)
            try:
                marshal.dumps(value)
                literal = repr(value)
            except ValueError:
                literal = f"unpickle({pickle.dumps(value)!r})"
            self.port.emit(encode_key(key), literal.encode())

    @staticmethod
    def values(data: bytes) -> Iterable[Any]:
        return [eval(data, {"inf": float("inf"), "nan": float("nan"), "unpickle": pickle.loads})]


class SumOutput(TextOutput):
    """Adds integers before the aggregator `sum` does, which saves encoding each of them."""

    def __init__(self, port: Port, memory_bytes: int) -> None:
        super().__init__(port, memory_bytes)
        self._sums: dict[str, int] = {}

    def add(self, pairs: Iterable[Any]) -> None:
        sums = self._sums
        for pair in pairs:
            key, value = pair if type(pair) is tuple else to_pair(pair)
            if type(value) is not int or type(key) is not str:
                self.port.emit(encode_key(key), encode_value(value))
                continue
            try:
                sums[key] += value
            except KeyError:
                self.held += len(encode_key(key)) + KEY_OVERHEAD_BYTES
                sums[key] = value
                if self.held > self.held_max:
                    self.flush()

    def flush(self) -> None:
        super().add(self._sums.items())
        self._sums.clear()
        self.held = 0


class ObjectOutput(TextOutput):
    """For a Python reducer. Emits the values of a key as lists, so that they keep their types and
    are encoded and sorted together. A list holds small integers, floats and pickles."""

    def __init__(self, port: Port, memory_bytes: int) -> None:
        super().__init__(port, memory_bytes)
        self._groups: dict[str | bytes, list[Any]] = {}
        self._has_pickles = False

    def add(self, pairs: Iterable[Any]) -> None:
        groups, free = self._groups, self.held_max - self.held
        for pair in pairs:
            key, value = pair if type(pair) is tuple else to_pair(pair)
            # 1, 1.0 and True are equal keys of a dict, but not of a job.
            if type(key) is not str:
                key = encode_key(key)
            if type(value) is int and 0 <= value <= 256:
                free -= 10  # the interpreter shares these objects
            elif type(value) is float:
                free -= VALUE_OVERHEAD_BYTES
            else:
                # Also a copy: the function may modify the value later.
                value, self._has_pickles = pickle.dumps(value, 4), True
                free -= len(value) + VALUE_OVERHEAD_BYTES
            try:
                groups[key].append(value)
            except KeyError:
                free -= len(encode_key(key)) + KEY_OVERHEAD_BYTES
                groups[key] = [value]
            if free < 0:
                self.flush()
                free = self.held_max
        self.held = self.held_max - free

    def flush(self) -> None:
        for key, values in self._groups.items():
            self._emit(encode_key(key), values)
        self._groups.clear()
        self.held, self._has_pickles = 0, False

    def _emit(self, key: bytes, values: list[Any]) -> None:
        data = marshal.dumps((self._has_pickles, values), 2)
        if len(data) <= CHUNK_BYTES or len(values) == 1:
            return self.port.emit(key, data)
        step = max(1, len(values) * CHUNK_BYTES // len(data) // 2)
        del data
        for start in range(0, len(values), step):
            self._emit(key, values[start:start + step])

    @staticmethod
    def values(data: bytes) -> Iterable[Any]:
        values: list[Any]
        has_pickles, values = marshal.loads(data)
        if has_pickles:
            return (pickle.loads(value) if type(value) is bytes else value for value in values)
        return values
