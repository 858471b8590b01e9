"""Locks, queues and collections during a rolling upgrade from 0.4.0."""
import math
import subprocess

import pytest

import kvd
from kvd._core.connection import routing
from requests_sent import record_requests
from stores import SOURCE, Cluster


class MixedCluster(Cluster):
    def __init__(self, released):
        super().__init__(3)
        self.released, self.upgraded = released, set()

    def kvd(self, n):
        program, *flags = super().kvd(n)
        return [program if n in self.upgraded else self.released, *flags]


@pytest.fixture
def cluster(tmp_path):
    unpacked = subprocess.run([SOURCE / "tests/released/programs.sh", "5477642", tmp_path, "kvd"],
                              capture_output=True, text=True, check=False)
    if unpacked.returncode == 77:
        pytest.skip(unpacked.stdout)
    assert unpacked.returncode == 0, unpacked.stderr
    with MixedCluster(tmp_path / "kvd") as cluster:
        yield cluster


def test_one_upgraded_store_suffices(cluster, monkeypatch):
    monkeypatch.setattr(routing, "OUTDATED_SECONDS", math.inf)
    with kvd.connect(cluster.address(1), timeout=60) as db:
        queue, records = db.queue("q"), db.collection("c")
        for call in (db.lock("lock").acquire, queue.length, lambda: records.put("a", {})):
            with pytest.raises(kvd.FailedPrecondition, match="at least one store of release 0.5.0"):
                call()

    cluster.stop(3)
    cluster.upgraded.add(3)
    cluster.start(3)
    with kvd.connect(cluster.address(1), timeout=60) as db:
        queue, records = db.queue("q"), db.collection("c")
        records.create_index("n", unique=True)
        sent = record_requests(db)
        with db.lock("lock", ttl=600):
            queue.push("a")
        with queue.take(wait=60, ttl=600) as work:
            db.transact(lambda txn: (records.put(work.value.decode(), {"n": 1}, txn=txn),
                                     queue.push_in(txn, "b"), work.done_in(txn)))
        with pytest.raises(kvd.UniqueViolation):
            records.put("b", {"n": 1})
        assert records.find("n", 1).rows == [("a", {"n": 1})]
        assert [item.value for item in queue.peek(9)] == [b"b"]
        assert {address for address, kind in sent
                if kind not in ("lease", "batch")} == {cluster.address(3)}
