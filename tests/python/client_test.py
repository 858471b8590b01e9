"""The behaviour that is specific to Python."""
import asyncio
import concurrent.futures
import datetime
import random
import sys
import threading

import pytest

import kvd
import ports
from stores import Cluster, until


@pytest.mark.parametrize("name", set(kvd.aio.__all__) - {"connect"})
def test_the_blocking_api_has_all_members_of_the_asyncio_one(name):
    missing = set(dir(getattr(kvd.aio, name))) - set(dir(getattr(kvd, name)))
    assert not [member for member in missing if member[0] != "_"]


@pytest.mark.parametrize("slip, message", [
    (lambda db: db.jobs.run("grep", input="in/", output="csv"), "kvctl's notation"),
    (lambda db: db.put("k", 1), "value must be bytes or str, not int"),
    (lambda db: db.put("k", "v", ttl=0), "ttl is 0 s"),
    (lambda db: db.put("k", "v", ttl="30"), "seconds or a timedelta"),
    (lambda db: db.put("k", "v", when=False), "kvd.Condition"),
    (lambda db: db.put("k", bytes(9 << 20)), "9437184 bytes, the limit is 8388608"),
    (lambda db: db.get_many("key"), "must be a list"),
    (lambda db: db.delete_range(), "give prefix"),
    (lambda db: db.clear(""), "prefix is empty"),
    (lambda db: db.transact(asyncio.sleep), "kvd.aio"),
    (lambda db: db.lock("l", on_lost=asyncio.sleep), "async def"),
    (lambda db: db.transact(lambda txn: txn.on_commit(asyncio.sleep)), "async def"),
    (lambda db: db.watch(after=0), "after is 0"),
    (lambda db: db.jobs.run(input="", map=print), "kvd.Code"),
    (lambda db: db.jobs.run("copy", input="", params={"n": None}), "parameter n"),
    (lambda db: db.jobs.run("copy", input="", limits={"memory_mb": 1}), "memory_bytes"),
    (lambda db: kvd.connect("localhost"), "HOST:PORT")])
def test_a_slip_is_named(db, slip, message):
    with pytest.raises((TypeError, ValueError), match=message):
        slip(db)
    assert db.count() == 0


def test_a_write_to_a_closed_port_fails_definitely():
    with ports.pair() as port, kvd.connect(f"127.0.0.1:{port}", timeout=1) as db:
        with pytest.raises(kvd.Timeout, match=str(port)):
            db.put("k", "v")


def test_large_values_and_many_pages(db):
    rows = {b"\xff%d" % n: random.Random(n).randbytes(n << 20) for n in (0, 1, 2, 8)}
    for key, value in rows.items():
        db.put(key, memoryview(value), ttl=datetime.timedelta(hours=1))
    assert dict(db.scan(b"\xff")) == rows
    assert [row.key for row in db.scan(reverse=True, limit=3)] == sorted(rows)[:0:-1]


def test_a_pipeline_keeps_the_order_of_each_key(db):
    with db.pipeline() as pipeline:
        for n in range(6000):
            pipeline.append(f"k{n % 3000}", "ab"[n // 3000])
        pipeline.get("k7")
    assert pipeline.results == [1] * 3000 + [2] * 3000 + [b"ab"]
    pipeline.increment("k1")
    pipeline.delete("k2")
    with pytest.raises(kvd.FailedPrecondition):
        pipeline.execute()
    assert pipeline.results[1] is True and db.count("k") == 2999


def test_threads_share_a_client(db):
    @db.transactional
    def add(txn, _):
        txn.put("n", str(int(txn.get("n") or 0) + 1))

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        list(pool.map(add, range(100)))
    db.transact(lambda txn: (add(txn, 0), add(txn, 0)))
    assert db.get("n") == b"102"


def test_a_read_only_transaction_finishes_although_each_attempt_conflicts(db):
    def follow(txn):
        head = int(txn.get("log/head"))
        rows = txn.scan(f"log/{head}")
        db.put(f"log/{db.increment('log/head')}", "entry")
        return rows

    db.put(f"log/{db.increment('log/head')}", "entry")
    assert [value for _, value in db.transact(follow)] == [b"entry"]


def test_a_watch_resumes_and_another_thread_closes_it(db):
    with db.watch("k", previous=True) as watch:
        assert watch.poll(0).changes == []
        db.put("k", "1")
        token = watch.poll().resume
    db.delete("k")
    watch = db.watch("k", resume=token, previous=True)
    assert next(watch).previous == b"1"
    threading.Timer(0.1, watch.close).start()
    assert list(watch) == []
    until(lambda: "kvd-stream" not in {thread.name for thread in threading.enumerate()})


def test_a_lease_outlives_its_ttl_only_if_it_is_kept(db):
    with db.lease(4) as kept:
        db.put("kept", "", lease=kept)
        db.put("dropped", "", lease=db.lease(5, keep_alive=False))
        until(lambda: db.get("dropped") is None)
        assert kept.alive and db.lease_info(kept).keys == [b"kept"]
    assert db.get("kept") is None and db.lease_info(kept) is None


@pytest.mark.parametrize("token_of", [lambda w: w.resume, lambda w: w.poll(wait=0).resume])
def test_a_token_continues_where_an_iteration_has_stopped(db, token_of):
    with db.watch("k") as watch:
        db.batch([kvd.Operation.put(f"k{n}", "") for n in range(3)])
        next(watch)
        token = token_of(watch)
        db.put("k3", "")
        assert [change.key for change in watch.poll().changes][:2] == [b"k1", b"k2"]
    with db.watch("k", resume=token) as watch:
        assert [next(watch).key for _ in range(3)] == [b"k1", b"k2", b"k3"]


def test_a_watch_in_the_future_is_refused(db):
    with pytest.raises(kvd.InvalidArgument, match="ahead of the cluster's clock"):
        db.watch("k", after=db.put("k", "") * 4)
    with pytest.raises(kvd.FailedPrecondition, match="ahead of the cluster's clock"):
        db.watch("k", resume=b"\x01\x20" + bytes(7))


def test_a_poll_reports_an_outage(caplog):
    with Cluster(1) as cluster, kvd.connect(cluster.address()) as db, db.watch("k") as watch:
        assert watch.poll(0.1).error is None
        cluster.kill(1)
        until(lambda: watch.poll(0.1).error and "interrupted" in caplog.text)
        cluster.start(1)
        db.put("k", "", timeout=60)
        assert watch.poll().error is None


@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
@pytest.mark.parametrize("exits", [True, False])
def test_an_on_lost_that_exits_or_blocks_does_not_stop_the_others(db, exits):
    first, second = threading.Event(), threading.Event()

    def on_lost():
        first.set()
        sys.exit(1) if exits else second.wait(90)

    db.lock("one", on_lost=on_lost).acquire()
    db.lock("two", on_lost=second.set).acquire()
    for name, lost in (("one", first), ("two", second)):
        db.delete_range(name)
        assert lost.wait(60)


@pytest.mark.parametrize("cancels_tasks", [True, False])
def test_leases_are_kept_in_the_next_event_loop(kvd_store, db, cancels_tasks):
    client, lost = kvd.aio.connect(kvd_store.address), asyncio.Event()
    acquire = client.lock("lock", ttl=3600, on_lost=lost.set).acquire()
    if cancels_tasks:
        asyncio.run(acquire)
    else:
        loop = asyncio.new_event_loop()
        loop.run_until_complete(acquire)
        loop.close()

    async def lose():
        async with client:
            await client.delete_range("lock")
            await asyncio.wait_for(lost.wait(), 60)

    asyncio.run(lose())


def test_greenlets_scan_watch_and_lock(db, python):
    assert python("-c", """if True:
        import gevent.monkey; gevent.monkey.patch_all()
        import kvd
        with kvd.connect() as db, db.watch("g/") as watch, db.lock("lock"):
            waiting = gevent.spawn(next, watch)
            gevent.joinall([gevent.spawn(db.increment, "g/n") for _ in range(30)])
            print(waiting.get().value, dict(db.scan("g/")))
        """) == "b'1' {b'g/n': b'30'}\n"


def test_a_deleted_lock_is_reported_as_lost(db):
    lost = threading.Event()
    with pytest.raises(kvd.LeaseLost), db.lock("lock", on_lost=lost.set) as first:
        db.clear("lock")
        assert lost.wait(60)
    with pytest.raises(kvd.LeaseLost), db.lock("lock") as second:
        db.delete(second.still_held.key)
        assert second.number > first.number


def test_work_is_retried_after_an_exception(db):
    queue = db.queue("q")
    queue.push("item")
    with pytest.raises(ZeroDivisionError), queue.take():
        raise ZeroDivisionError
    with queue.take(wait=0) as work, pytest.raises(ZeroDivisionError):
        db.transact(lambda txn: (work.done_in(txn), 1 / 0))
    with queue.take(wait=0) as work:
        assert work.attempt == 3
    assert db.count("q/") == 0 and not db.leases()


def test_concurrent_pushes_in_one_transaction_get_their_own_positions(db, kvd_store):
    async def main():
        async with kvd.aio.connect(kvd_store.address, timeout=60) as client:
            return await client.transact(lambda txn: asyncio.gather(
                *(client.queue("new").push_in(txn, "item") for _ in range(60))))

    ids = asyncio.run(main())
    assert [item.id for item in db.queue("new").peek(99)] == sorted(ids)


def test_bulk_changes(db):
    with db.bulk(["a/", "b/"]) as writer:
        for n in range(30_000):
            writer.put(f"a/{n}", "v" * 50)
        writer.put("b/temporary", "", ttl=3600)
    assert writer.result.rows == db.count() == 30_001 and db.get_entry("b/temporary").expires_at
    with pytest.raises(kvd.InvalidArgument), db.bulk("a/", replace=True, exclusive=True) as writer:
        writer.put("outside", "")
    with db.bulk("a/", exclusive=True) as writer:
        for row in db.scan("a/", at=writer.opened, limit=5):
            writer.delete(row.key)
    assert db.count("a/", at=db.clear("a/").timestamp - 1) == 29_995 and db.count("a/") == 0


def test_a_bulk_change_refuses_another_cluster(db, kvd_store):
    db.put("k", "v")
    with kvd.connect(kvd_store.address, cluster_id=1) as other:
        with pytest.raises(kvd.FailedPrecondition, match="cluster"):
            other.clear("k")
    assert db.get("k") == b"v"


@pytest.mark.parametrize("call", [lambda db: list(db.scan("k")), lambda db: db.status(),
                                  lambda db: db.sql("SELECT 1").all()])
def test_any_first_call_fixes_the_cluster(db, kvd_store, call):
    with kvd.connect(kvd_store.address) as other:
        call(other)
        assert other._core._session.failover.cluster.id == db.status()["cluster_id"]


def test_the_largest_item_can_be_retried(db):
    queue = db.queue("largest", retry_delay=600)
    queue.push(bytes(8 << 20))
    queue.take(wait=60, ttl=60).retry()
    assert queue.take(wait=60, ttl=60).attempt == 2


def test_a_queue_that_outlives_its_client_gets_a_new_identity_after_a_fork(python):
    assert len(set(python("-c", """if True:
        import kvd, os
        queue = kvd.connect().queue("q")
        os.fork() and os.wait()
        print(queue._core._session._client_id)""").split())) == 2


def test_status_and_health(db, kvd_store):
    assert [store["address"] for store in db.status()["stores"]] == [kvd_store.address]
    assert not [one for one in db.health().problems if one["severity"] == "critical"]


def test_a_burst_of_tasks_beside_more_watches_than_a_connection_carries(db, kvd_store):
    async def main():
        async with kvd.aio.connect(kvd_store.address, timeout=60) as client:
            watches = [await client.watch(key="signal") for _ in range(1100)]
            sums = await asyncio.gather(*(client.increment("n") for _ in range(5000)))
            assert sorted(sums) == list(range(1, 5001))
            version = await client.put("signal", "")
            assert {(await anext(watch)).version for watch in watches} == {version}
        with pytest.raises(kvd.ClientClosed):
            await client.get("n")

    asyncio.run(main())


def test_loops_end_although_many_calls_were_cancelled(python):
    assert python("-c", """if True:
        import asyncio, gc, kvd, signal, threading
        signal.alarm(120)
        async def main():
            async with kvd.aio.connect(timeout=60) as db:
                watches = [await db.watch(key="k") for _ in range(600)]
                return set(threading.enumerate())
        threads = asyncio.run(main())
        for _ in range(3):
            gc.collect()
            print(asyncio.run(main()) == threads)""").split() == ["True"] * 3


def test_cancellation_at_any_step_leaves_no_place_in_the_line(db, kvd_store):
    async def main():
        async with kvd.aio.connect(kvd_store.address) as client:
            for delay in (0, 0.001, 0.002, 0.004, 0.008, 0.016, 0.3):
                with pytest.raises(asyncio.TimeoutError):
                    await asyncio.wait_for(client.lock("lock", ttl=600).acquire(), delay)
                assert await client.count("lock/") == 1

    with db.lock("lock"):
        asyncio.run(main())


def test_an_asyncio_client_moves_to_the_next_loop(db, kvd_store):
    client = kvd.aio.connect(kvd_store.address)
    assert [asyncio.run(client.increment("n")) for _ in range(2)] == [1, 2]


def test_ctrl_c_ends_a_wait_for_a_lock(db, python):
    with db.lock("lock"):
        assert "KeyboardInterrupt" in python("-c", """if True:
            import kvd, signal
            signal.signal(signal.SIGALRM, signal.default_int_handler)
            signal.alarm(1)
            kvd.connect().lock("lock", ttl=600).acquire()""", code=None)
        assert db.count("lock/") == 1


def test_forked_children_have_their_own_identity_or_a_clear_error(db, python):
    output = python("-c", """if True:
        import kvd, multiprocessing
        db = kvd.connect()
        def add(_):
            return db.increment("n")
        for _ in range(2):
            with multiprocessing.get_context("fork").Pool(3) as pool:
                try:
                    print(*sorted(pool.map(add, range(30), 1)))
                except kvd.ForkError as error:
                    print(error)
            print(add(0))""").split()
    assert output[:31] == list(map(str, range(1, 32)))
    assert "fork:" in output and output[-1] == "32"


def test_a_transactional_method_starts_or_joins_a_transaction(db):
    class Shop:
        @db.transactional
        def sell(self, txn, key):
            txn.put(key, type(self).__name__)

    Shop().sell("a")
    db.transact(lambda txn: Shop().sell(txn, "b"))
    assert dict(db.scan()) == {b"a": b"Shop", b"b": b"Shop"}


def test_a_take_that_is_cancelled_in_its_commit_uses_no_attempt(db, kvd_store):
    async def main():
        async with kvd.aio.connect(kvd_store.address) as client:
            queue, io = client.queue("q", max_attempts=1), client._session.io
            await queue.push("first")
            await queue.push("second")
            exchange = io.exchange

            async def cancelling(target, item, timeout):
                response = await exchange(target, item, timeout)
                if item.HasField("take"):
                    io.exchange = exchange
                    taking.cancel()
                    await asyncio.sleep(0)
                return response

            io.exchange, taking = cancelling, asyncio.create_task(queue.take())
            with pytest.raises(asyncio.CancelledError):
                await taking
            work = await queue.take(wait=10)
            assert (work.value, work.attempt) == (b"first", 1)
    asyncio.run(main())
