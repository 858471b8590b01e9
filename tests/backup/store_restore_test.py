"""restore --cluster and --into, and other restores whose rows the stores write."""
import os
import signal
import subprocess
from unittest import mock

from rpc import as_user
from s3_mock import S3Error
from stores import until
from targets import CORRUPT, Bucket, TargetTest
from views_test import VIEW, await_total, sell


class StoreRestores(TargetTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        # A few hundred kilobytes then have several parts.
        cls.enterClassContext(mock.patch.dict(os.environ, KVD_SMALL_BUDGETS="1"))
        source = cls.source = cls.enterClassContext(cls.stores(tls=True))
        source.issue("--users", "app")
        for prefix in ("sales/", "totals/"):
            source.ctl("role", "grant", "shop", "read,write,job", prefix)
        source.ctl("user", "add", "app", "--roles", "shop")
        source.ctl("auth", "enable")
        source.fill("k/", 1200, 1000)
        sell(source, "1,Osaka,4000", "2,Osaka,700")
        source.ctl("sql", VIEW, user="app")
        await_total(source, 4700)
        lease = source.ctl("lease", "grant", "--ttl-ms", 3_600_000).strip()
        source.ctl("put", "k/leased", "v", "--lease", lease)
        for holder in ("held/lock/", "held/queue!"):
            source.ctl("put", f"{holder}{1:016}", "xowner", "--lease", lease)
        cls.target, _, cls.local = cls.each_kind("whole")
        source.ctl("backup", "schedule", cls.target, "--every", "1h", "--keep", "14d")
        source.create(cls.target)
        source.fill("k/", 200, 1000)
        source.ctl("delete", "--prefix", "k/001")
        source.ctl("quota", "set", "k/", "1MiB")
        source.create(cls.target)
        source.create(cls.local)
        cls.rows = source.ctl("scan", "k/")

    def assert_whole(self, cluster):
        cluster.issue("--users", "app")
        self.assertTrue(cluster.ctl("scan", "k/") == self.rows)
        self.assertEqual(as_user(cluster, "app").code("Kv.Get", key=b"k/00000"),
                         "PERMISSION_DENIED")
        admin = as_user(cluster, "admin")
        self.assertTrue(admin.call("Kv.Get", key=b"k/leased").version.leased)
        self.assertEqual([job.spec.submitter for job in admin.call("Jobs.ListJobs").jobs], ["app"])
        self.assertIn('"k/"', cluster.ctl("quota", "list"))
        sell(cluster, "3,Osaka,11")
        await_total(cluster, 4711)
        self.assertEqual(cluster.status(self.target)["schedule"],
                         self.source.status(self.target)["schedule"] | {"paused": True})
        until(lambda: cluster.problems(self.target) == {"backup-paused"})

    def restores(self, cluster):
        return cluster.json("backup", "status")[0].get("restores", [])

    def start_stalled(self, cluster, *flags, stderr=subprocess.DEVNULL):
        """Returns kvctl once the stores run the restore. They cannot read its data."""
        running = []

        def hook(method, name, _):
            if method == "GET" and "/data/" in name and (running or self.restores(cluster)):
                running.append(name)
                raise S3Error(403, "AccessDenied")
        self.addCleanup(mock.patch.stopall)
        mock.patch.object(self.s3, "hook", hook).start()
        kvctl = cluster.spawn(*cluster.kvctl(), "restore", self.target, *flags, stderr=stderr)
        until(lambda: any("AccessDenied" in one["problem"] for one in self.restores(cluster)))
        return kvctl

    def test_the_cluster_is_restored_without_kvctl_and_through_a_restart(self):
        cluster = self.enterContext(self.stores(tls=True))
        self.start_stalled(cluster, "--cluster").kill()
        cluster.kill(1)
        mock.patch.stopall()
        cluster.start(1)
        until(lambda: int(self.restores(cluster)[0]["finished"]))
        self.assertGreater(len(self.restores(cluster)[0]["parts"]), 4)
        self.assert_whole(cluster)
        self.assertIn("--to", cluster.refusal("backup", "resume", self.target))
        moved = Bucket(self.s3, "moved")
        cluster.ctl("backup", "resume", self.target, "--to", moved)
        until(lambda: int(cluster.status(moved)["restorable"]))
        self.assertEqual(list(cluster.schedules()), [str(moved)])

    def test_a_cluster_restore_refuses_backups_and_reports_other_writes(self):
        cluster, early = self.enterContext(self.stores(tls=True)), Bucket(self.s3, "early")
        kvctl = self.start_stalled(cluster, "--cluster", stderr=subprocess.PIPE)
        cluster.ctl("put", "written/meanwhile", "v")
        for command in (["resume", self.target, "--to"], ["schedule"], ["create"]):
            self.assertIn("still running", cluster.refusal("backup", *command, early))
        # A target that is empty for a while, as without its mount, is not corrupt.
        with mock.patch.dict(self.s3.objects, clear=True):
            mock.patch.stopall()
            until(lambda: ".chain/ is missing" in self.restores(cluster)[0]["problem"])
        self.assertIn(b"such as written/meanwhile", kvctl.communicate(timeout=120)[1])
        self.assertEqual(kvctl.returncode, 0)

    def test_a_cancelled_cluster_restore_is_reported_until_it_is_dismissed(self):
        cluster, directory = self.enterContext(self.stores(tls=True)), self.home / "incomplete"
        kvctl = self.start_stalled(cluster, "--cluster")
        until(lambda: "is delayed" in cluster.ctl("health", code=None))
        self.assertIn("op cancel", cluster.refusal("backup", "status", "--dismiss-restore"))
        cluster.ctl("op", "cancel", self.restores(cluster)[0]["change_id"])
        self.assertNotEqual(kvctl.wait(120), 0)
        mock.patch.stopall()
        cluster.kill(1)
        cluster.start(1)
        until(lambda: "has failed: bulk change" in cluster.ctl("health", code=None))
        for target in (directory, Bucket(self.s3, "incomplete")):
            self.assertIn("--dismiss-restore", cluster.refusal("backup", "create", target))
        self.assertNotIn("backup-", cluster.ctl("backup", "pins"))
        cluster.ctl("backup", "status", "--dismiss-restore")
        cluster.ctl("backup", "create", directory)
        until(lambda: cluster.problems(self.target) == {"backup-paused"})

    def test_a_local_backup_restores_the_cluster_and_can_be_repeated(self):
        cluster = self.enterContext(self.stores(tls=True))
        cluster.ctl("restore", *self.local.words, "--cluster", "--dry-run")
        self.assertFalse(cluster.ctl("scan") or cluster.schedules())
        for flags in ([], ["--replace"]):
            cluster.ctl("restore", *self.local.words, "--cluster", *flags)
        self.assert_whole(cluster)

    def test_a_restore_waits_for_the_rate_limit_of_its_user(self):
        cluster = self.enterContext(self.stores(tls=True))
        cluster.ctl("auth", "enable")
        cluster.ctl("user", "set", "admin", "--requests-per-second", 20,
                    "--bytes-per-second", 300_000)
        cluster.ctl("restore", self.target, "--prefix", "k/", "--replace")
        cluster.ctl("user", "set", "admin", "--requests-per-second", 0, "--bytes-per-second", 0)
        self.assertTrue(cluster.ctl("scan", "k/") == self.rows)

    def test_a_plain_restore_is_atomic_and_lists_its_omissions(self):
        cluster = self.enterContext(self.stores())
        self.assertIn("lock out", cluster.refusal("restore", self.target, "--cluster"))
        self.assertIn("new cluster", self.source.refusal("restore", self.target, "--cluster"))
        kvctl = self.start_stalled(cluster)
        kvctl.send_signal(signal.SIGTERM)
        kvctl.wait(60)
        mock.patch.stopall()
        name = max(self.target.data(), key=lambda name: len(self.target[name]))
        self.target.flip_bit(name)
        done = cluster.attempt("restore", self.target)
        self.target.flip_bit(name)
        self.assertEqual((done.returncode, cluster.ctl("scan")), (CORRUPT, ""))
        done = cluster.attempt("restore", self.target)
        for omitted in ("kvctl auth enable", f"schedule {self.target} --every 1h", "totals/ is"):
            self.assertIn(omitted, done.stderr)
        self.assertTrue(cluster.ctl("scan", "k/") == self.rows)

    def test_into_copies_keys_and_tables_beside_the_live_ones(self):
        cluster = self.enterContext(self.stores())
        # Before and after the keys of descriptors.
        for target, into in ((self.target, "!a/"), (self.target, "b/"), (self.local, "c/")):
            for flags in ([], ["--replace"]):
                cluster.ctl("restore", *target.words, "--into", into, *flags)
                self.assertTrue(cluster.ctl("scan", into + "k/").replace(into, "") == self.rows)
                self.assertIn("4700", cluster.ctl("sql", f'SELECT sum(amount) FROM "{into}sales"'))
                self.assertEqual(cluster.ctl("scan", into + "held/"), "")
                cluster.ctl("put", into + "k/surplus", "v")
        cluster.ctl("restore", self.target, "--prefix", "k/", "--into", "old/")
        self.assertTrue(cluster.ctl("scan", "old/").replace("old/", "k/") == self.rows)
        cluster.ctl("restore", self.target, "--prefix", "sales/", "--into", "earlier/")
        self.assertIn("4700", cluster.ctl("sql", "SELECT sum(amount) FROM earlier"))
        self.assertFalse(cluster.ctl("scan", "k/") or cluster.json("lease", "list"))
        for into, cause in (("old/", "--replace"), (".etcd/x:", "reserved"), (".", "reserved")):
            self.assertIn(cause, cluster.refusal("restore", self.target, "--into", into))
