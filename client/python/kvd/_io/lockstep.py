"""Runs many calls of the blocking client on one thread, in rounds that share messages."""
import threading
import time
import types
from collections.abc import Coroutine, Generator, Iterable
from typing import Any, NamedTuple

import grpc

from kvd._core.connection.failure import UNAVAILABLE, Failure
from kvd._core.io import Target
from kvd._core.protocol import Message, v1
from kvd._io.channels import Channels
from kvd._io.system import MESSAGE_BYTES_MAX, MESSAGE_ITEMS_MAX, WINDOW_REQUESTS, window_cost


class Exchange(NamedTuple):
    target: Target
    item: Message
    timeout: float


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
    def __init__(self, channels: Channels) -> None:
        self._channels = channels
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
            for message, call in [(one, self._send(one)) for one in _pack(exchanges)]:
                self._receive(message, call)

    def _send(self, message: dict[int, Exchange]) -> Any:
        (address, metadata), _, _ = next(iter(message.values()))
        request = v1.PipelineRequest(items=[one.item for one in message.values()])
        return self._channels.to(address).method("unary_stream", "Kv/Pipeline")(
            request.SerializeToString(), metadata=metadata,
            timeout=max(one.timeout for one in message.values()))

    def _receive(self, message: dict[int, Exchange], call: Any) -> None:
        address = next(iter(message.values())).target[0]
        failure = Failure(UNAVAILABLE, "the store has ended the call", lost=True)
        try:
            for response in call:
                for item in response.items:
                    del message[item.id]
                    self._resume(item.id, item)
        except grpc.RpcError as error:
            failure = self._channels.to_failure(address, error)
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
