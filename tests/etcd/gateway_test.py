"""etcd's JSON gateway on real stores, compared with that of a real etcd."""
import base64
import concurrent.futures
import contextlib
import hashlib
import json
import pathlib
import re
import socket
import ssl
import unittest

from cluster import etcd_is_3_4
from json_endpoints import Endpoint, EtcdStores, b64, start_etcd
from stores import run, until

KEY = {"key": b64("a")}
# Path and body of requests whose responses equal etcd's.
REQUESTS = [
    ("/v3/kv/put", {**KEY, "value": b64(bytes(range(256))), "retry": None, "x": [{"y": "}"}]}),
    ("/v3beta/kv/put", {**KEY, "value": b64("2"), "prevKv": True}),
    ("/v3/kv/range?pretty", {**KEY, "revision": "2", "sort_order": 1, "sort_target": "MOD"}),
    ("/v3/kv/range", json.dumps(KEY) + " and more"),
    ("/v3/kv/range", {**KEY, "revision": 99}),
    ("/v3/kv/range", ""),
    ("/v3/kv/range", "{"),
    ("/v3/kv/put", {**KEY, "lease": 7}),
    ("/v3/lease/grant", {"TTL": 600, "ID": 2**63 - 1, "retry": None}),
    ("/v3/lease/grant", {"TTL": 600, "ID": str(2**63 - 1)}),
    ("/v3/lease/keepalive", f'{{"ID": "{2**63 - 1}"}} {{"ID": 8}} {{x'),
    ("/v3/lease/keepalive", ""),
    ("/v3/watch", "{"),
    ("/v3/kv/lease/leases", {}),
    ("/v3/kv/txn", {"compare": [{**KEY, "target": "MOD", "mod_revision": "3"}], "retry": None,
                    "success": [{"request_put": {**KEY, "lease": str(2**63 - 1)}}]}),
    ("/v3/kv/txn", {"compare": [{**KEY, "target": "CREATE", "create_revision": 0}],
                    "failure": [{"request_range": KEY}]}),
    ("/v3/kv/lease/revoke", {"ID": 2**63 - 1}),
    ("/v3/kv/deleterange", KEY),
    ("/v3/kv/compaction", {"revision": 3}),
    ("/v3/kv/range", {**KEY, "revision": 2}),
    ("/v3/election/leader", {"name": b64("nobody")}),
    ("/v3/auth/authenticate", {"name": "a", "password": "b"}),
    ("/v3/nothing", {}), ("/nothing", {}), ("/health", {}), ("/version", {}),
]
# Debian 13 builds etcd 3.5 with grpc-gateway 2. It never responds to the first of these requests,
# and ignores the unknown name of an enum value in the second.
MALFORMED_WATCH = ("POST", "/v3/watch", "{")
UNKNOWN_ENUM = '{"key": "YQ==", "sort_order": "UP", "x": 1}'


def without_ids(text):
    """The objects of a body, without the fields that differ between clusters; or its text."""
    def strip(fields):
        return {name: value for name, value in fields.items()
                if name not in ("cluster_id", "member_id", "raft_term")}
    try:
        return [json.loads(line, object_hook=strip) for line in text.splitlines()]
    except ValueError:
        return text


def as_in_3_4(path, code, body):
    """Converts an HTTP code and a result of without_ids() from Debian 13's etcd 3.5 to 3.4's."""
    if code == 200 and path == "/health":  # 3.5 adds an empty reason
        return code, [{name: value for name, value in body[0].items()
                       if (name, value) != ("reason", "")}]
    if code == 200 or isinstance(body, str):
        return code, body
    error, = body
    # 3.4 reports routing errors as plain text, and a wrong method as 405 instead of 501.
    if routing := {(404, "Not Found"): 404,
                   (501, "Method Not Allowed"): 405}.get((code, error["message"])):
        return routing, error["message"] + "\n"
    # 3.4 maps FAILED_PRECONDITION to 412 instead of 400, and repeats the message as "error".
    return 412 if (code, error["code"]) == (400, 9) else code, [error | {"error": error["message"]}]


def exchange(endpoint, *pieces):
    """Sends bytes, and gives all that arrives until the server closes the connection."""
    with socket.create_connection(("127.0.0.1", endpoint.port), 60) as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for piece in pieces:
            connection.sendall(piece)
        return b"".join(iter(lambda: connection.recv(1 << 16), b"")).decode()


class Plain(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.cluster = self.enterContext(EtcdStores())
        self.kvd = self.cluster.endpoint()

    def test_responses_equal_those_of_etcd(self):
        etcd = start_etcd(self.cluster)
        posts = [("POST", path, body if isinstance(body, str) else json.dumps(body))
                 for path, body in REQUESTS]
        for request in [*posts, ("GET", "/health"), ("GET", "/v3/kv/range"), ("OPTIONS", "/")]:
            with self.subTest(request):
                if request == MALFORMED_WATCH and not etcd_is_3_4():
                    continue
                ours, theirs = ((code, without_ids(text)) for code, text in
                                (self.kvd.request(*request), etcd.request(*request)))
                self.assertEqual(ours, theirs if etcd_is_3_4() else as_in_3_4(request[1], *theirs))
        for body in ("[]", '{"key": "!"}', '{"key": "YQ==", "limit": "x"}', '{"key" 1}',
                     UNKNOWN_ENUM):
            rejected_by_etcd = body != UNKNOWN_ENUM or etcd_is_3_4()
            for endpoint in (self.kvd, etcd) if rejected_by_etcd else (self.kvd,):
                code, text = endpoint.request("POST", "/v3/kv/range", body)
                self.assertEqual((code, json.loads(text)["code"]), (400, 3), body)
        self.assertEqual(json.loads(self.kvd.request("GET", "/version")[1])["etcdcluster"], "3.5.0")
        self.assertIn("process_resident_memory_bytes", self.kvd.request("GET", "/metrics")[1])

    def test_streams(self):
        self.kvd.put("a", "1")
        with self.kvd.stream("watch", {"create_request": {**KEY, "start_revision": "2"}},
                             {"create_request": {"key": b64("b"), "filters": []}}) as read:
            results = [read()["result"] for _ in range(3)]
            self.assertEqual(sum("created" in result for result in results), 2)
            self.kvd.etcdctl("put", "b", "by gRPC")
            self.assertEqual(read()["result"]["events"][0]["kv"]["value"], b64("by gRPC"))
        lease = self.kvd.call("lease/grant", TTL=600)["ID"]
        self.kvd.call("election/campaign", name=b64("e"), lease=lease, value=b64("me"))
        with self.kvd.stream("election/observe", {"name": b64("e")}) as read:
            self.assertEqual(read()["result"]["kv"]["value"], b64("me"))

    def test_a_snapshot_larger_than_all_buffers_arrives_whole(self):
        for n in range(24):
            self.kvd.put(f"k{n}", bytes([n]) * 1_000_000)
        lines = self.kvd.request("POST", "/v3/maintenance/snapshot")[1].splitlines()
        file = b"".join(base64.b64decode(json.loads(line)["result"]["blob"]) for line in lines)
        self.assertGreater(len(file), 24_000_000)
        self.assertEqual(hashlib.sha256(file[:-32]).digest(), file[-32:])

    def test_a_call_ends_with_its_client(self):
        def lock():
            return {"name": b64("l"), "lease": self.kvd.call("lease/grant", TTL=600)["ID"]}

        def queue():
            return self.kvd.call("kv/range", key=b64("l/"), range_end=b64("l0"))["count"]
        self.kvd.call("lock/lock", **lock())
        with self.kvd.connect() as waiter:
            waiter.request("POST", "/v3/lock/lock", json.dumps(lock()))
            until(lambda: queue() == "2")
        until(lambda: queue() == "1")

    def test_forms_of_http(self):
        put = b'POST /v3/kv/put HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n' \
              b'5\r\n{"key\r\n9\r\n":"YQ=="}\r\n0\r\n\r\n'
        both = put + b"GET /health HTTP/1.1\r\nConnection: close\r\n\r\n"
        for pieces in ([both], [bytes([byte]) for byte in both]):
            self.assertRegex(exchange(self.kvd, *pieces), '(?s)200 OK.*"revision".*200 OK.*"true"')
        old = b'POST /v3/lease/keepalive HTTP/1.0\r\nContent-Length: 8\r\n\r\n{"ID":1}'
        self.assertRegex(exchange(self.kvd, old), '\r\n\r\n{"result":.*}\n$')
        with socket.create_connection(("127.0.0.1", self.kvd.port), 60) as connection:
            connection.sendall(b"POST /v3/lease/leases HTTP/1.1\r\nExpect: 100-continue\r\n"
                               b"Content-Length: 2\r\n\r\n")
            self.assertEqual(connection.recv(100), b"HTTP/1.1 100 Continue\r\n\r\n")
            connection.sendall(b"{}")
            self.assertIn(b"200 OK", connection.recv(100))
        upgrade = run("curl", "-s", "--noproxy", "*", "--http2", "-d", json.dumps(KEY),
                      f"{self.kvd.url}/v3/kv/range")
        self.assertEqual(json.loads(upgrade)["count"], "1")

    def test_a_half_closed_connection_gets_its_response(self):
        for line, body, expected in (("POST /v3/kv/put", json.dumps(KEY), '"revision"'),
                                     ("POST /v3/lease/keepalive", '{"ID": 1}', '"result"'),
                                     ("GET /health", "", '"true"'), ("GET /metrics", "", "kvd_")):
            with socket.create_connection(("127.0.0.1", self.kvd.port), 60) as connection:
                connection.sendall(
                    f"{line} HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
                connection.shutdown(socket.SHUT_WR)
                self.assertRegex(connection.makefile().read(), f"(?s)^HTTP/1.1 200 OK.*{expected}")

    def test_limits(self):
        for sent, answer in [
                (b"hello\r\n\r\n", "400 .*not a valid HTTP request"),
                (b"GET / HTTP/1.1\r\nA: " + b"a" * 20_000, "429 .*16384 bytes"),
                (b"POST / HTTP/1.1\r\nContent-Length: 16777217\r\n\r\n", "429 .*is 16777216")]:
            self.assertRegex(exchange(self.kvd, sent), "(?s)" + answer)
        self.assertEqual(self.kvd.request("POST", "/v3/watch", "{}" * 100_001)[0], 429)
        self.assertEqual(self.kvd.request("POST", "/v3/kv/put", json.dumps(KEY),
                                          Origin="http://page.invalid")[0], 403)
        self.assertIsNone(self.kvd.get("a"))

    def test_unfinished_requests_share_a_bounded_buffer(self):
        connections = []
        for _ in range(20):
            connections.append(
                self.enterContext(socket.create_connection(("127.0.0.1", self.kvd.port), 60)))
            connections[-1].sendall(b"POST /v3/kv/put HTTP/1.1\r\nContent-Length: 16000000\r\n\r\n"
                                    + b" " * 15_000_000)
        with contextlib.suppress(ConnectionResetError):
            self.assertRegex(connections[0].recv(4096), rb"(?s)^HTTP/1.1 503 .*Retry-After: \d")
        self.kvd.put("a")

    def test_slow_clients_hold_up_nobody_and_wake_no_thread(self):
        for begun in (b"", b"P", b"PRI", b"\x16\x03\x01\x02\x00\x01", b"POST /v3/kv/put HT"):
            self.enterContext(
                socket.create_connection(("127.0.0.1", self.kvd.port))).sendall(begun)
        self.kvd.etcdctl("put", "a", "1")
        self.assertTrue(self.kvd.get("a"))
        threads = pathlib.Path(f"/proc/{self.cluster.processes[1].pid}/task")
        until(lambda: all(") R " not in stat.read_text() for stat in threads.glob("*/stat")))

    def test_many_watches_of_large_values_are_complete_in_bounded_memory(self):
        values = [b64(bytes(size)) for size in (10**6, 1, 2)]
        reads = [self.enterContext(self.kvd.stream("watch", {"create_request": KEY}))
                 for _ in range(250)]
        for read in reads:
            read()
        for value in values:
            self.assertEqual(self.kvd.request(
                "POST", "/v3/kv/put", json.dumps({**KEY, "value": value}))[0], 200)

        def follow(read):
            seen = []
            while len(seen) < len(values):
                seen += [values.index(event["kv"]["value"]) for event in read()["result"]["events"]]
            return seen
        with concurrent.futures.ThreadPoolExecutor(len(reads)) as pool:
            self.assertEqual(list(pool.map(follow, reads)), [[0, 1, 2]] * len(reads))
        process = pathlib.Path(f"/proc/{self.cluster.processes[1].pid}")
        if not re.search("lib[at]san", (process / "maps").read_text()):
            peak = re.search(r"VmHWM:\s*(\d+)", (process / "status").read_text())[1]
            self.assertLess(int(peak) >> 10, 200)

    def test_the_store_stops_with_open_streams(self):
        with self.kvd.stream("watch", {"create_request": KEY}) as read:
            read()
            self.cluster.stop(1)


class Quorum(unittest.TestCase):
    def test_a_store_without_quorum_is_unhealthy(self):
        cluster = self.enterContext(EtcdStores(3))
        kvd = cluster.endpoint()
        until(lambda: kvd.request("GET", "/readyz") == (200, "ok\n"))
        cluster.kill(2)
        cluster.kill(3)
        until(lambda: kvd.request("GET", "/health") == (503, '{"health":"false"}\n'))
        self.assertEqual(kvd.request("GET", "/readyz")[0], 503)
        for path in ("/livez", "/health?exclude=NOSPACE&serializable=true",
                     "/readyz?exclude=linearizable_read"):
            self.assertEqual(kvd.request("GET", path)[0], 200, path)
        code, body = kvd.request("POST", "/v3/watch", json.dumps({"create_request": KEY}),
                                 **{"Grpc-Metadata-hasleader": "true"})
        self.assertIn(code, (200, 503))
        self.assertEqual(json.loads(body.splitlines()[-1])["error"], {
            "grpc_code": 14, "http_code": 503, "message": "etcdserver: no leader",
            "http_status": "Service Unavailable"})

    def test_status_reports_a_replica_that_lacks_an_acknowledged_write(self):
        cluster = self.enterContext(EtcdStores(3))
        leader = until(lambda: int(cluster.endpoint().call("maintenance/status").get("leader", 0)))
        follower = leader % 3 + 1
        kvd = cluster.endpoint(follower)
        revision = kvd.call("kv/put", **KEY)["header"]["revision"]
        until(lambda: kvd.call("maintenance/status")["header"]["revision"] == revision)
        # The follower usually learns of the commit only from the next heartbeat.
        kvd.call("kv/put", **KEY)
        for n in (leader, follower % 3 + 1):
            cluster.kill(n)
        status = until(lambda: "errors" in (now := kvd.call("maintenance/status")) and now)
        self.assertEqual(status["errors"], ["etcdserver: no leader"])
        self.assertGreaterEqual(int(status["header"]["revision"]), int(revision))


class Tls(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(EtcdStores(tls=True))
        self.admin = self.cluster.endpoint()
        self.nobody = Endpoint(self.admin.port, self.cluster.certs)

    def test_grpc_and_json_share_the_port(self):
        self.admin.etcdctl("put", "a", "1")
        self.assertEqual(self.admin.get("a")[0]["value"], b64("1"))
        self.admin.put("big", b"b" * 1_000_000)
        self.assertEqual(self.admin.get("big")[0]["value"], b64(b"b" * 1_000_000))
        # curl offers both h2 and http/1.1.
        self.assertEqual(run("curl", "-s", "--noproxy", "*", "--cacert",
                             self.cluster.certs / "ca.crt", f"{self.admin.url}/health"),
                         '{"health":"true"}')
        self.assertEqual(Endpoint(self.admin.port).request("GET", "/health"),
                         (400, "This port requires HTTPS.\n"))

    def test_a_client_hello_may_arrive_in_pieces(self):
        context = self.admin.tls()
        context.set_alpn_protocols(["h2"])
        received, sent = ssl.MemoryBIO(), ssl.MemoryBIO()
        client = context.wrap_bio(received, sent, server_hostname="127.0.0.1")
        with socket.create_connection(("127.0.0.1", self.admin.port), 60) as connection:
            while client.selected_alpn_protocol() != "h2":
                with contextlib.suppress(ssl.SSLWantReadError):
                    client.do_handshake()
                if client.selected_alpn_protocol() is None:
                    while piece := sent.read(100):
                        connection.sendall(piece)
                        self.assertTrue(self.admin.healthy())
                    self.assertTrue(received.write(connection.recv(1 << 16)))

    def test_callers_are_identified_by_certificate_or_token(self):
        self.assertIn(self.nobody.request("POST", "/v3/kv/put", json.dumps(KEY))[0], (400, 401))
        password = self.cluster.home / "password"
        password.write_text("a long password")
        self.cluster.ctl("auth", "enable")
        self.cluster.ctl("user", "add", "anna", "--roles", "admin", "--new-password-file", password)
        self.admin.put("a")
        token = self.nobody.call("auth/authenticate", name="anna", password="a long password")
        for given, code in ((token["token"], 200), ("wrong", 401)):
            answer = self.nobody.request("POST", "/v3/kv/put", json.dumps(KEY), Authorization=given)
            self.assertEqual(answer[0], code, answer)
        self.assertTrue(self.nobody.healthy())
        self.assertEqual(self.nobody.request("GET", "/metrics")[0], 403)
