"""No work item is lost when a queue's keys go back in time."""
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
    queue.push("new")
    work = queue.take(wait=30)
    kvctl("undo", "shop/", "--to", before)
    with pytest.raises(kvd.LeaseLost):
        work.done()
    assert drain(queue) == [b"a", b"b", b"c"]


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
