"""This build reads the data directories, backups and etcd snapshot that 7f2fab7 wrote."""
import time

import releases
from cluster import Stores
from releases import etcd_keys, exported
from stores import until

LEASED = ("workers/17", ".etcd:/registry/leased")
EXPIRY = 1829288598  # of the key ttl/long: 2027-12-20


class Formats(releases.RecordedData):
    commit, base_port = "7f2fab7", 27400

    def assert_has_all_keys(self, cluster):
        expected, found = self.expected_rows(), exported(cluster)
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
        cluster = self.start_stores()
        self.check_data_directories(cluster)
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
