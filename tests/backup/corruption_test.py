"""`backup verify` finds corrupt, missing and unreadable objects, and a restore refuses them."""
import contextlib
import re

from backup_files import Manifest, crc32c
from rpc import Caller
from stores import until
from targets import CORRUPT, LocalFolder, SharedFolder, TargetTest, new_key


@contextlib.contextmanager
def preserved(target, name):
    content = target[name]
    try:
        yield
    finally:
        target[name] = content


def drop_rows(target, name):
    """Makes an unencrypted manifest that of an empty backup, with a valid checksum."""
    manifest = Manifest.FromString(target[name][4:])
    assert manifest.segments
    for field in ("segments", "rows", "bytes"):
        manifest.ClearField(field)
    message = manifest.SerializeToString()
    target[name] = crc32c(message).to_bytes(4, "big") + message


def identifier(name):
    """The part of an object's name that a message must contain."""
    return name.split("/")[-1] if "/data/" in name else re.findall(r"[1-9]\d{15,}", name)[-1]


class Corruption(TargetTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.source = cls.enterClassContext(cls.stores())
        cls.other = cls.enterClassContext(cls.stores())
        cls.keyless = cls.enterClassContext(cls.stores(encrypted=False))
        cls.targets = cls.each_kind("chain")
        cls.source.ctl("user", "add", "saved")
        for n in range(3):
            cls.source.fill(f"k{n}/", 50)
            for target in cls.targets:
                cls.source.create(target)
        for cluster in (cls.other, cls.keyless):
            cluster.ctl("put", "k0/00000", "stays")

    def assert_refused(self, cluster, words, cause, code=None):
        def contents():
            pages = Caller(cluster.address()).stream("Kv.Scan", [{}])
            return [row for page in pages for row in page.rows], cluster.access()
        before = contents()
        for command in (["backup", "verify", *words], ["restore", *words, "--replace"]):
            output = cluster.ctl(*command, code=code) if code else cluster.refusal(*command)
            self.assertRegex(output, cause)
        self.assertEqual(contents(), before)

    def test_intact_chains_pass(self):
        for target in self.targets:
            with self.subTest(str(target)):
                listed = self.other.json("backup", "verify", *target.words)
                self.assertEqual([(one["kind"], one["rows"]) for one in listed],
                                 [("full", 50), ("incremental", 50), ("incremental", 50)])
                self.source.ctl("backup", "verify", *target.words, "--deep")
                self.source.ctl("backup", "verify", *target.words, "--deep",
                                "--at", listed[1]["timestamp"] - 1)

    def test_a_flipped_bit(self):
        for target in self.targets:
            for names in (target.data(), target.manifests()):
                self.assertGreaterEqual(len(names), 3)
                for n, name in enumerate(names):
                    with self.subTest(f"{target}/{name}"), preserved(target, name):
                        target.flip_bit(name, n / (len(names) - 1))
                        self.assert_refused(self.other, target.words, identifier(name), CORRUPT)

    def test_a_truncated_object(self):
        for target in self.targets:
            for name in (target.data()[-1], target.manifests()[-1]):
                with self.subTest(f"{target}/{name}"), preserved(target, name):
                    target[name] = target[name][:-1]
                    self.assert_refused(self.other, target.words, identifier(name), CORRUPT)

    def test_a_missing_object(self):
        for target in self.targets:
            for name in (target.data()[0], target.data()[-1], *target.manifests()[:2]):
                with self.subTest(f"{target}/{name}"), preserved(target, name):
                    del target[name]
                    self.assert_refused(self.other, target.words, identifier(name), CORRUPT)

    def test_a_newer_chain_without_manifests_is_named(self):
        target = self.targets[0]
        name = f"{target.chains()[-1] + 1:020}.chain/data/copied-0"
        target[name] = b""
        self.addCleanup(target.pop, name)
        for command in (["backup", "verify"], ["restore", "--replace", "--dry-run"]):
            self.assertIn("has no complete backup", self.other.attempt(*command, target).stderr)

    def test_a_wrong_key(self):
        self.use_keys(new_key())
        for target in self.targets:
            with self.subTest(str(target)):
                self.assert_refused(self.other, target.words, r"encrypted with .*key")

    def test_no_key(self):
        bucket, shared, local = self.targets
        for name, flag in ((bucket, "--backup-key-file"), (shared, "--backup-key-file"),
                           (shared.path, "--key-file"), (local, "--key-file")):
            with self.subTest(str(name)):
                self.assert_refused(self.keyless, [name], flag)

    def test_only_a_deep_verification_finds_lost_changes(self):
        cluster, target = self.keyless, SharedFolder(self.shared / "lost-changes")
        cluster.fill("lost/", 20)
        full = cluster.create(target)
        cluster.ctl("put", "lost/00007", "the number of keys stays the same")
        lost = cluster.create(target)
        drop_rows(target, target.manifests()[-1])
        cluster.ctl("backup", "verify", target)
        cluster.ctl("backup", "verify", target, "--deep", "--at", full["timestamp"])
        for name in (LocalFolder(target.path), target):
            self.assertIn("hash", cluster.ctl("backup", "verify", name, "--deep", code=CORRUPT))
        self.assertIn("backup-verification-failed", cluster.problems(target))
        cluster.create(target)
        self.assertEqual(len(target.chains()), 2)
        cluster.ctl("backup", "verify", target, "--deep")
        # The first chain remains defective.
        until(lambda: cluster.problems(target) == {"backup-unrestorable"})
        replaced = cluster.json("backup", "verify", target, "--deep", "--at", lost["timestamp"])
        self.assertIn("hash", replaced[0]["difference"])

    def test_another_cluster_verifies_with_the_recorded_hashes(self):
        target = SharedFolder(self.shared / "recorded")
        self.keyless.fill("recorded/", 20)
        self.keyless.create(target)
        self.other.ctl("backup", "verify", target, "--deep")
        drop_rows(target, target.manifests()[0])
        self.assertIn("hash", self.other.ctl("backup", "verify", target, "--deep", code=CORRUPT))
