"""This build reads the data directories, backups and etcd snapshot that 7f2fab7 wrote."""
import json
import lzma
import pathlib
import tarfile
import tempfile
import time
import unittest

import ports
from cluster import Stores
from data_test import CLUSTER_VERSION, rows_of
from stores import until

RELEASED = pathlib.Path(__file__).with_name("7f2fab7")
LEASED = ("workers/17", ".etcd:/registry/leased")
EXPIRY = 1829288598  # of the key ttl/long: 2027-12-20


def exported(cluster):
    return rows_of(cluster.ctl("export", "-").splitlines())


def etcd_keys(cluster):
    return json.loads(cluster.etcdctl("get", "", "--prefix", "-w", "json"))["kvs"]


def start_released_stores(test, base_port):
    """The stores in `test.files`, on the ports that their data directories record."""
    cluster = test.enterContext(Stores(0, "--cores", 4))
    cluster.size = 3
    for n in cluster.nodes():
        cluster.ports.update({n: base_port + 10 * n, ("etcd", n): base_port + 10 * n + 5})
    for port in cluster.ports.values():
        cluster.enter_context(until(lambda port=port: ports.claim(port), 200))
    for n in cluster.nodes():
        (test.files / f"store{n}").rename(cluster.home / str(n))
        key = ["--encryption-key-file", test.files / "store3.key"] if n == 3 else []
        cluster.start(n, *key)
    cluster.await_health()
    return cluster


def await_version(cluster):
    until(lambda: all(f"\nversion {CLUSTER_VERSION}\n" in (cluster.home / f"{n}/KVD").read_text()
                      for n in cluster.nodes()))


class Formats(unittest.TestCase):
    def setUp(self):
        self.files = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        with tarfile.open(RELEASED / "stores.tar.xz") as archive:
            archive.extractall(self.files)
        self.etcd_keys = json.loads((RELEASED / "expected-etcd.json").read_text())["kvs"]

    def assert_has_all_keys(self, cluster):
        with lzma.open(RELEASED / "expected.jsonl.xz", "rt") as lines:
            expected = rows_of(lines)
        found = exported(cluster)
        for rows in (expected, found):
            if time.time() > EXPIRY - 86400:
                rows.pop("ttl/long", None)
            for key, row in rows.items():
                row.pop("export", None)
                if key in LEASED:  # the released export omits the expiry of these keys
                    row.pop("expires_at", None)
                if "expires_at" in row:
                    row["expires_at"] = row["expires_at"][:10]
        # The standing job may record the columns of its output.
        found = {key: row for key, row in found.items()
                 if key in expected or key != ".kvd/tables/totals/"}
        self.assertEqual(found, expected)

    def assert_leases_hold_keys(self, cluster):
        cluster.ctl("lease", "revoke", cluster.json("lease", "list")[0]["id"])
        cluster.etcdctl("lease", "revoke", f"{self.etcd_keys[1]['lease']:x}")
        self.assertEqual([key for key in LEASED if key in exported(cluster)], [])

    def test_data_directories(self):
        cluster = start_released_stores(self, 27400)
        self.assert_has_all_keys(cluster)
        await_version(cluster)
        cluster.ctl("verify")
        self.assert_has_all_keys(cluster)
        self.assertEqual(etcd_keys(cluster), self.etcd_keys)
        past = cluster.etcdctl("get", "/registry/a", "--rev", 2, "--print-value-only")
        self.assertEqual(past, "v1\n")
        access = cluster.json("user", "list")[0]
        self.assertTrue(access["users"] and access["roles"], access)
        # The standing job continues, and reads the table by its released descriptor.
        cluster.ctl("put", "sales/added", "Lima,3,2026-01-05")
        until(lambda: cluster.ctl("get", "totals/Lima").strip() == "Lima,10")
        self.assert_leases_hold_keys(cluster)

    def test_backups(self):
        cluster = self.enterContext(Stores(1))
        cluster.ctl("backup", "verify", self.files / "backups")
        cluster.ctl("restore", self.files / "backups")
        self.assert_has_all_keys(cluster)
        self.assertTrue(cluster.json("role", "list")[0]["roles"])
        self.assert_leases_hold_keys(cluster)

    def test_etcd_snapshot(self):
        cluster = self.enterContext(Stores(1))
        cluster.ctl("etcd", "import", self.files / "etcd-snapshot.db")
        self.assertEqual(etcd_keys(cluster), self.etcd_keys)
