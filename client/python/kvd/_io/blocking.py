"""I/O that blocks the calling thread, so that the core's coroutines never suspend."""
import queue
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

import grpc

from kvd._core.connection.failure import UNAVAILABLE, Failure
from kvd._core.connection.liveness import AttemptTimer
from kvd._core.io import Settings, T, Target
from kvd._core.protocol import Message, v1
from kvd._io import lockstep
from kvd._io.channels import Channels
from kvd._io.system import System
from kvd._io.unary import to_pipeline_response
from kvd._io.watchdog import Watchdog
from kvd.errors import ClientClosed


def run(awaitable: Awaitable[T]) -> T:
    try:
        awaitable.__await__().send(None)
    except StopIteration as stop:
        result: T = stop.value
        return result
    raise AssertionError("a coroutine of the blocking client has suspended")


class BlockingStream:
    """gRPC's iterator has no timeout, so a thread reads one message ahead."""

    def __init__(self, channels: Channels, address: str, call: Any) -> None:
        self._channels, self._address, self._call = channels, address, call
        self._received: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self._consumed: queue.SimpleQueue[bool] = queue.SimpleQueue()
        self.started = False
        threading.Thread(target=self._receive, name="kvd-stream", daemon=True).start()

    def _receive(self) -> None:
        try:
            self._call.initial_metadata()
            self.started = True
            for message in self._call:
                self._received.put(message)
                if not self._consumed.get():
                    self._call.cancel()
                    break
        except grpc.RpcError as error:
            self._received.put(self._channels.to_failure(self._address, error))
        except Exception as error:
            self._received.put(Failure(UNAVAILABLE, str(error), lost=True))
        self._received.put(None)

    async def read(self, timeout: float) -> Message | None:
        try:
            message = self._received.get(timeout=timeout)
        except queue.Empty:
            raise TimeoutError from None
        if isinstance(message, Failure):
            raise message
        self._consumed.put(True)
        return message

    def close(self) -> None:
        # A finalizer calls this, so it takes no lock: the thread cancels at the next message.
        self._consumed.put(False)
        self._received.put(None)

    def cancel(self) -> None:
        self._call.cancel()
        self.close()


class BlockingIO(System):
    def __init__(self, settings: Settings) -> None:
        self.channels = Channels(settings, grpc)
        self.watchdog = Watchdog(self.channels)

    async def sleep(self, seconds: float) -> None:
        if lockstep.state.active:
            await lockstep.suspend(self.now() + seconds)
        else:
            time.sleep(seconds)

    async def exchange(self, target: Target, item: Message, timer: AttemptTimer) -> Message:
        if lockstep.state.active:
            return await lockstep.suspend(lockstep.Exchange(target, item, timer))
        address, metadata = target
        channel, began = self.channels.to(address, item.ByteSize(), inline=True), self.now()
        try:
            if unary := channel.unary.encode(item):
                response = channel.method("unary_unary", unary[0])(
                    unary[1], timeout=timer.seconds, metadata=metadata)
                timer.note_response(announces=False)
                items = to_pipeline_response(item, response).items
            else:
                request = v1.PipelineRequest(items=[item], announce=True).SerializeToString()
                timer.expect(len(request))
                call = channel.method("unary_stream", "Kv/Pipeline")(
                    request, timeout=timer.deadline - began, metadata=metadata)
                items = list(self.watchdog.receive(address, call, timer))
        except grpc.RpcError as error:
            raise self.channels.to_failure(address, error) from None
        except ValueError as error:  # another thread has closed the channel
            raise Failure(UNAVAILABLE, str(error), lost=True) from None
        finally:
            channel.unary.note_duration(self.now() - began)
        if not items:
            raise Failure(UNAVAILABLE, "the store has ended the call", lost=True)
        return items[0]

    async def call(self, target: Target, method: str, request: Message, timeout: float,
                   spare: bool = False) -> Message:
        address, metadata = target
        invoke = self.channels.to(address, spare=spare, inline=True).method("unary_unary", method)
        try:
            return invoke(request.SerializeToString(), timeout=timeout, metadata=metadata)
        except grpc.RpcError as error:
            raise self.channels.to_failure(address, error) from None
        except ValueError as error:  # another thread has closed the channel
            raise Failure(UNAVAILABLE, str(error), lost=True) from None

    def stream(self, target: Target, method: str, request: Message,
               timeout: float | None = None) -> BlockingStream:
        address, metadata = target
        channel = self.channels.to(address, request.ByteSize())
        try:
            call = channel.method("unary_stream", method)(request.SerializeToString(),
                                                          timeout=timeout, metadata=metadata)
        except ValueError:
            raise ClientClosed("the client is closed") from None
        stream = BlockingStream(self.channels, address, call)
        channel.streams.add(stream)
        return stream

    async def admit(self, size: int) -> None:
        """Outside of a pipeline, the number of threads bounds the requests in flight."""
        if lockstep.state.active:
            await lockstep.suspend(lockstep.Admission(size))

    def release(self, size: int) -> None:
        """A pipeline releases a request when its coroutine ends."""

    def spawn(self, task: Coroutine[Any, Any, None]) -> None:
        threading.Thread(target=run, args=[task], name="kvd-background", daemon=True).start()

    def on_new_loop(self, method: Callable[[], None]) -> None:
        """Threads do not depend on an event loop."""

    async def close(self) -> None:
        for channel in self.channels.close():
            channel.close()

    def after_fork(self) -> None:
        self.channels.after_fork()
        self.watchdog.after_fork()
