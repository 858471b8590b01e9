"""A call with one response, on its own stream, so that its timeout can change while it runs."""
from collections.abc import Callable

from kvd._core.connection.failure import UNAVAILABLE, Failure, silence
from kvd._core.connection.liveness import (
    ATTEMPT_SECONDS, CHECK_SECONDS, POLL_SECONDS, AttemptTimer)
from kvd._core.io import IO, Target
from kvd._core.protocol import Message


async def long_call(io: IO, target: Target, method: str, request: Message, timer: AttemptTimer,
                    abandons: Callable[[float], bool] = lambda _: False) -> Message:
    """`abandons` takes the start of the silence, and can end the call before its timeout."""
    began, announces = io.now(), method == "Kv/Pipeline"
    timer.expect(request.ByteSize())
    stream, receiving = io.stream(target, method, request, timer.deadline - began), False
    try:
        while (remaining := timer.remaining()) > 0:
            interval = CHECK_SECONDS if announces and not receiving else POLL_SECONDS
            try:
                response = await stream.read(min(remaining, interval))
            except TimeoutError:
                if receiving:
                    continue
                if not stream.started or announces:
                    if abandons(began):
                        break
                    continue
            else:
                if response is None:
                    raise Failure(UNAVAILABLE, "the store has ended the call", lost=True)
                if not announces or response.items:
                    return response
            # The response is arriving, so the store needs no more time for the request.
            timer.seconds, receiving = ATTEMPT_SECONDS, True
            timer.note_response(announces=True)
        raise silence()
    except BaseException:
        stream.cancel()
        raise
    finally:
        stream.close()
