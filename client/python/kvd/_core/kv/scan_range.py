"""Reduces a scan's prefix, bounds and page token to one range. page_token.h has the format."""
import base64
import contextlib

from kvd._core.arguments import Data, in_range, key_range
from kvd._core.crc32c import crc32c
from kvd.errors import InvalidArgument


def is_empty(start: bytes, end: bytes) -> bool:
    return b"" < end <= start


def token_after(key: bytes, reverse: bool) -> str:
    body = (b"r" if reverse else b"f") + key
    return base64.urlsafe_b64encode(body + crc32c(body).to_bytes(4, "big")).decode().rstrip("=")


def _last_key(token: str, reverse: bool) -> bytes:
    if not isinstance(token, str):
        raise TypeError(f"page_token must be a str, not {type(token).__name__}")
    key = b""
    with contextlib.suppress(ValueError):
        key = base64.urlsafe_b64decode(token + "==")[1:-4]
    if key and token == token_after(key, reverse):
        return key
    if token == token_after(key, not reverse):
        raise InvalidArgument("page_token belongs to a scan in the other direction")
    raise InvalidArgument(f"page_token {token!r:.80} is not a page token")


def scan_range(prefix: Data | None, start: Data | None, end: Data | None,
               page_token: str | None = None, reverse: bool = False) -> tuple[bytes, bytes]:
    """If no key remains, the result's start equals its non-empty end."""
    first, last = key_range(None, start, end)
    if b"" < last < first:
        raise InvalidArgument(f"start {first!r:.200} is above end {last!r:.200}")
    if prefix is not None:
        low, high = key_range(prefix, None, None)
        first, last = max(first, low), min(last or high, high or last)
    if page_token:
        key = _last_key(page_token, reverse)
        if not in_range(key, first, last):
            raise InvalidArgument(
                f"page_token continues after key {key!r:.200}, which is not in the range")
        first, last = (first, key) if reverse else (key + b"\0", last)
    return (last, last) if is_empty(first, last) else (first, last)
