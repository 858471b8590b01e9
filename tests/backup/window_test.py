"""The restorable window of a schedule: its retention, its gaps and its defects."""
import subprocess
import threading
from unittest import mock

from rpc import Caller
from s3_mock import S3Error
from stores import until
from targets import Bucket, TargetTest, new_key, write_keys


class Window(TargetTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cluster = cls.enterClassContext(cls.stores("--retention-s", 2))
        cls.cluster.fill("k/", 10)

    def setUp(self):
        self.target = Bucket(self.s3, self.id().split(".")[-1])
        self.schedule(self.cluster, self.target)

    def backup(self, command, *flags):
        return self.cluster.attempt("backup", command, self.target, *flags)

    def window(self):
        return until(lambda: self.cluster.status(self.target).get("window"))

    def await_problems(self, *names):
        until(lambda: self.cluster.problems(self.target) == set(names))

    def new_chain(self):
        chain = self.cluster.create(self.target, "--full")["timestamp"]
        until(lambda: int(self.cluster.status(self.target)["chain"]) == chain)
        return chain

    def test_a_lost_key_shortens_the_window_until_it_is_back(self):
        old, key = self.target.chains()[0], new_key()
        self.use_keys(key, self.key)
        new = self.new_chain()
        self.use_keys(key)
        self.await_problems("backup-unrestorable")
        self.assertEqual(int(self.window()["oldest"]), new)
        self.use_keys(key, self.key)
        self.assertEqual(self.backup("verify").returncode, 0)
        self.await_problems()
        self.assertEqual(int(self.window()["oldest"]), old)

    def test_the_window_is_empty_while_no_store_has_the_key(self):
        oldest = self.window()["oldest"]
        self.backup("pause")
        self.use_keys(new_key())
        Caller(self.cluster.address()).call("Backups.ChangeSchedule", survey=str(self.target))
        self.await_problems("backup-paused", "backup-unrestorable")
        self.assertFalse(self.window().get("intervals"))
        self.use_keys(self.key)
        self.backup("verify")
        self.await_problems("backup-paused")
        self.assertEqual(self.window()["oldest"], oldest)

    def test_a_hold_does_not_create_a_missing_chain(self):
        hold = {"name": f"{1:020}.chain/holds/{2:020}"}
        self.assertEqual(Caller(self.cluster.address()).code(
            "BackupTasks.Run", id=1, target=str(self.target), put=hold), "NOT_FOUND")

    def test_a_defect_that_verify_finds_is_a_gap_until_it_is_pruned(self):
        for _ in range(2):
            self.cluster.await_backup(self.target)
        self.new_chain()
        del self.target[self.target.manifests()[1]]
        self.backup("verify")
        self.await_problems("backup-unrestorable")
        self.assertEqual(int(self.window()["intervals"][0]["last"]), self.target.chains()[0])
        self.assertRegex(self.cluster.ctl("backup", "status"), r"(?s)\ngap.*\ndefective chain")
        self.assertIn("1 gap", self.cluster.ctl("health", code=1))
        self.cluster.await_backup(self.target)
        self.backup("prune", "--keep", 1)
        self.await_problems()

    def test_a_chain_whose_object_the_survey_misses_is_replaced(self):
        until(lambda: "verification" in self.cluster.status(self.target))
        broken = self.target.chains()[0]
        del self.target[self.target.data()[0]]
        until(lambda: int(self.cluster.status(self.target)["chain"]) > broken, 120)
        self.cluster.ctl("restore", self.target, "--replace", "--dry-run")

    def test_a_restore_in_another_cluster_holds_its_chain(self):
        held, expired = self.target.chains()[0], self.new_chain()
        last = self.new_chain()
        other, proceed = self.enterContext(self.stores()), threading.Event()

        def hook(method, name, _):
            if method == "GET" and f"{held}.chain/data/" in name:
                proceed.wait(60)
        until(lambda: "verification" in self.cluster.status(self.target))
        with mock.patch.object(self.s3, "hook", hook):
            restore = other.spawn(*other.kvctl(), "restore", self.target, "--at", held,
                                  stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            until(lambda: self.target.names("/holds/"))
            self.assertIn("is reading", self.backup("prune", "--keep", 1).stderr)
            self.assertIn("deletes 2 chains", self.backup("schedule", "--keep", "1s").stderr)
            until(lambda: expired not in self.target.chains())
            proceed.set()
            self.assertEqual(restore.wait(60), 0)
        self.assertEqual(other.ctl("scan", "k/"), self.cluster.ctl("scan", "k/"))
        until(lambda: self.target.chains() == [last])

    def assert_frees_full_target(self, *flags, before=lambda: None):
        old = self.target.chains()[0]
        self.new_chain()
        self.cluster.await_backup(self.target)

        def hook(method, name, _):
            if method == "PUT" and old in self.target.chains():
                raise S3Error(403, "QuotaExceeded")
        with mock.patch.object(self.s3, "hook", hook):
            self.backup("schedule", *flags)
            before()
            self.backup("schedule", "--keep", "1s")
            self.cluster.await_backup(self.target)
        self.assertNotIn(old, self.target.chains())

    def test_the_retention_frees_a_full_target(self):
        self.assert_frees_full_target()

    def test_the_retention_frees_a_full_target_after_the_chain_was_abandoned(self):
        def abandoned():
            self.cluster.fill("more/", 1000, 1000)
            return not int(self.cluster.status(self.target)["chain"])
        self.assert_frees_full_target("--history-max", "0.000001%",
                                      before=lambda: until(abandoned, interval=1))

    def test_history_above_its_limit_causes_an_early_backup(self):
        self.backup("schedule", "--every", "6h", "--history-max", "0.000001%")
        last = self.cluster.create(self.target)["timestamp"]

        def backed_up():
            self.cluster.fill("growth/", 1000, 1000)
            return int(self.cluster.status(self.target)["restorable"]) > last
        until(backed_up, interval=1)
        self.assertEqual(len(self.target.chains()), 1)

    def test_a_paused_schedule_releases_its_history_and_leaves_a_gap(self):
        self.backup("pause")
        self.await_problems("backup-paused")
        until(lambda: self.cluster.now() and not int(self.cluster.status(self.target)["chain"]))
        self.assertIn("resume", self.backup("schedule", "--keep", "1d").stderr)
        self.backup("resume")
        until(lambda: len(self.window()["intervals"]) == 2)
        self.await_problems()


class PlainText(TargetTest):
    def test_an_unencrypted_backup_of_encrypted_stores_warns(self):
        cluster = self.enterContext(self.stores(
            "--encryption-key-file", write_keys(self.home / "disk", new_key()), encrypted=False))
        target, _, local = self.each_kind("plain")
        self.schedule(cluster, target)
        until(lambda: cluster.problems(target) == {"backup-unencrypted"})
        for words, warns in (([self.home / "clear"], True), (local.words, False)):
            self.assertEqual(
                "not encrypted" in cluster.attempt("backup", "create", *words).stderr, warns)
