"""Lets a read-only transaction finish although its keys keep changing.

A commit evaluates all its conditions at one timestamp, even if one fails. A retry that reads only
those keys, at that timestamp, needs no further commit (docs/internals/clients/client.md)."""
from collections.abc import Iterable
from os.path import commonprefix

from kvd._core.arguments import prefix_end
from kvd.model import Condition

Range = tuple[bytes, bytes]

RANGES_MAX = 128
END_OF_TIME = (1 << 64) - 2


def _range_of(condition: Condition) -> Range:
    return condition.key, (condition.operand["end"] if condition.test == "unchanged"
                           else condition.key + b"\0")


class LockedReads:
    def __init__(self, conditions: Iterable[Condition] = (), timestamp: int = 0) -> None:
        self.timestamp = timestamp
        self._all = dict.fromkeys(map(_range_of, conditions))
        self._wide = [(start, end) for start, end in self._all if end != start + b"\0"]

    def _has(self, wanted: Range) -> bool:
        return wanted in self._all or any(
            start <= wanted[0] and (not end or b"" < wanted[1] <= end) for start, end in self._wide)

    def cover(self, conditions: list[Condition]) -> bool:
        return bool(self.timestamp) and all(self._has(_range_of(one)) for one in conditions)

    def widen(self, conditions: list[Condition], scanned: list[Range],
              prefixes: bool) -> list[Condition]:
        """Conditions that always hold, on keys that the next attempt may read: the prefixes that
        new keys share with earlier ones, the whole scanned ranges, and the earlier keys."""
        if not self.timestamp or len(conditions) >= RANGES_MAX:
            return []
        ranges = []
        for one in conditions:
            if prefixes and not self._has(_range_of(one)):
                shared = max(len(commonprefix([one.key, key])) for key, _ in self._all)
                prefix = one.key[:shared or 1]
                ranges.append((prefix, prefix_end(prefix)))
        present = LockedReads(conditions)
        added = [Condition.unchanged(*one, END_OF_TIME)
                 for one in dict.fromkeys([*ranges, *scanned, *self._all]) if not present._has(one)]
        return added[:RANGES_MAX - len(conditions)]
