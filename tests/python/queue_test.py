"""Waiting workers, batches, and a queue that is shared with the released package."""
import concurrent.futures
import contextlib
import threading

import pytest

import kvd
from requests_sent import record_requests
from stores import SOURCE, run, until


def test_a_waiter_outlives_its_lease(db):
    lost, sent = threading.Event(), record_requests(db)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        taking = pool.submit(db.queue("q").take, wait=60, ttl=60, on_lost=lost.set)
        until(lambda: "take" in (kind for _, kind in sent))
        db.revoke(db.leases()[0])
        id = db.queue("q").push("item")
        with taking.result() as work:
            assert work.id == id and work.held and not lost.is_set()
    assert db.count("q/") == 0 and not db.leases()


def test_an_item_that_is_put_back_keeps_its_position_and_its_attempts(db):
    queue = db.queue("q", max_attempts=1)
    ids = [queue.push(value) for value in "ab"]
    with queue.take(ttl=60) as work:
        work.put_back()
    assert not work.held
    assert [(work.id, work.attempt) for work in queue.take_batch(9)] == [(id, 1) for id in ids]


def test_an_item_that_was_replaced_cannot_be_completed(db):
    queue = db.queue("q")
    id = queue.push("item")
    work = queue.take(ttl=60)
    db.put(f"q/{id[:16]}", "other")
    with pytest.raises(kvd.ConditionFailed):
        db.transact(lambda txn: (work.done_in(txn), txn.put("effect", "")))
    with pytest.raises(kvd.LeaseLost):
        work.done()
    assert db.get("effect") is None and queue.take(wait=60).value == b"other"


def test_a_completion_that_was_not_sent_can_be_repeated(db, monkeypatch):
    queue = db.queue("q")
    queue.push("item")
    work = queue.take(ttl=60)
    with monkeypatch.context() as patch, pytest.raises(kvd.Timeout):
        patch.setattr(db._core._session, "timeout", lambda _: 0)
        work.done()
    assert work.held
    work.done()
    assert queue.length() == kvd.QueueLength(0, 0, 0)


def test_transactions_that_only_push_do_not_conflict(db):
    def push_twice(txn):
        ids.append(queue.push_in(txn, "outer"))
        ids.append(db.transact(lambda inner: queue.push_in(inner, "inner")))

    queue, ids = db.queue("q"), []
    db.transact(push_twice)
    assert [item.id for item in queue.peek(9)] == ids and len(ids) == 2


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
    assert not queue.cancel(id) and [key for key, _ in db.scan("moved!")] == [b"moved!."]
