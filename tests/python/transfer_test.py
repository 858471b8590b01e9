"""A transfer on a slow link is not restarted, but a frozen store and a deadline still end it."""
import asyncio
import concurrent.futures
import contextlib
import random
from collections.abc import Callable, Iterator
from typing import Any

import pytest

import kvd
from drivers import LONG
from kvd._core.connection.liveness import ATTEMPT_SECONDS
from link import Link
from simulated import Simulation, Site
from stores import Cluster

VALUE = random.Random(1).randbytes(1 << 20)
RATE = 200_000
"""VALUE takes 5 seconds, which exceeds the timeout of a first attempt."""


def slow_put(seconds: float) -> tuple[Simulation, Site]:
    site = Site(1, "a:1")
    site.before_response = lambda item: seconds if item.HasField("put") else 0
    return Simulation(1, site, timeout=60), site


def test_only_a_large_request_may_exceed_its_timeout() -> None:
    io, site = slow_put(40)
    io.run(io.db.put("k", VALUE))
    assert len(site.writers) == 1
    with pytest.raises(kvd.OutcomeUnknown):
        io.run(io.db.put("k", "small", timeout=3))
    assert len(site.writers) == 3


def test_a_transfer_ends_at_its_deadline() -> None:
    io, _ = slow_put(100)
    with pytest.raises(kvd.OutcomeUnknown):
        io.run(io.db.put("k", VALUE))
    assert io.time < 60.1


def test_a_transfer_leaves_a_frozen_store() -> None:
    io, site = slow_put(40)
    io.after(5, lambda: setattr(site, "state", "frozen"))
    io.after(5.1 + ATTEMPT_SECONDS, lambda: setattr(site, "state", "up"))
    io.run(io.db.put("k", VALUE))
    assert len(site.writers) == 2


def test_a_request_waits_behind_an_earlier_transfer() -> None:
    io, site = slow_put(10)
    io.spawn(io.db.put("k", VALUE))
    io.run(io.sleep(1))
    io.run(io.db.put("k", "small"))
    assert len(site.writers) == 2


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with Cluster(1) as cluster:
        yield cluster


def crosses_once(cluster: Cluster, operation: Callable[[str], Any]) -> bool:
    # A stall of the machine looks like a frozen store, but does not recur in each trial.
    for _ in range(3):
        link = Link(cluster, 10, RATE)
        assert operation(link.addresses)
        if len(VALUE) <= sum(link.carried()) < 1.2 * len(VALUE):
            return True
    return False


def blocking(function: Callable[[kvd.Client], Any]) -> Callable[[str], Any]:
    def operation(address: str) -> Any:
        with kvd.connect(address, timeout=LONG) as db:
            return function(db)
    return operation


def asynchronous(function: Callable[[kvd.aio.Client], Any]) -> Callable[[str], Any]:
    async def operation(address: str) -> Any:
        async with kvd.aio.connect(address, timeout=LONG) as db:
            return await function(db)
    return lambda address: asyncio.run(operation(address))


def test_each_large_value_crosses_the_link_once(cluster: Cluster,
                                                monkeypatch: pytest.MonkeyPatch) -> None:
    # The store's own address would bypass the link.
    monkeypatch.setattr("kvd._core.connection.routing.Routing.address_for",
                        lambda self, group, now: self._configured[0])
    monkeypatch.setattr("kvd._core.kv.watch.SILENCE_SECONDS", 3)
    with kvd.connect(cluster.address(), timeout=LONG) as db:
        before = db.put("first", "")
        db.put("k", VALUE)
        job = db.sql("SELECT repeat('x', $1)", len(VALUE)).job.id

    def pipeline(db: kvd.Client) -> bool:
        with db.pipeline() as calls:
            calls.get("k")
        return calls.results == [VALUE]

    def bulk(db: kvd.Client) -> bool:
        with db.bulk("bulk/") as writer:
            writer.put("bulk/k", VALUE)
        return writer.result.rows == 1

    def take(db: kvd.Client) -> bool:
        with kvd.connect(cluster.address(), timeout=LONG) as direct:
            direct.queue("q").push(VALUE, delay=1)
        return db.queue("q").take(ttl=LONG).value == VALUE

    def watch(db: kvd.Client) -> bool:
        with contextlib.closing(db.watch(key="k", after=before)) as changes:
            return next(changes).value == VALUE

    async def get(db: kvd.aio.Client) -> bool:
        return await db.get("k") == VALUE

    async def scan(db: kvd.aio.Client) -> bool:
        return [row.value async for row in db.scan("k")] == [VALUE]

    operations = {
        "put": blocking(lambda db: db.put("p1", VALUE)),
        "get": blocking(lambda db: db.get("k") == VALUE),
        "result": blocking(lambda db: len(list(db.jobs.get(job))) == 1),
        **{one.__name__: blocking(one) for one in (pipeline, bulk, take, watch)},
        "asyncio put": asynchronous(lambda db: db.put("p2", VALUE)),
        "asyncio get": asynchronous(get), "asyncio scan": asynchronous(scan)}
    with concurrent.futures.ThreadPoolExecutor(len(operations)) as pool:
        results = pool.map(lambda one: crosses_once(cluster, one), operations.values())
        assert not [name for name, once in zip(operations, results) if not once]
