"""Reads and writes outside of transactions."""
from collections.abc import Iterable
from typing import Any

from kvd._core.arguments import (
    Data, Duration, LeaseRef, check_collection, check_count, key_range, to_key)
from kvd._core.connection.session import Session
from kvd._core.kv import messages
from kvd._core.kv.messages import When
from kvd._core.kv.scan import Scan
from kvd._core.kv.scan_range import scan_range, token_after
from kvd._core.protocol import Message, RequestItem, v1
from kvd.errors import InvalidArgument, NotFound
from kvd.model import BatchResult, Entry, Operation, Page

RESULT_FIELDS = {"append": "length", "delete": "existed", "increment": "counter",
                 "put_ordered": "key", **dict.fromkeys(messages.TTL_CHANGES, "existed")}
PAGE_ROWS_MAX = 2**32


class Keys:
    """A read is linearizable, unless it names a timestamp `at` or a `max_staleness`. A write raises
    ConditionFailed unless all conditions of `when` hold."""

    def __init__(self, session: Session) -> None:
        self._session = session

    async def get(self, key: Data, *, at: int | None = None, max_staleness: Duration | None = None,
                  timeout: Duration | None = None) -> bytes | None:
        """Returns the value, or None if the key is missing."""
        entry = await self.get_entry(key, at=at, max_staleness=max_staleness, timeout=timeout)
        return entry.value if entry else None

    async def get_entry(self, key: Data, *, at: int | None = None,
                        max_staleness: Duration | None = None,
                        timeout: Duration | None = None) -> Entry | None:
        """Returns the value with its version and expiry."""
        item = RequestItem()
        item.get.key = name = to_key(key)
        messages.set_read_mode(item.get, at, max_staleness)
        response = await self._session.execute(item, name, timeout)
        return messages.to_entry(name, response.version) if response.found else None

    async def get_many(self, keys: Iterable[Data], *, at: int | None = None,
                       max_staleness: Duration | None = None,
                       timeout: Duration | None = None) -> list[bytes | None]:
        """Reads up to 4,096 keys at one timestamp."""
        entries = await self.get_entries(keys, at=at, max_staleness=max_staleness, timeout=timeout)
        return [entry.value if entry else None for entry in entries]

    async def get_entries(self, keys: Iterable[Data], *, at: int | None = None,
                          max_staleness: Duration | None = None,
                          timeout: Duration | None = None) -> list[Entry | None]:
        """As `get_many`, with versions and expiries."""
        check_collection(keys, "keys")
        names = [to_key(key) for key in keys]
        if not names:
            return []
        item = RequestItem(multi_get={"keys": names})
        messages.set_read_mode(item.multi_get, at, max_staleness)
        return messages.to_entries(names, await self._session.execute(item, names[0], timeout))

    async def put(self, key: Data, value: Data, *, ttl: Duration | None = None,
                  lease: LeaseRef | None = None, when: When = (),
                  timeout: Duration | None = None) -> int:
        """Sets the value, the TTL and the lease. Returns the new version."""
        operation = Operation.put(key, value, ttl=ttl, lease=lease)
        return int((await self._write(operation, when, timeout)).version)

    async def append(self, key: Data, suffix: Data, *, when: When = (),
                     timeout: Duration | None = None) -> int:
        """Returns the new length. A missing key counts as empty."""
        return int((await self._write(Operation.append(key, suffix), when, timeout)).length)

    async def increment(self, key: Data, delta: int = 1, *, ttl: Duration | None = None,
                        when: When = (), timeout: Duration | None = None) -> int:
        """Adds to a decimal integer, and returns the sum. A missing key counts as 0, and is created
        with `ttl`. An existing key keeps its TTL."""
        operation = Operation.increment(key, delta, ttl=ttl)
        if ttl is not None:
            return int(await self._write_as_batch(operation, when, timeout))
        return int((await self._write(operation, when, timeout)).counter)

    async def put_ordered(self, prefix: Data, value: Data, *, ttl: Duration | None = None,
                          when: When = (), timeout: Duration | None = None) -> bytes:
        """Creates and returns a unique key: the prefix and 32 hexadecimal digits. The keys of a
        prefix sort in commit order."""
        operation = Operation.put_ordered(prefix, value, ttl=ttl)
        return bytes(await self._write_as_batch(operation, when, timeout))

    async def ttl(self, key: Data, *, timeout: Duration | None = None) -> float | None:
        """The remaining seconds, or None if the key has no TTL. Raises NotFound if it is missing.
        A lease is not a TTL."""
        name = to_key(key)
        item = RequestItem(get={"key": name, "without_value": True})
        response = await self._session.execute(item, name, timeout)
        if not response.found:
            raise NotFound(f"key {name!r} does not exist")
        return messages.remaining_ms(response, self._session.io.wall_time()) / 1000 or None

    async def set_ttl(self, key: Data, ttl: Duration, *, when: When = (),
                      timeout: Duration | None = None) -> bool:
        """Makes the key expire `ttl` from now. Returns whether it exists."""
        return bool(await self._write_as_batch(Operation.set_ttl(key, ttl), when, timeout))

    async def extend_ttl(self, key: Data, by: Duration, *, when: When = (),
                         timeout: Duration | None = None) -> bool:
        """Adds to the key's TTL, if it has one. Returns whether the key exists."""
        return bool(await self._write_as_batch(Operation.extend_ttl(key, by), when, timeout))

    async def remove_ttl(self, key: Data, *, when: When = (),
                         timeout: Duration | None = None) -> bool:
        """Returns whether the key exists. It keeps its lease."""
        return bool(await self._write_as_batch(Operation.remove_ttl(key), when, timeout))

    async def delete(self, key: Data, *, when: When = (), timeout: Duration | None = None) -> bool:
        """Returns whether the key existed."""
        return bool((await self._write(Operation.delete(key), when, timeout)).existed)

    async def _write_as_batch(self, operation: Operation, when: When,
                              timeout: Duration | None) -> Any:
        return (await self.batch([operation], when=when, timeout=timeout)).results[0]

    async def _write(self, operation: Operation, when: When, timeout: Duration | None) -> Message:
        item = RequestItem()
        request = getattr(item, operation.kind)
        request.key = primary = operation.key
        messages.set_operation(request, operation)
        conditions = [] if when == () else messages.to_conditions(when)
        if conditions:
            messages.add_conditions(request, conditions)
            primary = conditions[0].key
        response = await self._session.execute(item, primary, timeout)
        if not response.applied:
            raise messages.condition_error(conditions, response)
        return response

    async def batch(self, operations: Iterable[Operation], *, when: When = (),
                    otherwise: Iterable[Operation] | None = None,
                    timeout: Duration | None = None) -> BatchResult:
        """Applies the operations atomically. If a condition does not hold and `otherwise` is given,
        applies those operations instead of raising ConditionFailed."""
        conditions = messages.to_conditions(when)
        success, failure = list(operations), list(otherwise or ())
        if not conditions and not success:
            return BatchResult(True, 0, [])
        response = await self._session.execute(
            *messages.batch_item(conditions, success, failure), timeout)
        if not response.conditions_held and otherwise is None:
            raise messages.condition_error(conditions, response)
        applied = success if response.conditions_held else failure
        results = [response.version if operation.kind == "put"
                   else getattr(response.items[index], RESULT_FIELDS[operation.kind])
                   for index, operation in enumerate(applied)]
        return BatchResult(response.conditions_held, response.version, results)

    async def delete_range(self, prefix: Data | None = None, *, start: Data | None = None,
                           end: Data | None = None, timeout: Duration | None = None) -> int:
        """Deletes keys in steps, each with its own timeout, and returns their number. After an
        error, some steps may be done. `clear` is atomic."""
        first, last = key_range(prefix, start, end, required=True)
        deleted = 0
        while True:
            item = RequestItem(delete_range={"range": {"start": first, "end": last}})
            response = await self._session.execute(item, first, timeout)
            deleted += response.deleted
            first = response.resume_key
            if not response.more:
                return deleted

    def scan(self, prefix: Data | None = None, *, start: Data | None = None,
             end: Data | None = None, limit: int | None = None, reverse: bool = False,
             keys_only: bool = False, at: int | None = None, max_staleness: Duration | None = None,
             timeout: Duration | None = None) -> Scan:
        """Iterates over the keys that have the prefix and lie in [start, end), in order, at one
        timestamp. The timeout applies to each page."""
        if limit is not None and limit < 1:
            raise InvalidArgument(f"limit is {limit}, it must be at least 1, or None")
        request = v1.ScanRequest(limit=limit, reverse=reverse, keys_only=keys_only)
        request.range.start, request.range.end = scan_range(prefix, start, end)
        messages.set_read_mode(request, at, max_staleness)
        return Scan(self._session, request, self._session.timeout(timeout))

    async def scan_page(self, prefix: Data | None = None, *, start: Data | None = None,
                        end: Data | None = None, limit: int = 100, page_token: str | None = None,
                        reverse: bool = False, keys_only: bool = False, at: int | None = None,
                        max_staleness: Duration | None = None,
                        timeout: Duration | None = None) -> Page[Entry]:
        """One page of a scan. Tokens are safe in URLs, do not expire, and cannot lead outside of
        the range. Each page has its own timestamp, unless `at` is given."""
        check_count(limit, "limit", PAGE_ROWS_MAX)
        first, last = scan_range(prefix, start, end, page_token, reverse)
        rows = [row async for row in self.scan(
            start=first, end=last, limit=limit, reverse=reverse, keys_only=keys_only, at=at,
            max_staleness=max_staleness, timeout=timeout)]
        return Page(rows, token_after(rows[-1].key, reverse) if len(rows) == limit else None)

    async def count(self, prefix: Data | None = None, *, start: Data | None = None,
                    end: Data | None = None, at: int | None = None,
                    timeout: Duration | None = None) -> int:
        """Counts keys without transferring them."""
        return await self.scan(prefix, start=start, end=end, at=at, timeout=timeout)._count()
