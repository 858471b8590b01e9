"""The recorded files and the programs of releases, and clusters that run on them."""
import functools
import json
import lzma
import pathlib
import subprocess
import tarfile
import tempfile
import time
import unittest
from datetime import datetime, timedelta

import ports
from cluster import Stores
from data_test import CLUSTER_VERSION, compare, rows_of
from stores import run, until

HERE = pathlib.Path(__file__).resolve().parent


def extract(test, commit, archive):
    """A directory with the files of a release's archive. It is removed after the test."""
    files = pathlib.Path(test.enterContext(tempfile.TemporaryDirectory()))
    with tarfile.open(HERE / commit / archive) as members:
        members.extractall(files)
    return files


@functools.cache
def programs(commit):
    """The directory of a release's programs. Skips the test if there are none."""
    released = pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    unittest.addModuleCleanup(programs.cache_clear)
    unpacked = subprocess.run([HERE / "programs.sh", commit, released],
                              capture_output=True, text=True, check=False)
    if unpacked.returncode == 77:
        raise unittest.SkipTest(unpacked.stdout)
    assert unpacked.returncode == 0, unpacked.stderr
    return released


def exported(cluster):
    return rows_of(cluster.ctl("export", "-").splitlines())


def etcd_keys(cluster):
    return json.loads(cluster.etcdctl("get", "", "--prefix", "-w", "json"))["kvs"]


def await_version(cluster):
    until(lambda: all(f"\nversion {CLUSTER_VERSION}\n" in (cluster.home / f"{n}/KVD").read_text()
                      for n in cluster.nodes()))


class RecordedData(unittest.TestCase):
    """The base of tests that get a copy of a release's stores.tar.xz in `self.files`."""
    commit: str
    base_port: int  # Store n has recorded the port base_port + 10 * n in its data directory.

    def setUp(self):
        self.files = extract(self, self.commit, "stores.tar.xz")
        self.etcd_keys = json.loads((HERE / self.commit / "expected-etcd.json").read_text())["kvs"]

    def expected_rows(self):
        with lzma.open(HERE / self.commit / "expected.jsonl.xz", "rt") as lines:
            return rows_of(lines)

    def assert_has_all_keys(self, cluster):
        """Ignores a key from one day before it expires, and a second's difference in its expiry."""
        expected, found = self.expected_rows(), exported(cluster)
        tomorrow = time.strftime("%FT%T", time.gmtime(time.time() + 86400))
        for key, row in list(expected.items()):
            row.pop("export", None)
            if "expires_at" in row and row["expires_at"] < tomorrow:
                del expected[key]
                found.pop(key, None)
            elif "expires_at" in row and "expires_at" in found.get(key, {}):
                # A restore or a move converts the time to the clock of another group.
                times = [datetime.fromisoformat(one.pop("expires_at")) for one in (row, found[key])]
                self.assertAlmostEqual(*times, delta=timedelta(seconds=1), msg=key)
        self.assertEqual(compare(expected, found), [])

    def start_stores(self, port_offsets=(), **options):
        """Starts this build on the data directories. `port_offsets` are those of etcd keyspaces."""
        cluster = self.enterContext(Stores(0, "--cores", 4, **options))
        cluster.size = 3
        for n in cluster.nodes():
            port = self.base_port + 10 * n
            cluster.ports.update({n: port, ("etcd", n): port + 5})
            for used in port, port + 5, *(port + 5 + offset for offset in port_offsets):
                cluster.enter_context(until(lambda used=used: ports.claim(used), 200))
        for n in cluster.nodes():
            (self.files / f"store{n}").rename(cluster.home / str(n))
            key = ["--encryption-key-file", self.files / "store3.key"] if n == 3 else []
            cluster.start(n, *key)
        cluster.await_health()
        return cluster

    def check_data_directories(self, cluster):
        """The stores hold every key, before and after the cluster version rises."""
        self.assert_has_all_keys(cluster)
        await_version(cluster)
        cluster.ctl("verify")
        self.assert_has_all_keys(cluster)
        self.assertEqual(etcd_keys(cluster), self.etcd_keys)

    def check_backups(self, check_restored=lambda cluster: None, **options):
        """The local and the scheduled backup chain each restore every key into a new store."""
        for name, *key in ["backups"], ["scheduled", "--key-file", self.files / "backup.key"]:
            with self.subTest(name), Stores(1, **options) as cluster:
                cluster.ctl("backup", "verify", self.files / name, *key)
                cluster.ctl("restore", self.files / name, *key)
                self.assert_has_all_keys(cluster)
                check_restored(cluster)

    def check_local_backups_are_continued_and_pruned(self, cluster):
        directory = self.files / "backups"
        released = cluster.json("backup", "list", directory)
        made = [cluster.json("backup", "create", directory)[0] for _ in range(2)]
        self.assertEqual([link["kind"] for link in made], ["full", "incremental"])
        self.assertEqual(cluster.json("backup", "verify", directory), released + made)
        cluster.ctl("restore", directory, "--at", released[-1]["timestamp"], "--replace",
                    "--dry-run")
        self.assertEqual(cluster.json("backup", "prune", directory, "--keep", 1), made)


class MixedStores(Stores):
    """Three stores, which run the programs of a release until they are started as upgraded."""

    def __init__(self, commit, *flags, **options):
        self.released, self.upgraded = programs(commit), set()
        super().__init__(3, *flags, **options)

    def kvd(self, n):
        words = super().kvd(n)
        return words if n in self.upgraded else [self.released / "kvd", *words[1:]]

    def old_ctl(self, *words, **options):
        return run(self.released / "kvctl", *self.kvctl()[1:], *words, **options)

    def stop_safely(self, n):
        self.ctl("store", "can-stop", n, "--wait")
        self.stop(n)

    def start_as(self, n, upgraded):
        (self.upgraded.add if upgraded else self.upgraded.discard)(n)
        self.start(n)

    def lead(self, n):
        """Makes store `n` the leader of all groups."""
        for one in self.json("group", "list")[0]["groups"]:
            words = [*self.kvctl(), "member", "transfer", n, "--group", one["group"]["group_id"]]
            until(lambda words=words: subprocess.run(
                map(str, words), capture_output=True, check=False).returncode == 0)
