"""Converts between the public types and the messages of the key-value API."""
from collections.abc import Iterable, Sequence
from typing import Union

from kvd import errors
from kvd._core.arguments import Duration, millis
from kvd._core.crc32c import crc32c
from kvd._core.protocol import Message, RequestItem
from kvd.model import Condition, Entry, Operation

When = Union[Condition, Iterable[Condition]]

SNAPSHOT, BOUNDED_STALE = 1, 2
MULTI_GET_KEYS_MAX = 4096
TTL_CHANGES = {"set_ttl": "set_ms", "extend_ttl": "extend_ms", "remove_ttl": "remove"}


def unix_time(timestamp: int) -> float:
    return (timestamp >> 18) / 1000


def remaining_ms(response: Message, wall_time: float) -> int:
    """The TTL in the response to a get `without_value`; 0 if there is none."""
    if response.ttl_ms or not response.version.expires_at:
        return int(response.ttl_ms)
    # Stores up to 0.3.0 report only the time of expiry.
    return max(1, int((unix_time(response.version.expires_at) - wall_time) * 1000))


def set_read_mode(request: Message, at: int | None, max_staleness: Duration | None) -> None:
    if at is not None and max_staleness is not None:
        raise errors.InvalidArgument("give either at or max_staleness")
    if at is not None:
        request.read.consistency, request.read.timestamp = SNAPSHOT, at
    elif max_staleness is not None:
        request.read.consistency = BOUNDED_STALE
        request.read.staleness_ms_max = millis(max_staleness, "max_staleness")


def checked_value(key: bytes, version: Message, keys_only: bool = False) -> bytes:
    value: bytes = version.value
    if not keys_only and crc32c(key + value) != version.crc32c:
        raise errors.Corruption(f"the value received for key {key!r} does not match its checksum")
    return value


def to_entry(key: bytes, version: Message, keys_only: bool = False) -> Entry:
    return Entry(key, checked_value(key, version, keys_only), version.version,
                 version.expires_at or None)


def to_entries(keys: Sequence[bytes], response: Message) -> list[Entry | None]:
    return [to_entry(key, item.version) if item.found else None
            for key, item in zip(keys, response.items, strict=True)]


def to_conditions(when: When) -> list[Condition]:
    conditions = list(when) if isinstance(when, Iterable) else [when]
    for condition in conditions:
        if not isinstance(condition, Condition):
            raise TypeError(f"a condition must be a kvd.Condition, not {condition!r}")
    return conditions


def add_conditions(request: Message, conditions: Iterable[Condition]) -> None:
    for condition in conditions:
        request.conditions.add(key=condition.key, **{condition.test: condition.operand})


def set_operation(message: Message, operation: Operation) -> None:
    """Fills a single write, or the same write in a batch."""
    if operation.kind == "delete":
        message.SetInParent()
    elif operation.kind == "increment":
        message.delta = operation.delta
    elif operation.kind in TTL_CHANGES:
        setattr(message, TTL_CHANGES[operation.kind], operation.ttl_ms or True)
        return
    else:
        message.crc32c, message.has_crc32c = crc32c(operation.key + operation.value), True
        setattr(message, "suffix" if operation.kind == "append" else "value", operation.value)
    if operation.ttl_ms:
        message.ttl_ms = operation.ttl_ms
    if operation.lease:
        message.lease_id = operation.lease
    if operation.keep_lifetime:
        message.keep_lifetime = True


def _batch_field(operation: Operation) -> str:
    if operation.kind in TTL_CHANGES:
        return "change_ttl"
    if operation.kind == "increment" and operation.ttl_ms:
        return "expiring_increment"
    return "ordered_put" if operation.kind == "put_ordered" else operation.kind


def batch_item(conditions: Sequence[Condition], operations: Sequence[Operation],
               otherwise: Sequence[Operation] = ()) -> tuple[Message, bytes]:
    """The request, and the key whose group coordinates it."""
    item = RequestItem()
    add_conditions(item.batch, conditions)
    for field, branch in ((item.batch.operations, operations), (item.batch.otherwise, otherwise)):
        for operation in branch:
            set_operation(getattr(field.add(key=operation.key), _batch_field(operation)), operation)
    return item, conditions[0].key if conditions else (operations or otherwise)[0].key


def condition_error(conditions: Sequence[Condition], response: Message) -> errors.ConditionFailed:
    key = conditions[response.failed_condition].key
    error = errors.ConditionFailed(
        f"the condition on key {key!r} does not hold; nothing was written")
    error.key, error.current_version = key, response.current_version
    return error
