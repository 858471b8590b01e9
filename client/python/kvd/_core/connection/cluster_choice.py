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
    def __init__(self, addresses: Sequence[str], responses: Mapping[str, Message],
                 known: Mapping[int, Message]) -> None:
        """`responses` has the LocateResponse of each address that has responded, and `known` the
        roles of earlier surveys."""
        self._addresses = addresses
        self.responses = {one: responses[one] for one in addresses if one in responses}
        self.known = dict(known)
        """The role with the highest epoch of each cluster that has ever responded."""
        for located in self.responses.values():
            role = self.known.setdefault(located.header.cluster_id, located.role)
            if located.role.kind and located.role.epoch >= role.epoch:
                self.known[located.header.cluster_id] = located.role
        self.roles = {one.header.cluster_id: self.known[one.header.cluster_id]
                      for one in self.responses.values()}
        """Those of the clusters in this survey, in the order of the addresses."""

    def is_conclusive(self, explicit_id: int) -> bool:
        """Whether the responses give no reason to expect several clusters among the addresses."""
        return bool(self.responses) and all(
            set(self._addresses) <= set(one.store_addresses)
            or is_alone(one.role) and explicit_id in (0, one.header.cluster_id)
            and (not one.role.kind or len(one.store_addresses) >= len(self._addresses))
            for one in self.responses.values())

    def addresses_of(self, cluster_id: int) -> list[str]:
        return [address for address, located in self.responses.items()
                if located.header.cluster_id == cluster_id]

    def _supersedes(self, id: int, other_id: int) -> bool:
        role, other = self.known[id], self.known.get(other_id, v1.ClusterRole())
        return succeeds(role, other_id) and not (succeeds(other, id) and other.epoch > role.epoch)

    def _primaries(self) -> list[int]:
        """The primaries that are not superseded."""
        return [id for id, role in self.roles.items() if role.kind == PRIMARY
                and not any(self._supersedes(other_id, id) for other_id in self.known)]

    def _is_impostor(self, id: int) -> bool:
        """Whether a new cluster has taken an address of another one's peer."""
        return is_alone(self.roles[id]) and any(
            role.peer_cluster_id != id and set(role.peer_addresses) & set(self.addresses_of(id))
            for role in self.roles.values())

    def first_choice(self) -> int:
        """Requires a response."""
        genuine = [id for id in self.roles if not self._is_impostor(id)]
        primaries = [id for id in self._primaries() if id in genuine]
        # A standby comes last: during a promotion, requests wait at the former primary.
        return min(primaries or genuine or self.roles, key=lambda id: (
            self.roles[id].kind == STANDBY, self.roles[id].peer_cluster_id in primaries))

    def silent_peer(self, cluster_id: int) -> str | None:
        """An address whose response must be awaited before the cluster is chosen."""
        role = self.roles[cluster_id]
        if role.peer_cluster_id in self.roles or not (
                role.kind in (STANDBY, REPLACED) or role.beside_peer):
            return None
        return next((one for one in self._addresses if one in role.peer_addresses), None)

    def successor(self, cluster_id: int) -> int:
        """The cluster to move to, or 0."""
        own = self.roles.get(cluster_id, v1.ClusterRole())
        named = own.peer_cluster_id if own.kind in (STANDBY, REPLACED) else 0
        return next((id for id in self._primaries()
                     if id == named or self._supersedes(id, cluster_id)), 0)

    def is_promoting(self, cluster_id: int, role: Message) -> bool:
        """Whether a cluster among the addresses is about to take over from this one."""
        if role.kind == REPLACED:
            return role.peer_cluster_id in self.roles or any(
                one in role.peer_addresses for one in self._addresses)
        # A standby is itself read-only during the last step of its promotion.
        return role.kind == READ_ONLY and any(
            other.peer_cluster_id == cluster_id or id in role.standby_ids
            for id, other in self.roles.items())
