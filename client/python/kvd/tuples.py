"""Keys that are made of several values, and sort by them, in FoundationDB's tuple encoding.

Types sort in this order: None, bytes, str, tuple, int, Float32, float, bool, UUID, Versionstamp."""
import struct
from collections.abc import Sequence
from typing import Any
from uuid import UUID

from kvd._core.arguments import Data, to_bytes
from kvd.errors import InvalidArgument, LimitExceeded

__all__ = ["Float32", "Versionstamp", "bounds", "pack", "unpack"]

NULL, BYTES, STRING, NESTED, ZERO = 0x00, 0x01, 0x02, 0x05, 0x14
FLOAT, DOUBLE, FALSE, TRUE, UUID_CODE = 0x20, 0x21, 0x26, 0x27, 0x30
VERSIONSTAMP, VERSIONSTAMP_BYTES = 0x33, 12
LONG_INTEGER = 9
"""From this many bytes on, an integer's size follows its type code."""
ESCAPED_ZERO = b"\0\xff"
DEPTH_MAX, INTEGER_BYTES_MAX = 100, 255


class Float32(float):
    """A number that is packed in single precision."""


class Versionstamp(bytes):
    """The 12 bytes of a complete versionstamp, for keys that come from FoundationDB."""


def pack(elements: Sequence[object], prefix: Data = b"") -> bytes:
    """Returns the prefix, followed by the encoded tuple."""
    if not isinstance(elements, (tuple, list)):
        raise TypeError(f"elements must be a tuple or list, not {type(elements).__name__}")
    return to_bytes(prefix, "prefix") + b"".join(_encode(element, 0) for element in elements)


def unpack(key: bytes, prefix: Data = b"") -> tuple[Any, ...]:
    """The inverse of `pack`. Raises InvalidArgument for any other key."""
    reader, elements = _Reader(to_bytes(key, "key")), []
    if not reader.skip(to_bytes(prefix, "prefix")):
        raise reader.error(f"it lacks the prefix {prefix!r}")
    while not reader.at_end():
        elements.append(reader.element(0))
    return tuple(elements)


def bounds(elements: Sequence[object], prefix: Data = b"") -> tuple[bytes, bytes]:
    """The start and the end of the range of all longer tuples that begin with these elements."""
    packed = pack(elements, prefix)
    return packed + b"\0", packed + b"\xff"


def _inverted(data: bytes) -> bytes:
    return bytes(byte ^ 0xff for byte in data)


def _sign_flipped(data: bytes) -> bytes:
    return bytes([data[0] ^ 0x80]) + data[1:]


def _encode(value: object, depth: int) -> bytes:
    if value is None:
        return ESCAPED_ZERO if depth else b"\0"
    if isinstance(value, str):
        try:
            return b"%c%b\0" % (STRING, value.encode().replace(b"\0", ESCAPED_ZERO))
        except UnicodeEncodeError:
            raise InvalidArgument(f"the string {value!r:.80} has a surrogate") from None
    if isinstance(value, Versionstamp):
        if (size := len(value)) != VERSIONSTAMP_BYTES:
            raise InvalidArgument(f"a versionstamp has {size} bytes, not {VERSIONSTAMP_BYTES}")
        return bytes([VERSIONSTAMP]) + value
    if isinstance(value, (bytes, bytearray, memoryview)):
        return b"%c%b\0" % (BYTES, bytes(value).replace(b"\0", ESCAPED_ZERO))
    if isinstance(value, bool):
        return bytes([TRUE if value else FALSE])
    if isinstance(value, int):
        return _encode_integer(value)
    if isinstance(value, float):
        code, layout = (FLOAT, ">f") if isinstance(value, Float32) else (DOUBLE, ">d")
        bits = struct.pack(layout, value)
        return bytes([code]) + (_inverted(bits) if bits[0] & 0x80 else _sign_flipped(bits))
    if isinstance(value, UUID):
        return bytes([UUID_CODE]) + value.bytes
    if isinstance(value, (tuple, list)):
        if depth == DEPTH_MAX:
            raise LimitExceeded(f"a tuple is nested more than {DEPTH_MAX} levels deep")
        return b"%c%b\0" % (NESTED, b"".join(_encode(element, depth + 1) for element in value))
    raise TypeError(f"a tuple cannot contain a {type(value).__name__}")


def _encode_integer(value: int) -> bytes:
    size = (value.bit_length() + 7) // 8
    if size > INTEGER_BYTES_MAX:
        raise LimitExceeded(f"an integer has {size} bytes, the limit is {INTEGER_BYTES_MAX}")
    body = abs(value).to_bytes(size, "big")
    if size >= LONG_INTEGER:
        size, body = LONG_INTEGER, bytes([size]) + body
    return bytes([ZERO - size]) + _inverted(body) if value < 0 else bytes([ZERO + size]) + body


class _Reader:
    def __init__(self, key: bytes) -> None:
        self._key, self._offset = key, 0

    def error(self, cause: str) -> InvalidArgument:
        return InvalidArgument(f"{self._key!r:.200} is not a tuple at byte {self._offset}: {cause}")

    def at_end(self) -> bool:
        return self._offset == len(self._key)

    def skip(self, expected: bytes) -> bool:
        if found := self._key.startswith(expected, self._offset):
            self._offset += len(expected)
        return found

    def element(self, depth: int) -> Any:
        code = self._take(1)[0]
        if code in (NULL, FALSE, TRUE):
            return None if code == NULL else code == TRUE
        if code in (BYTES, STRING):
            try:
                return self._escaped() if code == BYTES else self._escaped().decode()
            except UnicodeDecodeError:
                raise self.error("a string is not UTF-8") from None
        if abs(code - ZERO) <= LONG_INTEGER:
            return self._integer(abs(code - ZERO), code < ZERO)
        if code in (FLOAT, DOUBLE):
            kind, layout = (Float32, ">f") if code == FLOAT else (float, ">d")
            bits = self._take(struct.calcsize(layout))
            bits = _sign_flipped(bits) if bits[0] & 0x80 else _inverted(bits)
            return kind(struct.unpack(layout, bits)[0])
        if code == UUID_CODE:
            return UUID(bytes=self._take(16))
        if code == VERSIONSTAMP:
            return Versionstamp(self._take(VERSIONSTAMP_BYTES))
        if code == NESTED:
            return self._nested(depth + 1)
        raise self.error(f"the type code {code:#04x} is not supported")

    def _take(self, size: int) -> bytes:
        if not 0 <= size <= len(self._key) - self._offset:
            raise self.error("an element is incomplete")
        self._offset += size
        return self._key[self._offset - size:self._offset]

    def _escaped(self) -> bytes:
        parts: list[bytes] = []
        while not parts or self.skip(ESCAPED_ZERO):
            parts.append(self._take(self._key.find(0, self._offset) - self._offset))
        self._take(1)
        return b"\0".join(parts)

    def _integer(self, size: int, negative: bool) -> int:
        if size == LONG_INTEGER:
            size = self._take(1)[0] ^ (0xff if negative else 0)
        body = self._take(size)
        return -int.from_bytes(_inverted(body), "big") if negative else int.from_bytes(body, "big")

    def _nested(self, depth: int) -> tuple[Any, ...]:
        if depth > DEPTH_MAX:
            raise self.error(f"it is nested more than {DEPTH_MAX} levels deep")
        elements = []
        while (null := self.skip(ESCAPED_ZERO)) or not self.skip(b"\0"):
            elements.append(None if null else self.element(depth))
        return tuple(elements)
