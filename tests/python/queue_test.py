"""The line of workers, batches, and a queue that is shared with the released package."""
import asyncio
import concurrent.futures
import contextlib
import math
import threading

import pytest

import kvd
from kvd._core.recipes import entries, queue_line
from queue_cost import measure
from stores import SOURCE, run, until


@pytest.mark.parametrize("idle", [False, True])
def test_the_requests_for_an_item_do_not_grow_with_the_workers(db, kvd_store, monkeypatch, idle):
    # Timers would make the count depend on the speed of the machine.
    monkeypatch.setattr(queue_line, "STALLED_SECONDS", math.inf)
    monkeypatch.setattr(entries, "READ_AGAIN_SECONDS", 600)
    requests, _ = asyncio.run(measure(kvd_store.address, 24, 72, idle))
    assert requests < (48 if idle else 24)


def test_workers_make_progress_although_they_all_evict_each_other(db, kvd_store, monkeypatch):
    monkeypatch.setattr(queue_line, "STALLED_SECONDS", -math.inf)
    requests, _ = asyncio.run(measure(kvd_store.address, 6, 18, idle=False))
    assert requests < 6 * 36


def test_a_burst_is_not_passed_from_neighbour_to_neighbour(db, monkeypatch):
    monkeypatch.setattr(queue_line, "STALLED_SECONDS", math.inf)
    monkeypatch.setattr(entries, "READ_AGAIN_SECONDS", 600)
    frozen = [f"q!?{n:016}" for n in range(queue_line.STRIDE)]
    for key in frozen:
        db.put(key, "1")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        taking = pool.submit(db.queue("q").take, wait=120, ttl=120)
        until(lambda: db.count("q!?") > len(frozen))
        ids = db.transact(lambda txn: [db.queue("q").push_in(txn, "") for _ in frozen])
        db.delete(frozen[0])
        with taking.result(60) as work:
            assert work.id == ids[-1]


def test_dead_waiters_are_evicted(db, monkeypatch):
    monkeypatch.setattr(entries, "READ_AGAIN_SECONDS", 0.1)
    for n in range(64):
        db.put(f"q!?{n:016}", "1")
    db.queue("q").push("item")
    with db.queue("q").take(wait=60) as work:
        assert work.value == b"item" and db.count("q!?") == 0


def test_a_waiter_outlives_its_lease(db):
    lost = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        taking = pool.submit(db.queue("q").take, wait=60, ttl=60, on_lost=lost.set)
        until(lambda: db.count("q!?"))
        db.revoke(db.leases()[0])
        id = db.queue("q").push("item")
        with taking.result() as work:
            assert work.id == id and work.held and not lost.is_set()
    assert db.count("q!") == 0 and not db.leases()


def test_the_items_of_a_lost_batch_return_with_their_ids(db):
    queue, lost = db.queue("q"), threading.Event()
    ids = db.transact(lambda txn: [queue.push_in(txn, "same") for _ in range(256)])
    *finished, first, second = queue.take_batch(256, ttl=60, on_lost=lost.set)
    db.transact(lambda txn: [work.done_in(txn) for work in finished])
    assert first.held and not finished[0].held
    db.batch(kvd.Operation.delete(work.still_held.key) for work in (first, second))
    assert lost.wait(60) and not second.held
    assert [(work.id, work.attempt) for work in queue.take_batch(9)] == [(n, 2) for n in ids[-2:]]


def test_items_that_exceed_one_response(db):
    queue = db.queue("q")
    ids = [queue.push(bytes(6 << 20)) for _ in range(3)]
    assert [item.id for item in queue.peek(3)] == ids
    assert [work.id for work in queue.take_batch(3, ttl=60)] == ids[:1]


def test_the_length_of_a_long_queue(db):
    db.batch(kvd.Operation.put(f"q/{kind}{n:016}", "0:") for n in range(1100) for kind in ("", "@"))
    assert db.queue("q").length() == kvd.QueueLength(ready=2200, taken=0, delayed=0)


def test_workers_drain_a_queue_that_exceeds_its_quota(db, kvctl):
    def refused():
        with contextlib.suppress(kvd.QuotaExceeded):
            return not db.put("full/probe", "")
        return True

    queue = db.queue("full/q")
    ids = [queue.push(bytes(300_000)) for _ in range(4)]
    db.put(f"full/q!?{1:016}", "1")
    kvctl("quota", "set", "full/", "1MiB")
    until(refused)
    while ids:
        for work in queue.take_batch(4, wait=60, ttl=60):
            ids.remove(work.id)
            work.done()


WORKER = """
import kvd, sys
assert hasattr(kvd.Queue, "peek") == (sys.argv[1] == "new")
db = kvd.connect(timeout=60)
queue = db.queue("q")
db.barrier("start", 3, ttl=60)
for n in range(15):
    queue.push(f"{sys.argv[2]}-{n}", delay=n % 2 / 100)
for _ in range(30):
    with queue.take(wait=60, ttl=60) as work:
        if work.attempt == 1:
            work.retry(len(work.value) % 2 / 100)
        else:
            db.transact(lambda txn: (work.done_in(txn), txn.increment(b"done/" + work.value)))
"""


def test_the_released_package_shares_a_queue(db, python, tmp_path):
    run("tar", "xf", SOURCE / "tests/released/6f03fdc/python.tar.xz", "-C", tmp_path)
    folders = {"new": SOURCE / "client/python", "old": tmp_path / "client/python"}
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(lambda age, name: python("-c", WORKER, age, name, cwd=folders[age]),
                      ["new", "old", "new"], "abc"))
    assert [value for _, value in db.scan("done/")] == [b"1"] * 45 and db.count("q/") == 0

    queue = db.queue("moved")
    id = queue.push("item")
    queue.take(ttl=60).retry()
    python("-c", "import kvd; kvd.connect().queue('moved').take(ttl=60).done()", cwd=folders["old"])
    assert not queue.cancel(id) and db.count("moved!") == 0
