"""The RPCs on one collection, through plain gRPC."""
import json
from typing import Any

from rpc import Caller


class Collection:
    """Records and values are Python objects. Other keyword arguments are fields of the request."""

    def __init__(self, kv: Caller, name: str) -> None:
        self.kv, self.name = kv, name

    def key(self, suffix: str) -> bytes:
        return f"{self.name}/{suffix}".encode()

    def call(self, method: str, /, **fields: Any) -> Any:
        return self.kv.call(f"Kv.{method}", name=self.name.encode(), **fields)

    def put(self, record_id: str, record: Any, **fields: Any) -> Any:
        return self.call("WriteRecord", id=record_id, json=json.dumps(record), **fields)

    def find(self, index: str, *values: Any, **fields: Any) -> Any:
        return self.call("FindRecords", index=index, values=map(json.dumps, values), **fields)

    def ids(self, index: str, *values: Any, **fields: Any) -> list[str]:
        return [record.id.decode() for record in self.find(index, *values, **fields).records]

    def create_index(self, name: str, unique: bool = False, **fields: Any) -> Any:
        """Creates an index on the member with the same name."""
        return self.call("ChangeIndex", index={"name": name, "fields": [name], "unique": unique},
                         **{"wait": {"ms": 50_000}, **fields})

    def needs_repair(self) -> bool:
        return self.call("GetCollection").needs_repair

    def pages(self, method: str, **fields: Any) -> list[Any]:
        pages = [self.call(method, **fields)]
        while pages[-1].next_page_token:
            pages.append(self.call(method, **{**fields, "page_token": pages[-1].next_page_token}))
        return pages

    def verify(self, **fields: Any) -> tuple[int, int, int]:
        """The numbers of missing entries, stale entries and invalid records."""
        last = self.pages("VerifyCollection", **fields)[-1]
        return last.missing, last.stale, last.invalid

    def keys(self) -> list[bytes]:
        scan = {"prefix": self.key(""), "keys_only": True}
        return [row.key.removeprefix(self.key(""))
                for page in self.kv.stream("Kv.Scan", [scan]) for row in page.rows]

    def store(self, values: dict[str, Any]) -> None:
        """Writes keys without their index entries, and leaves no mark, as was possible below
        cluster version 23. None deletes a key."""
        definition = self.kv.call("Kv.Get", key=self.key(".collection"))
        test = {"version_equals": definition.version.version} if definition.found else {
            "absent": True}
        operations = [
            {"key": self.key(suffix), "delete": {}} if value is None
            else {"key": self.key(suffix), "put": {"value": json.dumps(value).encode()}}
            for suffix, value in values.items()]
        # The stores add no entries to a batch that names an entry itself.
        unmaintained = {"key": self.key("i/none"), "delete": {}}
        assert self.kv.call("Kv.Batch", conditions=[{"key": self.key(".collection"), **test}],
                            operations=operations + [unmaintained]).conditions_held
        self.kv.call("Kv.Delete", key=self.key(".needs-repair"))
