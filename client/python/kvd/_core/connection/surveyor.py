"""Asks the configured addresses for their clusters and roles."""
import math
from collections.abc import Callable

from kvd._core.connection.cluster_choice import PRIMARY, Survey
from kvd._core.connection.failure import UNAUTHENTICATED, Failure, silence
from kvd._core.connection.liveness import ATTEMPT_SECONDS, AttemptTimer, Liveness
from kvd._core.connection.login import Login
from kvd._core.io import IO, Settings
from kvd._core.protocol import Message, RequestItem, v1

SECOND_ADDRESS_SECONDS = 0.15
AFTER_PRIMARY_SECONDS = 0.5


async def wait_until(io: IO, condition: Callable[[], bool], until: float) -> None:
    """Polls, because `IO` has no events. The delay is a small share of the wait."""
    began = io.now()
    while not condition() and (now := io.now()) < until:
        await io.sleep(min(0.0003 + (now - began) / 20, 0.02, until - now))


class Surveyor:
    def __init__(self, liveness: Liveness, settings: Settings) -> None:
        self._io, self._liveness, self._settings = liveness.io, liveness, settings
        self._known: dict[int, Message] = {}
        self.logins = {address: Login(self._io, settings) for address in settings.addresses}
        """A token is valid in one cluster only."""

    async def run(self, first: str = "") -> tuple[Survey, dict[str, Exception]]:
        """Also returns the failures by address. With a `first` address, it ends as soon as the
        responses are conclusive, and requests the map of the shards too."""
        io, addresses, began = self._io, list(self.logins), self._io.now()
        outcomes: dict[str, Message] = {}
        asked: list[str] = []
        end, seen = began + ATTEMPT_SECONDS, 0
        while True:
            hedges = not first or seen or io.now() >= began + SECOND_ADDRESS_SECONDS
            for address in addresses if hedges else [first]:
                if address not in asked:
                    asked.append(address)
                    io.spawn(self._ask(address, 1000 if first else 1, outcomes))
            await wait_until(io, lambda: len(outcomes) > seen,
                             min(end, math.inf if hedges else began + SECOND_ADDRESS_SECONDS))
            arrived = outcomes.copy()
            seen, responses = len(arrived), {address: one for address, one in arrived.items()
                                             if not isinstance(one, Exception)}
            survey = Survey(addresses, responses, self._known)
            if any(role.kind == PRIMARY for role in survey.roles.values()):
                end = min(end, io.now() + AFTER_PRIMARY_SECONDS)
            if (seen == len(addresses) or io.now() >= end
                    or first and survey.is_conclusive(self._settings.cluster_id)):
                self._known = survey.known
                return survey, {address: arrived.get(address, silence()) for address in asked
                                if address not in responses}

    async def _ask(self, address: str, shards: int, outcomes: dict[str, Message]) -> None:
        try:
            try:
                outcomes[address] = await self._locate(address, shards)
            except Failure as failure:
                if not self.logins[address].discard_token(failure):
                    raise
                outcomes[address] = await self._locate(address, shards)
        except Exception as error:
            outcomes[address] = error

    async def _locate(self, address: str, shards: int) -> Message:
        target = await self.logins[address].target(address, ATTEMPT_SECONDS)
        result = await self._io.exchange(
            target, RequestItem(locate={"limit": shards, "stores": True}),
            AttemptTimer(self._liveness, target, ATTEMPT_SECONDS))
        if not result.HasField("error"):
            return result.locate
        if (failure := Failure.of(result.error)).transient or failure.code == UNAUTHENTICATED:
            raise failure
        # A store that refuses only this request counts as one without a role.
        return v1.LocateResponse()
