"""Standing jobs on real stores: the output follows the input, and only changes are mapped."""
import collections
import random
import unittest

from stores import Cluster, until

COUNT = ["job", "run", "word-count", "--input", "prefix:in/", "--continuous"]


class Standing(unittest.TestCase):
    def begin(self, *arguments):
        self.cluster = self.enterContext(Cluster(*arguments))
        self.chance, self.rows = random.Random(1), {}
        self.fill(range(8000))
        self.cluster.ctl(*COUNT, "--output", "prefix:out/", "--slice-mb", 1)
        return self.cluster

    def fill(self, numbers):
        rows = {f"in/{n:05}": " ".join(f"w{word}" for word in self.chance.sample(range(300), 200))
                for n in numbers}
        self.rows |= rows
        self.cluster.ctl("import", "--format", "raw", "-",
                         text="".join(f"{key}\t{value}\n" for key, value in rows.items()))

    def caught_up(self):
        """Compares the output once the job says that it has all writes. Gives its progress."""
        latest = self.cluster.json("scan", "in/", "--keys-only")
        now = max(int(row["version"]) for row in latest + self.cluster.json("put", "in/", ""))

        def progress():
            job = self.cluster.json("job", "show", 1)[0]
            self.assertNotEqual(job["state"], "FAILED", job)
            return int(job["standing"]["current"]) >= now and job["standing"]
        standing = until(progress, 120)
        counts = collections.Counter(" ".join(self.rows.values()).split())
        self.assertEqual(self.cluster.ctl("scan", "out/"),
                         "".join(f"out/{word}\t{n}\n" for word, n in sorted(counts.items())))
        return standing

    def test_only_changed_slices_are_mapped(self):
        cluster = self.begin(1)
        first = self.caught_up()
        self.assertGreater(first["slices"], 3)
        self.assertEqual(first["slices_kept"], first["slices"] - 1)
        # A restart empties the group's changes in memory: the engine is scanned instead.
        self.fill([7000])
        cluster.kill(1)
        cluster.start(1)
        self.assertGreaterEqual(self.caught_up()["slices_kept"], first["slices"] - 2)

        self.fill(range(8000, 20000))
        self.caught_up()
        grown = self.caught_up()
        self.assertGreater(grown["slices"], first["slices"])
        files = next(cluster.home.glob("1/jobs/**/job-1"))
        until(lambda: len(list(files.glob("*.data"))) == grown["slices"])
        self.assertIn("standing", cluster.ctl("job", "list"))
        self.assertIn("in use by job 1", cluster.ctl(*COUNT, "--output", "prefix:out/", code=None))
        self.assertIn("requires an output in keys", cluster.ctl(*COUNT, code=None))

        cluster.ctl("delete", "--prefix", "in/")
        until(lambda: not cluster.ctl("scan", "out/"))
        cluster.ctl("job", "cancel", 1)
        until(lambda: not files.exists(), 120)

    def test_the_output_follows_through_moves_and_kills(self):
        cluster = self.begin(3, "--cores", 4)
        for key in ("in/02", "in/05", "out/w2"):
            until(lambda: "OK" in cluster.ctl("shard", "split", key, code=None))
        cluster.ctl("shard", "scatter")
        for n in (1, 2, 3):
            a, b = self.chance.sample(sorted(self.rows), 2)
            cluster.ctl("txn", text=f"put {a} new\ndelete {b}\n")
            self.rows[a] = "new"
            del self.rows[b]
            cluster.ctl("shard", "move", n, self.chance.randint(2, 4), code=None)
            self.fill([self.chance.randrange(8000)])
            cluster.kill(n)
            cluster.start(n)
            self.caught_up()
