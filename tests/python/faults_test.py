"""Bank transfers, list-append and watchers, while stores are killed and paused and shards move."""
import asyncio
import concurrent.futures
import contextlib
import itertools
import os
import random
import signal
import threading
import time

import pytest

import kvd
from drivers import cpp, result
from kvd._io.blocking import run
from stores import Cluster, until
from watchers import replay

ACCOUNTS = [f"t{n}a" for n in range(8)]
LISTS = [f"t{n}l" for n in range(8)]
ROUNDS = int(os.environ.get("KVD_FAULT_ROUNDS", 1))


@pytest.fixture(scope="module")
def cluster():
    with Cluster(3, "--cores", 4) as cluster:
        cluster.ctl("setting", "set", "auto-balance", 0)
        until(lambda: "OK" in cluster.ctl("shard", "split", "t4", code=None))
        until(lambda: "OK" in cluster.ctl("shard", "move", 2, 3, code=None))
        yield cluster


class Load:
    """Each method runs with either form of the client."""

    def __init__(self):
        self.history, self.elements, self.stop = [], itertools.count(1), threading.Event()
        self.commits = 0

    async def transact(self, db, chance, body):
        function = (lambda txn: run(body(txn))) if isinstance(db, kvd.Client) else body
        await asyncio.sleep(0.03)
        value = await result(db.transact(function, timeout=chance.choice([0.3, 10])))
        self.commits += 1
        return value

    async def bank(self, db, chance):
        async def transfer(txn):
            source, target = chance.sample(ACCOUNTS, 2)
            txn.put(source, str(int(await result(txn.get(source)) or 0) - 7))
            txn.increment(target, 7)

        async def total(txn):
            return sum([int(await result(txn.get(key)) or 0) for key in ACCOUNTS])

        while not self.stop.is_set():
            with contextlib.suppress(kvd.Timeout, kvd.OutcomeUnknown):
                await self.transact(db, chance, transfer)
                assert await self.transact(db, chance, total) == 0

    async def lists(self, db, chance):
        async def body(txn):
            reads = [(key, [*map(int, (await result(txn.get(key)) or b"").split())])
                     for key in chance.sample(LISTS, chance.randrange(3))]
            for key in entry["appends"]:
                txn.append(key, f"{entry['element']} ")
            return reads

        while not self.stop.is_set():
            entry = {"began": time.monotonic_ns(), "element": next(self.elements), "reads": [],
                     "appends": chance.sample(LISTS, chance.randrange(3))}
            try:
                entry.update(reads=await self.transact(db, chance, body), outcome="committed",
                             ended=time.monotonic_ns())
            except (kvd.Timeout, kvd.OutcomeUnknown) as error:
                entry["outcome"] = "aborted" if isinstance(error, kvd.Timeout) else "unknown"
            self.history.append(entry)

    def await_progress(self):
        before = self.commits
        until(lambda: self.commits > before + 60)


async def follow(db, after):
    watch, changes = await result(db.watch("t", after=after, timeout=60)), []
    while b"the end" not in (key for _, key, _ in changes[-20:]):
        changes += [(one.version, one.key, one.value)
                    for one in (await result(watch.poll())).changes]
    return changes


def inject_faults(cluster, load):
    for n in [1, 2, 3] * ROUNDS:
        load.await_progress()
        cluster.kill(n)
        load.await_progress()
        cluster.start(n)
        cluster.ctl("shard", "move", 2, 2 + (n + 1) % 2, code=None)
        cluster.processes[n % 3 + 1].send_signal(signal.SIGSTOP)
        try:
            load.await_progress()
        finally:
            cluster.processes[n % 3 + 1].send_signal(signal.SIGCONT)


def test_transactions_and_watches_under_faults(cluster):
    load, addresses = Load(), [cluster.address(n) for n in (1, 2, 3)]

    async def workload(db, seed):
        return (await asyncio.gather(follow(db, start), load.bank(db, random.Random(seed)),
                                     *(load.lists(db, random.Random(seed + n)) for n in (1, 2))))[0]

    async def with_asyncio():
        async with kvd.aio.connect(addresses) as client:
            return await workload(client, 10)

    with concurrent.futures.ThreadPoolExecutor(5) as pool, kvd.connect(addresses, timeout=60) as db:
        start = db.batch([kvd.Operation.put(key, "") for key in "az"]).version
        tasks = [pool.submit(asyncio.run, task) for task in (
            with_asyncio(), follow(db, start), load.bank(db, random.Random(1)),
            load.lists(db, random.Random(2)), load.lists(db, random.Random(3)))]
        try:
            inject_faults(cluster, load)
        finally:
            load.stop.set()
            end = db.put("the end", "")
        streams = [task.result() for task in tasks][:2]
        state = dict(db.scan("t", at=end))
        load.history.append({
            "began": time.monotonic_ns(), "outcome": "committed", "appends": [],
            "reads": [(key, [*map(int, value.split())]) for key, value in
                      zip(LISTS, db.transact(lambda txn: txn.get_many(LISTS)))]})

    assert sum(int(state.get(key.encode(), 0)) for key in ACCOUNTS) == 0
    first, second = ([change for change in stream if change[0] <= end] for stream in streams)
    assert first == second == sorted(set(first)) and replay({}, first) == state
    with cpp(cluster.address()) as execute:
        assert execute("check", load.history) is None
        load.history[-1]["reads"][0][1].reverse()
        assert execute("check", load.history)


def test_a_scan_continues_at_a_store_that_the_client_has_discovered(cluster):
    rows = {b"big/%03d" % n: bytes([n]) * 100_000 for n in range(240)}
    with kvd.connect(cluster.address(1), timeout=60) as db:
        with db.pipeline() as pipeline:
            for row in rows.items():
                pipeline.put(*row)
        scan, seen = db.scan("big/"), []
        for n in (1, 2, 3):
            seen += itertools.islice(scan, 5)
            cluster.kill(n)
            db.delete_range("big/")
            cluster.start(n)
        assert [tuple(row) for row in (*seen, *scan)] == list(rows.items())


@pytest.mark.parametrize("frozen", [1, 2, 3])
def test_a_release_and_a_job_bypass_a_frozen_store(cluster, frozen):
    with kvd.connect(cluster.address(frozen), timeout=60) as db, \
            kvd.connect(cluster.address(frozen), timeout=60) as analyst:
        analyst.put("words/1", "one")
        with contextlib.ExitStack() as stack:
            stack.callback(cluster.processes[frozen].send_signal, signal.SIGCONT)
            with db.lock("handover", ttl=3600):
                cluster.processes[frozen].send_signal(signal.SIGSTOP)
            with db.lock("handover", wait=60):
                job = analyst.jobs.submit("word-count", input="words/")
        assert dict(job) == {b"one": b"1"}
