"""Local backups have the layout of the stores' backups, and each reads the other's."""
import os
import random
import shutil
from unittest import mock

from backup_files import edited_manifest, manifests_in
from stores import until
from targets import CORRUPT, LocalFolder, SharedFolder, TargetTest


class LocalChain(TargetTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        # A few hundred kilobytes then have many segments, and need several passes.
        cls.enterClassContext(mock.patch.dict(os.environ, KVD_SMALL_BUDGETS="1"))
        cls.source = cls.enterClassContext(cls.stores(encrypted=False))
        cls.source.fill("k/", 600, 1000)

    def setUp(self):
        self.local = LocalFolder(self.shared / self.id())
        self.uploaded = SharedFolder(self.local.path)
        self.full = self.source.create(self.local)["timestamp"]

    def test_the_stores_restore_overlapping_segments_at_any_timestamp(self):
        source, chance, instants = self.source, random.Random(1), []
        for turn in range(8):
            source.ctl("txn", text="".join(
                f"delete k/{n:05}\n" if n % 8 == turn else
                f"put k/{n:05} {chance.randbytes(300).hex()}\n"
                for n in chance.sample(range(650), 80)))
            instants.append(source.now())
        source.create(self.local)
        with edited_manifest(manifests_in(self.local.path)[1]) as manifest:
            first, second, *_ = manifest.segments
            self.assertLess(second.keys.start, first.keys.end)
        source.ctl("backup", "verify", self.uploaded, "--deep")
        for at in instants[3::4]:
            for n, target in enumerate((self.local, self.uploaded)):
                into = f"copy/{at}/{n}/"
                source.ctl("restore", target, "--at", at, "--prefix", "k/", "--into", into)
                self.assertTrue(source.ctl("scan", into).replace(into, "k/")
                                == source.ctl("scan", "k/", "--at", at))
            by_stores, = source.json("backup", "status")[0]["restores"]
            self.assertEqual(int(by_stores["source"]["timestamp"]), at)

    def test_a_schedule_neither_deletes_nor_shares_a_local_chain(self):
        self.schedule(self.source, self.uploaded, "--keep", "1s")
        last = self.source.create(self.uploaded, "--full")["timestamp"]
        until(lambda: self.uploaded.chains() == [self.full, last])
        self.assertIn("that the stores wrote", self.source.refusal("backup", "create", self.local))

    def test_a_restore_writes_nothing_into_the_directory(self):
        before = sorted(self.local.path.rglob("*"))
        self.source.ctl("restore", self.local, "--replace", "--dry-run")
        self.assertEqual(sorted(self.local.path.rglob("*")), before)

    def test_a_copy_without_its_last_manifests_is_refused(self):
        for flags in (["--full"], []):
            self.source.now()
            self.source.create(self.local, *flags)
        for _ in range(2):
            manifests_in(self.local.path)[-1].unlink()
            for target in (self.local, self.uploaded):
                self.source.ctl("backup", "verify", target, code=CORRUPT)
                self.source.ctl("restore", target, "--replace", code=CORRUPT)
        self.source.ctl("restore", self.local, "--replace", "--dry-run", "--at", self.full)
        self.assertEqual(self.source.create(self.local)["kind"], "full")

    def test_merged_copies_of_a_chain_are_refused_with_the_cause(self):
        copy = LocalFolder(shutil.copytree(self.local.path, self.home / "copy"))
        for target in (copy, self.local):
            self.source.create(target)
        self.local.update(copy)
        self.assertIn("lies between", self.source.refusal("backup", "verify", self.local))

    def test_a_stale_partial_manifest_in_a_copy_is_ignored(self):
        manifest, = manifests_in(self.local.path)
        shutil.copy(manifest, manifest.with_suffix(".partial"))
        self.assertEqual(self.source.create(self.local)["kind"], "incremental")
        self.assertEqual(len(self.source.json("backup", "verify", self.local)), 2)

    def test_a_resumed_backup_deletes_its_unfinished_segments(self):
        manifest, = manifests_in(self.local.path)
        manifest.rename(manifest.with_suffix(".partial"))
        unfinished = self.local.data()[0] + "99"
        self.local[unfinished] = b"left by a killed kvctl"
        self.assertEqual(self.source.create(self.local)["kind"], "incremental")
        self.assertNotIn(unfinished, self.local.data())
        self.source.ctl("backup", "verify", self.local, "--deep")
