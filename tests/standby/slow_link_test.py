"""Large values on slow links: each crosses its link about once, and causes no election."""
import os
import subprocess
import time
import unittest

from rpc import Caller
from sites import DistantStores
from stores import run, until

RATE = 1_000_000
# It needs twice the timeout of an attempt, and more than an election timeout.
SIZE = 4_000_000


class SlowLink(unittest.TestCase):
    def value(self, cluster, size=SIZE):
        path = cluster.home / "value"
        path.write_bytes(os.urandom(size))
        return path

    def assert_once(self, carried, size=SIZE):
        self.assertGreater(carried, size)
        self.assertLess(carried, 1.5 * size)

    def grow(self, cluster):
        """Starts two more stores, and returns the bytes that were carried before."""
        before, cluster.size = cluster.carried(), 3
        for n in (2, 3):
            cluster.start(n)
        return before

    def test_a_client_writes_reads_and_watches(self):
        store = self.enterContext(DistantStores(1, rate=RATE))
        link, value = store.links[1], self.value(store)
        kvctl = [*map(str, store.kvctl()[:-1]), link.addresses]
        before = store.now()
        subprocess.run([*kvctl, "put", "large", "--file", value], check=True, capture_output=True)
        self.assert_once(link.carried()[0])
        got = subprocess.run([*kvctl, "get", "large"], check=True, capture_output=True)
        self.assertEqual(got.stdout[:SIZE], value.read_bytes())
        # Released clients expect the item in the first message.
        first = Caller(store.address()).call("Kv.Pipeline", items=[{"get": {"key": b"large"}}])
        self.assertEqual(len(first.items), 1)
        received = link.carried()[1]
        self.assert_once(received)
        subprocess.run([*kvctl, "watch", "large", "--since", str(before), "--limit", "1"],
                       check=True, capture_output=True)
        self.assert_once(link.carried()[1] - received)

    def test_an_entry_reaches_both_followers(self):
        # A busy machine can pause a store for longer than the default timeout, which is an election
        # of another cause. The entry still needs twice this timeout.
        cluster = self.enterContext(DistantStores(1, "--election-timeout-ms", 2000, rate=RATE))
        # With one store, no transfer of a leadership can have begun.
        cluster.ctl("setting", "set", "auto-balance", 0)
        self.grow(cluster)
        cluster.settle()
        terms = cluster.terms()
        cluster.ctl("put", "large", "--file", self.value(cluster))
        until(lambda: cluster.carried() > 2 * SIZE)
        cluster.ctl("verify")
        self.assertEqual(cluster.terms(), terms)
        # The client may have sent it through a follower.
        self.assertLess(cluster.carried(), 3.5 * SIZE)

    def test_the_log_reaches_new_stores_before_they_vote(self):
        # The entry needs longer than a stream may go without a confirmation.
        cluster, size = self.enterContext(DistantStores(1, rate=200_000)), 900_000
        cluster.ctl("put", "large", "--file", self.value(cluster, size))
        before = self.grow(cluster)
        while cluster.carried() - before < 2 * size:
            group = next(one for one in Caller(cluster.address()).call("Cluster.Status").groups
                         if one.group_id == 2)
            self.assertFalse([one for one in group.replicas if one.voter and not one.match_index])
            time.sleep(0.2)
        cluster.settle()
        self.assert_once((cluster.carried() - before) / 2, size)

    def test_a_snapshot_reaches_new_stores(self):
        # A chunk needs more than a second.
        flags, size = ["--write-buffer-mb", 1, "--log-keep-mb", 1], 2_500_000
        cluster = self.enterContext(DistantStores(1, *flags, rate=200_000))
        direct = Caller(cluster.address())
        for n in range(25):
            direct.call("Kv.Put", key=b"%d" % n, value=os.urandom(size // 25))
        until(lambda: direct.call("Kv.Put", key=b"k") and all(
            group.first_index > 1 for group in direct.call("Cluster.Status").groups
            if group.group_id == 2))
        before = self.grow(cluster)
        cluster.settle()
        self.assertIn("copy=snapshot group=2", cluster.log(1))
        self.assert_once((cluster.carried() - before) / 2, size)

    def test_the_streams_of_a_backup_share_the_link(self):
        # A page of 1 MiB from each group would need longer than the timeout.
        groups, size = 8, 700_000
        store = self.enterContext(DistantStores(1, "--cores", groups, rate=RATE))
        direct, link = Caller(store.address()), store.links[1]
        store.ctl("setting", "set", "auto-merge", 0)
        store.ctl("setting", "set", "cores-per-group", 1)
        until(lambda: len(store.json("group", "list")[0]["groups"]) > groups)
        for n in range(1, groups):
            until(lambda: store.succeeds("shard", "split", n))
        until(lambda: "without a leader" not in store.ctl("group", "list"))
        store.ctl("shard", "scatter")
        for n in range(10 * groups):
            row = {"key": b"%02d" % n, "value": os.urandom(size // 10)}
            until(lambda: direct.code("Kv.Put", **row) == "OK")  # The store's map may lag.
        before = link.carried()[1]
        run(store.kvctl()[0], "--connect", link.addresses, "--timeout-ms", 4000, "backup", "create",
            store.home / "backups")
        self.assert_once(link.carried()[1] - before, groups * size)
