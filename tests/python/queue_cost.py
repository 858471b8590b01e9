"""Prints the requests and the CPU time that a work item costs.

    export KVD_BIN=.build/tests/bin PYTHONPATH=client/python
    python3 tests/python/queue_cost.py backlog|idle ITEMS WORKERS...

"backlog": all items are queued first. "idle": the workers wait, and the items come one by one.
"""
import asyncio
import resource
import sys
import time
from collections.abc import Callable
from typing import Any

import kvd
import kvd.testing


class Workers:
    """Tasks that take and complete items. A scan or a watch counts as one request."""

    def __init__(self, db: kvd.aio.Client, name: str, count: int) -> None:
        self.requests = 0
        self.completed: asyncio.Queue[int] = asyncio.Queue()
        io = db._session.io
        io.exchange, io.stream = self._counted(io.exchange), self._counted(io.stream)
        self._tasks = [asyncio.create_task(self._work(db.queue(name))) for _ in range(count)]

    def _counted(self, send: Callable[..., Any]) -> Callable[..., Any]:
        def call(*arguments: object) -> Any:
            self.requests += 1
            return send(*arguments)
        return call

    async def _work(self, queue: kvd.aio.Queue) -> None:
        while True:
            work = await queue.take(ttl=120)
            await work.done()
            self.completed.put_nowait(int(work.value))

    async def stop(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)


async def measure(address: str, count: int, items: int, idle: bool) -> tuple[float, float]:
    """Requests and CPU milliseconds for each item, including the start of the workers."""
    name = f"cost-{count}-{idle}"
    async with (kvd.aio.connect(address, timeout=120) as producer,
                kvd.aio.connect(address, timeout=120) as db):
        queue, completed = producer.queue(name), []
        if not idle:
            await asyncio.gather(*(queue.push(str(n)) for n in range(items)))
        began, workers = time.process_time(), Workers(db, name, count)
        for n in range(items):
            if idle:
                await queue.push(str(n))
            completed.append(await asyncio.wait_for(workers.completed.get(), 120))
        cost = workers.requests / items, (time.process_time() - began) * 1000 / items
        await workers.stop()
    assert sorted(completed) == list(range(items))
    return cost


def children_cpu_ms() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (usage.ru_utime + usage.ru_stime) * 1000


def main(mode: str, items: int, *counts: int) -> None:
    idle = {"backlog": False, "idle": True}[mode]
    for count in counts:
        before = children_cpu_ms()
        with kvd.testing.Store() as store:
            requests, cpu_ms = asyncio.run(measure(store.address, count, items, idle))
        print(f"{mode}, {count} workers: {requests:.1f} requests, client {cpu_ms:.1f} ms, "
              f"store {(children_cpu_ms() - before) / items:.1f} ms", flush=True)


if __name__ == "__main__":
    main(sys.argv[1], *map(int, sys.argv[2:]))
