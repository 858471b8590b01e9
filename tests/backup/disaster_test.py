"""A cluster under load and faults is destroyed, and clusters of other sizes are restored from S3.

With KVD_TEST_LONG=1 it runs for several minutes against rclone, with a backup every 30 s, and
checks how many seconds of writes the disaster loses.
"""
import os
import random
import shutil
import time

from rclone_server import RcloneServer
from stores import until
from targets import TICKS_PER_SECOND, Stores, TargetTest, allow
from workload import BRIEF_MS, Workload, expected_state, restored_state

LONG = bool(os.environ.get("KVD_TEST_LONG"))
EVERY_S, FULL_EVERY_S, VERIFY_EVERY_S = (30, 120, 60) if LONG else (1, 6, 4)
KEYS, ROUNDS, NEW_SIZES = (90_000, 6, (1, 5)) if LONG else (2000, 2, (1, 4))
LOST_S_MAX = 60
PATIENCE_S = 120 + 2 * EVERY_S
TARGET = "s3://backups/disaster"


class MixedStores(Stores):
    """All serve etcd's API, and those with odd numbers have small budgets."""

    def kvd(self, n):
        budgets = ["env", "KVD_SMALL_BUDGETS=1"] if n % 2 and not LONG else []
        return [*budgets, *super().kvd(n), "--etcd-listen", self.address(("etcd", n))]

    def settle(self):
        until(lambda: self.settings()["etcd-group"], 120)
        super().settle()

    def groups(self):
        listed = self.json("group", "list")[0]["groups"]
        return {int(one["group"]["group_id"]): one for one in listed}

    def configuration(self):
        settings = self.settings()
        del settings["etcd-group"]
        keyspaces = self.json("etcd", "keyspace", "list")[0]["keyspaces"]
        return {"access": self.access(), "settings": settings,
                "quotas": {one["keyspace"]["name"]: one["keyspace"]["quota_bytes"]
                           for one in keyspaces}}


class Disaster(TargetTest):
    def setUp(self):
        self.server = self.enterContext(RcloneServer()) if LONG else self.s3
        self.s3.fault_rate = 0.05
        self.chance = random.Random(1)
        self.source = self.enterContext(self.cluster(3, "--cores", 4))

    def cluster(self, size, *flags):
        return MixedStores(size, *flags, "--retention-s", 3600, "--backup-key-file", self.key_file,
                           *allow(self.server), environment=self.server.environment())

    def await_backup(self, timestamp=None):
        return self.source.await_backup(TARGET, timestamp, PATIENCE_S)

    def configure(self, name, store_down_s):
        ctl = self.source.ctl
        ctl("role", "grant", name, "read,write", f"{name}/")
        ctl("user", "add", name, "--roles", name, "--new-password-file", "-", text=f"{name} secret")
        ctl("setting", "set", "store-down-s", store_down_s)
        ctl("job", "setting", "set", "job-history", store_down_s)
        return self.source.configuration()

    def move_shard(self):
        """Begins the move of a shard with ordinary keys to another group."""
        source = self.source

        def begun():
            source.ctl("shard", "split", f"k{self.chance.randrange(KEYS):05}", code=None)
            shard = self.chance.choice(source.json("shard", "list")[0]["shards"][-3:])
            groups = set(source.groups()) - {1, int(shard["group_id"])}
            return source.succeeds("shard", "move", shard["shard_id"],
                                   self.chance.choice(sorted(groups)), "--no-wait")
        until(begun)

    def kill_leader(self, group):
        """Backups continue while the store is down."""
        source = self.source
        store = until(lambda: int(source.groups()[group]["leader_store_id"]))
        source.kill(store)
        self.await_backup()
        source.start(store)

    def pass_outage(self):
        """Returns a timestamp at which the target was down."""
        self.server.down = True
        self.move_shard()
        timestamp = self.source.now()
        until(lambda: self.source.now() > timestamp + 2 * EVERY_S * TICKS_PER_SECOND, PATIENCE_S)
        self.assertLess(int(self.source.status(TARGET)["restorable"]), timestamp)
        self.server.down = False
        return self.await_backup(timestamp)

    def kill_all(self):
        """At the worst moment, when the next backup is due. Returns the time."""
        self.await_backup()
        due = int(self.source.status(TARGET)["restorable"]) / TICKS_PER_SECOND + EVERY_S
        until(lambda: time.time() >= due, PATIENCE_S)
        for process in self.source.processes.values():
            process.kill()
        return time.time()

    def read_and_destroy_source(self, timestamp, leases):
        """The stores run once more, without access to the target, to show their past."""
        source = self.source
        source.flags = source.flags[:source.flags.index("--backup-target")]
        for n in source.processes:
            source.kill(n)
            source.start(n)
        source.now()
        state = expected_state(source, timestamp, leases)
        for n in source.processes:
            source.kill(n)
            shutil.rmtree(source.home / str(n))
        return state

    def assert_state(self, cluster, expected, configuration):
        found = restored_state(cluster)
        for key, expiry in expected["expiry"].items():
            # A restore writes the remaining time to live, which its own duration prolongs.
            if abs(found["expiry"].get(key, 0) - expiry) < 60 * TICKS_PER_SECOND:
                found["expiry"][key] = expiry
        for part, items in expected.items():
            self.assertTrue(items, part)
            restored = found[part]
            different = [f"{key}: {restored.get(key)!r:.200}, not {items.get(key)!r:.200}"
                         for key in {*items, *restored} if restored.get(key) != items.get(key)]
            self.assertEqual(different[:5], [], f"{len(different)} differences in {part}")
        self.assertEqual(cluster.configuration(), configuration)

    def test_a_new_cluster_equals_the_lost_one(self):
        source = self.source
        with Workload(source, KEYS) as load:
            early_configuration, early_leases = self.configure("early", 700), list(load.leases)
            for n in range(1, 4):
                until(lambda: source.succeeds("shard", "split", f"k{KEYS * n // 4:05}"))
            source.ctl("backup", "schedule", TARGET, "--every", f"{EVERY_S}s", "--full-every",
                       f"{FULL_EVERY_S}s", "--verify-every", f"{VERIFY_EVERY_S}s")
            for n in range(ROUNDS):
                self.move_shard()
                self.kill_leader(group=1 + n % 2)  # group 1 is the controller
            chosen = self.pass_outage()
            at_chosen = expected_state(source, chosen, early_leases)
            source.ctl("lease", "revoke", load.leases[0])
            load.leases = [*load.leases[1:], load.grant()]
            late_configuration = self.configure("late", 800)
            until(lambda: "verification" in source.status(TARGET), PATIENCE_S)
            status = source.status(TARGET)
            self.assertFalse(status["verification"]["error"] or status["abandoned_reason"], status)
            killed = self.kill_all()
        self.assertGreater(load.acknowledged, 100)

        with self.cluster(NEW_SIZES[0]) as cluster:
            newest = max(one["timestamp"] for one in cluster.json("backup", "list", TARGET)
                         if one["kind"] != "partial")
            at_newest = self.read_and_destroy_source(newest, load.leases)
            until(lambda: time.time() > killed + BRIEF_MS / 1000)
            # With small budgets, kvctl leaves even a small restore to the stores.
            cluster.ctl("restore", TARGET, "--at", chosen,
                        env=os.environ | {"KVD_SMALL_BUDGETS": "1"})
            self.assert_state(cluster, at_chosen, early_configuration)
        with self.cluster(NEW_SIZES[1]) as cluster:
            cluster.ctl("backup", "verify", TARGET, "--deep")
            self.assertEqual(cluster.json("restore", TARGET, "--cluster")[0]["timestamp"], newest)
            self.assert_state(cluster, at_newest, late_configuration)
        if LONG:
            lost_s = killed - newest / TICKS_PER_SECOND
            print(f"\n{load.acknowledged} writes; the disaster lost the last {lost_s:.1f} s")
            self.assertLessEqual(lost_s, LOST_S_MAX)
