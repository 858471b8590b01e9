"""The commands of kvctl standby, and the features of a cluster in each role."""
import re
import subprocess

import grpc

from rpc import Caller
from sites import Site
from stores import until
from targets import Bucket, TargetTest, allow
from workload import etcd_caller

READ_ONLY = "read-only standby"
VIEW = "CREATE MATERIALIZED VIEW totals AS SELECT shop, sum(amount) AS total FROM sales GROUP BY 1"


def sell(cluster, *rows):
    cluster.ctl("import", "--format", "csv", "--prefix", "sales/", "--key", "id", "-",
                text="\n".join(["id,shop,amount", *rows, ""]))


def await_total(cluster, total):
    until(lambda: str(total) in cluster.ctl("sql", "SELECT total FROM totals", code=None))


class Roles(TargetTest):
    def sites(self, *flags):
        return [self.enterContext(Site(1, *flags, *allow(self.s3),
                                       environment=self.s3.environment())) for _ in range(2)]

    def assert_equal_keys(self, first, second):
        self.assertEqual(first.json("scan"), second.json("scan"))

    def test_a_standby_serves_reads_and_refuses_every_kind_of_write(self):
        primary, standby = self.sites()
        sell(primary, "1,Osaka,4000", "2,Osaka,700")
        standby.follow(primary)
        self.assert_equal_keys(primary, standby)
        self.assertIn("4700", standby.ctl("sql", "SELECT sum(amount) FROM sales"))
        (self.home / "rows").write_text("a\tb\n")
        for words in (["put", "a", "b"], ["delete", "clock"], ["delete", "--all"],
                      ["import", "--format", "raw", self.home / "rows"], ["sql", VIEW],
                      ["lease", "grant", "--ttl-ms", 5000], ["role", "grant", "r", "read", "a"],
                      ["etcd", "keyspace", "create", "tenant"]):
            self.assertIn(READ_ONLY, standby.refusal(*words), words)
        etcd = Caller(standby.address(("etcd", 1)))
        with self.assertRaisesRegex(grpc.RpcError, READ_ONLY):
            etcd.call("KV.Put", key=b"a")
        with self.assertRaisesRegex(grpc.RpcError, READ_ONLY):
            etcd.call("Lease.LeaseTimeToLive", ID=1, keys=True)
        self.assertEqual(standby.troubles() | primary.troubles(), set())
        self.assert_equal_keys(primary, standby)

    def test_a_backup_of_a_standby_restores_the_primary(self):
        primary, standby = self.sites()
        primary.fill("k", 300)
        standby.follow(primary)
        bucket, local = Bucket(self.s3, "of-standby"), self.each_kind("of-standby")[2]
        self.schedule_at(standby, bucket)
        primary.ctl("delete", "k00007")
        standby.await_backup(bucket, standby.catch_up(primary))
        standby.create(local)
        expected = primary.ctl("scan")
        self.assertIn(READ_ONLY, standby.refusal("restore", self.backup_of(primary), "--cluster",
                                                 "--replace"))
        self.assertIn(READ_ONLY, standby.refusal("restore", self.backup_of(primary)))
        self.assertNotIn("restore-incomplete", standby.troubles())
        for target in (bucket, local):
            self.assert_restores(primary, target, expected)

    def backup_of(self, cluster):
        cluster.ctl("backup", "create", cluster.home / "backups")
        return cluster.home / "backups"

    def schedule_at(self, cluster, target):
        cluster.ctl("backup", "schedule", target, "--every", "1s")
        until(lambda: int(cluster.status(target)["restorable"]))

    def test_a_planned_promotion_carries_everything_and_can_be_reversed(self):
        primary, standby = self.sites()
        standby.follow(primary)
        sell(primary, "1,Osaka,4000")
        primary.ctl("sql", VIEW)
        primary.ctl("role", "grant", "clerk", "read", "sales/")
        primary.ctl("user", "add", "ann", "--roles", "clerk")
        primary.ctl("setting", "set", "history-retention-s", 777)
        bucket = Bucket(self.s3, "of-primary")
        self.schedule_at(primary, bucket)
        await_total(primary, 4000)
        standby.ctl("setting", "set", "auto-merge", 0)
        standby.ctl("standby", "promote", "--planned")
        self.assertIn(standby.address(), primary.refusal("put", "a", "b"))
        self.assertIn("cluster-replaced", primary.troubles())
        self.assertEqual(standby.access().users, primary.access().users)
        self.assertEqual(standby.settings()["history-retention-s"], 777)
        self.assertTrue(standby.status(bucket)["schedule"]["paused"])
        sell(standby, "2,Osaka,700")
        await_total(standby, 4700)
        primary.follow(standby)
        self.assert_equal_keys(primary, standby)
        primary.ctl("standby", "promote", "--planned")
        sell(primary, "3,Osaka,11")
        await_total(primary, 4711)
        standby.follow(primary)
        self.assertEqual([site.settings()["auto-merge"] for site in (primary, standby)], [1, 0])

    def test_the_former_primary_discards_its_tail_only_when_told(self):
        primary, standby = self.sites()
        primary.fill("k", 100)
        standby.follow(primary)
        self.assertIn("are not in this cluster", standby.attempt("standby", "promote").stderr)
        primary.ctl("put", "tail", "lost")
        primary.ctl("delete", "--prefix", "k0001")
        standby.ctl("put", "new", "kept")
        follow = ["standby", "follow", standby.addresses()]
        self.assertRegex(primary.refusal(*follow), "11 writes to 11 keys(?s:.*)--discard")
        primary.ctl("put", "tail", "still writable")
        self.assertIn("would discard 12 writes to 11 keys",
                      primary.ctl(*follow, "--discard", "--dry-run"))
        primary.follow(standby, "--discard")
        self.assert_equal_keys(primary, standby)
        self.assertIn("k00010", primary.ctl("scan"))

    def test_the_former_primary_can_follow_a_standby_of_its_successor(self):
        first, second = self.sites()
        third = self.enterContext(Site(1))
        first.fill("k", 100)
        second.follow(first)
        third.follow(first, through=second.addresses())
        self.assertIn("is a standby of this one",
                      first.refusal("standby", "follow", third.addresses(), "--discard"))
        second.ctl("standby", "promote", "--planned")
        third.catch_up(second)
        first.follow(second, through=third.addresses())
        self.assert_equal_keys(first, second)

    def test_a_standby_without_its_primary_is_read_and_expires_nothing_until_its_promotion(self):
        primary, standby = self.sites()
        standby.follow(primary)
        lease = int(primary.ctl("lease", "grant", "--ttl-ms", 8000))
        primary.ctl("put", "brief/leased", "v", "--lease", lease)
        primary.ctl("put", "brief/ttl", "v", "--ttl-ms", 8000)
        sell(primary, "1,Osaka,4000")
        standby.catch_up(primary)
        primary.freeze()
        until(lambda: "standby-lagging" in standby.troubles())
        self.assertGreater(float(re.search(r"^kvd_standby_lag_seconds\S* (\S+)$",
                                           standby.metrics(), re.MULTILINE)[1]), 8)
        self.assertIn("4000", standby.ctl("sql", "SELECT sum(amount) FROM sales"))
        self.assertIn("behind its primary", standby.refusal("get", "brief/ttl", "--stale"))
        standby.ctl("backup", "create", self.home / "stalled")
        self.assertIn("remains a standby",
                      standby.refusal("standby", "promote", "--planned", "--wait", "1s"))
        self.assertEqual(len(standby.json("scan", "brief/")), 2)
        standby.ctl("standby", "promote")
        self.assertEqual(standby.ctl("get", "brief/leased").strip(), "v")
        until(lambda: not standby.json("scan", "brief/"))

    def test_a_forgotten_standby_copies_again_with_the_deletes(self):
        primary, standby = self.sites("--retention-s", 1)
        primary.fill("k", 300)
        standby.follow(primary)
        standby.freeze()
        primary.ctl("delete", "--prefix", "k001", "--no-atomic")
        before = primary.now()
        cluster_id = primary.role()["standbys"][0]["cluster_id"]

        def discarded():
            # A request that was in flight registers the standby again.
            primary.ctl("standby", "forget", cluster_id, code=None)
            return primary.now() and "older than" in primary.ctl(
                "get", "clock", "--at", before, code=None)
        until(discarded)
        standby.thaw()
        standby.catch_up(primary)
        self.assert_equal_keys(primary, standby)

    def test_a_new_keyspace_is_replicated_while_a_store_of_the_standby_is_down(self):
        primary, standby = self.enterContext(Site(1)), self.enterContext(Site(3))
        standby.follow(primary)
        standby.kill(3)
        primary.ctl("etcd", "keyspace", "create", "new")
        etcd_caller(primary, "new").call("KV.Put", key=b"copied", value=b"v")
        standby.catch_up(primary)
        self.assertEqual(etcd_caller(standby, "new").call("KV.Range", key=b"copied").count, 1)

        def fewest_replicas():
            return min(len(one["group"]["replicas"]) for one in
                       standby.json("group", "list")[0]["groups"] if one["state"] == "serving")
        self.assertGreaterEqual(fewest_replicas(), 2)
        standby.start(3)
        until(lambda: fewest_replicas() == 3)

    def follow_and_stall(self, standby, primary):
        """The keys from zz on lose their only replica, so that no round can complete."""
        for setting in ("auto-balance", "auto-merge"):
            primary.ctl("setting", "set", setting, 0)
        primary.start(2)
        Caller(primary.address()).call("Controller.Begin", create_group={"stores": [2]})
        primary.ctl("shard", "split", "zz")
        group = until(lambda: [
            one["group"]["group_id"] for one in primary.json("group", "list")[0]["groups"]
            if one["state"] == "serving" and int(one["group"]["replicas"][0]["store_id"]) == 2])[0]
        shard = until(lambda: [one for one in Caller(primary.address()).call("Kv.Locate").shards
                               if one.start == b"zz"])[0]
        primary.ctl("shard", "move", shard.shard_id, group)
        standby.follow(primary, through=primary.address())
        primary.kill(2)

    def test_a_promotion_ignores_definitions_that_would_delete_replicated_keys(self):
        primary, standby = self.sites()
        primary.ctl("etcd", "keyspace", "create", "events")
        etcd_caller(primary, "events").call("KV.Put", key=b"kept", value=b"v")
        sell(primary, "1,Osaka,4000")
        primary.ctl("put", "totals/kept", "v")
        primary.ctl("sql", VIEW.replace("totals", "earlier"))
        self.follow_and_stall(standby, primary)
        primary.ctl("job", "cancel", primary.json("job", "list", "--open")[0]["jobs"][0]["job_id"])
        primary.ctl("etcd", "keyspace", "delete", "events", "--yes")
        primary.ctl("delete", "totals/kept")
        primary.ctl("sql", VIEW)
        primary.ctl("role", "grant", "later", "read", "a")
        until(lambda: "later" in standby.ctl("role", "list"))
        standby.ctl("standby", "promote")
        self.assertEqual(etcd_caller(standby, "events").call("KV.Range", key=b"kept").count, 1)
        self.assertRegex(standby.ctl("job", "list", "--open"), "earlier")
        self.assertNotIn("totals", standby.ctl("job", "list"))
        self.assertEqual(standby.ctl("get", "totals/kept").strip(), "v")

    def test_a_refused_item_is_reported_until_it_is_inherited(self):
        primary, standby = self.sites()
        standby.follow(primary)
        primary.ctl("etcd", "keyspace", "create", "events", "--port", standby.port(1))
        until(lambda: "standby-omission" in standby.troubles())
        primary.ctl("etcd", "keyspace", "set", "events", "--port", 0)
        until(lambda: "standby-omission" not in standby.troubles())

    def test_an_incomplete_restore_is_not_replicated_and_ends_with_its_data(self):
        broken, other = self.sites()
        other.follow(broken)
        Caller(broken.address()).call("BackupTasks.Restore", begin_cluster="interrupted")
        until(lambda: "restore --cluster" in other.role()["error"])
        until(lambda: "restore-incomplete" in broken.troubles())
        other.ctl("standby", "promote")
        broken.follow(other, "--discard")
        until(lambda: "restore-incomplete" not in broken.troubles())

    def test_slips_are_refused_with_their_cause(self):
        primary, other = self.sites()
        other.ctl("put", "own", "key")
        primary.ctl("put", "copied", "key")
        follow = ["standby", "follow"]
        self.assertIn("--discard", other.refusal(*follow, primary.addresses()))
        self.assertIn("this cluster itself", other.refusal(*follow, other.addresses()))
        self.assertIn(other.address(9), other.refusal(*follow, other.address(9)))
        self.assertIn("--history-max", other.refusal(*follow, "a:1", "--history-max", "0"))
        self.assertIn("no promotion", other.refusal("standby", "promote", "--abort"))
        self.assertIn("not a standby", other.refusal("standby", "forget", 5))
        other.ctl("put", "own", "still writable")
        other.follow(primary, "--discard")
        self.assertIn("is a standby of this one",
                      primary.refusal(*follow, other.addresses(), "--discard"))

    def test_follow_waits_for_a_primary_without_a_leader(self):
        primary, standby = self.enterContext(Site(3)), self.enterContext(Site(1))
        primary.kill(2)
        primary.kill(3)
        follow = ["standby", "follow", primary.addresses()]
        waiting = standby.spawn(*standby.kvctl(), *follow)
        refusal = standby.spawn(standby.binaries / "kvctl", "--connect", standby.address(),
                                "--timeout-ms", 4000, *follow, stderr=subprocess.PIPE, text=True)
        self.assertIn("its controller has no leader", refusal.communicate()[1])
        primary.start(2)
        self.assertEqual(waiting.wait(), 0)
        standby.catch_up(primary)

    def test_exchanged_addresses_delete_nothing(self):
        empty, production = self.sites()
        production.ctl("put", "order", "paid")
        follow = ["standby", "follow", empty.addresses()]
        for flags in [], ["--discard"]:
            refusal = production.refusal(*follow, *flags)
            self.assertIn("addresses may be exchanged", refusal)
        own_id = int(refusal.split("--discard-cluster ")[1].split()[0])
        self.assertIn(f"sent to cluster {own_id}",
                      production.refusal(*follow, "--discard", "--discard-cluster", own_id ^ 1))
        production.ctl("incr", "writable")
        self.assertEqual(production.ctl("get", "order").strip(), "paid")
        production.follow(empty, "--discard", "--discard-cluster", own_id)
        self.assertNotIn("order", production.ctl("scan"))

    def test_the_history_and_the_leases_of_copied_keys_can_be_used_after_a_promotion(self):
        primary, standby = self.sites()
        lease = int(primary.ctl("lease", "grant", "--ttl-ms", 600_000))
        primary.ctl("put", "leased", "first", "--lease", lease)
        standby.follow(primary)
        primary.ctl("put", "leased", "second", "--lease", lease)
        standby.ctl("standby", "promote", "--planned")
        self.assertRegex(standby.ctl("history", "leased"), "first(?s:.*)second|second(?s:.*)first")
        self.assertEqual(standby.ctl("lease", "sweep"), "")

    def test_only_a_store_of_a_trusted_ca_can_follow(self):
        primary, stranger = (self.enterContext(Site(1, tls=True)) for _ in range(2))
        primary.ctl("put", "secret", "v")
        self.assertIn(primary.address(), stranger.refusal("standby", "follow", primary.address()))
        standby = Site(1, "--tls-dir", primary.store_tls)
        standby.certs, standby.user = primary.certs, "admin"
        self.enterContext(standby).follow(primary)
        primary.issue("--users", "clerk")
        primary.ctl("role", "grant", "clerk", "read", "sales/")
        primary.ctl("user", "add", "clerk", "--roles", "clerk")
        primary.ctl("auth", "enable")
        until(lambda: "permission" in standby.ctl("get", "secret", user="clerk", code=None).lower())
        standby.ctl("standby", "promote", user="clerk", code=8)
        standby.ctl("standby", "promote", "--planned")
        self.assertEqual(standby.ctl("get", "secret").strip(), "v")
