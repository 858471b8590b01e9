"""Sorts the rows of a bulk change, and encodes them as the blocks of kvd/v1/bulk.proto."""
import sqlite3
import zlib
from collections.abc import Iterator

from kvd._core.crc32c import crc32c
from kvd.errors import InvalidArgument

BLOCK_BYTES = 64 << 10
CACHE_KIB = 64 << 10
VALUE, EXPIRING, DELETE = 0, 1, 2
DEFLATE = b"\1"


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + _varint(number >> 7)


def _block(rows: bytearray) -> bytes:
    deflate = zlib.compressobj(1, wbits=-15)
    return (DEFLATE + crc32c(bytes(rows)).to_bytes(4, "big") + _varint(len(rows))
            + deflate.compress(rows) + deflate.flush())


class SortedRows:
    """SQLite keeps the rows in memory, and spills them to an unnamed temporary file."""

    def __init__(self, last_wins: bool) -> None:
        self._db = sqlite3.connect("", check_same_thread=False)
        self._db.execute(f"PRAGMA cache_size = -{CACHE_KIB}")
        self._db.execute("CREATE TABLE rows (key BLOB PRIMARY KEY, value BLOB, ttl_ms INTEGER)")
        self._insert = f"{'REPLACE' if last_wins else 'INSERT'} INTO rows VALUES (?, ?, ?)"
        self.added = self.size = 0

    def add(self, key: bytes, value: bytes | None, ttl_ms: int) -> None:
        try:
            self._db.execute(self._insert, (key, value, ttl_ms))
        except sqlite3.IntegrityError:
            raise InvalidArgument(f"key {key!r} occurs twice; last_wins=True allows that") from None
        self.added += 1
        self.size += len(key) + len(value or b"")

    def blocks(self, now_ms: int) -> Iterator[tuple[bytes, int]]:
        """Each block with its number of rows."""
        rows, count = bytearray(), 0
        for key, value, ttl_ms in self._db.execute("SELECT * FROM rows ORDER BY key"):
            rows += b"\0" + _varint(len(key)) + key
            if value is None:
                rows += _varint(DELETE)
            elif ttl_ms:
                rows += _varint(len(value) * 4 + EXPIRING) + _varint(now_ms + ttl_ms) + value
            else:
                rows += _varint(len(value) * 4 + VALUE) + value
            count += 1
            if len(rows) >= BLOCK_BYTES:
                yield _block(rows), count
                rows, count = bytearray(), 0
        if count:
            yield _block(rows), count

    def close(self) -> None:
        self._db.close()
