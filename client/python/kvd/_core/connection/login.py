"""Exchanges a password for a token, and renews the token."""
import math

from kvd._core.connection.failure import UNAUTHENTICATED, Failure
from kvd._core.io import IO, Metadata, Settings, Target
from kvd._core.protocol import Message, v1


class Login:
    def __init__(self, io: IO, settings: Settings) -> None:
        self._io, self._settings = io, settings
        self._metadata: Metadata = ()
        self._renew_at = -math.inf if settings.user else math.inf
        self._busy_until = self._refused_until = -math.inf
        self._refusal = ""
        self._password = settings.password

    async def target(self, address: str, timeout: float) -> Target:
        # A login is expensive for the store, so concurrent calls share one.
        give_up = self._io.now() + timeout
        while (now := self._io.now()) >= self._renew_at:
            if now < self._refused_until:
                raise Failure(UNAUTHENTICATED, self._refusal, sent=False)
            if now < min(self._busy_until, give_up):
                await self._io.sleep(0.01)
                continue
            self._busy_until = now + timeout
            try:
                await self._log_in(address, timeout)
            finally:
                self._busy_until = -math.inf
        return address, self._metadata

    async def _log_in(self, address: str, timeout: float) -> None:
        try:
            response = await self._request_token(address, timeout)
        except Failure as failure:
            failure.sent = False
            if failure.code == UNAUTHENTICATED:
                self._refusal, self._refused_until = str(failure), self._io.now() + 1
            raise
        self._metadata = (("authorization", f"Bearer {response.token}"),)
        self._renew_at = self._io.now() + 1 + response.seconds / 2

    async def _request_token(self, address: str, timeout: float) -> Message:
        async def attempt(password: bytes) -> Message:
            request = v1.LoginRequest(user=self._settings.user, password=password)
            response = await self._io.call((address, ()), "Access/Login", request, timeout)
            self._password = password
            return response

        reread = self._settings.reread_password
        if reread and (changed := reread()) not in (b"", self._password):
            try:
                return await attempt(changed)
            except Failure as failure:
                # The file may change before the cluster's password does.
                if failure.code != UNAUTHENTICATED:
                    raise
        return await attempt(self._password)

    def discard_token(self, failure: Failure) -> bool:
        """Returns whether a new login may cure the failure."""
        if failure.code != UNAUTHENTICATED or not failure.sent or not self._settings.user:
            return False
        self._renew_at = -math.inf
        return True
