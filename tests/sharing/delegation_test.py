"""The tasks that operators and users can do without the role admin."""
import json
import os
import unittest

import ports
from rpc import Caller, as_user
from stores import Cluster, until


class Delegation(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.endpoint = f"127.0.0.1:{cls.enterClassContext(ports.pair())}"
        cls.store = cls.enterClassContext(Cluster(
            1, "--audit-log", "{store}.audit", "--etcd-listen", cls.endpoint, tls=True))
        cls.ctl = cls.store.ctl
        cls.ctl("auth", "enable")
        cls.table = cls.store.home / "table.csv"
        cls.table.write_text("id,v\n1,x\n")

    def add(self, user, *grant):
        self.store.issue("--users", user)
        self.ctl("role", "grant", user, *grant)
        self.ctl("user", "add", user, "--roles", user)

    def refused(self, user):
        self.ctl("user", "list", user=user, code=8)

        def actions():
            lines = (self.store.home / "1.audit").read_text().split("\n")[:-1]
            return [line["action"] for line in map(json.loads, lines)
                    if line["user"] == user and not line["allowed"]]
        until(lambda: "ShowAccess" in actions())
        return actions()[:-1]

    def test_an_operator_sees_the_cluster_but_no_values(self):
        self.add("ops", "monitor")
        self.ctl("put", "secret", "v")
        for command in ("status", "health", "top --times 1", "store list", "shard list", "op list",
                        "client list", "user list", "quota list", "job list", "backup pins",
                        "backup status", "etcd keyspace list", "setting list"):
            self.assertNotIn("may not call", self.ctl(*command.split(), user="ops", code=None))
        for command in ("get secret", "put k v", "shard split m", "quota set q 1GiB", "user add x",
                        "client disconnect user:admin", f"backup create {self.store.home}/ops"):
            self.ctl(*command.split(), user="ops", code=8)
        self.ctl("role", "revoke", "ops", "monitor")
        self.assertIn("permission monitor", self.ctl("store", "list", user="ops", code=8))

    def test_a_user_changes_its_own_password(self):
        self.add("pat", "read", "p/")
        old, new = self.store.home / "old", self.store.home / "new"
        old.write_text("old password\n")
        new.write_text("new password\n")
        passwd = ["user", "passwd", "--new-password-file", new]
        self.assertIn("not a user with a password",
                      self.ctl(*passwd, "--old-password-file", old, user="pat", code=None))
        self.ctl("user", "set", "pat", "--new-password-file", old)
        self.ctl(*passwd, "--old-password-file", new, user="pat", code=8)
        self.ctl("--user", "pat", "--password-file", old, *passwd)
        for file, code in ((old, 8), (new, 0)):
            self.ctl("--user", "pat", "--password-file", file, "scan", "p/", code=code)
        self.assertNotIn("new password",
                         (self.store.home / "1.audit").read_text() + self.store.log(1))

    def test_a_user_sees_its_own_tables_and_quotas_without_refused_calls(self):
        self.add("tom", "read,write", "tom/")
        before = self.store.json("put", "mark", "1")[0]["version_text"]
        for user in ("tom", "admin"):
            self.ctl("quota", "set", f"{user}/", "1GiB")
            self.ctl("import", self.table, "--prefix", f"{user}/t/", "--key", "id", user=user)
        for kind in ("table", "quota"):
            listed = self.ctl(kind, "list", user="tom")
            self.assertEqual(("tom/" in listed, "admin/" in listed), (True, False), listed)
        self.ctl("delete", "--prefix", "tom/", user="tom")
        self.ctl("undo", "tom/", "--to", before, user="tom")
        self.assertEqual(self.refused("tom"), [])

    def test_disk_space_is_shown_by_user(self):
        self.add("big", "write", "big/")
        admin = as_user(self.store, "admin")
        for n in range(20):
            admin.call("Kv.Batch", operations=[
                {"key": b"big/%d/%d" % (n, i), "put": {"value": os.urandom(1000)}}
                for i in range(100)])
        until(lambda: any(owner.name == "big" and 500_000 < owner.disk_bytes < 8_000_000
                          for owner in admin.call("Monitor.ListClients").stores[0].owners))

    def test_etcd_grants_on_keys_and_ranges(self):
        self.add("eve", "read", "--key", "own")
        admin, eve = (Caller(self.endpoint, self.store.certs, self.store.certs / f"user-{user}")
                      for user in ("admin", "eve"))
        until(lambda: admin.code("KV.Range", key=b"k") == "OK")
        grants = [(b"a", b""), (b"c", b"e"), (b"e", b"g"), (b"x", b"\0")]
        for key, end in grants:
            admin.call("Auth.RoleGrantPermission", name="eve",
                       perm={"permType": 2, "key": key, "range_end": end})
        self.assertEqual([(one.key, one.range_end)
                          for one in eve.call("Auth.RoleGet", role="eve").perm], grants)

        def writable():
            return [key for key in (b"a", b"a\0", b"b", b"c", b"fz", b"g", b"w", b"\xff")
                    if eve.code("KV.Put", key=key) == "OK"]
        self.assertEqual(writable(), [b"a", b"c", b"fz", b"\xff"])
        self.assertEqual(eve.call("KV.Range", key=b"c", range_end=b"g").count, 2)
        self.assertEqual(eve.code("KV.Range", key=b"a", range_end=b"d"), "PERMISSION_DENIED")
        for key, code in (("own", 1), ("own2", 8), (".etcd;", 8)):
            self.ctl("get", key, user="eve", code=code)
        admin.call("Auth.RoleRevokePermission", role="eve", key=b"a")
        self.ctl("role", "revoke", "eve", "write", "--range", ".etcd:c", ".etcd:e")
        self.assertEqual(writable(), [b"fz", b"\xff"])

    def test_a_backup_has_quotas_and_all_kinds_of_grants(self):
        self.add("saved", "monitor")
        self.ctl("role", "grant", "saved", "read", "--range", "r", "t")
        self.ctl("quota", "set", "saved/", "2MiB", "--history", "3MiB")
        rules = self.store.json("role", "list")
        self.ctl("backup", "create", self.store.home / "backup")
        for change in ("role revoke saved monitor", "role revoke saved read --range r t",
                       "role grant saved write --key k", "quota remove saved/", "quota set z 1GB"):
            self.ctl(*change.split())
        self.ctl("restore", self.store.home / "backup", "--only", "roles,quotas", "--replace")
        self.assertEqual(self.store.json("role", "list"), rules)

    def test_a_user_above_its_rate_limit_can_release_a_locked_range(self):
        self.add("late", "read,write", "late/")
        self.ctl("user", "set", "late", "--bytes-per-second", 1000)
        late = as_user(self.store, "late")
        change = late.call("Bulk.BeginChange", request_id=1, exclusive=True, timeout_ms=600_000,
                           ranges=[{"range": {"start": b"late/a", "end": b"late/b"}}])
        late.call("Kv.Put", key=b"late/z", value=bytes(500_000))
        self.assertEqual(late.code("Kv.Get", key=b"late/z"), "RESOURCE_EXHAUSTED")
        late.call("Bulk.CancelChange", change_id=change.change_id)
        self.ctl("put", "late/a", "v")
