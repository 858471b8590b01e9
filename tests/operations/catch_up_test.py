"""A store that was away catches up, and an operator can tell when the next one may stop."""
import os
import re
import shutil
import subprocess
import unittest

from stores import BIN, Cluster, run, until


def page(cluster, n, path):
    return run("curl", "-s", f"http://127.0.0.1:{cluster.port(n) + 1}/{path}")


def metric(cluster, n, name):
    return sum(map(float, re.findall(rf"^{name}\S* (\S+)$", page(cluster, n, "metrics"), re.M)))


def write_entries(cluster, through=1):
    run(BIN.parent / "tests/bench/kvbench", "--target", "kvd-pipeline", "--workload", "load",
        "--keys", 40_000, "--operations", 40_000, "--value-bytes", 512, "--in-flight", 256,
        "--connect", cluster.address(through))


class CatchUp(unittest.TestCase):
    def miss_writes(self, *flags):
        """Store 3 misses 40,000 writes."""
        cluster = self.enterContext(Cluster(3, "--write-buffer-mb", 1, *flags))
        cluster.ctl("store", "can-stop", 3, "--wait")
        cluster.stop(3)
        write_entries(cluster)
        return cluster

    def catch_up(self, cluster):
        cluster.start(3)
        until(lambda: page(cluster, 3, "readyz").startswith("serving"))
        cluster.ctl("store", "can-stop", 1, "--wait")
        cluster.ctl("verify")
        return metric(cluster, 3, "kvd_raft_snapshots_installed_total")

    def test_from_the_log_of_restarted_stores(self):
        cluster = self.miss_writes()
        for n in (1, 2):
            until(lambda: metric(cluster, n, "kvd_raft_log_retained_bytes") > 10e6)
            cluster.kill(n)
            cluster.start(n)
        self.assertEqual(self.catch_up(cluster), 0)
        for n in (1, 2):
            until(lambda: metric(cluster, n, "kvd_raft_log_retained_bytes") == 0)

    def test_from_a_snapshot_beyond_the_limit(self):
        cluster = self.miss_writes("--log-keep-mb", 1)
        for n in (1, 2):
            entries = metric(cluster, n, "kvd_raft_entries_applied_total")
            self.assertLess(entries, 20_000, "pipelined writes share entries")
            until(lambda: metric(cluster, n, "kvd_raft_log_start_index") > entries / 2)
        self.assertEqual(self.catch_up(cluster), 1)
        self.assertRegex(cluster.log(1) + cluster.log(2),
                         r"copy=snapshot group=2 to_store=3 state=finished bytes=2\d{7} ")

    def test_a_replaced_disk_is_ready_only_with_all_its_replicas(self):
        cluster = self.enterContext(Cluster(3, "--cores", 8, "--loops", 1))
        cluster.ctl("setting", "set", "replica-changes-at-once", 1)
        cluster.kill(3)
        shutil.rmtree(cluster.home / "3")
        cluster.start(3)
        until(lambda: page(cluster, 3, "readyz").startswith("serving"))
        for one in cluster.json("group", "list")[0]["groups"]:
            self.assertEqual({int(r["store_id"]) for r in one["group"]["replicas"]}, {1, 2, 4})

    def test_a_replica_that_was_replaced_meanwhile_is_erased(self):
        cluster = self.enterContext(Cluster(3))
        cluster.ctl("setting", "set", "auto-balance", 0)
        cluster.ctl("setting", "set", "store-down-s", 10)
        cluster.kill(3)
        cluster.start(4)
        until(lambda: all({int(r["store_id"]) for r in one["group"]["replicas"]} == {1, 2, 4}
                          for one in cluster.json("group", "list")[0]["groups"]))
        cluster.start(3)
        until(lambda: "kvd_raft_log_start_index{" not in page(cluster, 3, "metrics"))
        self.assertFalse((cluster.home / "3/ASIDE").exists())

    def test_groups_grow_with_the_data(self):
        cluster = self.enterContext(Cluster(1))
        write_entries(cluster)
        cluster.ctl("setting", "set", "shard-size-max-mb", 2)
        self.assertIn("--force", cluster.ctl("setting", "set", "group-size-max-mb", 10, code=5))
        cluster.ctl("setting", "set", "group-size-max-mb", 10, "--force")
        until(lambda: metric(cluster, 1, "kvd_migration_bytes_total") > 5e6)
        self.assertEqual(int(cluster.ctl("scan", "bench/", "--count")), 40_000)

    def test_a_move_is_ingested_as_files_and_survives_a_kill(self):
        cluster = self.enterContext(Cluster(1, "--cores", 8, "--write-buffer-mb", 4))
        cluster.spread("m")
        cluster.ctl("setting", "set", "auto-split", 0)
        cluster.ctl("setting", "set", "migration-rate-mb", 8)
        write_entries(cluster)
        rows = cluster.ctl("scan", "bench/")
        cluster.ctl("shard", "move", 1, 3, "--no-wait")
        until(lambda: any("was ingested" in log.read_text(errors="replace")
                          for log in cluster.home.glob("1/*/LOG")))
        cluster.kill(1)
        cluster.start(1)
        until(lambda: int(cluster.json("shard", "list")[0]["shards"][0]["group_id"]) == 3)
        self.assertTrue(cluster.ctl("scan", "bench/") == rows)

    def test_requests_lower_the_budget_for_background_work(self):
        cluster = self.enterContext(Cluster(1, "--background-rate-mb", 2))
        limit = 'kvd_background_limit_bytes_per_second{kind="repair"'
        until(lambda: metric(cluster, 1, limit) == 768 << 20)
        cluster.spawn(BIN.parent / "tests/bench/kvbench", "--target", "kvd-pipeline", "--workload",
                      "load", "--keys", 10**6, "--operations", 10**6, "--in-flight", 16,
                      "--connect", cluster.address())
        until(lambda: metric(cluster, 1, limit) == 2 << 20)

    def test_can_stop(self):
        cluster = self.enterContext(Cluster(3))
        cluster.kill(3)
        cluster.ctl("store", "can-stop", 3, "--wait")
        self.assertIn("store 3 does not respond", cluster.ctl("store", "can-stop", 1, code=1))
        self.assertFalse(cluster.json("store", "can-stop", 2, code=1)[0]["can_stop"])
        self.assertIn("store 9 is not in the cluster", cluster.ctl("store", "can-stop", 9, code=2))
        self.assertIn("OK store 9", cluster.ctl("store", "can-stop", 9, "--allow-unknown"))
        cluster.ctl("store", "can-stop", 2, "--allow-unknown", code=1)

    def test_of_stores_that_reserve_their_stop_at_once_at_most_one_may_stop(self):
        cluster = self.enterContext(Cluster(3))
        cluster.ctl("store", "can-stop", 1, "--wait")
        checks = {n: cluster.spawn(*cluster.kvctl(), "store", "can-stop", cluster.address(n),
                                   "--reserve", stdout=subprocess.DEVNULL) for n in (1, 2, 3)}
        reserved = [n for n, check in checks.items() if check.wait() == 0]
        self.assertLessEqual(len(reserved), 1)
        n, = reserved or [1]
        cluster.ctl("store", "can-stop", n, "--reserve", "--wait")
        self.assertIn(f"store {n} is about to stop",
                      cluster.ctl("store", "can-stop", n % 3 + 1, code=1))

    def test_a_sole_replica_can_be_ignored(self):
        store = self.enterContext(Cluster(1))
        store.ctl("store", "can-stop", 1, code=1)
        store.ctl("store", "can-stop", 1, "--replicated-only")

    def test_health_names_a_host_with_a_majority(self):
        cluster = self.enterContext(Cluster(3))
        for n, host in enumerate("aab", 1):
            cluster.ctl("store", "label", n, f"host={host}")
        self.assertIn("host \"a\" has most replicas of group 1", cluster.ctl("health", code=1))
        cluster.ctl("store", "label", 2, "host=c")
        self.assertNotIn("majority-on-one-host", cluster.ctl("health", code=None))

    def test_status_shows_a_moving_shard(self):
        cluster = self.enterContext(Cluster(1, "--cores", 8))
        cluster.spread("m")
        cluster.ctl("setting", "set", "auto-split", 0)
        cluster.ctl("setting", "set", "migration-rate-mb", 1)
        for n in range(200):
            cluster.ctl("put", f"a/{n}", os.urandom(50_000).hex())
        cluster.ctl("shard", "move", 1, 3, "--no-wait")
        row = r"shard 1 +3 +1 +[\d.]+ .iB +[12]\d\.\d MiB +[\d.]+ .iB/s +\d+ s"
        until(lambda: re.search(row, cluster.ctl("status", code=None)))
        self.assertGreater(metric(cluster, 1, "kvd_copy_size_bytes"), 10e6)
        until(lambda: "copy=shard group=3 shard=1 to_store=1 state=running" in cluster.log(1))
