"""The clocks and the randomness of the machine, and the limits that both transports share."""
import secrets
import time

MESSAGE_ITEMS_MAX = 256
MESSAGE_BYTES_MAX = 1 << 20
WINDOW_REQUESTS = 2048
BYTES_PER_REQUEST = 8 << 10


def window_cost(size: int) -> int:
    return 1 + size // BYTES_PER_REQUEST


class System:
    def now(self) -> float:
        return time.monotonic()

    def wall_time(self) -> float:
        return time.time()

    def random(self) -> int:
        return secrets.randbits(64)
