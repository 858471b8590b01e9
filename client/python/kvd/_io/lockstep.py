"""Runs many calls of the blocking client on one thread, in rounds that share messages."""
import threading
import time
import types
from collections.abc import Coroutine, Generator, Iterable
from typing import Any, NamedTuple

from kvd._core.connection.failure import UNAVAILABLE, Failure
from kvd._core.connection.liveness import AttemptTimer
from kvd._core.io import Target
from kvd._core.protocol import Message, v1
from kvd._io.system import MESSAGE_BYTES_MAX, MESSAGE_ITEMS_MAX, WINDOW_REQUESTS, window_cost
from kvd._io.watchdog import Watchdog


class Exchange(NamedTuple):
    target: Target
    item: Message
    timer: AttemptTimer


class Admission(NamedTuple):
    size: int


class _State(threading.local):
    active = False


state = _State()


@types.coroutine
def suspend(effect: Exchange | Admission | float) -> Generator[Any, Any, Any]:
    """A float is the time at which to resume."""
    return (yield effect)


class Lockstep:
    def __init__(self, watchdog: Watchdog) -> None:
        self._watchdog, self._responded_at = watchdog, 0.0
        self._calls: dict[int, Coroutine[Any, Any, Any]] = {}
        self._effects: dict[int, Any] = {}

    def run(self, calls: Iterable[Coroutine[Any, Any, None]]) -> None:
        cost = 0
        state.active = True
        try:
            for index, call in enumerate(calls):
                self._calls[index] = call
                self._resume(index, None)
                if isinstance(effect := self._effects.get(index), Admission):
                    cost += window_cost(effect.size)
                if cost >= WINDOW_REQUESTS:
                    self._drain()
                    cost = 0
            self._drain()
        finally:
            state.active = False

    def _resume(self, index: int, value: object) -> None:
        call = self._calls[index]
        try:
            self._effects[index] = (call.throw(value.with_traceback(None))
                                    if isinstance(value, Exception) else call.send(value))
        except StopIteration:
            del self._calls[index]

    def _drain(self) -> None:
        while self._effects:
            effects, self._effects = self._effects, {}
            if all(isinstance(effect, float) for effect in effects.values()):
                time.sleep(max(0, min(effects.values()) - time.monotonic()))
            exchanges = {}
            for index, effect in effects.items():
                if isinstance(effect, Exchange):
                    exchanges[index] = effect
                elif isinstance(effect, float) and effect > time.monotonic():
                    self._effects[index] = effect
                else:
                    self._resume(index, None)
            for message, (call, timer) in [(one, self._send(one)) for one in _pack(exchanges)]:
                self._receive(message, call, timer)

    def _send(self, message: dict[int, Exchange]) -> tuple[Any, AttemptTimer]:
        (address, metadata), _, _ = next(iter(message.values()))
        items, timers = zip(*(one[1:] for one in message.values()))
        request = v1.PipelineRequest(items=items, announce=True).SerializeToString()
        timer = max(timers, key=lambda one: (one.seconds, one.deadline))
        timer.expect(len(request))
        timer.restarted_at = time.monotonic()
        channel = self._watchdog.channels.to(address, len(request))
        invoke = channel.method("unary_stream", "Kv/Pipeline")
        return invoke(request, metadata=metadata, timeout=timer.deadline - time.monotonic()), timer

    def _receive(self, message: dict[int, Exchange], call: Any, timer: AttemptTimer) -> None:
        address = next(iter(message.values())).target[0]
        failure = Failure(UNAVAILABLE, "the store has ended the call", lost=True)
        # The timer was not polled while the earlier messages of the round were read.
        timer.restarted_at = max(timer.restarted_at, self._responded_at)
        try:
            for item in self._watchdog.receive(address, call, timer):
                del message[item.id]
                self._resume(item.id, item)
            self._responded_at = time.monotonic()
        except Failure as caught:
            failure = caught
        for index in message:
            self._resume(index, failure)


def _pack(exchanges: dict[int, Exchange]) -> list[dict[int, Exchange]]:
    messages: list[dict[int, Exchange]] = []
    filling: dict[Target, tuple[dict[int, Exchange], int]] = {}
    for index, exchange in exchanges.items():
        exchange.item.id = index
        message, size = filling.get(exchange.target, ({}, MESSAGE_BYTES_MAX))
        if size >= MESSAGE_BYTES_MAX or len(message) == MESSAGE_ITEMS_MAX:
            message, size = {}, 0
            messages.append(message)
        message[index] = exchange
        filling[exchange.target] = message, size + exchange.item.ByteSize()
    return messages
