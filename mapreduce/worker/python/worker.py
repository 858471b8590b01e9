"""Runs one function of a job's Python file for the store. Options, as arguments:

    objects    map and reduce are both in Python, so values keep their types
    literals   the same in a dry run
    sums       the job's aggregator is `sum`
    no-reduce  the job has neither a reduce function nor an aggregator
    eager      hold nothing back after a batch, because the store may restart the process
"""
from __future__ import annotations

import gc
import itertools
import signal
import sys

import worker_port as wire
from kvd import job
from worker_output import LiteralOutput, ObjectOutput, SumOutput, TextOutput

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from types import FrameType
    from typing import Any

ROLES = ("map", "combine", "reduce", "partition")
BAD_CODE, BAD_RECORD, OVER_LIMIT, STOPPED = 1, 2, 3, 4
GROUP_VALUE = 2


class Task:
    def __init__(self, port: wire.Port, role: str, script: job.Script, memory_bytes: int) -> None:
        self._port, self._role, self._script = port, role, script
        self._function = script.function(role) if role == "partition" else script.producer(role)
        self._parse = script.decode
        self._request = wire.Reader(b"")
        outputs = {"objects": ObjectOutput, "literals": LiteralOutput, "sums": SumOutput}
        shuffle = next((outputs[word] for word in sys.argv if word in outputs), TextOutput)
        self._output = (TextOutput if role == "reduce" else shuffle)(port, memory_bytes)
        self._unpack = getattr(shuffle, "values", lambda data: (script.decode(data),))

    def serve(self) -> None:
        kind, self._request = self._port.read()
        if kind == wire.KEYS:
            return self._port.send(wire.PARTITIONS, b"".join(self._partitions()))
        if kind == wire.TABLE:
            self._parse = self._script.row_parser(
                job.text(self._request.string()), job.text(bytes([self._request.byte()])),
                [job.text(name) for name in self._request.strings()])
        elif kind == wire.FINISH:
            self._output.add(self._script.finish(self._role))
        else:
            calls = self._map() if kind == wire.RECORDS else self._reduce()
            self._output.add(itertools.chain.from_iterable(calls))
        if kind in (wire.GROUPS, wire.FINISH) or "eager" in sys.argv:
            self._output.flush()
        self._port.respond(wire.DONE)

    def _map(self) -> Iterator[Iterable[Any]]:
        function, decode, parse = self._function, self._script.decode, self._parse
        strings, slot = iter(self._request.strings()), self._port.slot
        for slot[0], key, value in zip(itertools.count(1), strings, strings):
            yield function(decode(key), parse(value))

    def _reduce(self) -> Iterator[Iterable[Any]]:
        while self._request:
            self._request.byte()
            key = self._script.decode(self._request.string())
            self._port.slot[0] += 1
            chunks: Iterable[bytes] = self._request.tagged_strings(GROUP_VALUE)
            if self._request:
                self._request.byte()
            else:
                chunks = itertools.chain(chunks, self._rest_of_group())
            values = itertools.chain.from_iterable(map(self._unpack, chunks))
            yield self._function(key, job.Values(values))

    def _rest_of_group(self) -> Iterator[bytes]:
        """The store sends further batches of a group only if the function reads that far."""
        ended = False
        while not ended:
            self._port.respond(wire.MORE)
            _, self._request = self._port.read()
            self._port.slot[0] = 1
            chunks = self._request.tagged_strings(GROUP_VALUE)
            if ended := bool(self._request):
                self._request.byte()
            yield from chunks

    def _partitions(self) -> Iterator[bytes]:
        count = self._request.number()
        for self._port.slot[0], key in enumerate(self._request.strings(), 1):
            chosen = self._function(self._script.decode(key), count)
            if not isinstance(chosen, int) or not 0 <= chosen < count:
                raise ValueError(f"partition returned {chosen!r}, it must be from 0 to {count - 1}")
            yield wire.varint(chosen)


def describe(error: BaseException, source: str) -> str:
    """The exception and then its frames, innermost first, because the store truncates the text."""
    import traceback
    lines = source.split("\n")
    text = f"{type(error).__name__}: {error}"[:400]
    for frame in reversed(traceback.extract_tb(error.__traceback__)):
        if frame.filename == job.FILE_NAME and frame.lineno:
            code = "".join(lines[frame.lineno - 1:frame.lineno]).strip()
            text += f"; line {frame.lineno}, in {frame.name}: {code}"
    return text


def main() -> None:
    gc.set_threshold(20_000)  # each key has a list, and none of them is garbage
    port = wire.Port()
    sys.stdout = sys.stderr = wire.Log(port)

    def report_line(_: int, frame: FrameType | None) -> None:
        while frame and frame.f_code.co_filename != job.FILE_NAME:
            frame = frame.f_back
        port.fail(STOPPED, f"at line {frame.f_lineno}" if frame else "outside of the file")

    signal.signal(signal.SIGUSR1, report_line)
    port.read()
    port.send(wire.WELCOME, b"kvdw" + bytes([1, (1 << len(ROLES)) - 1]))
    _, load = port.read()
    role = ROLES[load.byte()]
    *_names, source = (job.text(load.string()) for _ in range(3))
    job.params.update((job.text(load.string()), job.text(load.string()))
                      for _ in range(load.number()))
    blame = BAD_CODE
    try:
        script = job.Script(source)
        if "no-reduce" in sys.argv:
            script.check_no_reduce()
        task = Task(port, role, script, load.number())
        port.send(wire.LOADED, b"")
        blame = BAD_RECORD
        while True:
            task.serve()
    except MemoryError as error:
        port.fail(OVER_LIMIT, str(error))
    except BaseException as error:
        port.fail(blame, describe(error, source))
