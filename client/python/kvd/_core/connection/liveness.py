"""Tells a frozen store from one that has nothing to send, or whose link is slow."""
import math

from kvd import errors
from kvd._core.connection.failure import DEADLINE_EXCEEDED, Failure
from kvd._core.io import IO, Target
from kvd._core.protocol import RequestItem, v1

ATTEMPT_SECONDS = 2.0
CHECK_SECONDS = 1.0
"""The interval at which a silent stream calls `is_frozen`."""
PROBE_SECONDS = 0.9
PROBE_PAUSE_SECONDS = 0.5
POLL_SECONDS = 0.25
"""The interval at which a possible transfer checks the results of the probes."""
TRANSFER_PROBE_SECONDS = 4.0
TRANSFER_BYTES_MIN = 128 << 10
LOCAL_SECONDS = 0.002
"""A shorter call indicates a local network, where transfers are short too."""


class Liveness:
    """The calls of a client share its probes, which run in the background."""

    def __init__(self, io: IO) -> None:
        self.io = io
        self._probed_at: dict[str, float] = {}
        self._unanswered_at: dict[str, float] = {}
        self._probed_beside_at: dict[str, float] = {}
        self._responded_at: dict[str, float] = {}
        self.progress: dict[str, tuple[float, float]] = {}
        """By address: the start of an attempt that has recently made progress, and when it did."""

    def is_frozen(self, target: Target, silent_since: float) -> bool:
        """Whether the store has not responded to a probe that was sent during the silence."""
        address, now = target[0], self.io.now()
        if self._unanswered_at.get(address, -math.inf) >= silent_since:
            return True
        if now >= self._probed_at.get(address, -math.inf) + PROBE_PAUSE_SECONDS:
            self._probed_at[address] = now
            self.io.spawn(self._probe(target, now))
        return False

    async def _probe(self, target: Target, began: float) -> None:
        try:
            await self.io.exchange(target, RequestItem(locate={"limit": 1}),
                                   AttemptTimer(self, target, PROBE_SECONDS))
        except Failure as failure:
            if failure.code == DEADLINE_EXCEEDED:
                self._unanswered_at[target[0]] = began
        except errors.Error:  # the stream reports that the client is closed
            pass

    def responded_at(self, target: Target) -> float:
        """Probes the store on a second connection, because the probe would otherwise queue behind
        a transfer. Returns the time of the last response."""
        address, now = target[0], self.io.now()
        if now >= self._probed_beside_at.get(address, -math.inf) + PROBE_PAUSE_SECONDS:
            self._probed_beside_at[address] = now
            self.io.spawn(self._probe_beside(target))
        return self._responded_at.get(address, -math.inf)

    async def _probe_beside(self, target: Target) -> None:
        try:
            await self.io.call(target, "Kv/Locate", v1.LocateRequest(limit=1),
                               TRANSFER_PROBE_SECONDS, spare=True)
        except Failure as failure:
            if failure.lost:
                return
        except errors.Error:
            return
        self._responded_at[target[0]] = self.io.now()


class AttemptTimer:
    """An attempt fails after `seconds` without progress, or at the caller's deadline.

    gRPC reports no progress within a message. During the transfer of a large one, each response to
    a probe therefore counts as progress. So does the progress of an earlier attempt at the same
    store, behind which this one may be queued."""

    __slots__ = ("_liveness", "_target", "_began", "seconds", "restarted_at", "deadline",
                 "transferring")

    def __init__(self, liveness: Liveness, target: Target, seconds: float,
                 deadline: float = -math.inf) -> None:
        self._liveness, self._target, self.seconds = liveness, target, seconds
        self._began = self.restarted_at = liveness.io.now()
        self.deadline = max(deadline, self._began + seconds)
        self.transferring = False

    def expect(self, size: int) -> None:
        """Notes the size of the request."""
        self.transferring = size >= TRANSFER_BYTES_MIN

    def note_response(self, announces: bool) -> None:
        """`announces`: a large message follows."""
        self.transferring = announces
        self._note_progress(self._liveness.io.now())

    def _note_progress(self, at: float) -> None:
        self.restarted_at, progress = at, self._liveness.progress
        began, earlier_at = progress.get(self._target[0], (math.inf, 0))
        if self._began <= began or at > earlier_at + CHECK_SECONDS:
            progress[self._target[0]] = self._began, at

    def remaining(self) -> float:
        """The seconds until the attempt fails. Call it every POLL_SECONDS."""
        now = self._liveness.io.now()
        if self.transferring and now >= self._began + POLL_SECONDS:
            if (responded_at := self._liveness.responded_at(self._target)) > self.restarted_at:
                self._note_progress(responded_at)
        began, at = self._liveness.progress.get(self._target[0], (math.inf, 0))
        if began < self._began:
            self.restarted_at = max(self.restarted_at, at)
        return min(self.restarted_at + self.seconds, self.deadline) - now
