"""The core's only access to the network, the clock and randomness."""
from __future__ import annotations

from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Protocol, TypeVar

from kvd._core.protocol import Message

if TYPE_CHECKING:
    from kvd._core.connection.liveness import AttemptTimer

T = TypeVar("T")
Metadata = tuple[tuple[str, str], ...]
Target = tuple[str, Metadata]
"""The address of a store, and the metadata of calls to it."""


@dataclass(frozen=True)
class Settings:
    addresses: list[str]
    timeout: float = 10.0
    cluster_id: int = 0
    tls_dir: str = ""
    user: str = ""
    password: bytes = field(default=b"", repr=False)
    reread_password: Callable[[], bytes] | None = None
    """The current password of the file that `password` came from; empty if it is unreadable."""


class Stream(Protocol):
    started: bool
    """The initial metadata has arrived. Except in Kv.Pipeline, the first message follows it."""

    async def read(self, timeout: float) -> Message | None:
        """None at the end. After a TimeoutError, the stream can be read again."""

    def close(self) -> None:
        """Ends the call, at the latest with its next message. A finalizer may call this."""

    def cancel(self) -> None:
        """Ends the call at once."""


class IO(Protocol):
    """Calls that fail raise `connection.failure.Failure`."""

    def now(self) -> float: ...

    def wall_time(self) -> float: ...

    def random(self) -> int:
        """64 bits."""

    async def sleep(self, seconds: float) -> None: ...

    async def exchange(self, target: Target, item: Message, timer: AttemptTimer) -> Message:
        """Sends an item of Kv.Pipeline, in one message with concurrent ones."""

    async def call(self, target: Target, method: str, request: Message, timeout: float,
                   spare: bool = False) -> Message:
        """`spare`: uses a second connection, which carries no other calls."""

    def stream(self, target: Target, method: str, request: Message,
               timeout: float | None = None) -> Stream: ...

    async def admit(self, size: int) -> None:
        """Waits until a request of `size` bytes may be in flight."""

    def release(self, size: int) -> None: ...

    def spawn(self, task: Coroutine[Any, Any, None]) -> None:
        """Runs the task in the background."""

    def on_new_loop(self, method: Callable[[], None]) -> None:
        """Calls the method whenever the background tasks have ended with their event loop, and the
        client is used in another one. Does not keep the method's object alive."""

    async def close(self) -> None: ...

    def after_fork(self) -> None: ...


def slices(items: Sequence[T], size: int) -> list[Sequence[T]]:
    return [items[start:start + size] for start in range(0, len(items), size)]
