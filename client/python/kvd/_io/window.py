"""Bounds the requests that an asyncio client has in flight. The others wait in order."""
import asyncio
from collections import deque

from kvd._io.system import WINDOW_REQUESTS, window_cost


class Window:
    def __init__(self) -> None:
        self._used = 0
        self._waiting: deque[tuple[asyncio.Future[None], int]] = deque()

    async def admit(self, size: int) -> None:
        if self._used < WINDOW_REQUESTS:
            self._used += window_cost(size)
            return
        turn: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waiting.append((turn, size))
        try:
            await turn
        except asyncio.CancelledError:
            if not turn.cancelled():
                self.release(size)
            raise

    def release(self, size: int) -> None:
        self._used -= window_cost(size)
        while self._waiting and self._used < WINDOW_REQUESTS:
            turn, size = self._waiting.popleft()
            if not turn.cancelled():
                self._used += window_cost(size)
                turn.set_result(None)
