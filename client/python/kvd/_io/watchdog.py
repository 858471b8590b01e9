"""Ends the blocking client's calls of Kv.Pipeline when their timers expire.

gRPC cannot extend a deadline, so a call has the caller's deadline, and a thread cancels it."""
import threading
import time
from collections.abc import Iterator
from typing import Any

import grpc

from kvd._core.connection.failure import Failure, silence
from kvd._core.connection.liveness import POLL_SECONDS, AttemptTimer
from kvd._core.protocol import Message
from kvd._io.channels import Channels

IDLE_POLLS_MAX = 8


class Watchdog:
    def __init__(self, channels: Channels) -> None:
        self.channels = channels
        self.after_fork()

    def after_fork(self) -> None:
        self._calls: dict[AttemptTimer, Any] = {}
        self._mutex, self._running = threading.Lock(), False

    def receive(self, address: str, call: Any, timer: AttemptTimer) -> Iterator[Message]:
        """Yields the items of the call's responses. Raises Failure."""
        with self._mutex:
            if not self._running:
                threading.Thread(target=self._run, name="kvd-watchdog", daemon=True).start()
            self._calls[timer], self._running = call, True
        try:
            for response in call:
                timer.note_response(announces=not response.items)
                yield from response.items
        except grpc.RpcError as error:
            failure: Failure = self.channels.to_failure(address, error)
            raise (failure if timer in self._calls else silence()) from None
        finally:
            self._calls.pop(timer, None)

    def _run(self) -> None:
        pause, idle_polls = POLL_SECONDS, 0
        while True:
            time.sleep(pause)
            with self._mutex:
                calls = self._calls.copy()
                idle_polls = 0 if calls else idle_polls + 1
                if idle_polls == IDLE_POLLS_MAX:
                    self._running = False
                    return
            pause = POLL_SECONDS
            for timer, call in calls.items():
                if (remaining := timer.remaining()) > 0:
                    pause = min(pause, remaining)
                elif self._calls.pop(timer, None) is not None:
                    call.cancel()
