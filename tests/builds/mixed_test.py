"""Data directories move between builds with different libraries, in one running cluster.

KVD_BUILDS has the folders of their programs, with colons between.
"""
import os
import pathlib
import random
import unittest

from stores import Cluster, run, until

BUILDS = [pathlib.Path(folder).resolve() for folder in os.environ["KVD_BUILDS"].split(":")]


class MixedCluster(Cluster):
    turn = 0

    def kvd(self, n):
        # Small buffers, so that each build writes and compacts SST files.
        flags = ["--write-buffer-mb", 1, "--log-keep-mb", 1]
        if n == 3:
            (self.home / "key").write_text("5a" * 32)
            flags += ["--encryption-key-file", self.home / "key"]
        return [BUILDS[(n + self.turn) % len(BUILDS)] / "kvd", *super().kvd(n)[1:], *flags]


class Mixed(unittest.TestCase):
    def write(self, cluster, rows, seed):
        draw = random.Random(seed)
        new = {f"k/{draw.randrange(30_000):05}": draw.randbytes(200).hex() for _ in range(20_000)}
        cluster.ctl("import", "--format", "raw", "-",
                    text="".join(f"{key}\t{value}\n" for key, value in new.items()))
        rows.update(new)
        prefix = f"k/{draw.randrange(30):02}"
        cluster.ctl("delete", "--prefix", prefix)
        for key in [key for key in rows if key.startswith(prefix)]:
            del rows[key]

    def await_equal_replicas(self, cluster):
        try:
            until(lambda: cluster.ctl("verify", code=None).count(" ok\n") >= 6, 120)
        except AssertionError:
            self.fail("\n".join([cluster.ctl("verify", code=None),
                                 *(f"{cluster.kvd(n)[0]}:\n{cluster.log(n)[-2000:]}"
                                   for n in (1, 2, 3))]))

    def test_each_build_opens_the_directories_of_all_others(self):
        self.assertGreater(len(BUILDS), 1)
        cluster, rows = self.enterContext(MixedCluster(3, tls=True)), {}
        # Forwards and backwards: each directory goes from each build to both of its neighbours.
        for turn in [*range(1, len(BUILDS) + 1), *reversed(range(len(BUILDS)))]:
            cluster.turn = turn
            for n in (1, 2, 3):
                cluster.stop(n)
                # The store then lags behind the log, and gets a snapshot from another build.
                self.write(cluster, rows, f"{turn} {n} {len(rows)}")
                cluster.start(n)
                self.await_equal_replicas(cluster)
                self.assertNotRegex(cluster.log(n), "(?i)corrupt|damaged")
            kvctl = BUILDS[turn % len(BUILDS)] / "kvctl"
            exported = run(kvctl, *cluster.kvctl()[1:], "export", "--format", "raw", "--prefix",
                           "k/", "-")
            self.assertEqual(dict(line.split("\t") for line in exported.splitlines()), rows)


if __name__ == "__main__":
    unittest.main()
