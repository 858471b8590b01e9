"""An import takes effect at one timestamp, or not at all."""
import os
import random
import re
import signal
import subprocess
import unittest

from stores import Cluster, until

OLD = "id,note\n1,old\n2,old\n"
NEW = "id,note\n2,new\n3,new\n"
# More than a pipe holds, and more than the part from which the format is guessed.
LARGE = "id,note\n" + "".join(f"{n * 7 % 1000},{'x' * 2000}\n" for n in range(1000))


class AtomicImport(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1, "--cores", 2))
        cls.ctl = cls.cluster.ctl

    def load(self, prefix, text, *flags, **options):
        """Returns both outputs."""
        return self.ctl("import", "-", "--prefix", prefix, "--format", "csv", "--key", "id", *flags,
                        text=text, **{"code": None, **options})

    def spawn(self, prefix):
        return self.cluster.spawn(*self.cluster.kvctl(), "import", "-", "--prefix", prefix,
                                  "--format", "csv", "--key", "id", "--replace", text=True,
                                  stdin=subprocess.PIPE, stderr=subprocess.PIPE)

    def table(self, prefix):
        return self.ctl("export", "-", "--prefix", prefix, "--format", "csv")

    def test_the_printed_command_reverts_rows_and_columns(self):
        self.load("undo/", OLD)
        told = self.load("undo/", "id,other\n5,x\n", "--replace")
        self.assertIn("--replace deleted the 2 keys", told)
        self.assertEqual(self.table("undo/"), "id,other\n5,x\n")
        self.ctl("undo", "undo/", "--to", re.search(r"undo undo/ --to (\d+)", told)[1])
        self.assertEqual(self.table("undo/"), OLD)

    def test_a_merge_keeps_other_rows(self):
        self.load("merge/", OLD)
        self.load("merge/", NEW)
        self.assertEqual(self.table("merge/"), "id,note\n1,old\n2,new\n3,new\n")

    def test_a_bad_record_leaves_the_old_state(self):
        self.load("bad/", OLD)
        self.assertIn("no record is stored",
                      self.load("bad/", NEW + "4\n", "--replace", "--bad-records", 0, code=2))
        self.ctl("import", "-", "--format", "raw", text="bad/1\tchanged\nno tab\n", code=2)
        self.assertEqual(self.table("bad/"), OLD)

    def test_an_interruption_leaves_the_old_state(self):
        self.load("cut/", OLD)
        for number in (signal.SIGINT, signal.SIGKILL):
            client = self.spawn("cut/")
            client.stdin.write(LARGE)
            client.stdin.flush()
            client.send_signal(number)
            self.assertEqual(client.wait(), -number)
            self.assertEqual(self.table("cut/"), OLD)

    def test_a_table_that_changes_meanwhile_is_not_overwritten(self):
        client = self.spawn("race/")
        client.stdin.write(LARGE)
        client.stdin.flush()
        self.load("race/", "id,other\n5,x\n")
        self.assertIn("another writer has changed the table", client.communicate()[1])
        self.assertEqual(self.table("race/"), "id,other\n5,x\n")

    def test_concurrent_imports_do_not_mix_their_rows(self):
        client = self.spawn("keyed/")
        client.stdin.write(LARGE)
        client.stdin.flush()
        self.load("keyed/", "id,note\nother,x\n", code=0)
        client.communicate()
        self.assertEqual(self.ctl("scan", "keyed/", "--count"), "1000\n")

        words = ("import", "-", "--prefix", "named/", "--format", "csv", "--name", "day")
        client = self.cluster.spawn(*self.cluster.kvctl(), *words, text=True,
                                    stdin=subprocess.PIPE, stderr=subprocess.PIPE)
        client.stdin.write(LARGE)
        client.stdin.flush()
        self.ctl(*words, text=OLD)
        self.assertIn("another writer has stored a file", client.communicate()[1])
        self.assertEqual(self.table("named/"), OLD)

    def test_the_last_of_repeated_pairs_counts(self):
        told = self.ctl("import", "-", "--format", "raw", text="p\t1\n-p\t2\np\t3\n", code=None)
        self.assertIn("1 records repeat a key: 2 keys are stored", told)
        self.assertIn("to undo this", told)
        self.assertEqual(self.ctl("get", "p"), "3")

    def test_a_shard_is_split_when_an_import_makes_it_too_large(self):
        with Cluster(1) as cluster:
            cluster.ctl("setting", "set", "shard-size-max-mb", 1)
            rows = "".join(random.Random(n).randbytes(1000).hex() + "\n" for n in range(2000))
            cluster.ctl("import", "-", "--prefix", "text/", "--format", "text", text=rows)
            until(lambda: len(cluster.json("shard", "list")[0]["shards"]) > 2)
            self.assertEqual(cluster.ctl("scan", "text/", "--count"), "2000\n")

    def assert_spreads(self, cluster, *words, **options):
        cluster.ctl("setting", "set", "auto-merge", 0)
        cluster.ctl("setting", "set", "cores-per-group", 1)
        until(lambda: sum(group["state"] == "serving"
                          for group in cluster.json("group", "list")[0]["groups"]) > 2)
        cluster.ctl(*words, "--prefix", "wide/", env=os.environ | {"KVD_SMALL_BUDGETS": "1"},
                    **options)
        shards = [shard for page in cluster.json("shard", "list") for shard in page["shards"]]
        self.assertGreater(len(shards), 4)
        self.assertGreater(len({shard["group_id"] for shard in shards}), 1)
        self.assertEqual(cluster.ctl("scan", "wide/", "--count"), "1000\n")

    def test_a_large_import_or_restore_is_spread_over_the_groups(self):
        self.assert_spreads(self.cluster, "import", "-", "--format", "csv", "--key", "id",
                            text=LARGE)
        self.ctl("backup", "create", self.cluster.home / "backup")
        with Cluster(1, "--cores", 2) as target:
            self.assert_spreads(target, "restore", self.cluster.home / "backup")
