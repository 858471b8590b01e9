"""A restore of a key range: the objects that it reads, and the changes that it counts."""
import collections
import re
import subprocess
import unittest.mock

from stores import until
from targets import CORRUPT, Bucket, SharedFolder, TargetTest


class PartialRestore(TargetTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        source = cls.stores()
        # Segments of 32 KiB.
        source.environment["KVD_SMALL_BUDGETS"] = "1"
        cls.source = cls.enterClassContext(source)

    def setUp(self):
        self.other = self.enterContext(self.stores())
        self.target = SharedFolder(self.shared / self.id())
        self.addCleanup(self.source.ctl, "delete", "--all", "--no-atomic")

    def test_other_ranges_are_not_read(self):
        source, other, target = self.source, self.other, self.target
        for prefix in ("a/", "z/"):
            source.fill(prefix, 2000)
        source.ctl("import", "--format", "csv", "--prefix", "m/", "--key", "id", "-",
                   text="id,amount\n1,20\n2,22\n")
        lease = int(source.ctl("lease", "grant", "--ttl-ms", 600_000))
        source.ctl("put", "l/leased", "value", "--lease", lease)
        source.create(target)
        source.ctl("put", "l/later", "value")
        source.create(target)
        unneeded = []
        for name in target.data():
            content = target.pop(name)
            if other.succeeds("restore", target, "--range", "l/", "n/", "--dry-run"):
                unneeded.append(name)
            else:
                target[name] = content
        self.assertGreater(len(unneeded), len(target.data()))
        other.ctl("restore", target, "--dry-run", code=CORRUPT)
        for flags in ([], ["--replace"]):
            other.ctl("restore", target, "--range", "l/", "n/", *flags)
            for words in (["scan", "l/"], ["scan", "m/"], ["sql", "SELECT sum(amount) FROM m"]):
                self.assertEqual(other.ctl(*words), source.ctl(*words))
            other.ctl("put", "l/surplus", "")
        other.ctl("lease", "revoke", lease)
        other.ctl("get", "l/leased", code=1)

    def test_the_holder_of_a_lock_is_recognised_by_a_counter_outside_the_range(self):
        source = self.source
        # These keys lie between the counter and the holder.
        source.fill("name$", 2000)
        source.fill("!", 2000)
        source.fill("a", 2000)
        holder = source.spawn(*source.kvctl(), "lock", "name", "--", "cat", stdin=subprocess.PIPE)
        self.addCleanup(holder.communicate)
        until(lambda: source.ctl("scan", "name/"))
        source.create(self.target)
        self.other.ctl("restore", self.target, "--prefix", "name/")
        self.assertEqual(self.other.ctl("scan", "name/"), "")

    def test_a_write_during_the_restore_is_reported(self):
        other, target = self.other, Bucket(self.s3, "concurrent")
        self.source.fill("w/", 10)
        self.source.create(target)
        execute, reads = self.s3._execute, collections.Counter()

        # The first read of an object verifies it; the second follows the check of the range.
        def write_before_second_read(method, path, *rest):
            reads[path] += 1
            if "/data/" in path and reads[path] == 2:
                other.ctl("put", "w/00003", "of a client")
            return execute(method, path, *rest)
        self.enterContext(unittest.mock.patch.object(self.s3, "_execute", write_before_second_read))
        done = other.attempt("restore", target)
        at = re.search(r"such as w/00003; .* scan --at (\d+)", done.stderr)[1]
        self.assertIn("of a client", other.ctl("scan", "--at", at))
        other.ctl("delete", "--all")
        self.assertNotIn("warning", other.attempt("restore", target).stderr)

    def test_live_keys_that_have_expired_in_the_backup_count_as_deleted(self):
        source, target = self.source, self.target
        for key in ("s/full", "s/incremental"):
            for suffix in ("-renewed", "-gone"):
                source.ctl("put", key + suffix, "old", "--ttl-ms", 5000)
            source.create(target)
        until(lambda: source.ctl("scan", "s/") == "")
        for key in ("s/full-renewed", "s/incremental-renewed"):
            source.ctl("put", key, "permanent")
        for flags in (["--dry-run"], []):
            result = source.json("restore", target, "--prefix", "s/", "--replace", "--allow-empty",
                                 *flags)
            self.assertEqual(result[0]["changes"], {"written": 0, "deleted": 2, "unchanged": 0})
        self.assertEqual(source.ctl("scan", "s/"), "")
