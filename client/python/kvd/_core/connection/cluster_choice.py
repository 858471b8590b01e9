"""The rules of docs/internals/clients/failover.md that choose a cluster from a survey."""
from collections.abc import Mapping, Sequence

from kvd._core.protocol import Message, v1

PRIMARY, READ_ONLY = v1.ClusterRole.PRIMARY, v1.ClusterRole.READ_ONLY
STANDBY, REPLACED = v1.ClusterRole.STANDBY, v1.ClusterRole.REPLACED


def is_alone(role: Message) -> bool:
    """Whether the cluster is a primary without a peer or a standby, or has reported no role."""
    return not role.kind or role.kind == PRIMARY and not (role.peer_cluster_id or role.standby_ids)


def succeeds(role: Message, cluster_id: int) -> bool:
    return bool(role.kind == PRIMARY and role.succeeds and role.peer_cluster_id == cluster_id)


class Survey:
    def __init__(self, addresses: Sequence[str], responses: Mapping[str, Message]) -> None:
        """`responses` has the LocateResponse of each address that has responded."""
        self._addresses = addresses
        self.responses = {one: responses[one] for one in addresses if one in responses}
        self.roles: dict[int, Message] = {}
        """By cluster ID, in the order of the addresses."""
        for located in self.responses.values():
            known = self.roles.setdefault(located.header.cluster_id, located.role)
            if located.role.epoch > known.epoch or not known.kind:
                self.roles[located.header.cluster_id] = located.role

    def is_conclusive(self, explicit_id: int) -> bool:
        """Whether the responses give no reason to expect several clusters among the addresses."""
        return bool(self.responses) and all(
            set(self._addresses) <= set(one.store_addresses)
            or is_alone(one.role) and explicit_id in (0, one.header.cluster_id)
            for one in self.responses.values())

    def addresses_of(self, cluster_id: int) -> list[str]:
        return [address for address, located in self.responses.items()
                if located.header.cluster_id == cluster_id]

    def _primaries(self) -> list[int]:
        """The primaries that are not superseded."""
        return [id for id, role in self.roles.items() if role.kind == PRIMARY and not any(
            succeeds(other, id) and not succeeds(role, other_id)
            for other_id, other in self.roles.items())]

    def first_choice(self) -> int:
        """Requires a response."""
        primaries = self._primaries()
        return min(primaries or self.roles,
                   key=lambda id: self.roles[id].peer_cluster_id in primaries)

    def silent_peer(self, cluster_id: int) -> str | None:
        """An address whose response must be awaited before the cluster is chosen."""
        role = self.roles[cluster_id]
        if role.peer_cluster_id in self.roles or not (
                role.kind in (STANDBY, REPLACED) or role.beside_peer):
            return None
        return next((one for one in self._addresses if one in role.peer_addresses), None)

    def successor(self, cluster_id: int, left: Mapping[int, int]) -> int:
        """The cluster to move to, or 0. `left` has the epochs of the clusters that the client has
        left, because one that has missed its replacement may still claim an earlier succession."""
        own = self.roles.get(cluster_id, v1.ClusterRole())
        for id in self._primaries():
            if id == cluster_id or succeeds(own, id) or self.roles[id].epoch <= left.get(id, -1):
                continue
            if succeeds(self.roles[id], cluster_id) or (
                    own.kind in (STANDBY, REPLACED) and own.peer_cluster_id == id):
                return id
        return 0

    def is_promoting(self, cluster_id: int, role: Message) -> bool:
        """Whether a cluster among the addresses is about to take over from this one."""
        if role.kind == REPLACED:
            return role.peer_cluster_id in self.roles or any(
                one in role.peer_addresses for one in self._addresses)
        # A standby is itself read-only during the last step of its promotion.
        return role.kind == READ_ONLY and any(
            other.peer_cluster_id == cluster_id or id in role.standby_ids
            for id, other in self.roles.items())
