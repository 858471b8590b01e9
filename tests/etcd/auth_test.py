"""Users and roles over TLS, beside real etcd: etcdctl's commands, and who may call each method."""
import unittest

import grpc

import rpc
from cluster import ON_ETCD
from side_by_side import SideBySide
from stores import until

ROOT = "--user root:root-password"
READER = "--user reader:reader-password"  # reads a/
WRITER = "--user writer:writer-password"  # reads and writes b/
LEASE = 77  # has the key a/leased
KEY = {"key": b"a/k"}
NOBODY, READERS, USERS = set(), {"reader"}, {"reader", "writer"}
ANYBODY = USERS | {None, "unknown token"}
LEADER = {"leader": {"name": b"a/e", "key": b"a/e/4d", "rev": 1, "lease": LEASE}}
PREFIX = {"key": b"a/", "range_end": b"a0"}


def nested(operation):
    return {"success": [{"request_txn": {"failure": [operation]}}]}


# A method, a request, and who may send it besides root. None has no token.
CALLS = [
    ("KV.Range", KEY, READERS),
    ("KV.Range", {"key": b"a/", "range_end": b"b0"}, NOBODY),
    ("KV.Range", {"key": b"b/", "range_end": b"\0", "serializable": True}, NOBODY),
    ("KV.RangeStream", PREFIX, READERS),
    ("KV.RangeStream", {"key": b"a/", "range_end": b"\0"}, NOBODY),
    ("KV.Put", KEY, NOBODY),
    ("KV.Put", {"key": b"b/k", "lease": LEASE}, NOBODY),
    ("KV.DeleteRange", KEY, NOBODY),
    ("KV.Txn", {"compare": [KEY]}, READERS),
    ("KV.Txn", {"failure": [{"request_put": KEY}]}, NOBODY),
    ("KV.Txn", nested({"request_range": KEY}), READERS),
    ("KV.Txn", nested({"request_delete_range": KEY}), NOBODY),
    ("KV.Txn", {"success": [{"request_put": {"key": b"b/k", "lease": LEASE}}]}, NOBODY),
    ("KV.Compact", {"revision": 1}, NOBODY),
    ("Watch.Watch", {"create_request": PREFIX}, READERS),
    ("Watch.Watch", {"create_request": {"key": b"a/", "range_end": b"\0"}}, NOBODY),
    ("Lease.LeaseGrant", {"TTL": 500}, USERS),
    ("Lease.LeaseKeepAlive", {"ID": LEASE}, NOBODY),
    ("Lease.LeaseTimeToLive", {"ID": LEASE}, USERS),
    ("Lease.LeaseTimeToLive", {"ID": LEASE, "keys": True}, READERS),
    ("Lease.LeaseLeases", {}, READERS),
    ("Lease.LeaseRevoke", {"ID": LEASE}, NOBODY),
    ("Lock.Lock", {"name": b"a/l", "lease": LEASE}, NOBODY),
    ("Lock.Unlock", KEY, NOBODY),
    ("Election.Campaign", {"name": b"a/e", "lease": LEASE}, NOBODY),
    ("Election.Proclaim", LEADER, NOBODY),
    ("Election.Resign", LEADER, NOBODY),
    ("Election.Leader", {"name": b"a"}, READERS),
    ("Election.Observe", {"name": b"a"}, READERS),
    ("Cluster.MemberList", {}, ANYBODY),
    ("Cluster.MemberAdd", {"peerURLs": ["http://127.0.0.1:1"]}, NOBODY),
    ("Cluster.MemberUpdate", {"ID": 99, "peerURLs": ["http://127.0.0.1:1"]}, NOBODY),
    *((f"Cluster.Member{verb}", {"ID": 99}, NOBODY) for verb in ("Remove", "Promote")),
    ("Maintenance.Status", {}, ANYBODY),
    ("Maintenance.Alarm", {}, USERS),
    ("Maintenance.MoveLeader", {"targetID": 99}, NOBODY),
    *((f"Maintenance.{name}", {}, NOBODY) for name in ("Defragment", "Hash", "HashKV", "Snapshot")),
    ("Auth.Authenticate", {"name": "reader", "password": "reader-password"}, ANYBODY),
    *((f"Auth.{name}", {}, NOBODY)
      for name in ("AuthEnable", "AuthDisable", "UserList", "RoleList")),
    ("Auth.AuthStatus", {}, USERS),
    ("Auth.UserAdd", {"name": "new", "password": "new-password"}, NOBODY),
    ("Auth.UserGet", {"name": "reader"}, READERS),
    ("Auth.UserDelete", {"name": "reader"}, NOBODY),
    ("Auth.UserChangePassword", {"name": "reader", "password": "new-password"}, NOBODY),
    ("Auth.UserGrantRole", {"user": "reader", "role": "root"}, NOBODY),
    ("Auth.UserRevokeRole", {"name": "reader", "role": "reads"}, NOBODY),
    ("Auth.RoleAdd", {"name": "new"}, NOBODY),
    ("Auth.RoleGet", {"role": "reads"}, READERS),
    ("Auth.RoleDelete", {"role": "reads"}, NOBODY),
    ("Auth.RoleGrantPermission", {"name": "writes", "perm": PREFIX}, NOBODY),
    ("Auth.RoleRevokePermission", {"role": "reads", **PREFIX}, NOBODY),
    ("Import.Load", {}, NOBODY),
]
REFUSALS = {"permission denied": "PERMISSION_DENIED", "user name is empty": "INVALID_ARGUMENT",
            "invalid auth token": "UNAUTHENTICATED"}


def caller(side, token=None):
    one = rpc.Caller(side.endpoint(side.size), side.certs)
    one.metadata = [("token", token)] if token else []
    return one


def log_in(side, user):
    return caller(side, user and caller(side).call(
        "Auth.Authenticate", name=user, password=f"{user}-password").token)


def outcome(one, method, request):
    """"OK", or the error's code and text, or why the watch is cancelled."""
    try:
        return getattr(one.call(method, **request), "cancel_reason", "") or "OK"
    except grpc.RpcError as error:
        return f"{error.code().name}: {error.details()}"


def with_code(text):
    """etcd 3.4.23 refuses Lock, Election and Maintenance calls as UNKNOWN; kvd as any other."""
    refusal = text.split(": ")[-1]
    if text.startswith("UNKNOWN") and refusal in REFUSALS and not ON_ETCD:
        return f"{REFUSALS[refusal]}: etcdserver: {refusal}"
    return text


def is_refusal(text):
    return any(refusal in text for refusal in REFUSALS)


class Auth(SideBySide):
    options = {"tls": True}
    reference_size = 1

    def test_users_from_the_first_to_the_last(self):
        for step in (self.make_users, self.use_rights, self.call_all_methods, self.change_rights):
            step()

    def make_users(self):
        self.all_same("""
            ! auth enable
            user add root:root-password
            user add reader:reader-password
            user add writer:writer-password
            user add certified --no-password
            ! user add reader:other-password
            role add reads
            role add writes
            ! role add reads
            role get reads
            role grant-permission reads read a/ --prefix
            role grant-permission writes write b/ --prefix
            role get writes
            role grant-permission writes readwrite b/ --prefix
            ! role grant-permission none read a/ --prefix
            user grant-role reader reads
            user grant-role writer writes
            ! user grant-role none reads
            ! user grant-role reader none
            user get reader
            user get writer --detail
            ! user get none
            ! role get none
            put a/k 1""")
        for side in self.sides:
            caller(side).call("Lease.LeaseGrant", ID=LEASE, TTL=5000)
        self.same(f"put a/leased 1 --lease {LEASE:x}")
        self.all_same(f"auth enable\n{ROOT} user list\n{ROOT} role list\n{ROOT} user get root")

    def use_rights(self):
        self.all_same(f"""
            ! get a/k
            {READER} get a/ --prefix
            ! {READER} put a/k 2
            ! {WRITER} get a/k
            {WRITER} put b/k 1 --prev-kv
            {WRITER} lock b/lock echo held
            {ROOT} get '' --prefix --keys-only""")
        for user in ("reader:wrong-password", "none:some-password"):
            self.same(f"--user {user} get a/k", code=2)

    def call_all_methods(self):
        methods = {name for name, (path, _) in rpc.METHODS.items()
                   if path.startswith(("/etcdserverpb.", "/v3", "/kvd.etcd."))}
        self.assertEqual(methods, {method for method, _, _ in CALLS})
        for user in ("reader", "writer", None, "unknown token"):
            reference, tested = (caller(side, "abcdefgh.1") if user == "unknown token" else
                                 log_in(side, user) for side in self.sides)
            for method, request, allowed in CALLS:
                if method != "Auth.Authenticate" or user != "unknown token":
                    with self.subTest(user=user, method=method, request=request):
                        self.compare_call(reference, tested, method, request, user in allowed)

    def compare_call(self, reference, tested, method, request, allowed):
        """etcd 3.4.23 lets anybody make several calls that kvd refuses, and lacks newer ones."""
        want, got = (outcome(one, method, request) for one in (reference, tested))
        if "unknown method" in want:
            want = "OK"
        # etcd 3.5.16 reserves this call for root.
        if method == "Auth.AuthStatus" and "permission denied" in want and not ON_ETCD:
            want = "OK"
        if allowed or is_refusal(want):
            self.assertEqual(with_code(want), got)
        if not ON_ETCD:
            self.assertEqual(is_refusal(got), not allowed, got)

    def change_rights(self):
        readers = [log_in(side, "reader") for side in self.sides]
        self.same(f"{ROOT} user passwd reader --interactive=false", text="new-password\n")
        until(lambda: {outcome(one, "KV.Range", KEY) for one in readers}
              == {"UNAUTHENTICATED: etcdserver: invalid auth token"})
        self.same(f"{READER} get a/k", code=2)
        self.all_same(f"""
            --user reader:new-password get a/k
            {ROOT} role revoke-permission reads a/ --prefix
            ! {ROOT} role revoke-permission reads a/ --prefix
            ! --user reader:new-password get a/k
            {ROOT} user revoke-role writer writes
            ! {ROOT} user revoke-role writer writes
            ! {WRITER} put b/k 2
            {ROOT} role delete reads
            ! {ROOT} role delete reads
            {ROOT} user get reader
            {ROOT} user delete reader
            ! {ROOT} user delete reader
            ! {ROOT} user delete root
            ! {ROOT} user revoke-role root root
            ! {ROOT} role delete root
            {ROOT} auth disable
            get a/k
            {WRITER} get a/k""")


if __name__ == "__main__":
    unittest.main()
