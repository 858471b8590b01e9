"""Large values in blob files on real stores: encryption, snapshots, jobs, corruption and space."""
import os
import random
import unittest
import urllib.request

from stores import Cluster, until

CHANCE = random.Random(1)
KEY, SECRET = (CHANCE.randbytes(32).hex() for _ in range(2))
ROWS, VALUE_BYTES = 100, 32 << 10
FLAGS = ["--write-buffer-mb", 1, "--log-keep-mb", 1]


def put(cluster, rows):
    """Returns the rows as a scan prints them."""
    values = {f"v/{n:03}": SECRET + CHANCE.randbytes(VALUE_BYTES // 2).hex() for n in rows}
    for key, value in values.items():
        cluster.ctl("put", key, value)
    return "".join(f"{key}\t{value}\n" for key, value in values.items())


def blob_files(cluster, n):
    return sorted(cluster.home.glob(f"{n}/data/*.blob"))


def metric(cluster, n, name):
    with urllib.request.urlopen(f"http://127.0.0.1:{cluster.port(n) + 1}/metrics") as page:
        lines = page.read().decode().splitlines()
    return next(float(line.split()[1]) for line in lines if line.startswith(name + " "))


def evict(path):
    """Removes a file from the page cache."""
    with open(path, "rb") as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def await_blob_files(cluster):
    for n in cluster.processes:
        until(lambda: "large values are stored in blob files" in cluster.log(n))


class LargeValues(unittest.TestCase):
    def test_encrypted_values_survive_a_snapshot_cold_reads_and_corruption(self):
        cluster = self.enterContext(Cluster(3, "--encryption-key-command", f"echo {KEY}", *FLAGS))
        await_blob_files(cluster)
        rows = put(cluster, range(ROWS))
        for n in (1, 2, 3):
            cluster.stop(n)
            self.assertTrue(blob_files(cluster, n))
            for file in blob_files(cluster, n):
                self.assertNotIn(SECRET.encode(), file.read_bytes())
                evict(file)
        for n in (1, 2, 3):
            cluster.start(n)
        self.assertTrue(cluster.ctl("scan", "v/") == rows)
        for n in (1, 2, 3):
            self.assertEqual(metric(cluster, n, "kvd_loop_disk_reads_total"), 0)
        cluster.ctl("job", "run", "copy", "--input", "prefix:v/", "--output", "csv")
        self.assertTrue(cluster.ctl("job", "result", 1, "--format", "text") == rows)
        cluster.ctl("verify")

        # The store discards its corrupt state and receives a snapshot of another store's blobs.
        with open(blob_files(cluster, 3)[0], "r+b") as file:
            file.seek(1000)
            file.write(bytes(16))
        self.assertIn(".blob", cluster.ctl("verify", code=1))
        until(lambda: cluster.log(3).count("serving address") > 1)
        until(lambda: cluster.spawn(*cluster.kvctl(), "verify").wait() == 0, 120)
        self.assertGreater(metric(cluster, 3, "kvd_raft_snapshots_installed_total"), 0)
        self.assertTrue(cluster.ctl("scan", "v/") == rows)

    def test_the_space_of_overwritten_and_deleted_values_returns(self):
        cluster = self.enterContext(Cluster(1, "--retention-s", 1, *FLAGS))
        await_blob_files(cluster)
        cluster.ctl("setting", "set", "undo-window-s", 0)
        put(cluster, range(50))
        until(lambda: metric(cluster, 1, "kvd_rocksdb_blob_bytes") > 20 * VALUE_BYTES)
        rows = put(cluster, range(10))
        cluster.ctl("delete", "--range", "v/010", "w")

        def collected():
            cluster.ctl("put", "tick", "")  # the safe point of an idle group does not advance
            return metric(cluster, 1, "kvd_rocksdb_blob_bytes") < 16 * VALUE_BYTES
        until(collected, 120)
        self.assertTrue(cluster.long_scan("v/") == rows)
