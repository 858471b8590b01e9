"""Chooses the client's cluster, and moves to its successor: docs/internals/clients/failover.md."""
import copy
import logging
import math
import threading

from kvd import errors
from kvd._core.connection.cluster import Cluster, History
from kvd._core.connection.cluster_choice import PRIMARY, Survey, is_alone, succeeds
from kvd._core.connection.failure import Failure
from kvd._core.connection.liveness import ATTEMPT_SECONDS, Liveness
from kvd._core.connection.login import Login
from kvd._core.connection.routing import Routing
from kvd._core.connection.surveyor import Surveyor, wait_until
from kvd._core.io import Settings

log = logging.getLogger("kvd")

SURVEY_PAUSE_SECONDS = 0.5
SURVEY_PERIOD_SECONDS = 10.0
SETTLE_SECONDS_PLANNED, SETTLE_SECONDS_FORCED = 10.0, 3.0


class Failover:
    """One survey at a time runs in the background, and only its end changes `cluster`."""

    def __init__(self, liveness: Liveness, settings: Settings) -> None:
        self._io, self._settings = liveness.io, settings
        self._addresses, self._surveyor = set(settings.addresses), Surveyor(liveness, settings)
        self.cluster = Cluster(settings.cluster_id, Routing(settings.addresses, self._io.random()),
                               Login(self._io, settings), History())
        self.chosen = len(self._addresses) == 1
        self._survey, self._surveyed_at = Survey([], {}, {}), -math.inf
        """The last complete survey, and its start."""
        self._obstacle: Exception = errors.Timeout("no store has responded")
        """The reason why the last survey has not led to the first choice."""
        self._members: dict[str, int] = {}
        """The cluster for which each address has last responded."""
        self._mixed = False
        """The addresses may belong to several clusters."""
        self.after_fork()

    def after_fork(self) -> None:
        self._mutex, self._next_at = threading.Lock(), -math.inf

    async def choose(self, deadline: float) -> None:
        """Waits for the first choice."""
        asked = self._io.now() - SURVEY_PAUSE_SECONDS
        while await self._await_survey(self.cluster, asked, deadline) and not self.chosen:
            if not isinstance(self._obstacle, errors.Timeout):
                raise copy.copy(self._obstacle)
            asked = self._io.now()
        if not self.chosen:
            raise errors.Timeout(f"timed out before attempt 1: {self._obstacle}")

    def suspect(self) -> None:
        """Starts a survey, if the client could move."""
        if self._has_other_addresses():
            self._start()

    def note_use(self) -> None:
        """Starts the periodic survey, if it is due."""
        if (self._io.now() >= self._surveyed_at + SURVEY_PERIOD_SECONDS
                and not is_alone(self.cluster.role)):
            self.suspect()

    async def follow(self, cluster: Cluster, address: str, failure: Failure, deadline: float,
                     ambiguous: bool = False) -> bool:
        """Waits for a promotion that has caused the failure. Returns whether to repeat the request
        at once. `ambiguous`: it is a write that may have been applied."""
        if failure.lost and cluster is self.cluster:
            self.suspect()
        misrouted = failure.kind == "wrong_cluster"
        if not (failure.not_primary or misrouted or ambiguous and failure.action == "renew token"):
            return failure.transient and cluster is not self.cluster
        while cluster is self.cluster:
            if not self._has_other_addresses() or self._settings.cluster_id and not misrouted:
                return False
            if not await self._await_survey(cluster, self._io.now(), deadline):
                raise errors.Timeout(f"timed out while waiting for a primary: {address}: {failure}")
            if cluster is not self.cluster:
                break
            if not failure.not_primary:
                return misrouted and not cluster.routing.uses(address)
            # The promotion was aborted, or the store's role lags behind that of its groups.
            if cluster.role.kind == PRIMARY:
                return True
            if not self._survey.is_promoting(cluster.id, cluster.role):
                return False
        return True

    def _has_other_addresses(self) -> bool:
        return len(self._addresses) > 1 and not self._addresses <= self.cluster.stores

    async def _await_survey(self, cluster: Cluster, since: float, deadline: float) -> bool:
        """Waits for a survey that begins at `since` or later, or for a change of the cluster."""
        chosen = self.chosen

        def done() -> bool:
            if self._surveyed_at >= since or cluster is not self.cluster or chosen != self.chosen:
                return True
            self._start()
            return False

        await wait_until(self._io, done, deadline)
        return self._io.now() < deadline

    def _start(self) -> None:
        with self._mutex:
            if (now := self._io.now()) < self._next_at:
                return
            # The task may end with its event loop, so this block expires.
            self._next_at = now + 2 * ATTEMPT_SECONDS
        self._io.spawn(self._run(now))

    async def _run(self, began: float) -> None:
        try:
            first = "" if self.chosen else self.cluster.routing.address_for(0, began)
            survey, failures = await self._surveyor.run(first)
            with self._mutex:
                self._members |= {address: located.header.cluster_id
                                  for address, located in survey.responses.items()}
                if self.chosen:
                    self._move(survey)
                else:
                    self._choose(survey, failures)
                self._survey, self._surveyed_at = survey, began
        finally:
            # A store that is just starting is found as quickly as by the retries of a request.
            self._next_at = began + SURVEY_PAUSE_SECONDS / (1 if self.chosen else 5)

    def _choose(self, survey: Survey, failures: dict[str, Exception]) -> None:
        cluster, explicit_id = self.cluster, self._settings.cluster_id
        id = explicit_id if explicit_id or not survey.roles else survey.first_choice()
        if not survey.roles:
            self._obstacle = _explain(failures)
        elif not explicit_id and (address := survey.silent_peer(id)):
            self._obstacle = errors.Timeout(
                f"cluster {id} may not be the primary, and cluster "
                f"{survey.roles[id].peer_cluster_id} at {address} has not responded")
        else:
            cluster.id = id
            if own := survey.addresses_of(id):
                cluster.login, cluster.located_at = self._login_at(own[0]), self._io.now()
                cluster.note_located(survey.responses[own[0]])
            self._update(cluster, survey)
            for address in failures:
                cluster.routing.note_failure(address, self._io.now(), lost=True)
            self.chosen = True

    def _move(self, survey: Survey) -> None:
        former = self.cluster
        self._update(former, survey)
        if self._settings.cluster_id or not (id := survey.successor(former.id)):
            return
        role, own = survey.roles[id], survey.addresses_of(id)
        planned = succeeds(role, former.id) and not role.forced
        cluster = Cluster(id, Routing(own, self._io.random()), self._login_at(own[0]),
                          former.history if planned else History())
        cluster.settles_at = self._io.now() + (
            SETTLE_SECONDS_PLANNED if planned else SETTLE_SECONDS_FORCED)
        self._update(cluster, survey)
        self.cluster = cluster
        log.warning("the client has moved from cluster %d to cluster %d at %s", former.id, id,
                    own[0])

    def _update(self, cluster: Cluster, survey: Survey) -> None:
        if (role := survey.roles.get(cluster.id)) and role.epoch >= cluster.role.epoch:
            cluster.role = role
        if survey.responses and not survey.is_conclusive(self._settings.cluster_id):
            self._mixed = True
        if self._mixed:
            own = [one for one, id in self._members.items() if id == cluster.id]
            # With an explicit ID, the cluster may be behind any address that has not responded.
            unknown = [one for one in self._settings.addresses if one not in self._members]
            cluster.routing.configure(own or unknown or self._settings.addresses)

    def _login_at(self, address: str) -> Login:
        return copy.copy(self._surveyor.logins[address])


def _explain(failures: dict[str, Exception]) -> Exception:
    """The error of a survey without a response. It is a Timeout if a repetition may succeed."""
    for failure in failures.values():
        if not isinstance(failure, Failure):
            return failure
        if not failure.transient:
            return failure.to_error()
    return errors.Timeout("; ".join(f"{address}: {one}" for address, one in failures.items()))
