"""Stores of 6f03fdc and of this build catch up from each other, also after a downgrade."""
import unittest

from catch_up_test import metric, write_entries
from releases import MixedStores, await_version
from stores import until


def snapshots_to_catch_up(cluster, n):
    cluster.ctl("store", "can-stop", n % 3 + 1, "--wait")
    cluster.ctl("verify")
    return metric(cluster, n, "kvd_raft_snapshots_installed_total")


class Upgrade(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(MixedStores("6f03fdc", "--write-buffer-mb", 1))

    def test_controllers_of_both_versions(self):
        cluster = self.cluster
        cluster.ctl("setting", "set", "auto-balance", 0)
        cluster.stop_safely(3)
        cluster.start_as(3, upgraded=True)
        # The controller is still a released store.
        until(lambda: "upgrade-unfinished" in cluster.ctl("health", code=None))
        self.check_an_upgraded_controller_publishes_tables_in_the_released_format(cluster)

    def check_an_upgraded_controller_publishes_tables_in_the_released_format(self, cluster):
        until(lambda: "OK" in cluster.ctl("member", "transfer", 3, "--group", 1, code=None))
        sales = cluster.home / "sales.csv"
        sales.write_text("shop,qty\nLima,9\nOslo,10\nOslo,1\n")
        cluster.ctl("import", sales, "--prefix", "sales/")

        def totals():
            return cluster.ctl("sql", "SELECT * FROM totals ORDER BY 2", "--format", "csv").split()
        # Without the column types, 11 would sort before 9.
        cluster.ctl("sql", "CREATE TABLE totals AS SELECT shop, sum(qty) n FROM sales GROUP BY 1")
        self.assertEqual(totals(), ["shop,n", "Lima,9", "Oslo,11"])
        cluster.ctl("sql", "--replace", "CREATE TABLE totals AS SELECT shop, qty FROM sales")
        replaced = ["shop,qty", "Oslo,1", "Lima,9", "Oslo,10"]
        self.assertEqual(totals(), replaced)

        # This job fails while its rows are staged. It must leave the table unchanged and unlocked.
        twice = cluster.home / "twice.lua"
        twice.write_text("function map(key, value) emit('same', value) end")
        self.assertIn("one row for each key",
                      cluster.ctl("job", "run", "--map", f"lua:{twice}", "--input", "prefix:sales/",
                                  "--output", "prefix:totals/", code=1))
        self.assertEqual(totals(), replaced)
        cluster.ctl("sql", "--replace", "CREATE TABLE totals AS SELECT 'all' AS shop, 20 AS n")
        self.assertEqual(totals(), ["shop,n", "all,20"])
        cluster.ctl("verify")

    def test_store_by_store(self):
        cluster = self.cluster
        for n in (2, 1):
            cluster.stop_safely(n)
            write_entries(cluster, through=3)
            cluster.start_as(n, upgraded=True)
        cluster.stop_safely(3)
        self.assertIn("cluster version 14",
                      cluster.ctl("setting", "set", "group-size-max-mb", 2048, code=5))
        write_entries(cluster)
        cluster.start_as(3, upgraded=False)
        self.assertEqual(snapshots_to_catch_up(cluster, 3), 0)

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
