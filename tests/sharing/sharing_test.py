"""One user's mistakes on the ports of a shared store, and the operator's view of them."""
import base64
import concurrent.futures
import contextlib
import http.client
import json
import os
import pathlib
import re
import ssl
import threading
import unittest

import grpc

import ports
from rpc import Caller, as_user
from stores import Cluster, until

LIST = {"key": b"k", "range_end": b"l"}


class Sharing(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.endpoint = f"127.0.0.1:{cls.enterClassContext(ports.pair())}"
        cls.store = cls.enterClassContext(Cluster(
            1, "--memory-mb", 256, "--loops", 2, "--audit-log", "{store}.audit",
            "--slow-request-ms", 1, "--etcd-listen", cls.endpoint, tls=True))
        cls.ctl = cls.store.ctl
        cls.store.issue("--users", "ann,bob,slow,cut")
        for prefix in ("a/", ".etcd/a:"):
            cls.ctl("role", "grant", "a", "read,write", prefix)
        for user in ("ann", "slow", "cut"):
            cls.ctl("user", "add", user, "--roles", "a")
        cls.ctl("user", "add", "bob")
        cls.ctl("auth", "enable")
        cls.ctl("etcd", "keyspace", "create", "a")
        cls.values, ann = [os.urandom(250_000) for _ in range(24)], cls.etcd("ann")
        until(lambda: ann.code("KV.Range", key=b"k") == "OK")
        for n, value in enumerate(cls.values):
            ann.call("KV.Put", key=b"k%02d" % n, value=value)

    @classmethod
    def etcd(cls, user):
        caller = Caller(cls.endpoint, cls.store.certs, cls.store.certs / f"user-{user}")
        caller.metadata = [("kvd-etcd-keyspace", "a")]
        return caller

    def https(self, user, method, path, body=None, **headers):
        certs = self.store.certs / f"user-{user}"
        tls = ssl.create_default_context(cafile=certs / "ca.crt")
        tls.load_cert_chain(certs / "tls.crt", certs / "tls.key")
        connection = self.enterContext(contextlib.closing(
            http.client.HTTPSConnection("127.0.0.1", self.store.port(1) + 1, context=tls)))
        connection.request(method, path, body, headers)
        return self.enterContext(connection.getresponse())

    def owner(self, name):
        owners = as_user(self.store, "admin").call("Monitor.ListClients").stores[0].owners
        return next(owner for owner in owners if owner.name == name)

    def audited(self, user, action):
        lines = (self.store.home / "1.audit").read_text().split("\n")[:-1]
        return [line["allowed"] for line in map(json.loads, lines)
                if (line["user"], line["action"]) == (user, action)]

    def test_many_large_http_responses_are_complete(self):
        value = b"".join(self.values[:16])
        as_user(self.store, "ann").call("Kv.Put", key=b"a/h", value=value)

        def get(_):
            response = self.https("ann", "POST", "/api/v1/Kv/Get", '{"key": "YS9o"}')
            return base64.b64decode(json.load(response)["version"]["value"]) == value
        with concurrent.futures.ThreadPoolExecutor(40) as pool:
            self.assertTrue(all(pool.map(get, range(40))))

    def test_large_responses_wait_for_memory_and_are_complete(self):
        etcd, own, whole = self.etcd("ann"), as_user(self.store, "ann"), b"".join(self.values)
        own.call("Kv.Put", key=b"a/k", value=whole)
        get, keys = {"key": b"a/k"}, {"start": b"a/k", "end": b"a/l"}
        reads = [lambda: b"".join(kv.value for kv in etcd.call("KV.Range", **LIST).kvs)] * 5 + [
            lambda: own.call("Kv.Get", **get).version.value,
            lambda: own.call("Kv.Pipeline", items=[{"get": get}]).items[0].get.version.value,
            lambda: own.call("Kv.Scan", range=keys).rows[0].version.value]
        with concurrent.futures.ThreadPoolExecutor(128) as pool:
            self.assertTrue(all(pool.map(lambda read: read() == whole, reads * 16)))
        process = pathlib.Path(f"/proc/{self.store.processes[1].pid}")
        if not re.search("lib[at]san", (process / "maps").read_text()):
            peak = re.search(r"VmHWM:\s*(\d+)", (process / "status").read_text())[1]
            self.assertLess(int(peak) >> 10, 320)
        until(lambda: self.owner("ann").memory_bytes == 0)
        self.assertGreater(self.owner("ann").usage.sent_bytes, 128 * len(whole))

    def test_a_list_that_is_serialized_in_parts_has_all_its_fields(self):
        etcd = self.etcd("ann")
        found = etcd.call("KV.Range", **LIST, limit=20, sort_order="DESCEND")
        self.assertTrue([kv.value for kv in found.kvs] == self.values[:3:-1])
        self.assertEqual((found.count, found.more), (24, True))
        self.assertEqual(found.header.revision, etcd.call("KV.Range", key=b"x").header.revision)

    def keep_a_light_user_busy(self):
        light, done = as_user(self.store, "admin"), threading.Event()

        def read():
            while not done.wait(0.002):
                light.call("Kv.Get", key=b"light")
        reader = self.enterContext(concurrent.futures.ThreadPoolExecutor(1)).submit(read)
        self.addCleanup(reader.result)
        self.addCleanup(done.set)

    def test_many_watches_of_large_values_are_complete_in_bounded_memory(self):
        self.keep_a_light_user_busy()
        etcd, values = self.etcd("ann"), [os.urandom(10**6) for _ in range(3)]
        small, *large = (etcd.stream("Watch.Watch", [{"create_request": {"key": key}}])
                         for key in [b"x"] + [b"w"] * 200)
        for watch in (small, *large):
            self.addCleanup(watch.cancel)
            self.assertTrue(next(watch).created)
        writer = self.etcd("slow")  # the unread events may fill the buffers of their own user
        for value in values:
            writer.call("KV.Put", key=b"w", value=value)
        writer.call("KV.Put", key=b"x", value=b"small")
        self.assertEqual(next(small).events[0].kv.value, b"small")
        # The loop has 32 MiB of buffers. The streams take 3 MiB, and their share is 4 MiB.
        self.assertLess(self.owner("ann").memory_bytes, 16 << 20)

        def follow(watch):
            seen = []
            while len(seen) < len(values):
                seen += [values.index(event.kv.value) for event in next(watch).events]
            return seen
        with concurrent.futures.ThreadPoolExecutor(len(large)) as pool:
            self.assertEqual(list(pool.map(follow, large)), [[0, 1, 2]] * len(large))

    def test_a_slow_request_is_logged_with_its_user_and_keys(self):
        line = (r'operation=etcdserverpb.Range .* user="ann" from=127.0.0.1:\d+ keyspace=a key="k" '
                r'end="l" queue_ms=\d+ locks_ms=0 replication_ms=\d+ disk_ms=\d+')
        ann = self.etcd("ann")
        until(lambda: ann.call("KV.Range", **LIST) and re.search(line, self.store.log(1)))

    def test_a_limit_of_bytes_pauses_streams_but_not_renewals(self):
        slow = self.etcd("slow")
        slow.call("Lease.LeaseGrant", ID=7, TTL=600)
        self.ctl("user", "set", "slow", "--bytes-per-second", 100)
        parts = slow.stream("KV.RangeStream", [LIST])
        first = next(parts)
        self.assertEqual(slow.code("KV.Range", key=b"x"), "RESOURCE_EXHAUSTED")
        self.assertEqual(slow.call("Lease.LeaseKeepAlive", ID=7).TTL, 600)
        self.assertLess(self.owner("slow").usage.sent_bytes, 10**6)
        self.ctl("user", "set", "slow", "--bytes-per-second", 0)
        self.assertTrue([kv.value for part in (first, *parts) for kv in part.range_response.kvs]
                        == self.values)

    def test_refusals_outside_of_the_gate_are_audited_once(self):
        bob = self.etcd("bob")
        self.assertEqual(bob.code("Lease.LeaseRevoke", ID=7), "PERMISSION_DENIED")
        self.ctl("user", "set", "bob", "--etcd-keyspace", "default")
        self.assertEqual(bob.code("KV.Put", key=b"k"), "PERMISSION_DENIED")
        self.https("bob", "POST", "/api/v1/Kv/Get", "{}", Origin="https://elsewhere.invalid")
        for action in ("Http", "etcdserverpb.Put", "etcdserverpb.LeaseRevoke"):
            self.assertEqual(until(lambda: self.audited("bob", action)), [False], action)

    def test_streams_are_shown_and_ended_by_user(self):
        keys = {"range": {"start": b"a/w", "end": b"a/x"}}
        callers = [as_user(self.store, "cut"), self.etcd("cut"), as_user(self.store, "admin")]
        watches = [callers[0].stream("Kv.Watch", [keys]),
                   callers[1].stream("Watch.Watch", [{"create_request": {"key": b"w"}}])]
        other = callers[2].stream("Kv.Watch", [keys])
        for watch in (*watches, other):
            next(watch)
        web = self.https("cut", "POST", "/api/v1/Kv/Watch",
                         '{"range": {"start": "YS93", "end": "YS94"}}')
        self.assertEqual(len(re.findall(r"user:cut .* Watch=1", self.ctl("client", "list"))), 3)
        self.assertRegex(self.ctl("top", "--times", 1),
                         r"user:cut .* 3 +3 +0 +[\d.]+ \w+ +3 +0 +0\n")
        self.assertIn(b'kvd_client_streams{owner="user:cut"} 3',
                      self.https("admin", "GET", "/metrics").read())
        self.assertIn("user:NAME", self.ctl("client", "disconnect", "cut", code=1))
        self.assertEqual(self.ctl("client", "disconnect", "user:cut"), "connections closed: 3\n")
        for watch in watches:
            self.assertRaises(grpc.RpcError, list, watch)
        self.assertRaises((OSError, http.client.IncompleteRead), web.read)
        self.ctl("put", "a/w", 1)
        until(lambda: next(other).events)
        until(lambda: not self.owner("cut").usage.streams)
