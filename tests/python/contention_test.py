"""Contended transactions whose keys are in two groups. The benchmark `contention` times them."""
import asyncio
import concurrent.futures
import random
import threading

import pytest

import drivers
import kvd
from stores import until

KEYS = [f"{prefix}/{n}" for prefix in ("b", "w") for n in range(150)]


def concurrently(cluster, body, producers, each=1):
    async def main():
        async with kvd.aio.connect(cluster.address(), timeout=120) as db:
            async def produce(first):
                for n in range(first, producers * each, producers):
                    await db.transactional(body)(db, n)
            await asyncio.gather(*map(produce, range(producers)))
    asyncio.run(main())


@pytest.mark.parametrize("reads", [False, True])
@pytest.mark.parametrize("counter", ["total/distinct/{}", "total/shared/"])
def test_a_counter_in_another_group(two_groups, counter, reads):
    counter = f"reads={reads}/{counter}"

    async def order(txn, db, n):
        if reads:
            await txn.get(f"a/{counter}/{n}")
        txn.put(f"a/{counter}/{n}", "x")
        txn.increment(counter.format(n))

    concurrently(two_groups, order, 1000)
    with kvd.connect(two_groups.address(), timeout=60) as db:
        assert sum(int(value) for _, value in db.scan(counter.format(""))) == 1000
        assert db.count(f"a/{counter}/") == 1000


def test_producers_of_a_queue_in_another_group(two_groups):
    async def order(txn, db, n):
        txn.put(f"a/order/{n}", "x")
        await db.queue("queue").push_in(txn, f"item {n}")

    concurrently(two_groups, order, 128, each=4)
    with kvd.connect(two_groups.address(), timeout=60) as db:
        items = [value for _, value in db.scan("queue") if value.startswith(b"item")]
    assert sorted(items) == sorted(b"item %d" % n for n in range(512))


@pytest.mark.parametrize("driver", [drivers.cpp, drivers.blocking])
def test_a_large_transaction_commits_beside_small_writers(two_groups, driver):
    stop, written = threading.Event(), []

    def write(seed):
        chance = random.Random(seed)
        while not stop.is_set():
            keys = chance.sample(KEYS, 1 + seed % 2)
            db.batch([kvd.Operation.increment(key, 1) for key in keys])
            written.extend(keys)

    with kvd.connect(two_groups.address(), timeout=60) as db, \
            concurrent.futures.ThreadPoolExecutor(24) as pool, \
            driver(two_groups.address()) as execute:
        db.batch([kvd.Operation.put(key, "0") for key in KEYS])
        writers = [pool.submit(write, seed) for seed in range(24)]
        try:
            until(lambda: len(written) > 200)
            for _ in range(5):
                execute("transact", [["increment_all", prefix, 150] for prefix in ("b/", "w/")])
        finally:
            stop.set()
        for writer in writers:
            writer.result()
        assert sum(map(int, db.get_many(KEYS))) == len(written) + 5 * len(KEYS)
