"""etcd's API gives the permissions that were granted: names of roles, and leases."""
import os
import unittest

import grpc

import rpc
from cluster import Stores
from stores import run, until

os.environ["KVD_SMALL_BUDGETS"] = "1"  # a list of leases has several pages
READ, READWRITE = 0, 2
DENIED = "PERMISSION_DENIED"


class Permissions(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Stores(1, tls=True))
        cls.cluster.ctl("auth", "enable")
        cls.root = rpc.Caller(cls.cluster.endpoint(), cls.cluster.certs,
                              cls.cluster.certs / "user-admin")
        until(lambda: rpc.Caller(cls.cluster.endpoint(), cls.cluster.certs)
              .code("KV.Range", key=b"k") != "OK")
        cls.ann = cls.add_user("ann", "a", b"a/", b"a0")
        cls.bob = cls.add_user("bob", "b", b"b/", b"b0")
        cls.reader = cls.add_user("reader", "reads", b"a/", b"a0", READ)

    @classmethod
    def add_user(cls, name, role, key, range_end, kind=READWRITE):
        cls.root.code("Auth.RoleAdd", name=role)
        cls.root.call("Auth.RoleGrantPermission", name=role,
                      perm={"permType": kind, "key": key, "range_end": range_end})
        cls.root.call("Auth.UserAdd", name=name, password="a-password")
        cls.root.call("Auth.UserGrantRole", user=name, role=role)
        user = rpc.Caller(cls.cluster.endpoint(), cls.cluster.certs)
        until(lambda: user.code("Auth.Authenticate", name=name, password="a-password") == "OK")
        token = user.call("Auth.Authenticate", name=name, password="a-password").token
        user.metadata = [("token", token)]
        until(lambda: user.code("KV.Range", key=key) == "OK")
        return user

    def lease(self, user, key=None):
        lease = user.call("Lease.LeaseGrant", TTL=900).ID
        self.addCleanup(self.root.code, "Lease.LeaseRevoke", ID=lease)
        if key:
            user.call("KV.Txn", success=[{"request_put": {"key": key, "lease": lease}}])
        return lease

    def test_a_role_named_admin_is_an_ordinary_role(self):
        user = self.add_user("carol", "admin", b"c/", b"c0")
        self.assertEqual(user.code("KV.Put", key=b"c/k"), "OK")
        self.assertEqual(user.code("KV.Put", key=b"a/k"), DENIED)
        self.assertEqual(user.code("Auth.UserList"), DENIED)
        self.assertEqual(user.call("Auth.UserGet", name="carol").roles, ["admin"])
        self.assertEqual([p.key for p in user.call("Auth.RoleGet", role="admin").perm], [b"c/"])
        self.assertEqual(user.code("Auth.RoleGet", role="root"), DENIED)
        self.assertLessEqual({"admin", "root"}, set(self.root.call("Auth.RoleList").roles))
        self.root.call("Auth.RoleGrantPermission", name="admin",
                       perm={"permType": READ, "key": b"c/", "range_end": b"c0"})
        until(lambda: user.code("KV.Put", key=b"c/k") == DENIED)
        self.root.call("Auth.RoleRevokePermission", role="admin", key=b"c/", range_end=b"c0")
        until(lambda: user.code("KV.Range", key=b"c/k") == DENIED)
        self.root.call("Auth.RoleDelete", role="admin")
        self.assertEqual(self.root.call("Auth.UserGet", name="carol").roles, [])
        self.assertEqual(self.root.call("Auth.UserGet", name="admin").roles, ["root"])

    def test_a_role_that_kvctl_names_root_is_not_shown_as_root(self):
        self.cluster.ctl("role", "grant", "root", "read", "d/")
        self.addCleanup(self.root.code, "Auth.RoleDelete", role="admin")
        self.root.call("Auth.UserAdd", name="dave", options={"no_password": True})
        rpc.as_user(self.cluster, "admin").call(
            "Access.ChangeAccess", set_user={"name": "dave", "add_roles": ["root"]})
        self.assertEqual(self.root.call("Auth.UserGet", name="dave").roles, ["admin"])

    def test_metrics_without_credentials_have_no_key_and_no_user(self):
        def metrics(*own):
            return run("curl", "-s", "--noproxy", "*", "--cacert", self.cluster.certs / "ca.crt",
                       *own, f"https://{self.cluster.endpoint()}/metrics")
        self.cluster.ctl("queue", "push", "secret/queue", "item")
        self.cluster.ctl("quota", "set", "secret/quota/", "1GiB")
        admin = self.cluster.certs / "user-admin"
        names = ["secret/queue", "secret/quota/", "user:ann"]
        until(lambda: all(name in metrics("--cert", admin / "tls.crt", "--key", admin / "tls.key")
                          for name in names))
        self.assertIn("kvd_requests_total", metrics())
        self.assertNotRegex(metrics(), "secret|user:")

    def test_an_unknown_type_of_permission_is_refused(self):
        self.assertEqual(self.root.code("Auth.RoleGrantPermission", name="reads", perm={
            "permType": 7, "key": b"z/", "range_end": b"z0"}), "INVALID_ARGUMENT")

    def test_a_user_with_a_prefix_uses_its_own_lease(self):
        lease = self.lease(self.ann)
        for key in (b"a/1", b"a/2"):
            self.ann.call("KV.Put", key=key, lease=lease, prev_kv=True)
        self.ann.call("KV.Txn", success=[{"request_put": {"key": b"a/3", "lease": lease}}])
        self.ann.call("Lock.Lock", name=b"a/lock", lease=lease)
        leader = self.ann.call("Election.Campaign", name=b"a/election", lease=lease).leader
        self.ann.call("Election.Proclaim", leader=leader, value=b"v")
        self.assertEqual(self.ann.call("Lease.LeaseKeepAlive", ID=lease).TTL, 900)
        self.assertEqual(len(self.ann.call("Lease.LeaseTimeToLive", ID=lease, keys=True).keys), 5)
        self.ann.call("Lease.LeaseRevoke", ID=lease)
        self.assertEqual(self.ann.call("KV.Range", key=b"a/1").count, 0)

    def test_another_users_lease(self):
        lease = self.lease(self.ann, b"a/service")
        put = {"key": b"b/k", "lease": lease}
        leader = self.bob.call("Election.Campaign", name=b"b/e", lease=self.lease(self.bob)).leader
        leader.lease = lease
        for method, request in (
                ("Lease.LeaseKeepAlive", {"ID": lease}), ("Lease.LeaseRevoke", {"ID": lease}),
                ("Lease.LeaseTimeToLive", {"ID": lease, "keys": True}), ("Lease.LeaseLeases", {}),
                ("KV.Put", put),
                ("KV.Txn", {"success": [{"request_txn": {"success": [{"request_put": put}]}}]}),
                ("Lock.Lock", {"name": b"b/lock", "lease": lease}),
                ("Election.Campaign", {"name": b"b/election", "lease": lease}),
                ("Election.Proclaim", {"leader": leader})):
            with self.subTest(method):
                self.assertEqual(self.bob.code(method, **request), DENIED)
        self.assertEqual(self.reader.code("Lease.LeaseKeepAlive", ID=lease), DENIED)
        self.assertEqual(self.reader.call("Lease.LeaseTimeToLive", ID=lease, keys=True).keys,
                         [b"a/service"])

    def test_the_list_needs_the_keys_of_all_leases(self):
        leases = {self.lease(self.ann, b"a/%d" % n) for n in range(7)}
        self.assertEqual({one.ID for one in self.reader.call("Lease.LeaseLeases").leases}, leases)
        self.bob.call("Lease.LeaseGrant", ID=2**63 - 1, TTL=900)
        self.addCleanup(self.root.call, "Lease.LeaseRevoke", ID=2**63 - 1)
        self.bob.call("KV.Txn", success=[{"request_put": {"key": b"b/k", "lease": 2**63 - 1}}])
        self.assertEqual(self.reader.code("Lease.LeaseLeases"), DENIED)
        self.assertEqual(len(self.root.call("Lease.LeaseLeases").leases), 8)

    def test_keep_alives_before_a_refused_one_get_their_responses(self):
        own, foreign = self.lease(self.bob, b"b/k"), self.lease(self.ann, b"a/k")
        responses = self.bob.stream("Lease.LeaseKeepAlive", [{"ID": own}] * 5 + [{"ID": foreign}])
        self.assertEqual([next(responses).TTL for _ in range(5)], [900] * 5)
        with self.assertRaises(grpc.RpcError) as refused:
            next(responses)
        self.assertEqual(refused.exception.code().name, DENIED)


if __name__ == "__main__":
    unittest.main()
