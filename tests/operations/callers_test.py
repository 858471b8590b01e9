"""Every method of every service against every kind of caller."""
import shutil
import time
import unittest

from rpc import METHODS, Caller, as_user
from stores import Cluster, run, until

STORE = {"store"}
ADMIN = STORE | {"admin"}
MONITOR = ADMIN | {"operator"}
OWNER = ADMIN | {"owner", "token"}  # all rights on a/, and the submitter of job 1
READ = OWNER | {"reader"}
WRITE = OWNER | {"writer"}
USER = READ | WRITE | MONITOR | {"neighbour"}
UNKNOWN = {"no certificate", "revoked", "altered token"}
ANYBODY = USER | UNKNOWN
NO_CONNECTION = {"no TLS", "wrong CA", "expired", "other cluster's store"}

KEY = {"key": b"a/k"}
OTHER = {"key": b"c/k"}
NAME = {"name": b"a/n"}
RANGE = {"range": {"start": b"a/", "end": b"a0"}}
PUT = [{**KEY, "put": {}}]
SPEC = {"recipe": "word-count", "inputs": [{"prefix": b"a/"}], "allow_empty": True}

# Methods, their request, and the callers that may make it. The empty requests of the admin's
# methods change nothing: the service refuses them, after the gate has let them pass.
TABLE = [
    ("Health.Check Health.Watch ServerReflection.ServerReflectionInfo", {}, ANYBODY),
    ("Access.Login", {"user": "owner", "password": b"open sesame"}, ANYBODY),
    ("Kv.Locate Cluster.Members Cluster.Health Jobs.ListJobs Jobs.ListFunctions "
     "Jobs.ListJobSettings", {}, USER),
    ("Monitor.GetCaller Access.ListQuotas Access.ChangePassword", {}, USER),
    ("Monitor.ListReplicas Monitor.GetLoad Monitor.ListClients", {}, MONITOR),
    ("Monitor.ListReplicas Monitor.ListClients Monitor.Disconnect", {"own": True}, STORE),
    ("Monitor.GetLoad", {"source": "OWN_SHARE"}, STORE),
    ("Kv.Get", KEY, READ),
    ("Kv.Get", {**KEY, "token_only": True}, USER),
    ("Kv.Get", {**KEY, "header": {"forwarded": True}}, STORE),
    ("Kv.MultiGet", {"keys": [b"a/k"]}, READ),
    ("Kv.MultiGet", {"keys": [b"a/k", b"c/k"]}, ADMIN),
    ("Kv.Scan Kv.Watch Jobs.ListViews", RANGE, READ),
    ("Kv.Scan Kv.Watch Kv.DeleteRange", {"range": {"start": b"a/", "end": b"a1"}}, ADMIN),
    ("Kv.Scan Kv.Watch", {**RANGE, "own_keys": True}, ADMIN),
    ("Kv.Scan Kv.Watch Jobs.ListViews", {}, ADMIN),
    ("Kv.MultiWatch", {"starts": [{"request": RANGE}]}, READ),
    ("Kv.MultiWatch", {"starts": [{"request": {**RANGE, "own_keys": True}}]}, ADMIN),
    ("Kv.MultiWatch", {"starts": [{}]}, ADMIN),
    ("Kv.Put Kv.Append Kv.Delete", KEY, WRITE),
    ("Kv.Put Kv.Append Kv.Delete Kv.Increment",
     {**KEY, "conditions": [{**OTHER, "absent": True}]}, ADMIN),
    ("Kv.Increment", KEY, OWNER),
    ("Kv.DeleteRange", RANGE, WRITE),
    ("Kv.Batch", {"operations": PUT}, WRITE),
    ("Kv.Batch", {"operations": [{**KEY, "increment": {}}]}, OWNER),
    ("Kv.Batch", {"operations": PUT, "otherwise": [{**OTHER, "put": {}}]}, ADMIN),
    ("Kv.Batch", {"operations": PUT, "conditions": [{**KEY, "unchanged": {"since": 1}}]}, ADMIN),
    ("Kv.Txn", {"success": PUT}, WRITE),
    ("Kv.Txn", {"success": PUT, "gets": [b"a/k"]}, OWNER),
    ("Kv.Txn", {"success": PUT, "compare": [{**OTHER, "absent": True}]}, ADMIN),
    ("Kv.Txn", {"success": PUT, "failure": [{**OTHER, "put": {}}]}, ADMIN),
    ("Kv.Lease", {"action": "GRANT", "ttl_ms": 1000}, USER),
    ("Kv.Lease", {}, ADMIN),
    ("Kv.Acquire Kv.Release Kv.Push Kv.Take Kv.Finish Kv.CancelItem Kv.WriteRecord "
     "Kv.ClearCollection", NAME, OWNER),
    ("Kv.GetLeader Kv.GetQueue Kv.FindRecords Kv.GetCollection Kv.VerifyCollection", NAME, READ),
    ("Kv.VerifyCollection", {**NAME, "repair": True}, OWNER),
    ("Kv.ChangeIndex", {"name": b"a/c", "index": {"name": "i"}, "drop": True}, READ),
    ("Kv.Acquire Kv.Push Kv.Take", {"name": b"a"}, ADMIN),
    ("Kv.Pipeline", {"items": [{"withdraw": NAME}]}, STORE),
    ("Kv.Pipeline", {"items": [{"put": KEY}]}, WRITE),
    ("Kv.Pipeline", {"items": [{"scan": RANGE}]}, READ),
    ("Kv.Pipeline", {"items": [{"transaction_step": KEY}]}, STORE),
    ("Kv.Pipeline", {"items": [{"changes": KEY}]}, STORE),
    ("Kv.Pipeline", {"items": [{"etcd_write": {}}]}, STORE),
    ("Kv.Pipeline", {"items": [{"etcd_read": {}}]}, STORE),
    # Without a request_id, and with an unknown change, the service refuses them after the gate.
    ("Bulk.BeginChange", {"ranges": [RANGE]}, WRITE),
    ("Bulk.BeginChange", {"ranges": [RANGE, {"range": {"start": b"c/", "end": b"c0"}}]}, ADMIN),
    ("Bulk.BeginChange", {"ranges": [{}]}, ADMIN),
    ("Bulk.StageBlocks Bulk.CommitChange Bulk.CancelChange Bulk.KeepChange", {}, USER),
    ("Jobs.SubmitJob Jobs.DryRun", {"spec": SPEC}, OWNER),
    ("Jobs.PrepareQuery", {"query": {"text": "SELECT * FROM c"}}, USER),
    ("Jobs.SubmitJob Jobs.ExplainQuery", {"spec": {"query": {"text": "SELECT 1"}}}, USER),
    ("Jobs.SubmitJob Jobs.ExplainQuery",
     {"spec": {"query": {"text": "SELECT * FROM a"}, "inputs": [{"prefix": b"a/"}]}}, OWNER),
    ("Jobs.SubmitJob", {"spec": {**SPEC, "output": {"kind": "MERGE", "prefix": b"c/"}}}, ADMIN),
    ("Jobs.GetJob Jobs.WatchJob Jobs.FetchResult Jobs.FetchLog Jobs.CancelJob",
     {"job_id": 1}, OWNER),
    ("Access.ShowAccess Cluster.Status Cluster.ListTroubles Controller.ListStores "
     "Controller.ListGroups Controller.Query Controller.DescribeShard Controller.ListConfigs "
     "Controller.ListOperations Controller.ListSettings Controller.Explain Controller.Pin "
     "Controller.ListEtcdKeyspaces Backups.ListSchedules Standby.GetStandby", {}, MONITOR),
    ("Access.ShowAccess", {"password_hashes": True}, ADMIN),
    ("Controller.Pin", {"name": "pin"}, ADMIN),
    ("Controller.Pin", {"backup": {"state": "FAILED"}}, ADMIN),
    ("Access.ChangeAccess Jobs.SetJobSetting Cluster.TransferLeadership Cluster.ChangeMembership "
     "Cluster.AnnounceStop "
     "Cluster.StartVerification Cluster.GetVerification Cluster.RecoverGroup Controller.Begin "
     "Controller.Cancel Controller.SetStoreState Controller.SetSetting Controller.Scatter "
     "Controller.SetStoreLabel Controller.ChangeEtcdKeyspace Monitor.Disconnect Monitor.Profile "
     "Backups.ChangeSchedule BackupTasks.Run BackupTasks.Restore Standby.ChangeStandby", {}, ADMIN),
    ("Stores.Call RaftTransport.Messages RaftTransport.Snapshots", {}, STORE),
    ("Cluster.Join", {"cluster_id": 1}, STORE),
]


def make_callers(cluster, other):
    rights = {"owner": ("read,write,job", "a/"), "reader": ("read", "a/"),
              "writer": ("write", "a/"), "neighbour": ("read,write,job", "b/"),
              "revoked": ("read,write,job", ""), "operator": ("monitor",)}
    cluster.issue("--users", ",".join(rights))
    for user, granted in rights.items():
        cluster.ctl("role", "grant", user, *granted)
        cluster.ctl("user", "add", user, "--roles", user)
    cluster.ctl("user", "set", "owner", "--new-password-file", "-", text="open sesame\n")
    cluster.ctl("auth", "enable")
    callers = {user: as_user(cluster, user) for user in [*rights, "admin"]}
    assert callers["revoked"].code("Kv.Get", **KEY) == "OK"
    cluster.ctl("user", "remove", "revoked")
    assert callers["owner"].call("Jobs.SubmitJob", spec=SPEC).job_id == 1
    address, ca = cluster.address(), cluster.certs
    expired = shutil.copytree(ca / "user-admin", ca / "expired")
    request = run("openssl", "req", "-new", "-key", expired / "tls.key", "-subj", "/CN=admin")
    run("openssl", "x509", "-req", "-out", expired / "tls.crt", "-CA", ca / "ca.crt",
        "-CAkey", ca / "ca.key", "-days", 0, text=request)
    expiry = time.time() + 1  # the certificate is valid through the second of its issue
    until(lambda: time.time() > expiry)
    token = Caller(address, ca).call("Access.Login", user="owner", password=b"open sesame").token
    return callers | {
        "store": Caller(address, ca, cluster.store_tls),
        "token": Caller(address, ca, token=token),
        "altered token": Caller(address, ca, token=token.replace(":", ":9", 1)),
        "no certificate": Caller(address, ca),
        "no TLS": Caller(address),
        "wrong CA": Caller(address, ca, other.certs / "user-admin"),
        "expired": Caller(address, ca, expired),
        "other cluster's store": Caller(address, ca, other.store_tls)}


class Callers(unittest.TestCase):
    def test_every_method_has_a_row(self):
        # The methods of etcd's API have their table in tests/etcd/auth_test.py.
        own = {name for name, (path, _) in METHODS.items()
               if not path.startswith(("/etcdserverpb.", "/v3", "/kvd.etcd."))}
        self.assertEqual({name for row in TABLE for name in row[0].split()}, own)

    def test_each_caller_is_allowed_or_refused(self):
        cluster = self.enterContext(Cluster(1, tls=True))
        callers = make_callers(cluster, self.enterContext(Cluster(0)))
        self.assertEqual(set(callers), ANYBODY | NO_CONNECTION)
        refusals = {"UNAVAILABLE": NO_CONNECTION, "UNAUTHENTICATED": UNKNOWN,
                    "PERMISSION_DENIED": USER}
        for methods, request, allowed in TABLE:
            for method in methods.split():
                codes = {name: caller.code(method, **request) for name, caller in callers.items()}
                for code, kinds in refusals.items():
                    with self.subTest(method=method, request=request, code=code):
                        self.assertEqual({name for name in codes if codes[name] == code},
                                         kinds - allowed, codes)
        self.check_owner_of_bulk_change(cluster, callers)
        cluster.stop(1)

    def check_owner_of_bulk_change(self, cluster, callers):
        """Only its user or an admin continues a change, and the commit needs the permission."""
        change = {"change_id": callers["writer"].call(
            "Bulk.BeginChange", request_id=1, ranges=[RANGE], timeout_ms=600_000).change_id}
        owner = callers["owner"]
        denied = [owner.code("Bulk.BeginChange", request_id=1, ranges=[RANGE]),
                  owner.code("Bulk.StageBlocks", round=1, **change),
                  owner.code("Bulk.CommitChange", round=1, **change),
                  owner.code("Bulk.CancelChange", **change),
                  owner.code("Bulk.KeepChange", **change)]
        self.assertEqual(denied, ["PERMISSION_DENIED"] * 5)
        self.assertEqual(callers["writer"].code("Bulk.KeepChange", **change), "OK")
        cluster.ctl("role", "revoke", "writer", "write", "a/")
        self.assertEqual(callers["writer"].code("Bulk.CommitChange", round=1, **change),
                         "PERMISSION_DENIED")
        self.assertEqual(callers["admin"].call("Bulk.CancelChange", **change).reason,
                         "cancelled by its client")
