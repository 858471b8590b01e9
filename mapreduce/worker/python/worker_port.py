"""A Python worker's end of the protocol in docs/internals/jobs/job-worker-protocol.md."""
from __future__ import annotations

import ctypes
import io
import mmap
import os

from kvd import job

SOCKET_FD, SLOT_FD = 3, 4
RECORDS, GROUPS, KEYS, FINISH, TABLE = range(3, 8)
WELCOME, LOADED, EMITS, COUNTS, LOG, DONE, MORE, PARTITIONS, FAILURE = range(32, 41)
BATCH_BYTES = 256 << 10
TEXT_BYTES_MAX = 1024
SMALL_VARINTS = [bytes([n]) for n in range(128)]


def varint(number: int) -> bytes:
    if number < 128:
        return SMALL_VARINTS[number]
    return bytes([number & 127 | 128]) + varint(number >> 7)


class Reader:
    def __init__(self, data: bytes) -> None:
        self.data, self.at = data, 0

    def __bool__(self) -> bool:
        return self.at < len(self.data)

    def byte(self) -> int:
        self.at += 1
        return self.data[self.at - 1]

    def number(self) -> int:
        low = self.byte()
        return low if low < 128 else low & 127 | self.number() << 7

    def string(self) -> bytes:
        size, start = self.data[self.at], self.at + 1
        if size >= 128:
            size, start = self.number(), self.at
        self.at = start + size
        return self.data[start:self.at]

    def tagged_strings(self, tag: int) -> list[bytes]:
        """The next strings, as long as each is preceded by `tag`."""
        data, strings = self.data, []
        while self.at < len(data) and data[self.at] == tag:
            self.at += 1
            strings.append(self.string())
        return strings

    def strings(self) -> list[bytes]:
        """All remaining strings. This is the inner loop of a map task."""
        data, at, end = self.data, self.at, len(self.data)
        strings = []
        while at < end:
            size = data[at]
            if size < 128:
                start = at + 1
            else:
                self.at = at
                size, start = self.number(), self.at
            at = start + size
            strings.append(data[start:at])
        self.at = at
        return strings


def map_slot() -> memoryview:
    # mmap.mmap duplicates the descriptor with a command that the sandbox denies.
    call = ctypes.CDLL(None).mmap
    call.restype = ctypes.c_void_p
    address = call(None, ctypes.c_size_t(8), mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED,
                   SLOT_FD, ctypes.c_long(0))
    return memoryview((ctypes.c_char * 8).from_address(address)).cast("B").cast("Q")


class Port:
    def __init__(self) -> None:
        self.slot = map_slot()
        """Item 0 is the position of the current record in its request, from 1."""
        self._input = open(SOCKET_FD, "rb", closefd=False)
        self._output = open(SOCKET_FD, "wb", closefd=False)
        self._emits = bytearray()

    def read(self) -> tuple[int, Reader]:
        header = self._input.read(5)
        if not header:
            os._exit(0)
        return header[4], Reader(self._input.read(int.from_bytes(header[:4], "big")))

    def send(self, kind: int, payload: bytes) -> None:
        self._output.write(len(payload).to_bytes(4, "big") + SMALL_VARINTS[kind] + payload)
        self._output.flush()

    def emit(self, key: bytes, value: bytes) -> None:
        if len(value) > job.VALUE_BYTES_MAX:
            raise MemoryError(f"an emitted value has {len(value)} B, the limit is 8 MiB")
        emits = self._emits
        for data in key, value:
            emits += SMALL_VARINTS[len(data)] if len(data) < 128 else varint(len(data))
            emits += data
        if len(emits) >= BATCH_BYTES:
            self._flush_emits()

    def _flush_emits(self) -> None:
        if self._emits:
            self.send(EMITS, bytes(self._emits))
            self._emits.clear()

    def respond(self, kind: int) -> None:
        self.slot[0] = 0
        self._flush_emits()
        for name, delta in job.counters.items():
            if delta:
                zigzag = (delta << 1 ^ delta >> 63) % (1 << 64)
                self.send(COUNTS, varint(len(name.encode())) + name.encode() + varint(zigzag))
                job.counters[name] = 0
        self.send(kind, b"")

    def fail(self, kind: int, reason: str) -> None:
        data = reason.encode(errors="backslashreplace")[:TEXT_BYTES_MAX]
        self.send(FAILURE, bytes([kind]) + varint(len(data)) + data)
        os._exit(0)


class Log(io.StringIO):
    """Sends printed lines to the job's log."""

    def __init__(self, port: Port) -> None:
        super().__init__()
        self._port, self._line = port, ""

    def write(self, text: str) -> int:
        *lines, self._line = (self._line[:TEXT_BYTES_MAX] + text).split("\n")
        for line in lines:
            self._port.send(LOG, line.encode(errors="backslashreplace")[:TEXT_BYTES_MAX])
        return len(text)
