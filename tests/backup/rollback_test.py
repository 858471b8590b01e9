"""Data directories return to a copy while the target keeps the backups of the lost history."""
import shutil

from targets import Bucket, TargetTest


class Rollback(TargetTest):
    def test_both_histories_can_be_restored_and_are_never_mixed(self):
        source, other = self.enterContext(self.stores()), self.enterContext(self.stores())
        target, disk, copy = Bucket(self.s3, "rolled-back"), source.home / "1", source.home / "copy"
        source.fill("common/", 20)
        self.schedule(source, target)
        source.stop(1)
        shutil.copytree(disk, copy, ignore=shutil.ignore_patterns("RESERVE"))
        source.start(1)
        source.ctl("put", "lost", "v")
        lost, lost_keys = source.await_backup(target), source.ctl("scan")
        source.await_backup(target)
        source.kill(1)
        shutil.rmtree(disk)
        copy.rename(disk)
        source.start(1)
        source.ctl("backup", "verify", target, "--deep", "--at", lost)
        source.ctl("put", "new", "v")
        source.await_backup(target)
        source.ctl("backup", "verify", target, "--deep")
        self.assertIn("begins a new history", source.attempt("backup", "list", target).stderr)
        self.assert_restores(other, target, source.ctl("scan"))
        self.assert_restores(other, target, lost_keys, "--at", lost)
