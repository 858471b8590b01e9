"""Keys of etcd's API keep their leases through kvctl backup and kvctl restore."""
import json
import signal
import subprocess
import unittest

import stores
from cluster import ENVIRONMENT, Stores
from own_api_test import get, values
from rpc import Caller
from stores import until


def grant(cluster, seconds):
    return json.loads(cluster.etcdctl("lease", "grant", seconds, "-w", "json"))["ID"]


def leases(cluster):
    """The lease of each key; 0: none."""
    return {key: pair.get("lease", 0) for key, pair in get(cluster, "--prefix", "")[1].items()}


def granted_ttl(cluster, lease):
    shown = cluster.etcdctl("lease", "timetolive", f"{lease:x}", "-w", "json")
    return json.loads(shown)["granted-ttl"]


class Backup(unittest.TestCase):
    def setUp(self):
        self.source = self.enterContext(Stores(1))
        self.directory = self.source.home / "backups"

    def put(self, key, lease=0):
        self.source.etcdctl("put", key, f"{key} {lease}", f"--lease={lease:x}")

    def create(self):
        return self.source.json("backup", "create", self.directory)[-1]

    def test_each_link_restores_keys_with_their_leases(self):
        kept, other, revoked = (grant(self.source, seconds) for seconds in (600, 700, 800))
        for key, lease in (("plain", 0), ("held", kept), ("freed", kept), ("moved", kept),
                           ("deleted", kept), ("gone", revoked)):
            self.put(key, lease)
        full, at_full = self.create(), leases(self.source)
        for key, lease in (("freed", 0), ("moved", other), ("plain", other), ("new", kept)):
            self.put(key, lease)
        self.source.etcdctl("del", "deleted")
        self.source.etcdctl("lease", "revoke", f"{revoked:x}")
        self.assertEqual(self.create()["kind"], "incremental")
        with Stores(1) as target:
            told = target.ctl("restore", self.directory, code=None)
            self.assertIn("watches from earlier revisions are cancelled", told)
            self.assertEqual(leases(target), leases(self.source))
            self.assertEqual(*(values(one, "--prefix", "") for one in (target, self.source)))
            self.assertEqual([granted_ttl(target, lease) for lease in (kept, other)], [600, 700])
            target.ctl("restore", self.directory, "--replace", "--at", full["timestamp"])
            self.assertEqual(leases(target), at_full)
            target.etcdctl("lease", "revoke", f"{kept:x}")
            self.assertEqual(leases(target), {"plain": 0, "gone": revoked})

    def test_unchanged_keys_keep_their_revisions(self):
        lease, other = grant(self.source, 600), grant(self.source, 600)
        for key, held_by in (("plain", 0), ("held", lease), ("changed", 0), ("moved", lease)):
            self.put(key, held_by)
        self.create()
        self.put("late", lease)
        self.create()
        saved = get(self.source, "--prefix", "")[1]
        self.source.etcdctl("put", "changed", "new")
        self.source.etcdctl("put", "moved", f"moved {lease}", f"--lease={other:x}")
        self.put("surplus")
        self.source.ctl("restore", self.directory, "--replace")
        restored = get(self.source, "--prefix", "")[1]
        self.assertEqual({key for key in restored if restored[key] != saved[key]},
                         {"changed", "moved"})
        self.assertEqual(leases(self.source),
                         {"plain": 0, "held": lease, "changed": 0, "moved": lease, "late": lease})
        self.assertEqual(*(one["changed"]["create_revision"] for one in (restored, saved)))

    def test_the_other_keys_are_restored_atomically(self):
        ctl = self.source.ctl
        ctl("txn", "put +before old\nput after old\nput .etcd:k old\nput .etcd:same old")
        self.create()
        saved = ctl("scan")
        ctl("txn", "put +before new\nput after new\nput .etcd:k new\nput .etcd:surplus new")
        changed = ctl("scan")
        output = ctl("restore", self.directory, "--replace", code=None)
        self.assertIn("3 written, 1 deleted, 1 unchanged", output)
        self.assertEqual(ctl("scan"), saved)
        self.assertEqual(ctl("get", "+before", "--version"), ctl("get", "after", "--version"))
        ctl("undo", "--all", "--to", output.split("--to ")[1].split()[0])
        self.assertEqual(ctl("scan"), changed)

    def test_a_prefix_at_any_timestamp_keeps_its_leases(self):
        lease, caller = grant(self.source, 600), Caller(self.source.address())
        self.put("p/full", lease)
        self.create()
        self.put("p/incremental", lease)
        self.source.etcdctl("put", "p/full", "modified", "--ignore-lease")
        at = caller.call("Kv.Get", key=b".etcd:p/full").version.version
        self.put("p/full")
        self.create()
        self.source.ctl("restore", self.directory, "--replace", "--prefix", ".etcd:p/", "--at", at)
        self.assertEqual(leases(self.source), {"p/full": lease, "p/incremental": lease})

    def test_a_key_stays_away_if_its_lease_had_ended_before_the_backup(self):
        self.create()
        lease = grant(self.source, 600)
        self.put("lock", lease)
        at = Caller(self.source.address()).call("Kv.Get", key=b".etcd:lock").version.version
        self.source.etcdctl("lease", "revoke", f"{lease:x}")
        self.create()
        restored, = self.source.json("restore", self.directory, "--at", at)
        self.assertEqual((restored["expired"], leases(self.source)), (1, {}))
        output = self.source.ctl("restore", self.directory, "--at", at, "--replace", code=None)
        self.assertIn("warning: .etcd:lock is not restored", output)

    def test_no_restore_revives_a_holder_whatever_the_id_of_its_lease(self):
        caller, ctl = Caller(self.source.address()), self.source.ctl
        for chosen in (7, -26, 0):
            lease = caller.call("Lease.LeaseGrant", ID=chosen, TTL=600).ID
            caller.call("Lock.Lock", name=b"a/lock%d" % lease, lease=lease)
            caller.call("Election.Campaign", name=b"a/leader%d" % lease, lease=lease, value=b"me")
            caller.call("KV.Put", key=b"a/client/%x" % lease, lease=lease)  # as Go's client does
        caller.call("KV.Put", key=b"a/node/8", lease=7)
        self.create()
        ctl("delete", "--prefix", ".etcd:a/")
        for into, renaming in ((".etcd:a/", []), ("plain/", ["--into", "plain/"])):
            ctl("restore", self.directory, "--prefix", ".etcd:a/", *renaming)
            self.assertEqual(ctl("scan", into).split(), [into + "node/8"])

    def test_an_undo_neither_revives_a_holder_nor_removes_one(self):
        caller = Caller(self.source.address())
        for lease in (7, 8):
            caller.call("Lease.LeaseGrant", ID=lease, TTL=600)
        first = caller.call("Lock.Lock", name=b"lock", lease=7).key
        to = caller.call("Kv.Get", key=b".etcd:" + first).version.version
        caller.call("Lock.Unlock", key=first)
        caller.call("Lock.Lock", name=b"lock", lease=8)
        self.put("node/9", 8)
        self.source.ctl("undo", ".etcd:", "--to", to)
        self.assertEqual(leases(self.source), {"lock/8": 8})

    def test_a_slow_restore_keeps_the_lease_alive(self):
        caller, keys = Caller(self.source.address()), 3000
        caller.call("Lease.LeaseGrant", ID=7, TTL=15)
        self.source.spawn(*self.source.etcdctl_words(), "lease", "keep-alive", 7, env=ENVIRONMENT,
                          stdout=subprocess.DEVNULL)
        for first in range(0, keys, 100):
            caller.call("KV.Txn", success=[{"request_put": {"key": b"%d" % n, "lease": 7}}
                                           for n in range(first, first + 100)])
        self.create()
        with Stores(1) as target:
            served = Caller(target.address())

            def count():
                return served.call("KV.Range", key=b"\0", range_end=b"\0", count_only=True).count

            def left_s():
                return served.call("Lease.LeaseTimeToLive", ID=7).TTL
            restore = target.spawn(*target.kvctl(), "restore", self.directory)
            until(count)
            restore.send_signal(signal.SIGSTOP)
            until(lambda: left_s() < 10)
            unfinished = count() < keys - 1000
            restore.send_signal(signal.SIGCONT)
            until(lambda: not unfinished or left_s() > 10)
            self.assertEqual((restore.wait(), count()), (0, keys))

    def test_many_leases_come_back_through_the_one_store_that_serves_them(self):
        caller = Caller(self.source.address())
        for lease in range(-20, 21):
            caller.call("Lease.LeaseGrant", ID=lease or 99, TTL=600)
            for n in range(5):
                caller.call("KV.Put", key=b"%d:%d" % (n, lease), lease=lease or 99)
        self.source.ctl("put", "own", "saved")
        self.create()
        with stores.Cluster(1) as target:
            target.ctl("put", "own", "stays")
            refusal = target.ctl("restore", self.directory, "--replace", code=5)
            self.assertIn("--etcd-listen", refusal)
            self.assertEqual(target.ctl("scan").split(), ["own", "stays"])
            target.ctl("restore", self.directory, "--replace", "--prefix", "own")
            target.start(2, "--etcd-listen", target.address("etcd"))
            served = Caller(target.address(2))
            until(lambda: served.code("KV.Range", key=b"-") == "OK", 120)
            target.ctl("restore", self.directory, "--replace")
            pairs = served.call("KV.Range", key=b"\0", range_end=b"\0").kvs
            self.assertEqual({pair.key.decode(): pair.lease for pair in pairs}, leases(self.source))


if __name__ == "__main__":
    unittest.main()
