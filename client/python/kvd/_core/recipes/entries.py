"""Reads and watches the numbered keys of one recipe, without those of nested names."""
import re
from collections.abc import Callable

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


def _skipped(prefix: bytes, key: bytes) -> tuple[bytes, bytes]:
    """The range around `key` that has no other entry. A nested queue may have millions of keys."""
    digits = key[len(prefix):len(prefix) + DIGITS]
    differs = len(prefix) + len(digits) - len(digits.lstrip(b"0123456789"))
    if differs == len(key):
        return key, key + b"\0"
    return key[:differs + 1], prefix_end(key[:differs + 1])


async def read_entries(session: Session, prefix: bytes, *, first: int = 0, last: int = NUMBER_MAX,
                       limit: int | None = None, reverse: bool = False,
                       keys_only: bool = False, at: int | None = None) -> tuple[list[Entry], int]:
    """Returns the entries and their timestamp."""
    start, end = numbered(prefix, first), numbered(prefix, last) + b"\0"
    page = limit or PAGE_ROWS
    entries: list[Entry] = []
    while True:
        scan = Keys(session).scan(start=start, end=end, limit=page, reverse=reverse,
                                  keys_only=keys_only, at=at)
        rows = [row async for row in scan]
        at = scan.timestamp
        entries += (row for row in rows if is_entry(prefix, row.key))
        if rows:
            low, high = _skipped(prefix, rows[-1].key)
            start, end = (start, low) if reverse else (high, end)
        if len(rows) < page or start >= end or limit and len(entries) >= limit:
            return entries[:limit], at
        page = min(page * 8, PAGE_ROWS)


async def count_entries(session: Session, prefix: bytes, at: int,
                        test: Callable[[int], bool]) -> tuple[int, int]:
    """Counts all entries, and those whose number passes the test, in bounded memory."""
    total = passed = first = 0
    while first <= NUMBER_MAX:
        page, _ = await read_entries(session, prefix, first=first, limit=PAGE_ROWS, keys_only=True,
                                     at=at)
        total, passed = total + len(page), passed + sum(test(number_of(one)) for one in page)
        if len(page) < PAGE_ROWS:
            break
        first = number_of(page[-1]) + 1
    return total, passed


async def await_change(session: Session, prefixes: list[bytes], after: int, until: float, *,
                       first: int = 0, last: int = NUMBER_MAX, intervals: int = 1) -> None:
    """Waits for a change of an entry. May return early: the caller reads again in any case."""
    io = session.io
    until = min(until, io.now() + intervals * READ_AGAIN_SECONDS)
    keys = {"start": numbered(prefixes[0], first), "end": numbered(prefixes[-1], last) + b"\0"}
    async with Watcher(session, v1.WatchRequest(range=keys, after=after, keys_only=True)) as watch:
        while (wait := until - io.now()) > 0:
            try:
                changes = (await watch.poll(wait)).changes
            except errors.Error:
                return await io.sleep(0.05)
            if any(is_entry(prefix, change.key) for change in changes for prefix in prefixes):
                return
