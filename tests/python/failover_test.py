"""Both forms of the client follow the promotions of real clusters."""
import asyncio
import concurrent.futures
import contextlib
import itertools
import threading
from collections.abc import Iterator
from typing import Any

import pytest

import kvd
from drivers import LONG
from stores import Cluster, until

Pair = tuple[Cluster, Cluster]


def follow(standby: Cluster, primary: Cluster) -> None:
    """Returns when the standby has all completed writes of the primary."""
    standby.ctl("standby", "follow", primary.address())
    primary.ctl("put", "mark", "has been copied")
    until(lambda: "has been copied" in standby.ctl("get", "mark", code=None), interval=0.05)


@contextlib.contextmanager
def two_clusters(tls: bool = False) -> Iterator[Pair]:
    a, b = Cluster(1, tls=tls), Cluster(1, tls=tls)
    if tls:
        b.certs = a.certs
        b.flags = a.flags
    with contextlib.ExitStack() as stack:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(stack.enter_context, (a, b)))
        yield a, b


def await_replacement(cluster: Cluster) -> None:
    until(lambda: "replaced" in cluster.ctl("get", "mark", code=None), interval=0.05)


def both(a: Cluster, b: Cluster) -> list[str]:
    return [b.address(), a.address()]


def cluster_id(db: kvd.Client) -> int:
    return int(db.status()["cluster_id"])


def test_a_planned_promotion_loses_and_repeats_nothing() -> None:
    stop = threading.Event()

    def increment(db: kvd.Client) -> int:
        for count in itertools.count(1):
            assert db.increment("n/blocking") == count
            if stop.is_set():
                return count

    async def transact(addresses: list[str]) -> int:
        async def add(txn: kvd.aio.Transaction) -> int:
            txn.put("n/asyncio", str(count := int(await txn.get("n/asyncio") or 0) + 1))
            return count

        async with kvd.aio.connect(addresses, timeout=LONG) as db, \
                await db.watch(key="n/asyncio") as watch:
            for count in itertools.count(1):
                assert await db.transact(add) == count == int((await anext(watch)).value)
                if stop.is_set():
                    return count

    with two_clusters() as (a, b), contextlib.ExitStack() as stack:
        follow(b, a)
        db, *idle = (stack.enter_context(kvd.connect(both(a, b), timeout=LONG)) for _ in range(9))
        former, = {cluster_id(one) for one in (db, *idle)}
        explicit = stack.enter_context(kvd.connect(both(a, b), timeout=LONG, cluster_id=former))
        explicit.put("k", "v")
        watch, mirror = db.watch(key="n/blocking"), idle.pop().mirror("n/")
        job = db.sql("SELECT 1").job
        db.queue("q").push("item")
        work = db.queue("q").take(ttl=LONG)
        with db.lock("lock", ttl=LONG) as lock, concurrent.futures.ThreadPoolExecutor() as pool:
            loads = [pool.submit(increment, db), pool.submit(asyncio.run, transact(both(a, b)))]
            try:
                until(lambda: mirror.get("n/blocking") and mirror.get("n/asyncio"))
                b.ctl("standby", "promote", "--planned")
                until(lambda: cluster_id(db) != former)
            finally:
                stop.set()
            counts = [load.result() for load in loads]
            mirror.wait_for(db.put("n/guarded", "v", when=lock.still_held), wait=LONG)
        work.done()
        with pytest.raises(kvd.Aborted, match="has moved"):
            job.cancel()
        assert [int(b.ctl("get", key)) for key in ("n/blocking", "n/asyncio")] == counts
        assert mirror.items() == list(map(tuple, db.scan("n/")))
        last = db.increment("n/blocking")
        assert [int(next(watch).value) for _ in range(last)] == list(range(1, last + 1))

        await_replacement(a)
        # Each of these calls is the first one of its client since the promotion.
        assert idle.pop().get("n/guarded") == b"v"
        assert idle.pop().count("n/") == 3
        assert idle.pop().sql("SELECT count(*) FROM kv('n/')").all() == [(3,)]
        assert idle.pop().clear("k").timestamp
        assert idle.pop().queue("q").push("item")
        with idle.pop().lock("lock"), idle.pop().pipeline() as pipeline:
            pipeline.increment("n/blocking")
            pipeline.get("k")
        assert pipeline.results == [last + 1, None]
        with pytest.raises(kvd.FailedPrecondition, match="replaced"):
            explicit.put("k", "v")


def test_a_drill_is_ignored_and_a_replacement_is_followed_with_a_password() -> None:
    async def first_read(**options: Any) -> bytes | None:
        async with kvd.aio.connect(**options) as db:
            return await db.get("app/site")

    with two_clusters(tls=True) as (a, b):
        (a.home / "password").write_text("long enough")
        (a.home / "ca.crt").write_bytes((a.certs / "user-admin/ca.crt").read_bytes())
        a.ctl("auth", "enable")
        a.ctl("role", "grant", "app", "read,write", "app/")
        a.ctl("user", "add", "app", "--roles", "app", "--new-password-file", a.home / "password")
        options = {"addresses": both(a, b), "timeout": LONG, "tls_dir": a.home, "user": "app",
                   "password": "long enough"}
        with kvd.connect(**{**options, "password": "not the password"}) as db:
            follow(b, a)
            with pytest.raises(kvd.Unauthenticated):
                db.get("app/site")
        with kvd.connect(**options) as db:
            lost = threading.Event()
            lock = db.lock("app/lock", ttl=LONG, on_lost=lost.set)
            lock.acquire()
            b.ctl("standby", "promote")
            until(lambda: "two-primaries" in b.ctl("health", code=None))
            b.ctl("put", "app/site", "b")
            db.put("app/site", "a")
            assert asyncio.run(first_read(**options)) == b"a" and lock.held

            a.kill(1)
            # The command itself waits for some seconds for the former primary.
            b.spawn(*b.kvctl(), "standby", "promote", "--replace-primary")
            assert db.get("app/site") == b"b" and lost.wait(LONG) and not lock.held
            assert db.append("app/site", "!") == 2
            with db.lock("app/other"):
                a.start(1)
                await_replacement(a)
                assert asyncio.run(first_read(**options)) == b"b!"
