"""Rights on three stores: passwords, streams, leases, jobs, limits, and the audit log."""
import json
import queue
import unittest

import grpc

from rpc import Caller, as_user
from stores import BIN, Cluster, run, until


class Users(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(
            Cluster(3, "--audit-log", "{store}.audit", "--loops", 2, tls=True))
        cls.ctl = cls.cluster.ctl
        cls.ctl("auth", "enable")

    def change(self, *words, **options):
        """Returns when the change is in force on all stores."""
        if self.cluster.json(*words, **options)[0].get("stores_behind"):
            until(lambda: not self.cluster.json("auth", "enable")[0].get("stores_behind"))

    def add(self, user, rights="read,write,job"):
        self.cluster.issue("--users", user)
        self.ctl("role", "grant", user, rights, f"{user}/")
        self.change("user", "add", user, "--roles", user)

    def audit(self):
        texts = (file.read_text() for file in self.cluster.home.glob("*.audit"))
        return [json.loads(line) for text in texts for line in text.split("\n")[:-1]]

    def test_a_password_gives_tokens_until_it_changes(self):
        self.add("web")
        self.change("user", "set", "web", "--new-password-file", "-", text="pässword one\n")
        file = self.cluster.home / "password"
        file.write_bytes("\ufeffpässword one\r\n".encode())
        kvctl = [BIN / "kvctl", "--connect", self.cluster.address(2), "--tls-dir",
                 self.cluster.certs, "--user", "web", "--password-file", file]
        run(*kvctl, "put", "web/k", "two words")
        self.assertIn("two words", run(*kvctl, "scan", "web/"))
        self.assertIn("words", run(*kvctl, "job", "run", "word-count", "--input", "prefix:web/"))
        self.assertIn('user web has no read permission on key "x"', run(*kvctl, "get", "x", code=8))
        token = Caller(self.cluster.address(1), self.cluster.certs).call(
            "Access.Login", user="web", password="pässword one".encode()).token
        holder = Caller(self.cluster.address(3), self.cluster.certs, token=token)
        until(lambda: holder.code("Kv.Get", key=b"web/k") == "OK")
        self.change("user", "set", "web", "--new-password-file", "-", text="another one")
        self.assertEqual(holder.code("Kv.Get", key=b"web/k"), "UNAUTHENTICATED")
        self.assertIn("wrong user or password", run(*kvctl, "put", "web/k", "v", code=8))
        until(lambda: any(line["action"] == "CheckPassword" and not line["allowed"]
                          for line in self.audit()))
        told = str([self.audit(), *map(self.cluster.log, (1, 2, 3)), self.ctl("debug", "bundle")])
        for secret in ("ssword one", "another one", "two words", token):
            self.assertNotIn(secret, told)

    def test_a_writer_needs_no_right_to_read(self):
        self.add("sensor", "write")
        self.ctl("put", 'sensor/"\n\\', "v", user="sensor")
        self.ctl("put", "sensor/k", "v", user="sensor")
        self.ctl("get", "sensor/k", user="sensor", code=8)
        got = as_user(self.cluster, "sensor").call("Kv.Get", key=b"sensor/k", token_only=True)
        self.assertFalse(got.found or got.HasField("version"))
        wanted = {("Put", 'sensor/"\\x0a\\x5c', True), ("Put", "sensor/k", True),
                  ("Get", "sensor/k", False)}
        until(lambda: wanted == {(line["action"], line["keys"][0]["key"], line["allowed"])
                                 for line in self.audit() if line["user"] == "sensor"})

    def test_open_streams_lose_revoked_rights(self):
        self.add("feed")
        caller, requests = as_user(self.cluster, "feed", 3), queue.Queue()
        self.addCleanup(requests.put, None)
        watch = caller.stream("Kv.Watch", [{"range": {"start": b"feed/", "end": b"feed0"}}])
        pipeline = caller.stream("Kv.Pipeline", iter(requests.get, None))

        def get():
            requests.put({"items": [{"get": {"key": b"feed/k"}}]})
            return next(pipeline).items[0].error.code
        next(watch)
        until(lambda: get() == 0)
        self.change("role", "revoke", "feed", "read", "feed/")
        self.ctl("put", "feed/k", "v")
        self.assertEqual(get(), grpc.StatusCode.PERMISSION_DENIED.value[0])
        with self.assertRaisesRegex(grpc.RpcError, "has no read permission"):
            for page in watch:
                self.assertFalse(page.events)

    def test_a_lease_is_guarded_by_its_keys(self):
        self.add("holder")
        self.add("other")
        lease = self.ctl("lease", "grant", user="holder").strip()
        self.ctl("put", "holder/k", "v", "--lease", lease, user="holder")
        for verb in ("show", "revoke"):
            self.assertNotIn("holder/k", self.ctl("lease", verb, lease, user="other", code=8))
            self.ctl("lease", verb, lease, user="holder")
        self.ctl("get", "holder/k", code=1)
        self.ctl("lock", "holder/lock", "true", user="holder")

    def test_a_job_ends_with_its_submitters_rights(self):
        self.add("batch")
        self.add("idle")
        self.ctl("put", "batch/k", "v")
        spec = {"name": "endless", "inputs": [{"prefix": b"batch/"}], "submitter": "admin",
                "map": {"lua": "function map() while true do end end"}}
        job = as_user(self.cluster, "batch").call("Jobs.SubmitJob", spec=spec).job_id
        self.ctl("role", "revoke", "batch", "job", "batch/")
        until(lambda: "user batch has lost a right" in self.ctl("job", "show", job, code=None))
        self.assertFalse(as_user(self.cluster, "idle").call("Jobs.ListJobs").jobs)

    def test_limits_refuse_what_is_beyond_them(self):
        self.add("greedy")
        self.ctl("put", "greedy/k", "v" * 100_000)
        self.change("user", "set", "greedy", "--bytes-per-second", 1000)
        caller = as_user(self.cluster, "greedy")
        until(lambda: caller.code("Kv.Get", key=b"greedy/k") == "OK")
        with self.assertRaisesRegex(grpc.RpcError, "limited to 1000 bytes per second"):
            caller.call("Kv.Get", key=b"greedy/k")

    def test_an_idle_watch_does_not_use_up_the_request_limit(self):
        self.add("slow")
        self.change("user", "set", "slow", "--requests-per-second", 2)
        watch = as_user(self.cluster, "slow").stream(
            "Kv.Watch", [{"range": {"start": b"slow/", "end": b"slow0"}, "progress_ms": 100}])
        for _ in range(10):
            self.assertFalse(next(watch).events)
        watch.cancel()

    def test_a_store_without_the_controller_refuses(self):
        cluster = self.enterContext(Cluster(3, tls=True))
        cluster.ctl("auth", "enable")
        until(lambda: "authentication is enabled" in cluster.log(3))
        cluster.kill(1)
        cluster.kill(2)
        until(lambda: as_user(cluster, "admin", 3).code("Cluster.Status") == "UNAVAILABLE")
        cluster.kill(3)
        cluster.start(3)
        with self.assertRaisesRegex(grpc.RpcError, "does not know the current rights"):
            as_user(cluster, "admin", 3).call("Cluster.Status")
        Caller(cluster.address(3), cluster.certs, cluster.store_tls).call("Cluster.Status")
        cluster.start(1)
        until(lambda: as_user(cluster, "admin", 3).code("Cluster.Status") == "OK")
