"""The keys of one collection, and the reads that all its operations share."""
import contextlib
from collections.abc import Sequence

from kvd import errors, tuples
from kvd._core.arguments import check_count
from kvd._core.collections.definition import Definition, encode_definition, parse_definition
from kvd._core.collections.records import Document, field_of, pack_value, parse_record
from kvd._core.io import slices
from kvd._core.kv.transaction import Transaction
from kvd.model import Index, Record

NAME_BYTES_MAX = ID_BYTES_MAX = 512
ENTRY_BYTES_MAX = 3072
RECORDS_PER_READ = 50
"""So many records of the largest size fit into one response."""

Rows = Sequence[tuple[bytes, bytes]]


def entry_value(id: str) -> bytes:
    return tuples.pack([id])


def id_in_entry(value: bytes) -> str:
    """Empty if the value is malformed."""
    with contextlib.suppress(errors.InvalidArgument):
        match tuples.unpack(value):
            case [str(id)] if len(id.encode()) <= ID_BYTES_MAX:
                return id
    return ""


def unique_violation(name: str, index: Index, record: Record, other: str) -> errors.Error:
    values = ", ".join(f"{field} = {field_of(record.value, field)!r:.80}" for field in index.fields)
    error = errors.UniqueViolation(
        f"record {record.id!r} violates the unique index {name!r}: record {other!r} has {values}")
    error.index, error.id = name, other
    return error


class Layout:
    def __init__(self, name: bytes) -> None:
        self.name = name.removesuffix(b"/")
        check_count(len(self.name), "the length of a collection's name", NAME_BYTES_MAX)
        if {b"r", b"i", b"b"} & {*self.name.split(b"/")[1:]}:
            raise errors.InvalidArgument(f"the collection name {name!r} has a segment r, i or b, "
                                         "which would lie among the keys of another collection")
        self.prefix = prefix = self.name + b"/"
        self.definition, self.cursors = prefix + b".collection", prefix + b"b/"
        self.records, self.entries = prefix + b"r/", prefix + b"i/"

    def record_key(self, id: str) -> bytes:
        if not isinstance(id, str):
            raise TypeError(f"a record's ID must be a str, not {type(id).__name__}")
        try:
            encoded = id.encode()
        except UnicodeEncodeError:
            raise errors.InvalidArgument(f"the ID {id!r:.80} is not valid UTF-8") from None
        check_count(len(encoded), f"the length of the ID {id!r:.80}", ID_BYTES_MAX)
        return self.records + encoded

    def parse(self, key: bytes, data: bytes) -> Record:
        """Raises InvalidArgument if the ID or the value is invalid."""
        id = key[len(self.records):].decode(errors="surrogateescape")
        self.record_key(id)
        return Record(id, parse_record(id, data))

    def parse_if_valid(self, key: bytes, data: bytes | None) -> Record | None:
        try:
            return None if data is None else self.parse(key, data)
        except errors.InvalidArgument:
            return None

    def index_prefix(self, name: str) -> bytes:
        return tuples.pack([name], self.entries)

    def entry(self, name: str, index: Index, id: str, record: Document) -> bytes:
        """Raises InvalidArgument if the record is invalid for the index."""
        values = [field_of(record, field) for field in index.fields]
        key = self.index_prefix(name) + b"".join(
            pack_value(value, f"field {field!r} of record {id!r}")
            for field, value in zip(index.fields, values))
        if not index.unique or None in values:
            key += entry_value(id)
        if (size := len(key) - len(self.entries)) > ENTRY_BYTES_MAX:
            raise errors.LimitExceeded(f"the entry of record {id!r} in index {name!r} has {size} "
                                       f"bytes, the limit is {ENTRY_BYTES_MAX}")
        return key

    def entry_if_valid(self, name: str, index: Index, record: Record | None) -> bytes | None:
        try:
            return self.entry(name, index, *record) if record else None
        except errors.InvalidArgument:
            return None

    async def read_definition(self, txn: Transaction) -> Definition:
        return parse_definition(self.definition, await txn.get(self.definition))

    async def check_no_entries(self, txn: Transaction) -> None:
        """A new collection would take existing keys for its entries, and a repair delete them."""
        if rows := await txn.scan(self.entries, limit=1):
            raise errors.FailedPrecondition(
                f"{self.name!r} cannot become a collection: key {rows[0][0]!r} is in the range of "
                f"its indexes; choose another name, or delete the prefix {self.entries!r}")

    def write_definition(self, txn: Transaction, definition: Definition) -> None:
        txn.put(self.definition, encode_definition(definition))

    async def read_owners(self, txn: Transaction, definition: Definition,
                          entries: Rows) -> list[Record | None]:
        """The record of each entry, or None if the entry is stale."""
        owners = []
        for part in slices(entries, RECORDS_PER_READ):
            keys = [self.records + id_in_entry(value).encode() for _, value in part]
            for (entry, _), key, data in zip(part, keys, await txn.get_many(keys)):
                record, name = self.parse_if_valid(key, data), self.index_of(entry)
                own = name in definition and self.entry_if_valid(name, definition[name], record)
                owners.append(record if own == entry else None)
        return owners

    def index_of(self, entry: bytes) -> str:
        """The name of an index needs no escapes in a tuple."""
        return entry[len(self.entries) + 1:].partition(b"\0")[0].decode(errors="replace")
