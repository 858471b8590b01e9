"""A user or a keyspace gets nothing from an earlier or a later one of the same name."""
import re
import unittest

from rpc import as_user
from stores import Cluster, until


class Namesakes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1, tls=True))
        cls.ctl = cls.cluster.ctl
        cls.cluster.issue("--users", "ann,bob")
        cls.ctl("auth", "enable")

    def test_a_keyspace_that_is_created_again_at_once_shows_no_earlier_key(self):
        prefix, admin = ".etcd/shop:", as_user(self.cluster, "admin")
        self.ctl("role", "grant", "shop", "read", prefix)
        self.ctl("user", "add", "ann", "--roles", "shop")
        self.ctl("etcd", "keyspace", "create", "shop")
        for batch in range(30):
            admin.call("Kv.Batch", operations=[
                {"key": f"{prefix}{batch}-{n}".encode(), "put": {"value": b"old"}}
                for n in range(1000)])
        self.ctl("etcd", "keyspace", "delete", "shop", "--yes")
        self.ctl("etcd", "keyspace", "create", "shop")
        listed = self.cluster.json("etcd", "keyspace", "list")[0]["keyspaces"]
        created = listed[-1]["keyspace"]["id"]
        scan = ["scan", prefix, "--count", "--at"]
        until(lambda: re.search(f"begins at {created}",
                                self.ctl(*scan, int(created) - 1, user="ann", code=None)))
        self.assertEqual(self.ctl(*scan, created, user="ann").strip(), "0")

    def test_a_restored_user_does_not_own_the_leases_of_a_later_one(self):
        def add_bob():
            self.ctl("user", "add", "bob")
            return self.ctl("lease", "grant", "--ttl-ms", 600_000, user="bob").strip()

        backup, first = self.cluster.home / "backup", add_bob()
        self.ctl("backup", "create", backup)
        self.ctl("user", "remove", "bob")
        second = add_bob()
        self.ctl("restore", backup, "--only", "users", "--replace")
        self.ctl("lease", "revoke", second, user="bob", code=8)
        self.ctl("lease", "revoke", first, user="bob")
