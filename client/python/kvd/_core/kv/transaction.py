"""One attempt of a transaction, as its function sees it."""
from collections.abc import Callable, Iterable

from kvd._core.arguments import (
    Data, Duration, LeaseRef, check_callback, check_collection, in_range, key_range, to_key)
from kvd._core.kv.messages import When, to_conditions
from kvd._core.kv.scan_range import is_empty, scan_range
from kvd._core.kv.snapshot import Snapshot
from kvd._core.kv.write_buffer import WriteBuffer
from kvd.errors import InvalidArgument
from kvd.model import Condition, Operation, OrderedKey


class Transaction:
    """Reads see one snapshot and the transaction's own writes. Writes are buffered until the
    commit, so they are not coroutines."""

    def __init__(self, snapshot: Snapshot) -> None:
        self._snapshot, self._buffer = snapshot, WriteBuffer()
        self._required: list[Condition] = []
        self._on_commit: list[Callable[[int], object]] = []
        self._open = True

    def _check_open(self) -> None:
        if not self._open:
            raise RuntimeError("the transaction's function has already returned")

    async def get(self, key: Data) -> bytes | None:
        """Returns the value, or None if the key is missing."""
        return (await self.get_many([key]))[0]

    async def get_many(self, keys: Iterable[Data]) -> list[bytes | None]:
        """Much faster than a `get` for each key."""
        self._check_open()
        check_collection(keys, "keys")
        names = [to_key(key) for key in keys]
        await self._snapshot.fetch(name for name in names if not self._buffer.replaces(name))
        stored = map(self._snapshot.entries.get, names)
        return [self._buffer.apply(name, entry.value if entry else None)
                for name, entry in zip(names, stored)]

    async def scan(self, prefix: Data | None = None, *, start: Data | None = None,
                   end: Data | None = None, limit: int | None = None,
                   reverse: bool = False) -> list[tuple[bytes, bytes]]:
        """Returns keys and values in order. A concurrent insert among them is a conflict."""
        self._check_open()
        if limit is not None and limit < 1:
            raise InvalidArgument(f"limit is {limit}, it must be at least 1, or None")
        first, last = scan_range(prefix, start, end)
        if is_empty(first, last):
            return []
        self._buffer.check_scannable(first, last)
        written = [key for key in self._buffer.writes if in_range(key, first, last)]
        deletes = sum(self._buffer.writes[key][-1].kind == "delete" for key in written)
        stored, covered = await self._snapshot.scan(first, last, limit and limit + deletes, reverse)
        rows: dict[bytes, bytes | None] = {row.key: row.value for row in stored}
        for key in written:
            if in_range(key, *covered):
                rows[key] = self._buffer.apply(key, rows.get(key))
        return sorted(((key, value) for key, value in rows.items() if value is not None),
                      reverse=reverse)[:limit]

    def _write(self, operation: Operation) -> None:
        self._check_open()
        self._buffer.add(operation)

    def put(self, key: Data, value: Data, *, ttl: Duration | None = None,
            lease: LeaseRef | None = None) -> None:
        """Sets the value, the TTL and the lease."""
        self._write(Operation.put(key, value, ttl=ttl, lease=lease))

    def delete(self, key: Data) -> None:
        self._write(Operation.delete(key))

    def append(self, key: Data, suffix: Data) -> None:
        """Does not read the key, so concurrent appends do not conflict."""
        self._write(Operation.append(key, suffix))

    def increment(self, key: Data, delta: int = 1, *, ttl: Duration | None = None) -> None:
        """Does not read the key, so concurrent increments do not conflict."""
        self._write(Operation.increment(key, delta, ttl=ttl))

    def put_ordered(self, prefix: Data, value: Data, *, ttl: Duration | None = None) -> OrderedKey:
        """The key is known after the commit, so this transaction can no longer scan the prefix."""
        self._check_open()
        key = OrderedKey()
        self._buffer.ordered[key] = Operation.put_ordered(prefix, value, ttl=ttl)
        return key

    def set_ttl(self, key: Data, ttl: Duration) -> None:
        """Has no effect on a missing key, like the other changes of a TTL."""
        self._write(Operation.set_ttl(key, ttl))

    def extend_ttl(self, key: Data, by: Duration) -> None:
        self._write(Operation.extend_ttl(key, by))

    def remove_ttl(self, key: Data) -> None:
        self._write(Operation.remove_ttl(key))

    async def delete_range(self, prefix: Data | None = None, *, start: Data | None = None,
                           end: Data | None = None) -> int:
        """Scans and deletes the keys, and returns their number."""
        first, last = key_range(prefix, start, end, required=True)
        rows = await self.scan(start=first, end=last)
        for key, _ in rows:
            self.delete(key)
        return len(rows)

    def require(self, condition: When) -> None:
        """Commits only if the condition holds, such as `lock.still_held`. Otherwise the transaction
        raises ConditionFailed and is not retried."""
        self._check_open()
        self._required += to_conditions(condition)

    def on_commit(self, callback: Callable[[int], object]) -> None:
        """If this attempt commits, calls back with the commit timestamp."""
        self._check_open()
        check_callback(callback, "the callback of on_commit")
        self._on_commit.append(callback)

    async def _operations(self) -> list[Operation]:
        for key in filter(self._buffer.needs_lifetime, self._buffer.compound_keys()):
            self._buffer.rebase(await self._snapshot.as_operation(key))
        compound = self._buffer.compound_keys()
        return self._buffer.operations(dict(zip(compound, await self.get_many(compound))))
