"""Compares records and index entries, a page at a time."""
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from functools import partial

from kvd import errors
from kvd._core.collections.definition import DROPPING, READY, Definition
from kvd._core.collections.layout import (
    RECORDS_PER_READ, Layout, Rows, entry_value, unique_violation)
from kvd._core.connection.session import Session
from kvd._core.kv.transact import read_view, transact
from kvd._core.kv.transaction import Transaction
from kvd.model import Record, Verification

EXAMPLES_MAX = 20


@dataclass
class Findings:
    """The result of checking one page."""

    rows: Rows
    missing: dict[bytes, str] = field(default_factory=dict)
    """Entries, with the IDs of their records."""
    stale: list[bytes] = field(default_factory=list)
    invalid: dict[bytes, errors.Error] = field(default_factory=dict)

    @property
    def is_last(self) -> bool:
        return len(self.rows) < RECORDS_PER_READ

    def repair(self, txn: Transaction) -> None:
        for entry in self.stale:
            txn.delete(entry)
        for entry, id in self.missing.items():
            txn.put(entry, entry_value(id))

    def describe(self) -> list[str]:
        return [*map(str, self.invalid.values()),
                *(f"record {id!r} lacks the entry {key!r}" for key, id in self.missing.items()),
                *(f"the entry {key!r} belongs to no record" for key in self.stale)]


async def check_records(layout: Layout, indexes: Definition, start: bytes,
                        txn: Transaction) -> Findings:
    found = Findings(await txn.scan(layout.records, start=start, limit=RECORDS_PER_READ))
    wanted: list[tuple[bytes, str, Record]] = []
    for key, data in found.rows:
        try:
            record = layout.parse(key, data)
        except errors.InvalidArgument as error:
            found.invalid[key] = error
            continue
        for name, index in indexes.items():
            try:
                wanted.append((layout.entry(name, index, *record), name, record))
            except errors.InvalidArgument as error:
                found.invalid[key] = error
    stored = await txn.get_many(entry for entry, _, _ in wanted)
    for (entry, name, record), value in zip(wanted, stored):
        if value == entry_value(record.id):
            continue
        owner = (await layout.read_owners(txn, indexes, [(entry, value)]))[0] if value else None
        if other := owner.id if owner else found.missing.get(entry):
            violation = unique_violation(name, indexes[name], record, other)
            found.invalid[layout.record_key(record.id)] = violation
        else:
            found.missing[entry] = record.id
    return found


async def _existing_definition(layout: Layout, txn: Transaction) -> Definition:
    """The repair of a mistyped name must not delete unrelated keys."""
    if await txn.get(layout.definition) is None:
        raise errors.NotFound(
            f"{layout.name!r} is not a collection: {layout.definition!r} is missing")
    return await layout.read_definition(txn)


async def _check_ready_indexes(layout: Layout, start: bytes, txn: Transaction) -> Findings:
    definition = await _existing_definition(layout, txn)
    ready = {name: index for name, index in definition.items() if index.state == READY}
    return await check_records(layout, ready, start, txn)


async def _check_entries(layout: Layout, start: bytes, txn: Transaction) -> Findings:
    definition = await _existing_definition(layout, txn)
    dropping = {name for name, index in definition.items() if index.state == DROPPING}
    rows = await txn.scan(layout.entries, start=start, limit=RECORDS_PER_READ)
    owners = await layout.read_owners(txn, definition, rows)
    return Findings(rows, stale=[entry for (entry, _), owner in zip(rows, owners)
                                 if not owner and layout.index_of(entry) not in dropping])


async def _repair(check: Callable[[Transaction], Awaitable[Findings]],
                  txn: Transaction) -> Findings:
    found = await check(txn)
    found.repair(txn)
    return found


async def verify(session: Session, layout: Layout, repair: bool) -> Verification:
    records = missing = stale = invalid = 0
    examples: list[str] = []
    for check_page in (_check_entries, _check_ready_indexes):
        start = b""
        while True:
            check = partial(check_page, layout, start)
            found = await check(await read_view(session, layout.prefix))
            if repair and (found.missing or found.stale):
                found = await transact(session, partial(_repair, check))
            records += len(found.rows) if check_page is _check_ready_indexes else 0
            missing, stale = missing + len(found.missing), stale + len(found.stale)
            invalid += len(found.invalid)
            examples = (examples + found.describe())[:EXAMPLES_MAX]
            if found.is_last:
                break
            start = found.rows[-1][0] + b"\0"
    return Verification(records, missing, stale, invalid, examples)
