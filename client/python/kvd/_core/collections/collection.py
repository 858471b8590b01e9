"""The reads and writes of a collection."""
import json
import math
import warnings
from collections.abc import Sequence
from typing import Protocol

from kvd import errors
from kvd._core.arguments import Duration, check_count, millis, to_text
from kvd._core.collections.records import (
    Document, Value, encode_id, encode_record, encode_value, parse_stored)
from kvd._core.connection.session import Session
from kvd._core.connection.waits import Wait
from kvd._core.kv.keys import Keys
from kvd._core.kv.plans import execute_in
from kvd._core.kv.transaction import Transaction
from kvd._core.protocol import Message, RequestItem, to_dict, v1
from kvd.model import CollectionInfo, Index, Page, Record, Verification

NAME_BYTES_MAX, FIELDS_MAX = 512, 8
PAGE_RECORDS_MAX = 1000
EXAMPLES_MAX = 20


class BlockingTransaction(Protocol):
    _core: Transaction


AnyTransaction = Transaction | BlockingTransaction


def _core(txn: AnyTransaction) -> Transaction:
    return txn if isinstance(txn, Transaction) else txn._core


class Collection:
    """JSON objects with string IDs and secondary indexes. Each read and write is atomic, or a part
    of the transaction `txn`."""

    def __init__(self, session: Session, name: bytes) -> None:
        stem = name.removesuffix(b"/")
        check_count(len(stem), "the length of a collection's name", NAME_BYTES_MAX)
        if {b"r", b"i", b"b"} & {*stem.split(b"/")[1:]}:
            raise errors.InvalidArgument(f"the collection name {name!r} has a segment r, i or b, "
                                         "which would lie among the keys of another collection")
        self._session, self._name, self._records = session, name, stem + b"/r/"
        self._declared: dict[str, Message] = {}
        """The indexes of this object's `create_index`, which the stores compare with theirs."""

    async def get(self, id: str, *, txn: AnyTransaction | None = None) -> Document | None:
        """Returns the record, or None if it is missing."""
        encoded = encode_id(id)
        key = self._records + encoded
        data = await (_core(txn).get(key) if txn else Keys(self._session).get(key))
        return None if data is None else parse_stored(self._records, encoded, data).value

    async def put(self, id: str, record: Document, *, ttl: Duration | None = None,
                  txn: AnyTransaction | None = None) -> None:
        """Creates or replaces a record and its TTL. After a UniqueViolation, nothing is written,
        and a transaction can continue."""
        await self._write(id, txn, action="PUT", json=encode_record(id, record),
                          ttl_ms=millis(ttl, "ttl"))

    async def patch(self, id: str, changes: Document, *, ttl: Duration | None = None,
                    txn: AnyTransaction | None = None) -> Document | None:
        """Changes a record by a JSON merge patch: dicts are merged, and None removes a field. The
        record keeps its TTL unless `ttl` is given. Returns the new record, or None if it is
        missing."""
        patched = await self._write(id, txn, action="PATCH", json=encode_record(id, changes),
                                    ttl_ms=millis(ttl, "ttl"))
        return dict(json.loads(patched.json)) if patched.existed else None

    async def delete(self, id: str, *, txn: AnyTransaction | None = None) -> bool:
        """Returns whether the record existed."""
        return bool((await self._write(id, txn, action="DELETE")).existed)

    async def clear(self) -> int:
        """Deletes all records, in steps of which each is atomic, and keeps the indexes defined.
        Returns their number, without those of a step whose response was lost."""
        item, deleted = RequestItem(clear_collection={"name": self._name}), 0
        while True:
            step = await self._session.serve(item)
            deleted += step.deleted
            if not step.next_page_token:
                return deleted
            item.clear_collection.page_token = step.next_page_token

    async def scan(self, *, limit: int = 100, page_token: str | None = None, reverse: bool = False,
                   txn: AnyTransaction | None = None) -> Page[Record]:
        """A page of all records, by ID."""
        return await self._read_page(limit, page_token, txn, reverse=bool(reverse))

    async def find(self, index: str, *values: Value, start: Value = None, end: Value = None,
                   limit: int = 100, page_token: str | None = None, reverse: bool = False,
                   txn: AnyTransaction | None = None) -> Page[Record]:
        """A page of the records whose first indexed fields equal `values`, and whose next field is
        in [start, end). They are ordered by the index's fields, and then by ID."""
        if not to_text(index, "the index name"):
            raise errors.NotFound(f"collection {self._name!r} has no index with an empty name")
        declared = self._declared.get(index)
        return await self._read_page(
            limit, page_token, txn, index=index, reverse=bool(reverse),
            values=[encode_value(value, "a value") for value in values],
            fields=declared.fields if declared else [],
            **{"from": "" if start is None else encode_value(start, "start"),
               "to": "" if end is None else encode_value(end, "end")})

    async def describe(self) -> CollectionInfo:
        """The indexes, and whether they need a repair."""
        try:
            found = await self._session.serve(RequestItem(get_collection={"name": self._name}))
        except errors.NotFound:
            return CollectionInfo({}, False)
        return CollectionInfo({one["name"]: Index(tuple(one["fields"]), one["unique"], one["state"])
                               for one in map(to_dict, found.indexes)}, found.needs_repair)

    async def indexes(self) -> dict[str, Index]:
        """The indexes by name, including those that are being built or dropped."""
        return (await self.describe()).indexes

    async def create_index(self, name: str, fields: str | Sequence[str] | None = None, *,
                           unique: bool = False) -> None:
        """Builds an index on `fields`, by default the field `name`, while writes continue. Returns
        at once if it exists. If a record cannot be indexed, the index is removed, and this raises
        the error that a put of that record would. The build continues without its caller."""
        fields = name if fields is None else fields
        if not isinstance(fields, Sequence):
            raise TypeError(f"fields must be a str or a list, not {type(fields).__name__}")
        paths = [fields] if isinstance(fields, str) else fields
        check_count(len(paths), f"the number of fields of index {name!r}", FIELDS_MAX)
        for path in paths:
            if not isinstance(path, str):
                raise errors.InvalidArgument(f"field {path!r:.80} is not a path of names")
        index = v1.IndexDefinition(name=to_text(name, "the index name"), unique=bool(unique),
                                   fields=[to_text(path, "a field") for path in paths])
        await self._change_index(index, drop=False)
        self._declared[name] = index

    async def drop_index(self, name: str) -> bool:
        """Returns whether the index existed."""
        self._declared.pop(name, None)
        index = v1.IndexDefinition(name=to_text(name, "the index name"))
        return await self._change_index(index, drop=True)

    async def verify(self, *, repair: bool = False) -> Verification:
        """Compares the indexes with the records, while writes continue. `repair` corrects the
        indexes, and never changes a record."""
        item = RequestItem(verify_collection={"name": self._name, "repair": bool(repair)})
        examples: list[str] = []
        while True:
            found = await self._session.serve(item)
            examples += found.findings
            if not found.next_page_token:
                return Verification(found.records, found.missing, found.stale, found.invalid,
                                    examples[:EXAMPLES_MAX])
            item.verify_collection.page_token = found.next_page_token

    async def _change_index(self, index: Message, drop: bool) -> bool:
        """Returns whether a dropped index existed."""
        wait, begun, existed = Wait(self._session.io, math.inf), False, False
        while True:
            change = await self._session.serve(RequestItem(change_index={
                "name": self._name, "index": index, "drop": drop, "begun": begun,
                "wait": wait.next_options()}))
            begun, existed = change.begun, existed or change.existed
            if change.done:
                return existed

    async def _write(self, id: str, txn: AnyTransaction | None, **fields: object) -> Message:
        request = v1.WriteRecordRequest(name=self._name, id=encode_id(id),
                                        declared=[*self._declared.values()], **fields)
        return await self._execute(RequestItem(write_record=request), txn)

    async def _read_page(self, limit: int, page_token: str | None, txn: AnyTransaction | None,
                         **query: object) -> Page[Record]:
        check_count(limit, "limit", PAGE_RECORDS_MAX)
        token, timestamp = to_text(page_token or "", "page_token"), 0
        rows: list[Record] = []
        while True:
            request = v1.FindRecordsRequest(name=self._name, limit=limit - len(rows),
                                            page_token=token, timestamp=timestamp, **query)
            found = await self._execute(RequestItem(find_records=request), txn)
            rows += (parse_stored(self._records, one.id, one.json) for one in found.records)
            token, timestamp = found.next_page_token, 0 if txn else found.timestamp
            if not found.truncated or len(rows) == limit:
                return Page(rows, token or None, found.needs_repair)

    async def _execute(self, item: Message, txn: AnyTransaction | None) -> Message:
        session = self._session
        response = await (execute_in(session, _core(txn), item) if txn else session.serve(item))
        if response.needs_repair:
            warnings.warn(f"a write has bypassed the indexes of collection {self._name!r}, so "
                          "queries may miss records: run `kvctl collection repair`, or "
                          "verify(repair=True)", errors.RepairWarning, stacklevel=1)
        return response
