"""The reads and writes of a collection."""
from collections.abc import Sequence
from functools import partial
from typing import Protocol

from kvd import errors
from kvd._core.arguments import check_count
from kvd._core.collections import verification
from kvd._core.collections.definition import (
    BUILDING, DROPPING, READY, check_index, parse_definition)
from kvd._core.collections.index_change import IndexChange
from kvd._core.collections.layout import Layout, Rows, entry_value, id_in_entry, unique_violation
from kvd._core.collections.records import Document, Value, encode_record, pack_value
from kvd._core.connection.session import Session
from kvd._core.kv.keys import Keys
from kvd._core.kv.scan_range import scan_range, token_after
from kvd._core.kv.transact import read_view, transact
from kvd._core.kv.transaction import Transaction
from kvd.model import Index, Page, Record, Verification

PAGE_RECORDS_MAX = 1000


class BlockingTransaction(Protocol):
    _core: Transaction


AnyTransaction = Transaction | BlockingTransaction


def _core(txn: AnyTransaction) -> Transaction:
    return txn if isinstance(txn, Transaction) else txn._core


def _next_token(rows: Rows, limit: int, reverse: bool) -> str | None:
    return token_after(rows[-1][0], reverse) if len(rows) == limit else None


def _type_bounds(value: Value) -> tuple[bytes, bytes]:
    """The tuple type codes that enclose the values of this type."""
    if isinstance(value, bool):
        return b"\x26", b"\x28"
    return (b"\x02", b"\x03") if isinstance(value, str) else (b"\x21", b"\x22")


def _index_range(base: bytes, start: Value, end: Value) -> tuple[bytes, bytes]:
    if start is None and end is None:
        return base, base + b"\xff"
    first = base + (_type_bounds(end)[0] if start is None else pack_value(start, "start"))
    last = base + (_type_bounds(start)[1] if end is None else pack_value(end, "end"))
    if first > last:
        raise errors.InvalidArgument(f"start {start!r:.80} is above end {end!r:.80}")
    return first, last


class Collection:
    """JSON objects with string IDs and secondary indexes. Each read and write is atomic, or a part
    of the transaction `txn`."""

    def __init__(self, session: Session, name: bytes) -> None:
        self._session, self._layout = session, Layout(name)

    async def get(self, id: str, *, txn: AnyTransaction | None = None) -> Document | None:
        """Returns the record, or None if it is missing."""
        key = self._layout.record_key(id)
        data = await (_core(txn).get(key) if txn else Keys(self._session).get(key))
        return None if data is None else self._parse_stored(key, data).value

    async def put(self, id: str, record: Document, *, txn: AnyTransaction | None = None) -> None:
        """Creates or replaces a record. After a UniqueViolation, nothing is written, and a
        transaction can continue."""
        write = partial(self._write, id, encode_record(id, record))
        await (write(_core(txn)) if txn else transact(self._session, write))

    async def delete(self, id: str, *, txn: AnyTransaction | None = None) -> bool:
        """Returns whether the record existed."""
        write = partial(self._write, id, None)
        return await (write(_core(txn)) if txn else transact(self._session, write))

    async def scan(self, *, limit: int = 100, page_token: str | None = None, reverse: bool = False,
                   txn: AnyTransaction | None = None) -> Page[Record]:
        """A page of all records, by ID."""
        check_count(limit, "limit", PAGE_RECORDS_MAX)
        first, last = scan_range(self._layout.records, None, None, page_token, reverse)
        view = await self._view(txn)
        rows = await view.scan(start=first, end=last, limit=limit, reverse=reverse)
        return Page([self._parse_stored(*row) for row in rows], _next_token(rows, limit, reverse))

    async def find(self, index: str, *values: Value, start: Value = None, end: Value = None,
                   limit: int = 100, page_token: str | None = None, reverse: bool = False,
                   txn: AnyTransaction | None = None) -> Page[Record]:
        """A page of the records whose first indexed fields equal `values`, and whose next field is
        in [start, end). They are ordered by the index's fields, and then by ID."""
        check_count(limit, "limit", PAGE_RECORDS_MAX)
        layout, view = self._layout, await self._view(txn)
        ready = await self._ready_index(view, index)
        if (used := len(values) + ((start, end) != (None, None))) > len(ready.fields):
            raise errors.InvalidArgument(
                f"the query uses {used} fields, but index {index!r} has {list(ready.fields)}")
        base = layout.index_prefix(index) + b"".join(pack_value(one, "a value") for one in values)
        first, last = scan_range(None, *_index_range(base, start, end), page_token, reverse)
        if ready.unique and len(values) == len(ready.fields) and None not in values:
            # A transaction can read many more keys than ranges.
            value = None if page_token else await view.get(base)
            rows = [] if value is None else [(base, value)]
        else:
            rows = await view.scan(start=first, end=last, limit=limit, reverse=reverse)
        owners = await layout.read_owners(view, {index: ready}, rows)
        if None in owners:
            raise errors.FailedPrecondition(
                f"the index entry {rows[owners.index(None)][0]!r} does not match its record: "
                "run `kvctl collection repair`, or verify(repair=True)")
        return Page([owner for owner in owners if owner], _next_token(rows, limit, reverse))

    async def indexes(self) -> dict[str, Index]:
        """The indexes by name, including those that are being built or dropped."""
        key = self._layout.definition
        return parse_definition(key, await Keys(self._session).get(key))

    async def create_index(self, name: str, fields: str | Sequence[str] | None = None, *,
                           unique: bool = False) -> None:
        """Builds an index on `fields`, by default the field `name`, while writes continue. Returns
        at once if it exists, and continues an interrupted build. If a record cannot be indexed,
        removes the index and raises the error that a put of that record would."""
        fields = name if fields is None else fields
        if not isinstance(fields, Sequence):
            raise TypeError(f"fields must be a str or a list, not {type(fields).__name__}")
        index = Index((fields,) if isinstance(fields, str) else (*fields,), bool(unique), BUILDING)
        check_index(name, index)
        await IndexChange(self._session, self._layout, name).create(index)

    async def drop_index(self, name: str) -> bool:
        """Returns whether the index existed."""
        return await IndexChange(self._session, self._layout, name).drop()

    async def verify(self, *, repair: bool = False) -> Verification:
        """Compares the indexes with the records, while writes continue. `repair` corrects the
        indexes, and never changes a record."""
        return await verification.verify(self._session, self._layout, repair)

    async def _view(self, txn: AnyTransaction | None) -> Transaction:
        return _core(txn) if txn else await read_view(self._session, self._layout.prefix)

    def _parse_stored(self, key: bytes, data: bytes) -> Record:
        try:
            return self._layout.parse(key, data)
        except errors.InvalidArgument as error:
            raise errors.FailedPrecondition(f"key {key!r}: {error}") from None

    async def _ready_index(self, txn: Transaction, name: str) -> Index:
        definition = await self._layout.read_definition(txn)
        if name not in definition:
            raise errors.NotFound(f"collection {self._layout.name!r} has no index {name!r}; "
                                  f"its indexes are {list(definition)}")
        if (state := definition[name].state) != READY:
            raise errors.FailedPrecondition(
                f"index {name!r} is {state}: create_index makes it ready")
        return definition[name]

    async def _write(self, id: str, data: bytes | None, txn: Transaction) -> bool:
        layout, own = self._layout, entry_value(id)
        key = layout.record_key(id)
        new = None if data is None else layout.parse(key, data)
        stored_definition, stored = await txn.get_many([layout.definition, key])
        if new and stored_definition is None:
            await layout.check_no_entries(txn)
        definition = parse_definition(layout.definition, stored_definition)
        indexes = [(name, index) for name, index in definition.items() if index.state != DROPPING]
        old = layout.parse_if_valid(key, stored)
        before = {entry for one in indexes if (entry := layout.entry_if_valid(*one, old))}
        after = {layout.entry(*one, *new) for one in indexes if new}
        unique = [one for one in sorted(before ^ after) if definition[layout.index_of(one)].unique]
        current, *values = await txn.get_many([key, *unique])
        if current != stored:
            # A concurrent task of this transaction has written the record.
            return await self._write(id, data, txn)
        foreign = {entry: value for entry, value in zip(unique, values) if value and value != own}
        for entry, value in foreign.items():
            if new and entry in after:
                name = layout.index_of(entry)
                raise unique_violation(name, definition[name], new, id_in_entry(value))
        for entry in before - after - foreign.keys():
            txn.delete(entry)
        for entry in after - before:
            txn.put(entry, own)
        if data is None:
            txn.delete(key)
        else:
            txn.put(key, data)
            if stored_definition is None:
                layout.write_definition(txn, {})
        return stored is not None
