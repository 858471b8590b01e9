"""TTLs and reverse scans in transactions, ordered keys, tuples and mirrors."""
import itertools
import math
import uuid

import pytest

import kvd
from kvd import tuples
from kvd._core.kv.mirror import Mirror
from stores import Cluster, until

HOUR = 3600
WRITES = [lambda to, key: to.put(key, "1", ttl=HOUR), lambda to, key: to.delete(key),
          lambda to, key: to.append(key, "2"), lambda to, key: to.increment(key, ttl=2 * HOUR),
          lambda to, key: to.set_ttl(key, 4 * HOUR), lambda to, key: to.extend_ttl(key, 8 * HOUR),
          lambda to, key: to.remove_ttl(key)]


@pytest.mark.parametrize("stored", WRITES[:3], ids=["expiring", "missing", "permanent"])
def test_the_writes_of_a_transaction_have_the_effect_of_single_ones(db, stored):
    sequences = list(enumerate(itertools.product(WRITES, repeat=3)))
    with db.pipeline() as pipeline:
        for n, writes in sequences:
            stored(pipeline, f"t/{n}")
            for write in (stored, *writes):
                write(pipeline, f"s/{n}")
    db.transact(lambda txn: [write(txn, f"t/{n}") for n, writes in sequences for write in writes],
                timeout=60)

    def state(prefix):
        return {row.key[2:]: (row.value, row.expires_at and round(
            (row.expires_at - row.version >> 18) / 1000 / HOUR)) for row in db.scan(prefix)}
    assert state("t/") == state("s/") != {}


def test_a_transaction_does_not_detach_a_key_from_its_lease(db):
    with db.lease(60) as lease:
        db.put("k", "1", lease=lease)
        db.transact(lambda txn: txn.set_ttl("k", HOUR))
        with pytest.raises(kvd.InvalidArgument, match="has a lease"):
            db.transact(lambda txn: (txn.increment("k"), txn.set_ttl("k", HOUR)))
    assert db.get("k") is None


@pytest.mark.parametrize("inserted, attempts", [("k1", 1), ("k9", 2)])
def test_a_reverse_scan_conflicts_only_with_the_part_that_it_has_read(db, inserted, attempts):
    def copy_last(txn):
        keys.append(txn.put_ordered("log/", txn.scan("k", limit=1, reverse=True)[0][0]))
        with pytest.raises(RuntimeError, match="committed"):
            keys[-1].key
        if len(keys) == 1:
            db.put(inserted, "")

    keys = []
    db.put("k5", "")
    db.transact(copy_last)
    assert len(keys) == attempts
    assert dict(db.scan("log/")) == {keys[-1].key: max("k5", inserted).encode()}


def test_tuples_keep_their_order_and_types():
    ordered = [None, b"", b"\0", b"\0\xff", b"\xff", "", "a", "a\0", "é", (), (None,), (None, 0),
               -2**2039, -2**64, -2**64 + 1, -256, -255, 0, 255, 2**64 - 1, 2**64,
               tuples.Float32(1.5), -math.inf, -0.0, 0.0, 5e-324, False, True, uuid.UUID(int=1)]
    pairs = list(itertools.product(ordered, repeat=2))
    keys = [tuples.pack(pair, "p/") for pair in pairs]
    assert keys == sorted(set(keys))
    assert repr([tuples.unpack(key, "p/") for key in keys]) == repr(pairs)
    start, end = tuples.bounds(["a"], "p/")
    assert sum(start <= key < end for key in keys) == len(ordered)
    with pytest.raises(kvd.InvalidArgument, match="100 levels"):
        tuples.unpack(b"\x05" * 4000)


def test_a_mirror_never_shows_a_part_of_a_large_write(db, monkeypatch):
    def apply_and_count(mirror, *arguments):
        apply(mirror, *arguments)
        sizes.add(len(mirror._rows))

    sizes, apply = {0}, Mirror._apply
    monkeypatch.setattr(Mirror, "_apply", apply_and_count)
    with db.mirror("m/") as mirror:
        db.batch(kvd.Operation.put(f"m/{n}", bytes(100_000)) for n in range(60))
        until(lambda: 60 in sizes)
        assert sizes == {0, 60}
        mirror.wait_for(db.clear("m/").timestamp, wait=60)
        assert mirror.items() == []
        with pytest.raises(kvd.InvalidArgument, match="prefix"):
            mirror.get("1")
    with pytest.raises(kvd.ClientClosed):
        mirror.get("m/1")


def test_a_mirror_loads_again_if_its_history_is_discarded(db, monkeypatch):
    async def discarded(mirror):
        monkeypatch.undo()
        db.batch([kvd.Operation.delete("m/old"), kvd.Operation.put("m/new", "")])
        mirror.timestamp = db.put("other", "")
        raise kvd.HistoryDiscarded()

    db.put("m/old", "")
    monkeypatch.setattr(Mirror, "_follow", discarded)
    with db.mirror("m/") as mirror:
        until(lambda: mirror.items() == [(b"m/new", b"")])
        mirror.wait_for(db.put("m/new", "2"), wait=60)
        assert mirror.get("m/new") == b"2"


def test_a_mirror_reports_its_staleness_through_an_outage():
    with Cluster() as cluster, kvd.connect(cluster.address(), timeout=60) as db:
        db.put("m/k", "1")
        mirror = db.mirror("m/")
        cluster.kill(1)
        until(lambda: mirror.staleness > 1)
        assert mirror.get("m/k") == b"1"
        cluster.start(1)
        until(lambda: mirror.wait_for(db.put("m/k", "2"), wait=60) or mirror.staleness < 1)
        assert mirror.get("m/k") == b"2"
    with pytest.raises(kvd.ClientClosed):
        mirror.wait_for(2**63, wait=60)
