"""Reads and watches the numbered keys of a barrier, without those of nested names."""
import re

from kvd import errors
from kvd._core.arguments import prefix_end
from kvd._core.connection.session import Session
from kvd._core.kv.keys import Keys
from kvd._core.kv.watch import Watcher
from kvd._core.protocol import v1
from kvd.model import Entry

DIGITS = 16
NUMBER_MAX = 10**16 - 1
PAGE_ROWS = 1024
READ_AGAIN_SECONDS = 2.0


def numbered(prefix: bytes, number: int) -> bytes:
    return b"%b%016d" % (prefix, number)


def number_of(entry: Entry) -> int:
    return int(entry.key[-DIGITS:])


def is_entry(prefix: bytes, key: bytes) -> bool:
    return key[:-DIGITS] == prefix and key[-DIGITS:].isdigit()


def parse_counter(key: bytes, value: bytes | None) -> int:
    if value is not None and not re.fullmatch(rb"[0-9]{1,16}", value):
        raise errors.FailedPrecondition(
            f"key {key!r} has the value {value!r:.80}, not a number below {NUMBER_MAX}")
    return int(value or 0)


def _skipped_end(prefix: bytes, key: bytes) -> bytes:
    """The end of the range after `key` that has no entry. A nested queue may have millions of
    keys."""
    digits = key[len(prefix):len(prefix) + DIGITS]
    differs = len(prefix) + len(digits) - len(digits.lstrip(b"0123456789"))
    return key + b"\0" if differs == len(key) else prefix_end(key[:differs + 1])


async def read_entries(session: Session, prefix: bytes, limit: int, first: int = 0,
                       last: int = NUMBER_MAX) -> tuple[list[Entry], int]:
    """Returns the first entries, without their values, and their timestamp."""
    start, end = numbered(prefix, first), numbered(prefix, last) + b"\0"
    page, at = limit, None
    entries: list[Entry] = []
    while True:
        scan = Keys(session).scan(start=start, end=end, limit=page, keys_only=True, at=at)
        rows = [row async for row in scan]
        at = scan.timestamp
        entries += (row for row in rows if is_entry(prefix, row.key))
        if rows:
            start = _skipped_end(prefix, rows[-1].key)
        if len(rows) < page or start >= end or len(entries) >= limit:
            return entries[:limit], at
        page = min(page * 8, PAGE_ROWS)


async def await_change(session: Session, key: bytes, after: int, until: float) -> None:
    """Waits for a change of the key. May return early: the caller reads again in any case."""
    io = session.io
    until = min(until, io.now() + READ_AGAIN_SECONDS)
    request = v1.WatchRequest(range={"start": key, "end": key + b"\0"}, after=after, keys_only=True)
    async with Watcher(session, request) as watch:
        while (wait := until - io.now()) > 0:
            try:
                if (await watch.poll(wait)).changes:
                    return
            except errors.Error:
                return await io.sleep(0.05)
