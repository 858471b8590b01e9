"""I/O on an asyncio event loop."""
import asyncio
import contextlib
import functools
import math
import time
import weakref
from collections.abc import Callable, Coroutine
from typing import Any

import grpc

from kvd._core.connection.failure import UNAVAILABLE, Failure, silence
from kvd._core.connection.liveness import POLL_SECONDS, TRANSFER_BYTES_MIN, AttemptTimer
from kvd._core.io import Settings, Target
from kvd._core.protocol import Message, v1
from kvd._io.channels import Channel, Channels
from kvd._io.system import MESSAGE_BYTES_MAX, MESSAGE_ITEMS_MAX, System
from kvd._io.unary import to_pipeline_response
from kvd._io.window import Window
from kvd.errors import ClientClosed


@functools.cache
def _retain_poller() -> None:
    """grpc.aio joins its poller thread when its last object is freed, which deadlocks if hundreds
    of completions are unread. This reference keeps the thread until the process exits."""
    grpc.aio.init_grpc_aio()


class AsyncStream:
    def __init__(self, channels: Channels, address: str, call: Any) -> None:
        self._channels, self._address, self._call = channels, address, call
        self._reading: asyncio.Task[Any] | None = None
        self._loop = asyncio.get_running_loop()
        self.started = False

    async def _receive(self) -> Any:
        try:
            if not self.started:
                await self._call.initial_metadata()
                self.started = True
            return await self._call.read()
        except grpc.RpcError as error:
            return self._channels.to_failure(self._address, error)
        except asyncio.CancelledError:
            return Failure(UNAVAILABLE, "the stream was closed", lost=True)

    async def read(self, timeout: float) -> Message | None:
        # Cancelling a read would cancel the call, so the read is a task that outlives a timeout.
        self._reading = self._reading or asyncio.create_task(self._receive())
        if not (await asyncio.wait([self._reading], timeout=timeout))[0]:
            raise TimeoutError
        message, self._reading = self._reading.result(), None
        if isinstance(message, Failure):
            raise message
        return None if message is grpc.aio.EOF else message

    def close(self) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._call.cancel)

    cancel = close


class Outgoing:
    """The requests of one message. They share the timer of the first one, but each has its own
    deadline."""

    def __init__(self, channel: Channel, timer: AttemptTimer) -> None:
        self.channel, self.request, self.size = channel, v1.PipelineRequest(announce=True), 0
        self.timer = timer
        self.responses: list[asyncio.Future[Message]] = []
        self.deadlines: list[float] = []
        self._poll: asyncio.TimerHandle | None = None

    def resolve(self, response: Message) -> None:
        self.timer.note_response(announces=not response.items)
        for item in response.items:
            if not (future := self.responses[item.id]).done():
                future.set_result(item)

    def watch(self, call: Any) -> None:
        """Fails the requests that have timed out, and cancels the call once none remains."""
        pause, now, waiting = min(self.timer.remaining(), POLL_SECONDS), time.monotonic(), False
        expired = pause <= 0
        for future, deadline in zip(self.responses, self.deadlines):
            if future.done():
                continue
            if expired or deadline <= now:
                future.set_result(silence())
            else:
                pause, waiting = min(pause, deadline - now), True
        if waiting:
            self._poll = asyncio.get_running_loop().call_later(pause, self.watch, call)
        else:
            call.cancel()

    def finish(self, failure: Failure | None) -> None:
        if self._poll:
            self._poll.cancel()
        for future in self.responses:
            if not future.done():
                future.set_result(
                    failure or Failure(UNAVAILABLE, "the call has ended early", lost=True))


class AsyncIO(System, Window):
    def __init__(self, settings: Settings) -> None:
        super().__init__()
        self._settings, self._channels = settings, Channels(settings, grpc.aio)
        self._loop: asyncio.AbstractEventLoop | None = None
        self._outgoing: dict[tuple[Target, float], Outgoing] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._streams: weakref.WeakSet[AsyncStream] = weakref.WeakSet()
        self._on_new_loop: weakref.WeakMethod[Callable[[], None]] | None = None
        self._closed = False

    def _bind(self) -> asyncio.AbstractEventLoop:
        """Channels belong to one loop. A client may move on once that loop is closed."""
        loop = asyncio.get_running_loop()
        if self._closed:
            raise ClientClosed("the client is closed")
        if loop is not self._loop and self._loop:
            if not self._loop.is_closed():
                raise RuntimeError("the client belongs to another event loop")
            self._channels, self._outgoing = Channels(self._settings, grpc.aio), {}
            self._loop, self._tasks = loop, set()
            if self._on_new_loop and (method := self._on_new_loop()):
                method()
        self._loop = loop
        _retain_poller()
        return loop

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def exchange(self, target: Target, item: Message, timer: AttemptTimer) -> Message:
        # The requests of one iteration of the loop share a message, if their timeouts are similar.
        response, key = self._bind().create_future(), (target, math.ceil(timer.seconds * 50) / 50)
        message = self._outgoing.get(key)
        if message is None:
            message = self._outgoing[key] = Outgoing(self._channels.to(target[0]), timer)
            self.spawn(self._send(key, message))
        message.size += item.ByteSize()
        if message.size >= TRANSFER_BYTES_MIN:
            message.channel = self._channels.to(target[0], message.size)
        item.id = len(message.responses)
        message.request.items.append(item)
        message.responses.append(response)
        message.deadlines.append(timer.deadline)
        if message.size >= MESSAGE_BYTES_MAX or len(message.responses) == MESSAGE_ITEMS_MAX:
            del self._outgoing[key]
        result = await response
        if isinstance(result, Failure):
            raise result.with_traceback(None)
        return result

    async def _send(self, key: tuple[Target, float], message: Outgoing) -> None:
        if self._outgoing.get(key) is message:
            del self._outgoing[key]
        (address, metadata), timeout = key
        channel, timer, first = message.channel, message.timer, message.request.items[0]
        began, failure = self.now(), None
        try:
            if len(message.responses) == 1 and (unary := channel.unary.encode(first)):
                response = await channel.method("unary_unary", unary[0])(
                    unary[1], timeout=timeout, metadata=metadata)
                return message.resolve(to_pipeline_response(first, response))
            timer.expect(message.size)
            timer.deadline, timer.restarted_at = max(message.deadlines), began
            call = channel.method("unary_stream", "Kv/Pipeline")(
                message.request.SerializeToString(), timeout=timer.deadline - began,
                metadata=metadata)
            message.watch(call)
            async for response in call:
                message.resolve(response)
        except grpc.RpcError as error:
            failure = self._channels.to_failure(address, error)
        finally:
            channel.unary.note_duration(self.now() - began)
            message.finish(failure)

    async def call(self, target: Target, method: str, request: Message, timeout: float,
                   spare: bool = False) -> Message:
        self._bind()
        address, metadata = target
        invoke = self._channels.to(address, spare=spare).method("unary_unary", method)
        try:
            return await invoke(request.SerializeToString(), timeout=timeout, metadata=metadata)
        except grpc.RpcError as error:
            raise self._channels.to_failure(address, error) from None

    def stream(self, target: Target, method: str, request: Message,
               timeout: float | None = None) -> AsyncStream:
        self._bind()
        address, metadata = target
        channel = self._channels.to(address, request.ByteSize())
        stream = AsyncStream(self._channels, address, channel.method("unary_stream", method)(
            request.SerializeToString(), timeout=timeout, metadata=metadata))
        channel.streams.add(stream)
        self._streams.add(stream)
        return stream

    def spawn(self, task: Coroutine[Any, Any, None]) -> None:
        running = asyncio.create_task(task)
        self._tasks.add(running)
        running.add_done_callback(self._tasks.discard)

    def on_new_loop(self, method: Callable[[], None]) -> None:
        self._on_new_loop = weakref.WeakMethod(method)

    async def close(self) -> None:
        self._closed = True
        # A task that is cancelled before its start would leave its requests unanswered.
        await asyncio.sleep(0)
        for stream in self._streams:
            stream.close()
        tasks = [task for task in self._tasks if not task.get_loop().is_closed()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        await asyncio.sleep(0)  # runs the cancellations of the streams
        for channel in self._channels.close():
            # An expired call completes after the cancelled ones. gRPC logs an error for each
            # completion that arrives after the end of its loop.
            if self._loop is asyncio.get_running_loop():
                with contextlib.suppress(grpc.RpcError, grpc.aio.UsageError):
                    await channel.unary_unary("/kvd.v1.Kv/Pipeline")(b"", timeout=0)
            await channel.close()

    def after_fork(self) -> None:
        self._channels.after_fork()
        self._loop, self._outgoing = None, {}
