"""No user can see, renew, revoke or block the lease of another one."""
import concurrent.futures
import unittest

from rpc import Caller, as_user
from stores import Cluster, until

DENIED = "PERMISSION_DENIED"


def uses(lease, key):
    """Every request that names a lease; the last one revokes it."""
    named = {"lease_ids": [lease]}
    operations = [{"key": key, "put": {"lease_id": lease}}]
    return [("Kv.Lease", named),
            ("Kv.Lease", {**named, "keys": True}),
            ("Kv.Lease", {**named, "action": "KEEP_ALIVE"}),
            ("Kv.Lease", {"lease_ids": [1, lease], "action": "KEEP_ALIVE"}),
            ("Kv.Lease", {**named, "action": "KEEP_ALIVE", "user": "ann", "restricted": False}),
            ("Kv.Lease", {**named, "action": "GRANT", "ttl_ms": 600_000}),
            ("Kv.Put", {"key": key, "lease_id": lease}),
            ("Kv.Batch", {"operations": operations}),
            ("Kv.Txn", {"success": operations}),
            ("Kv.Pipeline", {"items": [{"id": 1, "put": {"key": key, "lease_id": lease}}]}),
            ("Kv.Lease", {**named, "action": "REVOKE"})]


class LeaseOwners(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1, "--cores", 4, "--loops", 2, tls=True))
        cls.ctl = cls.cluster.ctl
        cls.cluster.issue("--users", "ann,bob,slow")
        for user in ("ann", "bob", "slow"):
            cls.ctl("role", "grant", user, "read,write", f"{user}/")
            cls.ctl("user", "add", user, "--roles", user)
        cls.before_authentication = cls.grant("ann")
        cls.ctl("auth", "enable")

    @classmethod
    def grant(cls, user):
        return int(cls.ctl("lease", "grant", "--ttl-ms", 600_000, user=user))

    def expect(self, user, lease, code):
        caller = as_user(self.cluster, user)
        for method, fields in uses(lease, f"{user}/attached".encode()):
            self.assertEqual(caller.code(method, **fields), code, (user, method, fields))

    def expect_only_ann(self, lease):
        self.expect("bob", lease, DENIED)
        self.expect("ann", lease, "OK")
        self.ctl("lease", "show", lease, code=1)

    def test_only_the_owner_and_admins_use_a_lease(self):
        self.expect_only_ann(self.grant("ann"))
        self.expect_only_ann(self.before_authentication)
        self.expect("admin", self.grant("ann"), "OK")
        self.expect("ann", self.grant("admin"), DENIED)
        self.ctl("lease", "list", user="bob", code=8)

    def test_all_leases_of_a_user_can_be_revoked(self):
        def owners():
            return [one.get("owner") for one in self.cluster.json("lease", "list")]
        for user in ("bob", "bob", "ann"):
            self.grant(user)
        count = owners().count("bob")
        self.assertGreaterEqual(count, 2)
        self.assertIn(str(count), self.ctl("lease", "revoke", "--owner", "bob", "--dry-run"))
        self.assertEqual(self.ctl("lease", "revoke", "--owner", "bob"), f"OK {count} revoked\n")
        self.assertEqual({"ann", "bob"} & set(owners()), {"ann"})

    def test_a_waiting_worker_gets_no_item_after_its_permission_is_revoked(self):
        self.ctl("role", "grant", "bob", "read,write", "lent/")
        bob, admin = as_user(self.cluster, "bob"), as_user(self.cluster, "admin")
        until(lambda: bob.code("Kv.Get", key=b"lent/key") == "OK")
        take = {"name": b"lent/q", "lease_id": self.grant("bob"), "wait": {"ms": 50_000}}
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = pool.submit(bob.code, "Kv.Take", **take)
            self.ctl("role", "revoke", "bob", "read,write", "lent/")
            until(lambda: bob.code("Kv.Get", key=b"lent/key") == DENIED)
            admin.call("Kv.Push", name=b"lent/q", value=b"secret")
            self.assertEqual(waiting.result(), DENIED)
        item, = self.cluster.json("queue", "take", "lent/q")
        self.assertEqual(item["attempt"], 1)

    def test_a_user_cannot_choose_the_owner(self):
        bob, grant = as_user(self.cluster, "bob"), {"action": "GRANT", "ttl_ms": 600_000}
        self.assertEqual(bob.call("Kv.Lease", **grant, user="ann").leases[0].owner, "bob")
        self.assertEqual(bob.code("Kv.Lease", **grant, restore={"owner": "ann"}), DENIED)

    def test_the_owner_revokes_whatever_keys_the_lease_has(self):
        lease = self.grant("ann")
        self.ctl("put", "elsewhere", "v", "--lease", lease)
        self.assertNotIn("elsewhere", self.ctl("lease", "show", lease, user="ann", code=8))
        self.ctl("lease", "revoke", lease, user="ann")
        self.ctl("get", "elsewhere", code=1)

    def test_the_keys_decide_for_a_lease_without_an_owner(self):
        store = Caller(self.cluster.address(), self.cluster.certs, self.cluster.store_tls)
        lease = store.call("Kv.Lease", action="GRANT", ttl_ms=600_000).leases[0].lease_id
        self.ctl("put", "ann/key", "v", "--lease", lease, user="ann")
        self.expect_only_ann(lease)

    def test_the_owner_survives_a_restore_and_a_restart(self):
        lease, backups = self.grant("ann"), self.cluster.home / "backups"
        self.ctl("put", "ann/restored", "v", "--lease", lease, user="ann")
        self.ctl("backup", "create", backups)
        self.ctl("lease", "revoke", lease, user="ann")
        self.ctl("restore", backups, "--prefix", "ann/restored")
        self.cluster.stop(1)
        self.cluster.start(1)
        until(lambda: as_user(self.cluster, "ann").code("Kv.Lease", lease_ids=[lease]) == "OK")
        self.expect_only_ann(lease)
        self.ctl("get", "ann/restored", code=1)

    def test_a_rate_limit_does_not_hold_up_keep_alives(self):
        lease, slow = self.grant("slow"), as_user(self.cluster, "slow")
        self.ctl("user", "set", "slow", "--bytes-per-second", 1000)
        until(lambda: slow.code("Kv.Put", key=b"slow/k", value=bytes(1 << 20)) != "OK")
        self.assertEqual(slow.code("Kv.Lease", action="KEEP_ALIVE", lease_ids=[lease]), "OK")
        self.assertNotEqual(slow.code("Kv.Get", key=b"slow/k"), "OK")


class RecreatedUser(unittest.TestCase):
    def test_a_new_user_of_the_same_name_inherits_nothing(self):
        cluster = self.enterContext(Cluster(tls=True))
        cluster.issue("--users", "ann")
        cluster.ctl("role", "grant", "shop", "read,write,job", "shop/")
        cluster.ctl("auth", "enable")
        ann, backups = as_user(cluster, "ann"), cluster.home / "backups"
        for generation in range(2):
            cluster.ctl("user", "add", "ann", "--roles", "shop")
            lease = int(cluster.ctl("lease", "grant", "--ttl-ms", 600_000, user="ann"))
            cluster.ctl("put", "shop/up", 1, "--lease", lease, user="ann")
            job = int(cluster.ctl("sql", "--detach", "SELECT * FROM kv('shop/')", user="ann"))
            change = ann.call("Bulk.BeginChange", request_id=1 + generation, ranges=[
                {"range": {"start": b"shop/%d" % generation, "end": b"shop/%d~" % generation}}])
            requests = [("Kv.Lease", {"lease_ids": [lease], "action": "KEEP_ALIVE"}),
                        ("Jobs.GetJob", {"job_id": job}),
                        ("Bulk.KeepChange", {"change_id": change.change_id})]
            for method, fields in requests:
                self.assertEqual(ann.code(method, **fields), "OK", method)
            self.assertEqual([one.job_id for one in ann.call("Jobs.ListJobs").jobs], [job])
            cluster.ctl("backup", "create", backups, "--full")
            cluster.ctl("user", "remove", "ann")
            cluster.ctl("user", "add", "ann", "--roles", "shop")
            for method, fields in requests:
                self.assertEqual(ann.code(method, **fields), DENIED, method)
            self.assertFalse(ann.call("Jobs.ListJobs").jobs)
            cluster.ctl("user", "remove", "ann")
        cluster.ctl("restore", backups, "--only", "users")
        self.assertEqual(ann.code("Kv.Lease", lease_ids=[lease], action="KEEP_ALIVE"), "OK")
