"""Many independent calls in few messages."""
from __future__ import annotations

import functools
from collections.abc import Callable, Coroutine, Iterator
from typing import Any, Concatenate

from kvd import aio, errors
from kvd._blocking.facade import P
from kvd._core.arguments import Data, to_key
from kvd._io.lockstep import Lockstep
from kvd._io.watchdog import Watchdog

Call = Callable[[], Coroutine[Any, Any, Any]]


def _queued(method: Callable[Concatenate[Any, Data, P], Coroutine[Any, Any, Any]],
            ) -> Callable[Concatenate[Any, Data, P], None]:
    @functools.wraps(method)
    def call(self: Pipeline, key: Data, /, *args: P.args, **kwargs: P.kwargs) -> None:
        name = to_key(key)
        # The caller may reuse a buffer before the pipeline runs.
        copies = [bytes(one) if isinstance(one, (bytearray, memoryview)) else one for one in args]
        self._calls.append((name, functools.partial(method, self._client, name, *copies, **kwargs)))
    return call


class Pipeline:
    """Queues calls until `execute` or the end of its `with` block. It is not atomic. Calls on the
    same key run in order, and all others concurrently."""

    def __init__(self, client: aio.Client, watchdog: Watchdog) -> None:
        self._client, self._watchdog = client, watchdog
        self._calls: list[tuple[bytes, Call]] = []
        self.results: list[Any] = []
        """The result or the exception of each call of the last `execute`."""

    get = _queued(aio.Client.get)
    get_entry = _queued(aio.Client.get_entry)
    put = _queued(aio.Client.put)
    append = _queued(aio.Client.append)
    increment = _queued(aio.Client.increment)
    put_ordered = _queued(aio.Client.put_ordered)
    ttl = _queued(aio.Client.ttl)
    set_ttl = _queued(aio.Client.set_ttl)
    extend_ttl = _queued(aio.Client.extend_ttl)
    remove_ttl = _queued(aio.Client.remove_ttl)
    delete = _queued(aio.Client.delete)

    def execute(self, *, raise_on_error: bool = True) -> list[Any]:
        """Runs all calls and returns their results. Then raises the first error, if any."""
        calls, self._calls = self._calls, []
        self.results = [errors.Timeout("not sent: an earlier call has timed out")] * len(calls)
        timed_out = False

        async def run(index: int) -> None:
            nonlocal timed_out
            try:
                self.results[index] = await calls[index][1]()
            except Exception as error:
                self.results[index] = error
                timed_out |= isinstance(error, (errors.Timeout, errors.OutcomeUnknown))

        for wave in _waves([key for key, _ in calls]):
            Lockstep(self._watchdog).run(run(index) for index in wave if not timed_out)
        failed = [result for result in self.results if isinstance(result, Exception)]
        if failed and raise_on_error:
            raise max(failed, key=lambda error: isinstance(error, errors.OutcomeUnknown))
        return self.results

    def __enter__(self) -> Pipeline:
        return self

    def __exit__(self, kind: object, *exception: object) -> None:
        if kind is None and self._calls:
            self.execute()
        self._calls = []


def _waves(keys: list[bytes]) -> Iterator[list[int]]:
    """The positions of each key's first occurrence, then those of its second one, and so on."""
    seen: dict[bytes, int] = {}
    waves: dict[int, list[int]] = {}
    for index, key in enumerate(keys):
        seen[key] = seen.get(key, 0) + 1
        waves.setdefault(seen[key], []).append(index)
    return iter(waves.values())
