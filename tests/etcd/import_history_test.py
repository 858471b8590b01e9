"""kvctl etcd import hides no change: not from a watch, and not in a member's WAL."""
import os
import queue
import shutil
import signal
import subprocess
import unittest

import rpc
from json_endpoints import ALL, EtcdStores, b64, start_etcd
from stores import SOURCE, run, until

os.environ["KVD_SMALL_BUDGETS"] = "1"  # an import has many batches
ETCDUTL = shutil.which("etcdutl", path=f"{os.environ['PATH']}:{SOURCE}/.build/etcd35/usr/bin")


def put_many(endpoint, prefix, count):
    for first in range(0, count, 100):
        endpoint.call("kv/txn", success=[{"request_put": {"key": b64(f"{prefix}{n:05}")}}
                                         for n in range(first, first + 100)])


def revision_of(endpoint):
    return int(endpoint.call("kv/range", key=b64("-"))["header"]["revision"])


class Stream:
    """A watch stream at store `n`."""

    def __init__(self, cluster, n=1):
        self.requests = queue.SimpleQueue()
        self.caller = rpc.Caller(cluster.address(f"etcd-{n}"))
        self.responses = self.caller.stream("Watch.Watch", iter(self.requests.get, None))
        cluster.callback(self.requests.put, None)

    def ask(self, **request):
        self.requests.put(request)
        return next(self.responses)

    def watch(self, start, key=b"\0", range_end=b"\0"):
        created = self.ask(create_request={"key": key, "range_end": range_end,
                                           "start_revision": start})
        assert created.created and not created.canceled, created
        return self


class Base(unittest.TestCase):
    STORES = 1

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(EtcdStores(cls.STORES))
        cls.kvd = cls.cluster.endpoint()

    def load(self, *words, **options):
        return self.cluster.ctl("etcd", "import", *words, **options)

    def start_import(self, *words):
        return self.cluster.spawn(*self.cluster.kvctl(), "etcd", "import", *words,
                                  stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def save(self, endpoint):
        endpoint.etcdctl("snapshot", "save", self.cluster.home / "snapshot.db")
        return self.cluster.home / "snapshot.db"

    def assert_compacted(self, streams):
        """A later write gives a watch that was not cancelled another response."""
        self.kvd.put("marker")
        for stream in streams:
            response = next(stream.responses)
            self.assertTrue(response.canceled and response.compact_revision, response)


class Watches(Base):
    STORES = 3

    def watch_everywhere(self, revision):
        return [Stream(self.cluster, n).watch(revision + 1) for n in self.cluster.processes]

    def check_import(self, *words):
        before = revision_of(self.kvd)
        live = self.watch_everywhere(before)
        self.load(*words)
        self.assertGreater(revision_of(self.kvd), before)
        self.assert_compacted(live + self.watch_everywhere(before))
        for n in self.cluster.processes:
            self.assertIn("has been compacted", self.cluster.endpoint(n).etcdctl(
                "get", "k", "--rev", before, code=None))

    def test_every_kind_of_source_cancels_watches_on_every_store(self):
        etcd = start_etcd(self.cluster)
        etcd.put("k", "old")
        for _ in range(3):
            self.kvd.put("k", "old")
        for name, source in (("kvd's snapshot", lambda: self.save(self.kvd)),
                             ("etcd's snapshot", lambda: self.save(etcd)),
                             ("live etcd", lambda: etcd.url)):
            with self.subTest(name):
                words = source(), "--replace"
                self.kvd.put("k", "new")
                self.check_import(*words)
                self.assertEqual(self.kvd.get("k")[0]["value"], b64("old"))
        with self.subTest("an emptied keyspace, without --replace"):
            self.kvd.call("kv/deleterange", **ALL)
            self.check_import(etcd.url)

    def test_each_followed_change_cancels_watches(self):
        etcd = start_etcd(self.cluster)
        etcd.put("copied")
        for _ in range(5):
            self.kvd.put("k")
        process = self.start_import(etcd.url, "--replace", "--follow")
        self.addCleanup(process.kill)
        until(lambda: self.kvd.get("copied"))
        etcd.put("first change")
        until(lambda: self.kvd.get("first change"))
        streams = self.watch_everywhere(revision_of(self.kvd))
        etcd.put("second change")
        until(lambda: self.kvd.get("second change"))
        self.assert_compacted(streams)

    def test_one_revision_has_one_content_during_an_interrupted_import(self):
        put_many(self.kvd, "many", 2500)
        snapshot = self.save(self.kvd)
        self.kvd.put("later")
        counts = {}

        def observe():
            found = self.kvd.call("kv/range", **ALL, count_only=True)
            count = found.get("count")
            self.assertEqual(counts.setdefault(found["header"]["revision"], count), count)
            return len(counts)
        observe()
        streams = self.watch_everywhere(revision_of(self.kvd))
        process = self.start_import(snapshot, "--replace")
        until(lambda: observe() > 2 or process.poll() is not None)
        process.send_signal(signal.SIGKILL)
        process.wait()
        observe()
        self.assert_compacted(streams)

    def test_no_progress_below_the_start_of_a_watch(self):
        now = int(self.kvd.put("k")["header"]["revision"])
        stream = Stream(self.cluster).watch(now + 3).watch(now + 1, b"idle", b"")
        progress = stream.ask(progress_request={})
        self.assertEqual((progress.watch_id, progress.header.revision), (1, now))
        for _ in range(3):
            self.kvd.put("k")
        self.assertEqual([e.kv.mod_revision for e in next(stream.responses).events], [now + 3])
        progress = stream.ask(progress_request={})
        self.assertEqual((progress.watch_id, progress.header.revision), (-1, now + 3))


class UnusedKeyspace(Base):
    def test_it_ends_at_the_revision_of_the_source_with_a_new_revision(self):
        etcd = start_etcd(self.cluster)
        put_many(etcd, "k", 2500)
        put_many(etcd, "a", 100)
        last = str(revision_of(etcd))
        process = self.start_import(etcd.url)
        while process.poll() is None:
            found = self.kvd.call("kv/range", **ALL, count_only=True)
            if found["header"]["revision"] == last:
                self.assertEqual(found["count"], "2600")
        self.assertEqual(process.returncode, 0)
        self.assertTrue(self.kvd.contents() == etcd.contents(), "the copy differs")
        told = self.cluster.json("etcd", "import", etcd.url, "--replace", "--bump-revision", 10**12)
        self.assertGreaterEqual(revision_of(self.kvd), int(last) + 10**12)
        self.assertEqual(int(told[0]["target_revision"]), revision_of(self.kvd))


class Members(Base):
    def stop(self, etcd):
        etcd.process.terminate()
        etcd.process.wait()
        return etcd.data / "member/snap/db"

    def assert_refused(self, reason, *words):
        before = self.kvd.contents()
        self.assertRegex(self.load(*words, "--replace", code=5),
                         f"may lack acknowledged writes: .*{reason}.*--force")
        self.assertEqual(self.kvd.contents(), before)

    def test_a_killed_member_is_refused_until_it_has_replayed_its_wal(self):
        etcd = start_etcd(self.cluster, "--backend-batch-interval=1h")
        for n in range(20):
            etcd.put(f"k{n}")
        source = etcd.contents()
        etcd.process.kill()
        etcd.process.wait()
        database = etcd.data / "member/snap/db"
        self.assert_refused("has writes that are not in the database", database)
        self.assertRegex(self.load(database, "--replace", "--force", code=None),
                         "(?s)imported .*warning: .* may lack acknowledged writes")
        self.load(self.stop(start_etcd(self.cluster, port=etcd.port)), "--replace")
        self.assertEqual(self.kvd.contents()[1:], source[1:])

    @unittest.skipUnless(ETCDUTL, "needs etcd 3.5: tests/bench/peers/etcd35.sh")
    def test_a_database_whose_revision_was_bumped(self):
        etcd, restored = start_etcd(self.cluster), self.cluster.home / "restored"
        etcd.put("k", "v")
        run(ETCDUTL, "snapshot", "restore", self.save(etcd), "--data-dir", restored,
            "--bump-revision", 10**6, "--mark-compacted")
        self.load(restored / "member/snap/db", "--replace")
        self.assertEqual(self.kvd.get("k"), etcd.get("k"))
        self.assertGreater(revision_of(self.kvd), 10**6)

    def test_each_kind_of_write_that_only_the_wal_has(self):
        etcd = start_etcd(self.cluster)
        for lease in (1, 2):
            etcd.call("lease/grant", ID=lease, TTL=900)
        etcd.put("k", "v", lease=1)
        database = self.stop(etcd)
        put = [{"request_put": {"key": b64("new")}}]
        value = {"key": b64("k"), "target": "VALUE", "value": b64("v")}
        for route, request in (("kv/txn", {"compare": [value], "success": put}),
                               ("kv/deleterange", {"key": b64("n"), "range_end": b64("\0")}),
                               ("lease/grant", {"ID": 3, "TTL": 900}),
                               ("lease/revoke", {"ID": 2}), ("lease/revoke", {"ID": 1})):
            old = shutil.copy(database, etcd.data / "member/snap/old")
            etcd = start_etcd(self.cluster, port=etcd.port)
            etcd.call(route, **request)
            self.stop(etcd)
            with self.subTest(route=route, request=request):
                self.assert_refused("has writes that are not in the database", old)

    def test_a_stopped_member_whose_last_requests_changed_no_key(self):
        etcd = start_etcd(self.cluster, "--snapshot-count=5")
        for n in range(12):
            etcd.put(f"k{n}", "v")
        put = [{"request_put": {"key": b64("new")}}]
        etcd.call("kv/txn", compare=[{"key": b64("k1"), "target": "VALUE", "value": b64("w")}],
                  success=put)
        self.stop(etcd)
        etcd = start_etcd(self.cluster, port=etcd.port)
        etcd.call("kv/txn", compare=[{"key": b64("k1"), "target": "CREATE"}], success=put)
        etcd.call("kv/deleterange", key=b64("none"))
        etcd.etcdctl("put", "new", "v", "--lease=99", code=1)
        for lease in (1, 2):
            etcd.call("lease/grant", ID=lease, TTL=900)
        etcd.call("lease/revoke", ID=1)
        source = etcd.contents()
        database = self.stop(etcd)
        self.load(database, "--replace")
        self.assertEqual(self.kvd.contents()[1:], source[1:])

        copy = shutil.copy(database, etcd.data)
        self.assert_refused("its WAL is missing", copy)
        self.load(copy, "--replace", "--wal-dir", etcd.data / "member/wal")
        other = start_etcd(self.cluster)
        self.stop(other)
        self.assert_refused("does not continue", copy, "--wal-dir", other.data / "member/wal")
        with open(next((etcd.data / "member/wal").glob("*.wal")), "r+b") as wal:
            wal.seek(wal.read(1 << 16).index(b"none"))
            wal.write(b"N")
        self.assert_refused("torn or corrupt", database)


if __name__ == "__main__":
    unittest.main()
