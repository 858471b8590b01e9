"""The state of a client that a move to another cluster replaces.

An attempt holds one `Cluster`, so that a late response does not affect the next cluster's state."""
import math

from kvd import errors
from kvd._core.connection.login import Login
from kvd._core.connection.routing import Routing
from kvd._core.protocol import Message, v1


class History:
    """The clusters of a planned move share this object, because the new one has all writes."""

    def __init__(self) -> None:
        self.token, self.token_at = 0, -math.inf


class HistoryChanged(errors.Aborted):
    def __init__(self, text: str = "the client has moved to a cluster that may lack writes of the "
                                   "former one") -> None:
        super().__init__(text)


class Cluster:
    def __init__(self, id: int, routing: Routing, login: Login, history: History) -> None:
        self.id, self.routing, self.login, self.history = id, routing, login, history
        self.role = v1.ClusterRole()
        self.stores: set[str] = set()
        self.located_at = -math.inf
        self.settles_at = -math.inf
        """A new primary reports its role before it recognises the former one's resume tokens. Until
        this time, its refusal of a token is not final."""

    def note_located(self, located: Message) -> None:
        self.id = self.id or located.header.cluster_id
        self.routing.note_located(located)
        self.stores = set(located.store_addresses) or self.stores
        if located.role.kind and located.role.epoch >= self.role.epoch:
            self.role = located.role

    def check_owns(self, owner: "Cluster | None", method: str) -> None:
        """The ID of a job or a bulk change may name a different one in another cluster."""
        if owner and owner is not self:
            raise errors.Aborted(f"{method} was interrupted: the client has moved from cluster "
                                 f"{owner.id} to cluster {self.id}")
