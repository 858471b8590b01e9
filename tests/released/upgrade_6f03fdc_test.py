"""Stores of 6f03fdc and of this build catch up from each other, also after a downgrade."""
import unittest

from catch_up_test import metric, write_entries
from features_upgrade_test import unpack
from formats_test import await_version
from cluster import Stores
from stores import until


class MixedStores(Stores):
    def __init__(self, released):
        super().__init__(3, "--write-buffer-mb", 1)
        self.released, self.upgraded = released, set()

    def kvd(self, n):
        words = super().kvd(n)
        return words if n in self.upgraded else [self.released / "kvd", *words[1:]]

    def stop_safely(self, n):
        self.ctl("store", "can-stop", n, "--wait")
        self.stop(n)

    def start_as(self, n, upgraded):
        (self.upgraded.add if upgraded else self.upgraded.discard)(n)
        self.start(n)

    def snapshots_to_catch_up(self, n):
        self.ctl("store", "can-stop", n % 3 + 1, "--wait")
        self.ctl("verify")
        return metric(self, n, "kvd_raft_snapshots_installed_total")


class Upgrade(unittest.TestCase):
    def test_health_reports_the_upgrade_under_a_released_controller(self):
        cluster = self.enterContext(MixedStores(unpack(self, "6f03fdc")))
        cluster.ctl("setting", "set", "auto-balance", 0)
        cluster.stop_safely(3)
        cluster.start_as(3, upgraded=True)
        until(lambda: "upgrade-unfinished" in cluster.ctl("health", code=None))

    def test_store_by_store(self):
        cluster = self.enterContext(MixedStores(unpack(self, "6f03fdc")))
        for n in (2, 1):
            cluster.stop_safely(n)
            write_entries(cluster, through=3)
            cluster.start_as(n, upgraded=True)
        cluster.stop_safely(3)
        self.assertIn("cluster version 14",
                      cluster.ctl("setting", "set", "group-size-max-mb", 2048, code=5))
        write_entries(cluster)
        cluster.start_as(3, upgraded=False)
        self.assertEqual(cluster.snapshots_to_catch_up(3), 0)

        cluster.stop_safely(3)
        write_entries(cluster)
        until(lambda: metric(cluster, 2, "kvd_raft_log_retained_bytes") > 10e6)
        cluster.stop(2)
        cluster.start_as(2, upgraded=False)
        self.assertNotIn("corrupt", cluster.log(2))
        write_entries(cluster)
        cluster.start_as(3, upgraded=True)
        cluster.stop_safely(2)
        cluster.start_as(2, upgraded=True)
        await_version(cluster)
        cluster.ctl("verify")
        self.assertEqual(int(cluster.ctl("scan", "bench/", "--count")), 40_000)
