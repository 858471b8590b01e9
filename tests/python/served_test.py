"""The requests, leases and waits of the operations that the stores serve."""
import asyncio
import concurrent.futures
import math
import threading

import pytest

import kvd
from kvd._core.connection import session, waits
from kvd._core.kv import lease_pool
from requests_sent import record_requests
from stores import until


@pytest.fixture
def patient(monkeypatch):
    """Without timers, the requests do not depend on the speed of the machine."""
    monkeypatch.setattr(lease_pool, "IDLE_SECONDS_MAX", math.inf)
    monkeypatch.setattr(session, "ATTEMPT_SECONDS", 60)


@pytest.fixture
def other(kvd_store):
    with kvd_store.connect(timeout=60) as client:
        yield client


def test_each_operation_is_one_request(db, patient):
    queue, records = db.queue("q"), db.collection("c")
    records.create_index("n", unique=True)
    sent = record_requests(db)
    for n in range(3):
        with db.lock("lock", ttl=600):
            queue.push("item")
        queue.take(wait=0, ttl=600).done()
        records.put(str(n), {"n": n})
        assert records.find("n", n).rows == [(str(n), {"n": n})]
    assert [kind for _, kind in sent] == [
        "lease", *["acquire", "push", "release", "take", "finish", "write_record",
                   "find_records"] * 3]


def test_a_lease_is_reused_until_it_is_idle_or_worn_out(db, other, monkeypatch, patient):
    def lease_of_a_lock():
        with db.lock("lock", ttl=600) as lock:
            return next(one.id for one in other.leases()
                        if (info := other.lease_info(one)) and lock.still_held.key in info.keys)

    monkeypatch.setattr(lease_pool, "HOLDS_MAX", 2)
    first, second, third = (lease_of_a_lock() for _ in range(3))
    assert first == second != third
    until(lambda: [one.id for one in other.leases()] == [third])
    other.revoke(third)
    assert lease_of_a_lock() != third
    monkeypatch.setattr(lease_pool, "IDLE_SECONDS_MAX", 0)
    until(lambda: not other.leases())


def test_closing_revokes_idle_leases(db, other, patient):
    with pytest.raises(kvd.WaitTimeout):
        other.queue("q").take(wait=0, ttl=600)
    assert len(db.leases()) == 1 and not other.leases()
    other.close()
    assert not db.leases()


def test_a_loss_is_reported_only_to_the_current_holder(db, patient):
    earlier, lost = threading.Event(), threading.Event()
    with db.lock("first", ttl=600, on_lost=earlier.set):
        pass
    with pytest.raises(kvd.LeaseLost), db.lock("second", ttl=600, on_lost=lost.set) as lock:
        db.delete(lock.still_held.key)
        assert lost.wait(60) and not earlier.is_set()


def test_an_unsuccessful_wait_leaves_the_line_and_keeps_its_lease(db, other, patient):
    with other.lock("lock", owner="first", ttl=600):
        sent = record_requests(db)
        for wait in (0.05, 0):
            with pytest.raises(kvd.WaitTimeout, match="held by b'first'"):
                db.lock("lock", wait=wait, ttl=600).acquire()
            assert other.count("lock/") == 1
    assert [kind for _, kind in sent].count("lease") == 1


def test_a_store_holds_a_waiting_request(db, monkeypatch, patient):
    monkeypatch.setattr(waits, "SHORT_WAIT_SECONDS", 0.05)
    sent = record_requests(db)
    with pytest.raises(kvd.WaitTimeout):
        db.queue("q").take(wait=0.3, ttl=600)
    # A short and a long wait, and one more if the store's timer is a little early.
    assert [kind for _, kind in sent].count("take") <= 3


def test_a_waiter_keeps_its_place_through_many_requests(db, other, monkeypatch, patient):
    def hold():
        with db.lock("lock", ttl=600) as lock:
            return lock.still_held.key

    monkeypatch.setattr(waits, "SHORT_WAIT_SECONDS", 0.01)
    monkeypatch.setattr(waits, "LONG_WAIT_SECONDS", 0.01)
    sent = record_requests(db)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with other.lock("lock", ttl=600):
            holding = pool.submit(hold)
            until(lambda: len(sent) > 5)
            _, place = other.scan("lock/")
        assert holding.result(60) == place.key


def test_long_waits_end_with_their_results_or_by_cancellation(db, kvd_store, patient):
    async def main():
        async with kvd.aio.connect(kvd_store.address, timeout=60) as client:
            sent, queue = record_requests(client), client.queue("q", max_attempts=1)
            cancelled, taking, observing = map(asyncio.create_task, (
                queue.take(ttl=600), queue.take(ttl=600), client.await_leader("boss")))
            while [kind for _, kind in sent].count("take") < 4:
                await asyncio.sleep(0.02)
            cancelled.cancel()
            await asyncio.wait([cancelled])
            await queue.push("item")
            async with await taking as work, client.lead("boss", "me", ttl=600):
                assert (work.value, work.attempt, (await observing).owner) == (b"item", 1, b"me")

    asyncio.run(asyncio.wait_for(main(), 120))


def test_a_name_is_either_a_lock_or_a_queue(db):
    db.queue("q").push("item")
    with pytest.raises(kvd.FailedPrecondition, match="name of a queue"):
        db.lock("q", wait=0).acquire()
    with db.lock("lock"), pytest.raises(kvd.FailedPrecondition, match="name of a lock"):
        db.queue("lock").push("item")
