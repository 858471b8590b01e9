"""An operator's slip never leaves a healthy schedule whose backups cannot be restored."""
import os
import shutil

from stores import until
from targets import Bucket, SharedFolder, Stores, TargetTest, allow, new_key, write_keys


class Slips(TargetTest):
    def test_a_store_with_a_wrong_key_writes_nothing_and_is_named(self):
        cluster = Stores(3, *allow(self.s3), "--backup-key-file", "{store}.key",
                         environment=self.s3.environment())
        files = [write_keys(cluster.home / f"{n}.key", self.key) for n in (1, 2, 3)]
        self.enterContext(cluster)
        target = Bucket(self.s3, "one-wrong-key")
        self.schedule(cluster, target, "--full-every", "2s")
        write_keys(files[1], new_key())
        until(lambda: cluster.await_backup(target) and cluster.status(target)["store_errors"])
        self.assertIn("at store 2", cluster.status(target)["store_errors"][0])
        self.assertEqual(cluster.problems(target), {"backup-failed"})
        self.assertIn("store 2 has", cluster.refusal("backup", "schedule", target))
        cluster.ctl("backup", "verify", target)
        write_keys(files[1], self.key)
        cluster.ctl("backup", "verify", target, "--deep")
        self.assertEqual(cluster.status(target)["abandoned_reason"], "")

    def test_a_key_that_was_removed_too_early_stops_the_schedule(self):
        cluster, target = self.enterContext(self.stores()), Bucket(self.s3, "not-rekeyed")
        self.schedule(cluster, target)
        second = new_key()
        self.use_keys(second)
        until(lambda: "cannot be decrypted" in cluster.status(target)["error"])
        self.use_keys(second, self.key)
        cluster.ctl("backup", "rekey", target)
        self.use_keys(second)
        cluster.await_backup(target)
        cluster.ctl("backup", "verify", target, "--deep")
        self.assertEqual(len(target.chains()), 1)

    def test_a_missing_mount_is_an_outage(self):
        cluster, target = self.enterContext(self.stores()), SharedFolder(self.shared / "mounted")
        self.schedule(cluster, target, "--verify-every", "1s")
        unmounted = target.path.rename(self.shared / "unmounted")
        until(lambda: cluster.problems(target) == {"backup-failed"})
        self.assertIn("MARKER is missing", cluster.status(target)["error"])
        self.assertIn("MARKER is missing", cluster.refusal("backup", "schedule", target))
        for command in (["backup", "list"], ["backup", "verify"], ["restore", "--replace"]):
            self.assertIn("not mounted", cluster.ctl(*command, target, code=5))
        self.assertEqual(list(target), [])
        shutil.rmtree(target.path, ignore_errors=True)
        unmounted.rename(target.path)
        cluster.await_backup(target)
        self.assertEqual(len(target.chains()), 1)

    def test_a_file_system_that_blocks(self):
        cluster = self.stores()
        cluster.environment["KVD_SMALL_BUDGETS"] = "1"
        self.enterContext(cluster)
        target = SharedFolder(self.shared / "blocked")
        self.schedule(cluster, target)
        marker, pipe, saved = (target.path / name for name in ("MARKER", "pipe", "saved"))
        saved.write_bytes(marker.read_bytes())
        # Opening a named pipe blocks until it has a writer.
        os.mkfifo(pipe)
        pipe.replace(marker)
        until(lambda: "has not returned" in cluster.status(target)["error"])
        cluster.stop(1)
        cluster.start(1)
        until(lambda: "has not returned" in cluster.status(target)["error"])
        with open(marker, "wb"):
            saved.replace(marker)
        cluster.await_backup(target)
        cluster.ctl("backup", "verify", target, "--deep")

    def test_a_copy_of_a_running_cluster_does_not_write_to_its_target(self):
        original, target = self.enterContext(self.stores()), Bucket(self.s3, "copied")
        copy = self.enterContext(self.stores(size=0))
        self.schedule(original, target)
        original.stop(1)
        shutil.copytree(original.home / "1", copy.home / "1",
                        ignore=shutil.ignore_patterns("RESERVE"))
        original.start(1)
        for _ in range(2):
            original.await_backup(target)
        copy.start(1)
        until(lambda: "another history" in copy.status(target)["error"])
        original.await_backup(target)
        self.assertEqual(len(target.chains()), 1)
        original.ctl("backup", "verify", target, "--deep")

    def test_a_simultaneous_backup_of_a_copy_ends_the_chain(self):
        cluster, target = self.enterContext(self.stores()), Bucket(self.s3, "forked")
        cluster.create(target)
        cluster.now()
        last = cluster.create(target)["timestamp"]
        name = target.manifests()[-1]
        target[f"{name[:-20]}{last - 1:020}"] = target[name]
        cluster.ctl("put", "after", "the fork")
        cluster.ctl("backup", "schedule", target, "--every", "1s")
        cluster.await_backup(target)
        self.assertEqual(len(target.chains()), 2)
        cluster.ctl("backup", "verify", target, "--deep")

    def test_a_mistyped_url_is_not_a_directory(self):
        cluster = self.enterContext(self.stores())
        for typo in ("s3//bucket/prod", "s3:bucket/prod", "file//tmp"):
            self.assertIn("must have the form", cluster.refusal("backup", "create", typo))
        for typo in ("s3:/key:hidden@bucket", "s3//bucket?secret=hidden"):
            self.assertNotIn("hidden", cluster.refusal("backup", "create", typo))
