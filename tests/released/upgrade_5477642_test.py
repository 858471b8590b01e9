"""A cluster of 5477642 is upgraded store by store, with the features of that release in use."""
import json
import unittest

from releases import MixedStores, await_version, etcd_keys, programs
from stores import Cluster, until

HOUR_MS = 3_600_000


class Upgrade(unittest.TestCase):
    def setUp(self):
        self.cluster = cluster = self.enterContext(MixedStores("5477642"))
        self.rounds = 0
        cluster.old_ctl("setting", "set", "auto-balance", 0)  # The test chooses the leaders.
        cluster.old_ctl("quota", "set", "users/", "1GiB")
        cluster.old_ctl("collection", "create-index", "users", "email", "email", "--unique")
        cluster.old_ctl("put", "session", "open", "--ttl-ms", HOUR_MS)
        cluster.old_ctl("sql", "CREATE TABLE sales AS SELECT 'Lima' AS shop, 0 AS qty")
        cluster.old_ctl("sql", "CREATE MATERIALIZED VIEW totals AS "
                               "SELECT shop, sum(qty) FROM sales GROUP BY shop")

    def use_features(self, ctl):
        self.rounds += 1
        n = self.rounds
        ctl("collection", "put", "users", f"u{n}", json.dumps({"email": f"u{n}@example.com"}))
        ctl("collection", "verify", "users")
        ctl("put", "log/", n, "--ordered")
        ctl("ttl", "extend", "session", HOUR_MS)
        self.assertGreater(int(ctl("ttl", "get", "session")), n * HOUR_MS)
        ctl("put", f"sales/{n}", "Lima,1")
        until(lambda: ctl("get", "totals/Lima").strip() == f"Lima,{n}")
        self.cluster.etcdctl("put", f"/registry/{n}", n)

    def restart(self, n, upgraded):
        self.cluster.stop_safely(n)
        self.cluster.start_as(n, upgraded)

    def use_both_versions(self, leader):
        self.cluster.lead(leader)
        self.use_features(self.cluster.ctl)
        self.use_features(self.cluster.old_ctl)
        self.cluster.ctl("verify")

    def test_store_by_store(self):
        cluster = self.cluster
        self.restart(1, upgraded=True)
        self.use_both_versions(leader=1)
        # Store 1 is downgraded, and leads with the data that this build has written.
        self.restart(2, upgraded=True)
        self.restart(1, upgraded=False)
        self.use_both_versions(leader=1)
        self.restart(1, upgraded=True)
        self.restart(3, upgraded=True)
        await_version(cluster)
        self.use_both_versions(leader=3)

        self.assertEqual([int(row["value"]) for row in cluster.json("scan", "log/")],
                         list(range(1, self.rounds + 1)))
        self.assertEqual(cluster.json("collection", "verify", "users")[0]["records"], self.rounds)
        self.assertEqual(len(etcd_keys(cluster)), self.rounds)
        self.assertIn("users/", cluster.ctl("quota", "list"))


class ReleasedPrimary(unittest.TestCase):
    def test_a_new_standby_takes_over(self):
        primary = self.enterContext(Cluster(1, binaries=programs("5477642")))
        standby = self.enterContext(Cluster(1))
        primary.ctl("put", "order/1", "paid")
        standby.ctl("put", "draft", "unsent")
        standby.ctl("standby", "follow", primary.address(), "--discard")
        until(lambda: standby.json("standby", "status")[0]["promotable"])
        primary.ctl("put", "order/2", "paid")
        standby.ctl("standby", "promote", "--planned")
        self.assertEqual([row["key"] for row in standby.json("scan")], ["order/1", "order/2"])
        self.assertIn("read-only", primary.ctl("put", "order/3", "paid", code=5))
        saved = standby.json("standby", "status")[0]["discarded"][0]["timestamp"]
        self.assertIn("unsent", standby.ctl("export", "-", "--discarded", saved))
