"""The sizes of a store's caches."""
import random
import re
import unittest
import urllib.request

from stores import Cluster, until

BLOCKS = "kvd_rocksdb_block_cache_bytes"


def metric(cluster, name, n=1):
    with urllib.request.urlopen(f"http://127.0.0.1:{cluster.port(n) + 1}/metrics") as page:
        return float(re.search(rf"^{name} (\S+)", page.read().decode(), re.M)[1])


class Memory(unittest.TestCase):
    def test_the_target_bounds_the_block_cache_and_an_idle_store_empties_it(self):
        cluster, chance = self.enterContext(Cluster(1, "--memory-mb", 256)), random.Random(1)
        keys = [f"k{n}" for n in range(12_000)]
        cluster.ctl("import", "--no-atomic", "--format", "raw", "-",
                    text="".join(f"{key}\t{chance.randbytes(2000).hex()}\n" for key in keys))
        for first in range(0, len(keys), 500):
            cluster.ctl("txn", text="".join(f"get {key}\n" for key in keys[first:first + 500]))
        until(lambda: metric(cluster, BLOCKS) > 8 << 20)
        self.assertLess(metric(cluster, BLOCKS), 20 << 20)
        self.assertLessEqual(metric(cluster, "kvd_row_cache_bytes"), 4 << 20)
        # Frequent scrapes would keep the store from counting as idle.
        until(lambda: metric(cluster, BLOCKS) < 4 << 20, interval=2)
