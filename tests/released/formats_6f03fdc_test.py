"""This build reads the data and the backups of 6f03fdc, and serves its Python programs."""
import json
import lzma
import os
import pathlib
import sys
import tarfile
import tempfile
import unittest

from cluster import Stores
from data_test import compare, rows_of
from formats_test import await_version, etcd_keys, exported, start_released_stores
from stores import SOURCE, run, until

RELEASED = pathlib.Path(__file__).with_name("6f03fdc")


class Formats(unittest.TestCase):
    def unpack(self, name):
        self.files = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        with tarfile.open(RELEASED / name) as archive:
            archive.extractall(self.files)

    def assert_has_all_keys(self, cluster):
        with lzma.open(RELEASED / "expected.jsonl.xz", "rt") as lines:
            expected = rows_of(lines)
        for row in expected.values():
            row.pop("export", None)
        self.assertEqual(compare(expected, exported(cluster)), [])

    def test_data_directories(self):
        self.unpack("stores.tar.xz")
        cluster = start_released_stores(self, 27500)
        self.assert_has_all_keys(cluster)
        await_version(cluster)
        cluster.ctl("verify")
        self.assert_has_all_keys(cluster)
        self.assertEqual(etcd_keys(cluster),
                         json.loads((RELEASED / "expected-etcd.json").read_text())["kvs"])
        # The materialized view continues.
        cluster.ctl("put", "sales/added", "s0,2026-01-05,1.50")
        until(lambda: "642750.50" in cluster.ctl("sql", "SELECT * FROM revenue"))

    def test_backups(self):
        self.unpack("stores.tar.xz")
        for name, *key in ["backups"], ["scheduled", "--key-file", self.files / "backup.key"]:
            with self.subTest(name), Stores(1) as cluster:
                cluster.ctl("backup", "verify", self.files / name, *key)
                cluster.ctl("restore", self.files / name, *key)
                self.assert_has_all_keys(cluster)

    def test_a_directory_of_local_backups_is_continued_and_pruned(self):
        self.unpack("stores.tar.xz")
        cluster, directory = start_released_stores(self, 27500), self.files / "backups"
        released = cluster.json("backup", "list", directory)
        made = [cluster.json("backup", "create", directory)[0] for _ in range(2)]
        self.assertEqual([link["kind"] for link in made], ["full", "incremental"])
        self.assertEqual(cluster.json("backup", "verify", directory), released + made)
        cluster.ctl("restore", directory, "--at", released[-1]["timestamp"], "--replace",
                    "--dry-run")
        self.assertEqual(cluster.json("backup", "prune", directory, "--keep", 1), made)

    def test_python_programs_with_both_packages(self):
        self.unpack("python.tar.xz")
        for root in self.files, SOURCE:
            path = f"{root}/client/python:{SOURCE}/tests/operations:{SOURCE}/tests/released"
            # One test counts a queue's items from 1. It needs its own store, on which no other test
            # has deleted that queue.
            for selection in "not consecutive_numbers", "consecutive_numbers":
                run(sys.executable, "-B", "-m", "pytest", "-q", "--tb=short", "-k", selection,
                    cwd=self.files / "tests/python", env={**os.environ, "PYTHONPATH": path})
