"""The client's map of the cluster. It is only a hint, because any store forwards requests.

Threads share it without a lock: each update replaces one value."""
import bisect
import math
from collections.abc import Set

from kvd._core.arguments import in_range
from kvd._core.protocol import Message

AVOID_SECONDS = 3.0
OUTDATED_SECONDS = 5.0


class Routing:
    def __init__(self, addresses: list[str], offset: int) -> None:
        offset %= len(addresses)
        self._configured = self._addresses = addresses[offset:] + addresses[:offset]
        self._discovered: list[str] = []
        self._shards: tuple[list[bytes], list[tuple[bytes, bytes, int]]] = [], []
        self._leaders: dict[int, str] = {}
        self._failed_at: dict[str, float] = {}
        self._outdated_at: dict[str, float] = {}

    def configure(self, addresses: list[str]) -> None:
        """Replaces the configured addresses, and keeps the order of those that remain."""
        kept = [address for address in self._configured if address in addresses]
        self._configured = list(dict.fromkeys(kept + addresses))
        self._addresses = list(dict.fromkeys(self._configured + self._discovered))

    def uses(self, address: str) -> bool:
        return address in self._addresses

    def group_of(self, key: bytes) -> int:
        """0 if unknown."""
        starts, shards = self._shards
        index = bisect.bisect(starts, key)
        if not index:
            return 0
        _, end, group = shards[index - 1]
        return group if not end or key < end else 0

    def address_for(self, group: int, now: float) -> str:
        leader = self._leaders.get(group)
        if leader and self._failed_at.get(leader, -math.inf) + AVOID_SECONDS < now:
            return leader
        return min(self._addresses, key=lambda address: self._failed_at.get(address, -math.inf))

    def address_for_recipe(self, group: int, now: float, excluded: Set[str]) -> str:
        """Avoids the stores that do not serve locks, queues and collections."""
        def outdated(address: str) -> bool:
            return now < self._outdated_at.get(address, -math.inf) + OUTDATED_SECONDS

        usual = self.address_for(group, now)
        if usual not in excluded and not outdated(usual):
            return usual
        return min((address for address in self._addresses if address not in excluded),
                   key=lambda one: (outdated(one), self._failed_at.get(one, -math.inf)),
                   default=usual)

    def note_outdated(self, address: str, now: float) -> None:
        self._outdated_at[address] = now

    def has_other_stores(self, excluded: Set[str]) -> bool:
        return not excluded >= set(self._addresses)

    def has_several_stores(self) -> bool:
        return len(self._addresses) > 1

    def note_leader(self, group: int, address: str) -> None:
        if group:
            self._leaders[group] = address

    def note_failure(self, address: str, now: float, lost: bool) -> None:
        """`lost`: the store has not responded, so its groups will elect other leaders."""
        self._failed_at[address] = now
        if lost:
            self._leaders = {group: leader for group, leader in self._leaders.copy().items()
                             if leader != address}

    def forget(self, key: bytes) -> None:
        if self.group_of(key):
            self._set([shard for shard in self._shards[1] if not in_range(key, *shard[:2])])

    def note_located(self, located: Message) -> None:
        if located.store_addresses:
            self._discovered = list(located.store_addresses)
            self.configure(self._configured)
        if not located.shards:
            return
        start, end = located.shards[0].start, located.shards[-1].end
        kept = [shard for shard in self._shards[1]
                if shard[1] and shard[1] <= start or end and end <= shard[0]]
        self._set(sorted(kept + [(one.start, one.end, one.group_id) for one in located.shards]))
        for one in located.shards:
            if not self._leaders.get(one.group_id):
                self.note_leader(one.group_id, one.leader_address)

    def _set(self, shards: list[tuple[bytes, bytes, int]]) -> None:
        self._shards = [shard[0] for shard in shards], shards
