"""A token that has expired, or was superseded by a new password, only renews its user's leases."""
import unittest

import grpc

import rpc
from cluster import Stores
from stores import until

REFUSED = "UNAUTHENTICATED"
PASSWORD = "a-password"


class Tokens(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Stores(3, tls=True))
        cls.cluster.ctl("role", "grant", "all", "read,write", ".etcd:")
        cls.cluster.ctl("auth", "enable")
        cls.root = rpc.Caller(cls.cluster.endpoint(), cls.cluster.certs,
                              cls.cluster.certs / "user-admin")

    def at(self, n, token=None):
        caller = rpc.Caller(self.cluster.endpoint(n), self.cluster.certs)
        self.addCleanup(caller.channel.close)
        caller.metadata = [("token", token)] if token else []
        return caller

    def log_in(self, name):
        return self.at(1).call("Auth.Authenticate", name=name, password=PASSWORD).token

    def add_user(self, name):
        self.root.call("Auth.UserAdd", name=name, password=PASSWORD)
        self.root.call("Auth.UserGrantRole", user=name, role="all")

    def grant(self, token):
        return self.at(1, token).call("Lease.LeaseGrant", TTL=900).ID

    def check_only_renews(self, caller, own, *others):
        until(lambda: caller.code("KV.Range", key=b"k") == REFUSED)
        self.assertEqual(caller.call("Lease.LeaseKeepAlive", ID=own).TTL, 900)
        for method, request in (
                *(("Lease.LeaseKeepAlive", {"ID": other}) for other in others),
                ("Lease.LeaseGrant", {"TTL": 5}), ("Lease.LeaseRevoke", {"ID": own}),
                ("Lease.LeaseTimeToLive", {"ID": own}), ("KV.Put", {"key": b"k", "lease": own}),
                ("Lock.Lock", {"name": b"l", "lease": own}), ("Lease.LeaseLeases", {})):
            self.assertEqual(caller.code(method, **request), REFUSED, (method, request))

    def test_a_superseded_token(self):
        self.add_user("ann")
        old, foreign = self.log_in("ann"), self.root.call("Lease.LeaseGrant", TTL=900).ID
        earlier = self.grant(old)
        self.root.call("Auth.UserChangePassword", name="ann", password=PASSWORD)
        later = self.grant(self.log_in("ann"))
        for n in self.cluster.nodes():
            self.check_only_renews(self.at(n, old), earlier, later, foreign)
        forged = old[:-1] + "01"[old[-1] == "0"]
        self.assertEqual(self.at(1, forged).code("Lease.LeaseKeepAlive", ID=earlier), REFUSED)

        self.root.call("Auth.UserDelete", name="ann")
        self.assertEqual(self.at(1, old).code("Lease.LeaseKeepAlive", ID=earlier), REFUSED)
        self.add_user("ann")
        self.assertEqual(self.at(1, old).code("Lease.LeaseKeepAlive", ID=earlier), REFUSED)

    def test_a_stream_does_not_outlive_its_watches_silently(self):
        self.add_user("carol")
        caller, create = self.at(1, self.log_in("carol")), [{"create_request": {"key": b"w"}}]

        def check_end(watch, code):
            self.root.call("KV.Put", key=b"w")
            with self.assertRaises(grpc.RpcError) as ended:
                for response in watch:
                    self.assertFalse(response.events)
            self.assertEqual(ended.exception.code().name, code)
        watch = caller.stream("Watch.Watch", create)
        next(watch)
        self.root.call("Auth.UserChangePassword", name="carol", password=PASSWORD)
        check_end(watch, "UNAVAILABLE")
        check_end(caller.stream("Watch.Watch", create), REFUSED)
        watch = self.at(1, self.log_in("carol")).stream("Watch.Watch", create)
        next(watch)
        self.root.call("Auth.UserRevokeRole", name="carol", role="all")
        check_end(watch, "PERMISSION_DENIED")

    def test_an_expired_token_after_a_restart_of_each_store(self):
        self.add_user("bob")
        own = self.grant(self.log_in("bob"))
        foreign = self.root.call("Lease.LeaseGrant", TTL=900).ID
        self.cluster.ctl("setting", "set", "token-lifetime-s", 5)
        self.addCleanup(self.cluster.ctl, "setting", "set", "token-lifetime-s", 900)
        native = rpc.Caller(self.cluster.address(1), self.cluster.certs)
        until(lambda: native.call("Access.Login", user="bob",
                                  password=PASSWORD.encode()).seconds == 5)
        token = self.log_in("bob")
        in_use = self.at(1, token)

        def has_expired():
            in_use.call("Cluster.MemberList")
            return rpc.Caller(self.cluster.address(1), self.cluster.certs, token=token).code(
                "Kv.Get", key=b".etcd:k") == REFUSED
        until(has_expired)
        # Its use has extended the token at this store only.
        after_its_end = self.grant(token)
        later = self.grant(self.log_in("bob"))
        for n in self.cluster.nodes():
            self.cluster.kill(n)
            self.cluster.start(n)
        for n in self.cluster.nodes():
            caller = self.at(n, token)
            first, = until(lambda: {caller.code("Lease.LeaseKeepAlive", ID=own)} - {"UNAVAILABLE"})
            self.assertEqual(first, "OK")
            self.check_only_renews(caller, own, later, foreign)
            self.assertEqual(caller.call("Lease.LeaseKeepAlive", ID=after_its_end).TTL, 900)
        until(lambda: self.root.code("KV.Range", key=b"k") == "OK")

    def test_only_the_members_and_the_status_need_no_login(self):
        nobody = self.at(2)
        until(lambda: nobody.code("KV.Range", key=b"k") == "INVALID_ARGUMENT")
        self.assertEqual(len(nobody.call("Cluster.MemberList").members), 3)
        self.assertTrue(nobody.call("Maintenance.Status").leader)
        self.assertNotEqual(nobody.code("Lease.LeaseKeepAlive", ID=1), "OK")


if __name__ == "__main__":
    unittest.main()
