"""Revisions never fall, no holder comes back, and a new keyspace has no past."""
import re
import shlex
import unittest

from cluster import Keyspace, Stores
from rpc import Caller, as_user
from stores import until

ALL = {"key": b"\0", "range_end": b"\0"}
LEASE = 0x694d7b2a3c1f0a04


class Revisions(unittest.TestCase):
    def write_and_back_up(self, stores, caller):
        caller.call("Lease.LeaseGrant", ID=LEASE, TTL=600)
        caller.call("KV.Put", key=b"lock/%x" % LEASE, lease=LEASE)
        caller.call("KV.Put", key=b"service", lease=LEASE)
        caller.call("KV.Put", key=b"k", value=b"saved")
        stores.ctl("backup", "create", stores.home / "backups")
        return [caller.call("KV.Put", key=b"k").header.revision for _ in range(20)][-1]

    def expect_jump(self, caller, seen):
        listed = caller.call("KV.Range", **ALL)
        self.assertEqual({kv.key: kv.value for kv in listed.kvs}, {b"k": b"saved", b"service": b""})
        self.assertGreater(min(kv.mod_revision for kv in listed.kvs), seen)
        watch = caller.stream("Watch.Watch", [{"create_request": {**ALL, "start_revision": seen}}])
        self.assertGreater(next(one for one in watch if one.canceled).compact_revision, seen)

    def test_a_restore_into_another_cluster_cancels_earlier_watches(self):
        old = self.enterContext(Stores(1))
        seen = self.write_and_back_up(old, Caller(old.endpoint()))
        new = self.enterContext(Stores(1))
        new.ctl("restore", old.home / "backups")
        self.expect_jump(Caller(new.endpoint()), seen)

    def test_so_does_a_restore_of_a_deleted_keyspace(self):
        stores = self.enterContext(Stores(1))
        space = Keyspace(stores, "a")
        seen = self.write_and_back_up(stores, Caller(space.endpoint()))
        self.assertIn("3 deleted", stores.ctl("etcd", "keyspace", "delete", "a", "--dry-run"))
        stores.ctl("etcd", "keyspace", "delete", "a", "--yes")
        until(lambda: stores.ctl("scan", ".etcd/a:", "--count").strip() == "0")
        stores.ctl("restore", stores.home / "backups", "--prefix", ".etcd/a:")
        self.expect_jump(Caller(space.endpoint()), seen)

    def test_a_keyspace_that_is_created_again_continues_the_revisions(self):
        stores = self.enterContext(Stores(1))
        space = Keyspace(stores, "a")
        caller = Caller(space.endpoint())
        seen = [caller.call("KV.Put", key=b"k").header.revision for _ in range(20)][-1]
        stores.ctl("etcd", "keyspace", "delete", "a", "--yes")
        caller = Caller(Keyspace(stores, "a").endpoint())
        self.assertGreater(caller.call("KV.Put", key=b"k").header.revision, seen)
        watch = caller.stream("Watch.Watch",
                              [{"create_request": {**ALL, "start_revision": seen + 1}}])
        self.assertGreater(next(one for one in watch if one.canceled).compact_revision, seen)

    def test_only_an_administrator_reads_the_earlier_keyspace(self):
        stores = self.enterContext(Stores(1, tls=True))
        stores.issue("--users", "ann")
        stores.ctl("role", "grant", "tenant", "read,write,job", ".etcd/a:")
        stores.ctl("user", "add", "ann", "--roles", "tenant")
        stores.ctl("auth", "enable")
        stores.ctl("etcd", "keyspace", "create", "a")
        version = int(stores.json("put", ".etcd/a:k", "secret")[0]["version"])
        deleted = stores.ctl("etcd", "keyspace", "delete", "a", "--yes", code=None)
        stores.ctl("etcd", "keyspace", "create", "a")
        ann, keys = as_user(stores, "ann"), {"start": b".etcd/a:", "end": b".etcd/a;"}
        then = {"consistency": "SNAPSHOT", "timestamp": version}
        for method, fields in [
                ("Kv.Get", {"key": b".etcd/a:k", "read": then}),
                ("Kv.Scan", {"range": keys, "read": then}),
                ("Kv.Watch", {"range": keys, "after": 1}),
                ("Jobs.SubmitJob", {"spec": {"recipe": "copy", "timestamp": version,
                                             "inputs": [{"prefix": b".etcd/a:"}]}})]:
            self.assertEqual(ann.code(method, **fields), "OUT_OF_RANGE", method)
        self.assertNotIn("secret", stores.ctl("history", ".etcd/a:k", user="ann", code=None))
        stores.ctl(*shlex.split(re.search(r"undo \.etcd.*--to \d+", deleted)[0]))
        self.assertEqual(stores.ctl("get", ".etcd/a:k", user="ann").strip(), "secret")


if __name__ == "__main__":
    unittest.main()
