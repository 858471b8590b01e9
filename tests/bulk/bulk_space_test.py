"""Bulk changes and disk space: the check before a change, and the space after a delete."""
import base64
import os
import random
import shutil
import unittest

from large_values_test import metric
from stores import Cluster, run, until

MIB = 1 << 20


def rows(prefix, mib):
    """Incompressible rows of 1 KiB."""
    draw = random.Random(prefix).randbytes
    return "".join(f"{prefix}{n:07}\t{base64.b64encode(draw(768)).decode()}\n"
                   for n in range(mib * 1024))


def load(cluster, text, **options):
    return cluster.ctl("import", "--format", "raw", "-", text=text, **options)


def state_bytes(cluster):
    # A file can disappear while du runs.
    return int(run("sh", "-c", 'du -sb "$0" || true', cluster.home / "1/data").split()[0])


class Space(unittest.TestCase):
    def test_the_space_of_a_deleted_range_returns_without_further_writes(self):
        cluster = self.enterContext(Cluster(1, "--retention-s", 1))
        load(cluster, rows("a/", 32))
        until(lambda: state_bytes(cluster) > 24 * MIB
              and metric(cluster, 1, "kvd_bulk_ingestions_pending") == 0)
        cluster.ctl("delete", "--prefix", "a/", "--no-count")
        cluster.ctl("put", "a/0010000", "later")
        until(lambda: metric(cluster, 1, "kvd_range_tombstones") == 1)
        cluster.ctl("setting", "set", "undo-window-s", 0)
        until(lambda: state_bytes(cluster) < 4 * MIB)
        self.assertEqual(cluster.long_scan(), "a/0010000\tlater\n")

    @unittest.skipUnless(os.geteuid() == 0, "a small disk can be mounted by root only")
    def test_a_full_disk_refuses_an_import_and_ends_the_undo_window(self):
        cluster = self.enterContext(Cluster(0, "--retention-s", 1, "--write-buffer-mb", 4,
                                            "--log-keep-mb", 1))
        disk = cluster.home / "1"
        disk.mkdir()
        run("mount", "-t", "tmpfs", "-o", "size=400m", "kvd-test", disk)
        cluster.callback(run, "umount", disk)
        cluster.start(1)
        self.assertIn("no record is stored", load(cluster, rows("huge/", 160), code=None))
        self.assertNotIn("import", cluster.ctl("op", "list", "--all"))
        imports = 0
        while "no record is stored" not in load(cluster, rows(f"a/{imports}/", 16), code=None):
            imports += 1
            self.assertLess(imports, 25)
            # Otherwise staged blocks would fill the disk, instead of the files of the rows.
            until(lambda: metric(cluster, 1, "kvd_bulk_ingestions_pending") == 0
                  or metric(cluster, 1, "kvd_disk_state") != 0)
        self.assertEqual(int(cluster.long_scan("--count")), imports * 16 * 1024)

        cluster.ctl("delete", "--prefix", "a/", "--no-count")
        # A refused import can leave the disk just above its low-water mark of 64 MiB.
        with open(disk / "ballast", "wb", buffering=0) as ballast:
            def is_purged_on_a_low_disk():
                if metric(cluster, 1, "kvd_disk_state") == 0:
                    ballast.write(bytes(max(0, shutil.disk_usage(disk).free - 60 * MIB)))
                return metric(cluster, 1, "kvd_range_tombstones") == 0
            until(is_purged_on_a_low_disk)
            ballast.truncate(0)
        text = rows("b/", 32)
        until(lambda: "no record is stored" not in load(cluster, text, code=None))
        self.assertTrue(cluster.long_scan() == text)
