"""The stored list of a collection's indexes."""
import dataclasses
import json
import re

from kvd._core.arguments import check_count
from kvd.errors import FailedPrecondition, InvalidArgument
from kvd.model import Index

Definition = dict[str, Index]

FORMAT = 1
INDEXES_MAX, FIELDS_MAX = 32, 8
BUILDING, READY, DROPPING = "building", "ready", "dropping"


def check_index(name: str, index: Index) -> None:
    if not re.fullmatch(r"[A-Za-z0-9_.-]{1,64}", name):
        raise InvalidArgument(f"the index name {name!r:.80} must have 1 to 64 letters, digits, "
                              "underscores, dots or hyphens")
    check_count(len(index.fields), f"the number of fields of index {name!r}", FIELDS_MAX)
    for field in index.fields:
        if not isinstance(field, str) or b"" in field.encode().split(b"."):
            raise InvalidArgument(f"field {field!r:.80} is not a path of names, separated by dots")


def encode_definition(definition: Definition) -> str:
    indexes = {name: dataclasses.asdict(index) for name, index in sorted(definition.items())}
    return json.dumps({"format": FORMAT, "indexes": indexes})


def _parse_index(name: str, stored: object) -> Index:
    match stored:
        case {"fields": list(fields), "unique": bool(unique), "state": str(state)}:
            if state in (BUILDING, READY, DROPPING):
                index = Index(tuple(fields), unique, state)
                check_index(name, index)
                return index
    raise ValueError(f"index {name!r} is {stored!r:.200}")


def parse_definition(key: bytes, data: bytes | None) -> Definition:
    if data is None:
        return {}
    try:
        stored = json.loads(data)
        if stored["format"] != FORMAT:
            raise ValueError(f"it has format {stored['format']!r}, this client knows {FORMAT}")
        return {name: _parse_index(name, index) for name, index in stored["indexes"].items()}
    except (ValueError, TypeError, KeyError, AttributeError, RecursionError) as error:
        raise FailedPrecondition(
            f"key {key!r} is not a valid definition of a collection: {error}") from None
