"""A cluster of 7f2fab7 is upgraded store by store, with all its features in use.

At each stage both versions of kvctl work, and the replicas are equal whichever version leads.
"""
import unittest

from data_test import CLUSTER_VERSION
from releases import MixedStores
from stores import run, until

HOUR_MS = 3_600_000


class StoresWithBackups(MixedStores):
    def __init__(self):
        super().__init__("7f2fab7", "--cores", 4, "--pipe-program", "python3=/usr/bin/python3",
                         tls=True)
        (self.home / "shared").mkdir()
        self.target = f"file://{self.home}/shared"

    def kvd(self, n):
        return [*super().kvd(n), *(["--backup-target", self.target] if n in self.upgraded else [])]

    def restart(self, n, upgraded):
        self.stop(n)
        self.start_as(n, upgraded)
        until(lambda: self.ctl("health", code=None).startswith("healthy"))

    def version(self, n):
        return int((self.home / f"{n}/KVD").read_text().split("\nversion ")[1].split()[0])


class Upgrade(unittest.TestCase):
    def setUp(self):
        self.cluster = cluster = self.enterContext(StoresWithBackups())
        self.rounds = self.fence = 0
        cluster.old_ctl("auth", "enable")
        cluster.old_ctl("shard", "split", "m")
        self.lease = cluster.old_ctl("lease", "grant", "--ttl-ms", HOUR_MS).strip()
        cluster.old_ctl("put", "worker", "here", "--lease", self.lease)
        self.add_sales(cluster.old_ctl)
        cluster.old_ctl("job", "run", "query", "--input", "prefix:sales/", "--select",
                        "shop, sum(qty) as qty", "--output", "prefix:totals/")
        cluster.old_ctl("job", "submit", "query", "--input", "prefix:sales/", "--select",
                        "shop, sum(qty) as qty", "--output", "prefix:live/", "--standing")

    def add_sales(self, ctl):
        self.rounds += 1
        file = self.cluster.home / f"sales{self.rounds}.csv"
        file.write_text("shop,price,qty\nLima,100,1\n")
        ctl("import", file, "--prefix", "sales/")

    def use_features(self, ctl):
        cluster = self.cluster
        self.add_sales(ctl)
        ctl("put", "limit", 1, "--ttl-ms", HOUR_MS)
        ctl("txn", "incr limit\nincr zone\nincr .etcd:count")
        for key in ("zone", ".etcd:count"):
            self.assertEqual(int(ctl("get", key)), self.rounds - 1)
        ctl("txn", "put dead/1 a\nput dead/2 b")
        ctl("delete", "--prefix", "dead/")
        self.assertEqual(int(ctl("scan", "dead/", "--count")), 0)
        fence = int(ctl("lock", "nightly", "sh", "-c", "echo $KVD_LOCK_NUMBER"))
        self.assertGreater(fence, self.fence)
        self.fence = fence
        ctl("job", "run", "query", "--input", "prefix:sales/", "--select", "shop, sum(qty) as qty",
            "--output", "prefix:totals/")
        total = ctl("job", "run", "query", "--input", "prefix:totals/", "--select", "sum(qty)")
        self.assertEqual(int(total.split()[-1]), self.rounds)
        until(lambda: cluster.ctl("get", "live/Lima", code=None).strip() == f"Lima,{self.rounds}")
        ctl("backup", "create", cluster.home / "backups")

    def use_both_versions(self, leader):
        self.cluster.lead(leader)
        self.use_features(self.cluster.ctl)
        self.use_features(self.cluster.old_ctl)
        self.cluster.ctl("verify")

    def check_newer_features_are_refused(self):
        """By a new leader, because its old followers could not apply them."""
        self.cluster.ctl("setting", "set", "auto-balance", 0)  # it would spread the leaders again
        self.cluster.lead(1)
        kvctl = [*self.cluster.kvctl()[:-1], self.cluster.address(1)]
        job = self.cluster.home / "job.py"
        large = "".join(f"if big/{n} missing\n" for n in range(129)) + "put big/0 v"
        self.assertIn("cluster version 10", run(*kvctl, "txn", large, code=2))
        run(*kvctl, "get", "big/0", code=1)
        job.write_text("def map(key, value): yield key, value\n")
        self.assertIn("cluster version 10", run(*kvctl, "job", "submit", "--python", job,
                                                "--input", "prefix:sales/", code=5))
        self.assertIn("cluster version 12", run(*kvctl, "sql", "SELECT 1", code=5))
        self.check_schedule_is_refused()
        self.cluster.ctl("setting", "set", "auto-balance", 1)

    def check_schedule_is_refused(self):
        self.assertIn("cluster version 13", run(*self.cluster.kvctl()[:-1], self.cluster.address(1),
                                                "backup", "schedule", self.cluster.target, code=5))

    def check_new_kvctl_on_old_stores(self):
        """These stores have no MultiWatch, and read no table descriptors for a job."""
        cluster = self.cluster
        since = cluster.json("put", "watched/0", "before")[0]["version"]
        for n in (1, 2):
            cluster.ctl("put", f"watched/{n}", f"value{n}")
        changes = cluster.json("watch", "watched/", "--since", since, "--limit", 2)
        self.assertEqual([(one["key"], one["value"]) for one in changes],
                         [("watched/1", "value1"), ("watched/2", "value2")])
        shops = cluster.home / "shops.csv"
        shops.write_text("city,country\nLima,Peru\nOslo,Norway\n")
        cluster.ctl("import", shops, "--prefix", "shops/", "--header", "yes")
        cluster.ctl("job", "run", "join-tables", "--input", "prefix:sales/", "--input",
                    "prefix:shops/", "-p", "left-on=shop", "-p", "right-on=city",
                    "--output", "prefix:joined/")
        self.assertEqual([row["value"] for row in cluster.json("scan", "joined/")],
                         ["Lima,100,1,Lima,Peru"])

    def test_store_by_store(self):
        cluster = self.cluster
        self.check_new_kvctl_on_old_stores()
        cluster.restart(1, upgraded=True)
        self.use_both_versions(leader=1)
        self.check_newer_features_are_refused()
        cluster.restart(1, upgraded=False)
        cluster.restart(1, upgraded=True)
        cluster.restart(2, upgraded=True)
        self.use_both_versions(leader=3)
        self.assertEqual(cluster.version(1), 7)
        self.check_schedule_is_refused()
        cluster.restart(3, upgraded=True)
        until(lambda: all(cluster.version(n) == CLUSTER_VERSION for n in cluster.nodes()))
        self.use_both_versions(leader=2)
        self.assertEqual(cluster.ctl("sql", "SELECT qty FROM totals WHERE shop = 'Lima'",
                                     "--format", "csv").split(), ["qty", str(self.rounds)])

        # The chain has links of both versions.
        before = cluster.ctl("scan", "sales/")
        cluster.ctl("delete", "--prefix", "sales/sales1")
        cluster.ctl("restore", cluster.home / "backups", "--prefix", "sales/", "--replace")
        self.assertEqual(cluster.ctl("scan", "sales/"), before)
        cluster.ctl("lease", "revoke", self.lease)
        cluster.ctl("get", "worker", code=1)

        cluster.ctl("backup", "schedule", cluster.target)
        cluster.ctl("backup", "create", cluster.target)
        cluster.ctl("backup", "verify", cluster.target, "--deep")
