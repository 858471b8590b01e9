"""kvd's own API on the keys of etcd's: kvctl, transactions over groups, jobs and backups."""
import base64
import json
import unittest

from cluster import Stores
from side_by_side import Running
from stores import until


def get(stores, *words):
    """The revision, and the pairs by key."""
    answer = json.loads(stores.etcdctl("get", "-w", "json", *words))
    return answer["header"]["revision"], {
        base64.b64decode(pair["key"]).decode():
            pair | {"value": base64.b64decode(pair.get("value", "")).decode()}
        for pair in answer.get("kvs", [])}


def values(stores, *words):
    return {key: pair["value"] for key, pair in get(stores, *words)[1].items()}


class OwnApi(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.stores = cls.enterClassContext(Stores(3))
        cls.ctl, cls.etcdctl = cls.stores.ctl, cls.stores.etcdctl

    def watch(self, prefix):
        self.before = get(self.stores, prefix)[0]
        watch = Running(self.stores, f"watch --prefix {prefix} --rev {self.before + 1}")
        self.addCleanup(watch.interrupt)
        return lambda events: " ".join(watch.first(3 * events)).split()

    def test_writes_of_both_apis_share_revisions(self):
        events = self.watch("n")
        self.etcdctl("put", "n", "1")
        self.assertEqual(self.ctl("get", ".etcd:n").strip(), "1")
        self.ctl("put", ".etcd:n", "2")
        self.ctl("incr", ".etcd:n")
        self.ctl("append", ".etcd:n", "0")
        self.assertEqual(get(self.stores, "n")[1]["n"], {
            "key": "bg==", "value": "30", "version": 4, "create_revision": self.before + 1,
            "mod_revision": self.before + 4})
        self.ctl("delete", ".etcd:n")
        self.assertEqual(events(5), "PUT n 1 PUT n 2 PUT n 3 PUT n 30 DELETE n".split())
        self.assertEqual(values(self.stores, "n", "--rev", self.before + 2), {"n": "2"})

    def test_a_key_that_expires_has_an_event(self):
        events = self.watch("short")
        self.ctl("put", ".etcd:short", "lived", "--ttl-ms", 300)
        self.assertEqual(events(2), "PUT short lived DELETE short".split())
        self.assertEqual(get(self.stores, "short"), (self.before + 2, {}))

    def test_a_snapshot_makes_no_temporary_key_permanent(self):
        self.ctl("put", ".etcd:s/hour", "1", "--ttl-ms", 3_600_000)
        self.ctl("put", ".etcd:s/permanent", "3")
        snapshot = self.stores.home / "temporary.snapshot"
        self.etcdctl("snapshot", "save", snapshot, n=1)
        self.ctl("etcd", "import", snapshot, "--replace")
        pairs = get(self.stores, "--prefix", "s/")[1]
        self.assertNotIn("lease", pairs["s/permanent"])
        self.assertRegex(self.etcdctl("lease", "timetolive", f"{pairs['s/hour']['lease']:x}"),
                         r"granted with TTL\(3[3-6]\d\ds\)")

    def test_a_transaction_over_groups_has_one_revision(self):
        self.etcdctl("put", "t/stock", "5")
        events = self.watch("t/")
        script = "if .etcd:t/stock > 4\nincr .etcd:t/stock -1\nput .etcd:t/sold 1\nput order 1\n"
        self.ctl("txn", text=script)
        self.ctl("txn", text=script, code=1)
        self.assertEqual(self.ctl("get", "order").strip(), "1")
        revision, pairs = get(self.stores, "--prefix", "t/")
        self.assertEqual({revision, *(pair["mod_revision"] for pair in pairs.values())},
                         {self.before + 1})
        self.assertCountEqual(events(2), "PUT t/stock 4 PUT t/sold 1".split())

    def test_a_write_takes_a_key_from_its_lease(self):
        lease = self.etcdctl("lease", "grant", 500).split()[1]
        for key in ("l/kept", "l/gone"):
            self.etcdctl("put", key, "leased", "--lease", lease)
        self.ctl("put", ".etcd:l/kept", "free")
        self.etcdctl("lease", "revoke", lease)
        self.assertEqual(values(self.stores, "--prefix", "l/"), {"l/kept": "free"})
        self.ctl("get", ".etcd:l/gone", code=1)

    def test_a_range_is_deleted(self):
        for key in ("r/a", "r/b"):
            self.etcdctl("put", key, "1")
        events = self.watch("r/")
        self.ctl("delete", "--prefix", ".etcd:r/")
        self.assertEqual(events(2), "DELETE r/a DELETE r/b".split())

    def test_an_undo_is_one_revision_with_events(self):
        for key in ("u/changed", "u/deleted", "u/same"):
            self.etcdctl("put", key, "old")
        time = self.stores.json("get", ".etcd:u/same")[0]["version"]
        for key in ("u/added", "u/changed"):
            self.etcdctl("put", key, "new")
        self.etcdctl("del", "u/deleted")
        events = self.watch("u/")
        self.ctl("undo", ".etcd:u/", "--to", time)
        self.assertEqual(events(3), "DELETE u/added PUT u/changed old PUT u/deleted old".split())
        self.assertEqual(get(self.stores, "u/same")[0], self.before + 1)

    def test_kvctl_watches_writes_of_etcd_clients(self):
        with open(self.stores.home / "watched", "w") as output:
            self.addCleanup(self.stores.spawn(*self.stores.kvctl(), "watch", ".etcd:w/",
                                              stdout=output).kill)
        until(lambda: self.etcdctl("put", "w/a", "seen")
              and "seen" in (self.stores.home / "watched").read_text())

    def test_a_job_reads_the_keys(self):
        for key, text in (("j/1", "old"), ("j/1", "one two"), ("j/2", "two")):
            self.etcdctl("put", key, text)
        counted = self.ctl("job", "run", "word-count", "--input", "prefix:.etcd:j/")
        self.assertEqual(sorted(map(str.split, counted.splitlines())), [["one", "1"], ["two", "2"]])

    def test_a_backup_is_restored(self):
        saved, backup = {"b/1": "one", "b/2": "two"}, self.stores.home / "backup"
        for pair in saved.items():
            self.etcdctl("put", *pair)
        self.ctl("backup", "create", backup)
        self.etcdctl("del", "b/1")
        self.etcdctl("put", "b/3", "later")
        events = self.watch("b/1")
        self.ctl("restore", backup, "--prefix", ".etcd:b/", "--replace")
        self.assertEqual(values(self.stores, "--prefix", "b/"), saved)
        self.assertEqual(events(1), "PUT b/1 one".split())
        with Stores(1) as other:
            other.ctl("restore", backup)
            self.assertEqual(values(other, "--prefix", "b/"), saved)

    def test_replicas_are_equal(self):
        self.etcdctl("put", "v", "1")
        self.ctl("verify")


if __name__ == "__main__":
    unittest.main()
