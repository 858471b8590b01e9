"""One user leaks each kind of object until it is refused, beside another user and the probes."""
import contextlib
import http.client
import pathlib
import re
import ssl
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from leaks import KINDS, PASSWORD, Client, grpc_connections, leak, silent_connections
from rpc import Caller, as_user
from stores import Cluster, run, until

MEMORY_MB = 256
# By kind of leak: the commands of kvctl that must name the limit.
COMMANDS = {"watch streams": ["scan k", "watch k"], "pipelines": ["put k v"]}


class Store(Cluster):
    def endpoint(self, n):
        return self.address(("etcd", n))

    def kvd(self, n):
        return [*super().kvd(n), "--etcd-listen", self.endpoint(n)]

    def settle(self):
        until(lambda: any(one["name"] == "etcd-group" and int(one.get("value", 0))
                          for one in self.json("setting", "list")[0]["settings"]))
        super().settle()


class Leaks(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(Store(1, "--memory-mb", MEMORY_MB, tls=True))
        cls.store.issue("--users", "leaky,quiet,limited")
        cls.store.ctl("role", "grant", "all", "read,write,job", "")
        password = cls.store.home / "password"
        password.write_text(PASSWORD)
        for user in ("leaky", "quiet", "limited"):
            cls.store.ctl("user", "add", user, "--roles", "all", "--new-password-file", password)
        cls.store.ctl("auth", "enable")
        cls.admin = as_user(cls.store, "admin")
        with Client(cls.store, "quiet") as quiet:
            etcd = quiet.connect(etcd=True)
            until(lambda: etcd.code("KV.Range", key=b"k") == "OK")

    def page(self, path, tls=None):
        tls = tls or ssl.create_default_context(cafile=self.store.certs / "ca.crt")
        with contextlib.closing(http.client.HTTPSConnection(
                "127.0.0.1", self.store.port(1) + 1, context=tls, timeout=60)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            text = response.read().decode()
        self.assertEqual(response.status, 200, text)
        return text

    def owner(self, user="leaky"):
        owners = self.admin.call("Monitor.ListClients").stores[0].owners
        return next((owner for owner in owners if owner.name == user), None)

    def rejected(self, user="leaky"):
        owner = self.owner(user)
        return owner.usage.rejected if owner else 0

    def held(self):
        owner = self.owner()
        return {one.kind: one for one in owner.holdings} if owner else {}

    def run_kvctl(self, command):
        kvctl = self.store.kvctl("leaky")
        return run(kvctl[0], "--timeout-ms", 3000, *kvctl[3:], *command.split(), code=3)

    def peak_mb(self):
        status = pathlib.Path(f"/proc/{self.store.processes[1].pid}/status").read_text()
        return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) >> 10

    def check_others_are_served(self, create, count=5):
        with Client(self.store, "quiet") as quiet:
            create(quiet, count)
            caller, key = quiet.connect(), quiet.key()
            caller.call("Kv.Put", key=key, value=b"1")
            self.assertEqual(caller.call("Kv.Get", key=key).version.value, b"1")
        self.assertNotIn("leaky", self.page("/readyz"))
        self.assertLess(self.peak_mb(), MEMORY_MB)

    def troubles(self):
        return "\n".join(one.what for one in self.admin.call("Cluster.ListTroubles").troubles)

    def check_reports(self, limit):
        held = self.held()[limit]
        self.assertGreater(held.count, 0.9 * held.limit)
        self.assertRegex(self.page("/metrics", Client(self.store, "admin").tls),
                         rf'kvd_client_held{{kind="{limit}",owner="user:leaky"}} [1-9]')
        self.assertRegex(self.troubles(), rf"user:leaky has \d+ {limit} ")

    def check_leak(self, kind):
        limit, create, _ = KINDS[kind]
        rejected = self.rejected()
        with self.subTest(kind), Client(self.store, "leaky", key_bytes=250) as leaky:
            self.assertRegex(leak(leaky, kind), f"user:leaky has reached its limit on {limit},")
            self.assertGreater(self.rejected(), rejected)
            # Dry runs are few, and end too soon for a report.
            if limit != "dry-runs":
                self.check_reports(limit)
            self.check_others_are_served(create, 1 if limit == "dry-runs" else 5)
            with ThreadPoolExecutor() as pool:
                for output in pool.map(self.run_kvctl, COMMANDS.get(kind, ())):
                    self.assertIn(f"limit on {limit}", output)

    def test_each_leak_is_refused_and_hurts_only_its_owner(self):
        connections = [kind for kind in KINDS if KINDS[kind][0] == "connections"]
        # These fill most of the share for all ports. Idle HTTP connections would time out.
        with Client(self.store, "leaky") as base:
            grpc_connections(base, 290)
            for kind in connections:
                self.check_leak(kind)
                until(lambda: self.held()["connections"].count <= 290)
        for kind in [kind for kind in KINDS if kind not in connections]:
            until(lambda: set(self.held()) <= {"leases", "etcd-leases"})
            self.check_leak(kind)

    def test_connections_without_calls_do_not_lock_out_their_host(self):
        with Client(self.store, "leaky") as leaky:
            silent_connections(leaky, 900)
            for kind in ("HTTP connections", "connections of logins"):
                self.check_others_are_served(KINDS[kind][1])

    def test_the_polls_of_one_owner_leave_room_for_other_watches(self):
        """Only a store may send polls. A user's watch would report the refusal only after 15 s."""
        peer = Caller(self.store.address(1), self.store.certs, self.store.store_tls)
        poll = {"key": b"idle", "watch": {"range": {"start": b"idle", "end": b"idlf"}}}
        now = peer.call("Kv.Pipeline", items=[{"changes": poll}]).items[0].changes
        poll |= {"from": now.upto, "shards": now.shards, "wait_ms": 60_000}
        with peer.channel, Client(self.store, "quiet") as quiet:
            polls = quiet.open(peer, "Kv.Pipeline", *[{"items": [{"changes": poll}] * 1000}] * 7)
            self.assertIn("limit on watch-polls", next(polls).items[0].error.message)
            caller, watched = quiet.connect(), quiet.range()
            watch = quiet.keep(caller.stream("Kv.Watch", [{"range": watched}]))
            next(watch)
            caller.call("Kv.Put", key=watched["start"])
            self.assertTrue(any(response.events for response in watch))
        self.assertLess(self.peak_mb(), MEMORY_MB)

    def test_each_refusal_by_a_rate_limit_is_counted(self):
        self.store.ctl("user", "set", "limited", "--requests-per-second", 1)
        with Client(self.store, "limited") as client:
            kv, etcd = client.connect(), client.connect(etcd=True)
            calls = [lambda: kv.code("Kv.Get", key=b"k"), lambda: etcd.code("KV.Range", key=b"k"),
                     lambda: kv.code("Kv.Pipeline", items=[{"get": {"key": b"k"}}]),
                     lambda: kv.code("Kv.Scan", range={"start": b"k"}),
                     lambda: client.post("Kv/Get", {"key": "aw=="}).getresponse().status]
            refused = sum(call() in ("RESOURCE_EXHAUSTED", 429) for call in calls * 10)
        self.assertGreater(refused, 0)
        self.assertEqual(self.rejected("limited"), refused)

    def test_the_limits_of_jobs_bind_a_query_that_names_no_deadline(self):
        self.store.ctl("job", "setting", "set", "jobs-open-max", 1)
        series = "generate_series(1, 1000000)"
        query = self.store.spawn(*self.store.kvctl("leaky"), "sql",
                                 f"SELECT count(*) FROM {series} a, {series} b WHERE a + b = 7",
                                 stderr=subprocess.PIPE, text=True)
        until(lambda: "user:leaky has 1 jobs at store 1, and its limit is 1" in self.troubles())
        self.store.ctl("job", "setting", "set", "job-deadline-max-s", 1)
        self.assertIn("(job-deadline-max-s)", query.communicate(timeout=60)[1])
