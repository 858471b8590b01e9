"""No work item is lost when a queue's keys go back in time."""
import json
import re

import pytest

import kvd


def drain(queue):
    delivered = []
    with pytest.raises(kvd.WaitTimeout):
        while True:
            with queue.take(wait=0) as work:
                delivered.append(work.value)
    return delivered


def test_an_undo_under_a_worker_loses_no_item(db, kvctl):
    queue = db.queue("shop/mail")
    for value in ("a", "b", "c"):
        queue.push(value)
    before = re.search(r"--to (\d+)", kvctl("delete", "--prefix", "shop/", code=None))[1]
    db.put("shop/mail#", "0")  # earlier releases count from 0 again
    queue.push("new")
    work = queue.take(wait=30)
    kvctl("undo", "shop/", "--to", before)
    with pytest.raises(kvd.LeaseLost):
        work.done()
    assert drain(queue) == [b"a", b"b", b"c"]


@pytest.mark.parametrize("in_transaction", [False, True])
def test_the_printed_undo_brings_back_items_beside_later_ones(db, kvctl, in_transaction):
    shop = f"shop{in_transaction}/"
    queue = db.queue(shop + "mail")
    for value in ("a", "b", "c"):
        queue.push(value)
    assert db.get(shop + "mail#") == b"3"
    undo = re.search(r"undo \S+ --to \d+.*", kvctl("delete", "--prefix", shop, code=None))[0]
    if in_transaction:
        db.transact(lambda txn: queue.push_in(txn, "new"))
    else:
        queue.push("new")
    kvctl(*undo.split())
    queue.push("last")
    assert drain(queue) == [b"a", b"b", b"c", b"new", b"last"]


def test_an_undo_counts_the_items_that_it_revives(db, kvctl):
    queue = db.queue("payouts/due")
    queue.push("retried twice")
    queue.take(wait=30).retry(delay=0)
    for value in ("done", "done", "retried", "untouched"):
        queue.push(value)
    delayed = queue.push("cancelled", delay=600)
    to = db.put("payouts/log/1800000000000000", "not an item")
    for _ in range(4):
        work = queue.take(wait=30)
        work.done() if work.value == b"done" else work.retry(delay=600)
    assert queue.cancel(delayed)
    db.delete("payouts/log/1800000000000000")
    undo = ("undo", "payouts/", "--to", to)
    assert json.loads(kvctl("-o", "json", *undo, "--dry-run"))["revived_items"] == 3
    assert "items revived: 3; nothing was changed" in kvctl(*undo, "--dry-run")
    assert "items revived: 3" in kvctl(*undo)
    assert "revived" not in kvctl(*undo)


def test_a_restore_revives_no_claim_and_repeats_no_number(db, kvctl, tmp_path):
    queue = db.queue("mail")
    queue.push("saved")
    work = queue.take(wait=30, ttl=600)
    kvctl("backup", "create", tmp_path)
    work.done()
    queue.push("lost")
    used = {key for key, _ in db.scan("mail/")}
    kvctl("restore", tmp_path, "--prefix", "mail", "--replace")
    queue.push("new")
    assert not used & {key for key, _ in db.scan("mail/")}
    assert sorted(drain(queue) + drain(queue)) == [b"new", b"saved"]
