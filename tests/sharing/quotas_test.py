"""Storage quotas on prefixes and keyspaces, on every route that writes."""
import contextlib
import http.client
import os
import pathlib
import unittest

import ports
from rpc import Caller
from stores import Cluster, run, until

MIB = 1 << 20
REFUSAL = "storage quota exceeded"
ROW = 10_000
DRAIN_QUEUE = """
import kvd, sys
with kvd.connect(sys.argv[1]) as db:
    queue = db.queue("queue/q", max_attempts=3, retry_delay=0.1)
    try:
        for count in range(100):
            queue.push(bytes(100_000))
    except kvd.QuotaExceeded:
        queue.take(wait=30).retry()
        for _ in range(count):
            queue.take(wait=30).done()
        queue.push(b"")
        print("drained")
"""
DROP_INDEX = """
import kvd, sys
with kvd.connect(sys.argv[1], timeout=60) as db:
    records = db.collection("records")
    records.create_index("n")
    try:
        for n in range(100):
            records.put(str(n), {"n": n, "text": "x" * 100_000})
    except kvd.QuotaExceeded:
        records.drop_index("n")
        print(len(records.indexes()), db.set_ttl("records/r/0", 1))
"""


class Quotas(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.endpoint = f"127.0.0.1:{cls.enterClassContext(ports.pair())}"
        cls.store = cls.enterClassContext(Cluster(1, "--etcd-listen", cls.endpoint))
        cls.ctl, cls.kv = cls.store.ctl, Caller(cls.store.address())

    def usage(self, prefix):
        """The prefix's entry, once all writes are measured."""
        def measured():
            return [one for one in self.kv.call("Access.ListQuotas").quotas
                    if one.quota.prefix == prefix.encode() and one.complete
                    and not one.unmeasured_bytes]
        return until(measured)[0]

    def fill(self, keys):
        """Returns the number of values of 100 kB that were accepted."""
        for count, key in enumerate(keys):
            if REFUSAL in self.ctl("put", key, "v" * 100_000, code=None):
                return count
        self.fail("no put was refused")

    def load(self, prefix, ids, *flags, code=0):
        table = self.store.home / "table.csv"
        table.write_text("id,v\n" + "".join(f"{n},{os.urandom(ROW // 2).hex()}\n" for n in ids))
        return self.ctl("import", table, "--prefix", prefix, "--key", "id", *flags, code=code)

    def metrics(self):
        with contextlib.closing(http.client.HTTPConnection(
                "127.0.0.1", self.store.port(1) + 1)) as connection:
            connection.request("GET", "/metrics")
            return connection.getresponse().read()

    def count(self, prefix):
        return int(self.ctl("scan", prefix, "--count"))

    def keyspace(self, name, *flags):
        self.ctl("etcd", "keyspace", "create", name, *flags)
        etcd = Caller(self.endpoint)
        etcd.metadata = [("kvd-etcd-keyspace", name)]
        until(lambda: etcd.code("KV.Range", key=b"k") == "OK")
        return etcd

    def test_a_full_prefix_serves_reads_and_deletes(self):
        self.ctl("quota", "set", "a/", "1MiB")
        count = self.fill(f"a/{n:02}" for n in range(14))
        self.assertIn(count, (11, 12))
        self.assertEqual(self.usage("a/").live_bytes, count * (4 + 100_000 + 64))
        for words in (["append", "a/00", "v"], ["incr", "a/n"]):
            self.assertIn('prefix "a/" has', self.ctl(*words, code=5))
        self.assertIn(REFUSAL, self.ctl("txn", text="put a0 v\nput a/t v\n", code=5))
        self.assertEqual(self.count("a"), count)
        self.ctl("put", "a0", "v")
        self.assertRegex(self.ctl("quota", "list"), r'"a/" +full')
        until(lambda: 'prefix "a/" has' in self.ctl("health", code=None))
        until(lambda: b'kvd_quota_bytes{prefix="a/"} 1048576' in self.metrics())
        self.ctl("delete", "--prefix", "a/0")
        self.ctl("put", "a/again", "v")
        self.assertGreater(self.usage("a/").history_bytes, 10 * 100_000)

    def test_history_is_bounded_and_the_limit_can_be_raised(self):
        self.ctl("quota", "set", "h/", "1MiB", "--history", "2MiB")
        self.assertIn(self.fill(["h/k"] * 30), range(21, 26))
        self.assertEqual(self.usage("h/").state, "history-full")
        self.ctl("quota", "set", "h/", "--history", "0")
        self.ctl("put", "h/k", "v")
        self.assertEqual(self.usage("h/").quota.bytes, MIB)

    def test_expired_keys_free_their_space(self):
        self.ctl("quota", "set", "ttl/", "1MiB")
        self.kv.call("Kv.Put", key=b"ttl/k", value=bytes(2 * MIB), ttl_ms=2000)
        until(lambda: self.usage("ttl/").live_bytes == 0)
        self.ctl("put", "ttl/k", "v")

    def test_history_expires(self):
        with Cluster(1, "--retention-s", 2) as store:
            store.ctl("quota", "set", "k", "--history", "1MiB")
            # The undo window of another prefix keeps this history too, which must not count.
            store.ctl("put", "other/k", "v")
            store.ctl("delete", "--prefix", "other/")
            kv = Caller(store.address())
            for _ in range(4):
                until(lambda: kv.code("Kv.Put", key=b"k", value=bytes(MIB)) == "OK")
            until(lambda: kv.call("Access.ListQuotas").quotas[0].history_bytes == 0)

    def test_bulk_changes_count_by_their_net_effect(self):
        self.ctl("quota", "set", "b/", "1MiB")
        self.load("b/t/", range(80))
        self.load("b/t/", range(10, 90))
        self.assertIn("would grow from", self.load("b/t/", range(80, 120), code=5))
        self.assertIn(REFUSAL, self.load("b/u/", range(2000), code=5))
        self.assertIn(REFUSAL, self.ctl(
            "sql", 'CREATE TABLE "b/c" AS SELECT * FROM "b/t"', code=None))
        self.assertEqual(self.count("b/"), 90)
        self.ctl("backup", "create", self.store.home / "bulk")
        before = self.store.json("put", "mark", "1")[0]["version_text"]
        self.load("b/t/", range(200, 300), "--replace")
        self.ctl("undo", "b/", "--to", before)
        self.ctl("delete", "b/t/1")
        self.ctl("restore", self.store.home / "bulk", "--prefix", "b/", "--replace")
        self.assertEqual(self.count("b/"), 90)

    def test_a_restore_that_does_not_fit_is_refused_in_every_mode(self):
        self.load("r/t/", range(120))
        restore = ["restore", self.store.home / "modes", "--prefix", "r/", "--replace"]
        self.ctl("backup", "create", restore[1])
        self.ctl("quota", "set", "r/", "1MiB")
        self.usage("r/")
        self.ctl(*restore, "--dry-run")
        self.load("r/t/", range(50), "--replace")
        self.usage("r/")
        for flags in ([], ["--dry-run"], ["--no-atomic"]):
            self.assertIn(REFUSAL, self.ctl(*restore, *flags, code=5))
        self.assertEqual(self.count("r/"), 50)

    def test_an_undo_that_does_not_fit_is_refused_in_a_dry_run_too(self):
        self.load("u/t/", range(120))
        large = self.store.json("put", "mark", "1")[0]["version_text"]
        self.load("u/t/", range(90), "--replace")
        small = self.store.json("put", "mark", "1")[0]["version_text"]
        self.load("u/t/", range(200, 250), "--replace")
        self.ctl("quota", "set", "u/", "1MiB")
        self.usage("u/")
        self.ctl("undo", "u/", "--to", small, "--dry-run")
        for flags in (["--dry-run"], []):
            self.assertIn(REFUSAL, self.ctl("undo", "u/", "--to", large, *flags, code=5))
        self.assertEqual(self.count("u/"), 50)
        self.ctl("quota", "set", "u/", "5MiB", "--history", "1MiB")
        self.usage("u/")
        self.assertIn("history", self.ctl("undo", "u/", "--to", small, "--dry-run", code=5))

    def test_an_undo_of_leased_keys_that_do_not_fit_changes_nothing(self):
        lease = self.ctl("lease", "grant", "--ttl-ms", 600_000).strip()
        for n in range(15):
            self.ctl("put", f"l/{n}", "v" * 100_000, "--lease", lease)
        before = self.store.json("put", "l/plain", "1")[0]["version_text"]
        self.ctl("delete", "--prefix", "l/")
        self.ctl("quota", "set", "l/", "1MiB")
        self.usage("l/")
        for flags in (["--dry-run"], []):
            self.assertIn("does not fit", self.ctl("undo", "l/", "--to", before, *flags, code=5))
        self.assertEqual(self.count("l/"), 0)
        self.ctl("quota", "set", "l/", "5MiB")
        self.usage("l/")
        self.ctl("undo", "l/", "--to", before)
        self.assertEqual(self.count("l/"), 16)

    def test_nested_quotas_and_a_change_that_shrinks_a_full_prefix(self):
        self.load("n/in/", range(300))
        self.ctl("quota", "set", "n/", "1GiB")
        self.ctl("quota", "set", "n/in/", "1MiB")
        self.load("n/in/", range(200), "--replace")
        self.assertEqual(self.usage("n/").live_bytes, self.usage("n/in/").live_bytes)
        self.ctl("put", "n/in/k", "v", code=5)
        self.ctl("put", "n/k", "v")
        self.ctl("quota", "remove", "n/in/")
        self.ctl("put", "n/in/k", "v")

    def test_a_view_waits_at_its_quota(self):
        self.ctl("quota", "set", "view/", "1MiB")
        self.load("source/", range(10))
        self.ctl("sql", 'CREATE MATERIALIZED VIEW "view/v" AS SELECT * FROM source')
        self.load("source/", range(10, 150))
        job, = self.kv.call("Jobs.ListJobs", open=True).jobs
        self.addCleanup(self.ctl, "job", "cancel", job.job_id)
        until(lambda: REFUSAL in str(self.kv.call("Jobs.GetJob", job_id=job.job_id)))
        self.ctl("quota", "set", "view/", "1GiB")
        until(lambda: self.count("view/") == 150)

    def test_a_full_queue_can_be_drained(self):
        self.ctl("quota", "set", "queue/", "1MiB")
        self.assertEqual(run("/usr/bin/python3", "-B", "-c", DRAIN_QUEUE, self.store.address(),
                             cwd=pathlib.Path(__file__).parents[2] / "client/python"), "drained\n")

    def test_a_full_prefix_accepts_the_writes_that_free_space(self):
        self.ctl("quota", "set", "records/", "1MiB")
        self.assertEqual(run("/usr/bin/python3", "-B", "-c", DROP_INDEX, self.store.address(),
                             cwd=pathlib.Path(__file__).parents[2] / "client/python"), "0 True\n")

    def test_a_keyspace_cannot_compact_its_way_to_unbounded_history(self):
        etcd = self.keyspace("churn", "--quota", "1MiB")
        self.usage(".etcd/churn:")
        for count in range(16):
            if etcd.code("KV.Put", key=b"k", value=bytes(900_000)) != "OK":
                break
            etcd.call("KV.Compact", revision=count + 2)
        self.assertIn(count, (13, 14))
        self.assertEqual(self.usage(".etcd/churn:").state, "history-full")
        self.assertEqual(etcd.call("KV.DeleteRange", key=b"k").deleted, 1)

    def test_restore_and_undo_of_a_keyspace_are_complete_or_refused(self):
        etcd, prefix = self.keyspace("two", "--quota", "2MiB"), ".etcd/two:"
        self.ctl("txn", text="".join(f"put {prefix}k{n} {'v' * 400}\n" for n in range(3000)))
        restore = ["restore", self.store.home / "keyspace", "--prefix", prefix, "--replace"]
        self.ctl("backup", "create", restore[1])
        self.ctl("delete", prefix + "k1")
        self.usage(prefix)
        self.ctl(*restore)
        self.assertEqual(self.count(prefix), 3000)
        undo = ["undo", prefix, "--to", self.store.json("put", "mark", "1")[0]["version_text"]]
        revision = etcd.call("KV.DeleteRange", key=b"k", range_end=b"l").header.revision
        for command in (undo, restore):
            self.assertIn("does not fit", self.ctl(*command, code=None))
            self.assertEqual(self.count(prefix), 0)
        etcd.call("KV.Compact", revision=revision)
        self.ctl(*undo)
        self.assertEqual(self.count(prefix), 3000)

    def test_each_keyspace_has_its_own_compaction(self):
        keyspaces = [self.keyspace("short", "--compaction", "1s"), self.keyspace("long")]
        for etcd in keyspaces * 5:
            etcd.call("KV.Put", key=b"k")
        until(lambda: keyspaces[0].code("KV.Range", key=b"k", revision=5) == "OUT_OF_RANGE")
        self.assertEqual(keyspaces[1].code("KV.Range", key=b"k", revision=2), "OK")
        self.ctl("etcd", "keyspace", "set", "long", "--compaction", "2rev")
        until(lambda: keyspaces[1].code("KV.Range", key=b"k", revision=3) == "OUT_OF_RANGE")
        self.assertEqual(keyspaces[1].code("KV.Range", key=b"k", revision=4), "OK")
        self.assertIn("1000rev", self.ctl(
            "etcd", "keyspace", "set", "long", "--compaction", "5", code=2))

    def test_invalid_quotas_name_their_limit(self):
        self.assertIn("at least 1048576", self.ctl("quota", "set", "x/", "10", code=2))
        self.assertIn("kvctl quota remove", self.ctl("quota", "set", "x/", "0", code=2))
        self.assertIn("keyspace set x", self.ctl("quota", "set", ".etcd/x:", "1GiB", code=2))
        self.assertIn("duration", self.ctl("quota", "set", "x/", "--history", "10m", code=2))
        self.assertIn("no quota on exactly", self.ctl("quota", "remove", "x/", code=None))
