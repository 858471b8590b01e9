"""A cluster with several users, and the mistakes that the user "loud" can make on it."""
import contextlib
import functools
import http.client
import itertools
import os
import ssl
import subprocess
import threading
import time
from collections.abc import Callable
from typing import Any

from driver import BIN, TOOLS
from driver.systems import KvdThroughEtcdApi, Process, flags_of, until

import leaks
import rpc

CROSS_JOIN = 'SELECT count(*) FROM "loud/t" a, "loud/t" b WHERE a.g + b.g > 3'


class SharedCluster(KvdThroughEtcdApi):
    """Three stores with authentication. Their keys and the default etcd keyspace are shared."""

    def __init__(self, memory_mb: int, programs: str) -> None:
        super().__init__(3, "--memory-mb", memory_mb, programs=programs or BIN, tls=True)

    def __enter__(self) -> "SharedCluster":
        super().__enter__()
        self.issue("--users", "quiet,loud")
        (self.home / "password").write_text("long enough")
        self.ctl("role", "grant", "all", "read,write,job", "")
        for user, rows in (("quiet", 100), ("loud", 100_000)):
            self.ctl("user", "add", user, "--roles", "all",
                     "--new-password-file", self.home / "password")
            table = self.home / "table.csv"
            table.write_text("id,g\n" + "".join(f"{n + 1},{n % 10}\n" for n in range(rows)))
            self.ctl("import", table, "--prefix", f"{user}/t/", "--key", "id")
        self.stop_balancing()
        until(self.is_idle)
        # One store leads all groups, so that the flood and the quiet user meet there.
        for group in self.groups():
            self.ctl("member", "transfer", 1, "--group", group["group"]["group_id"])
        self.ctl("auth", "enable")
        return self

    def https(self, n: int, user: str) -> http.client.HTTPSConnection:
        tls = ssl.create_default_context(cafile=self.certs / "ca.crt")
        tls.load_cert_chain(*(self.certs / f"user-{user}/tls.{kind}" for kind in ("crt", "key")))
        return http.client.HTTPSConnection("127.0.0.1", self.port(n) + 1, context=tls)

    def total(self, series: str) -> float:
        total = 0.0
        for n in self.processes:
            with contextlib.closing(self.https(n, "admin")) as connection:
                connection.request("GET", "/metrics")
                lines = connection.getresponse().read().decode().splitlines()
            total += sum(float(line.split()[-1]) for line in lines if line.startswith(series))
        return total

    def tool(self, user: str, *words: object, node: int = 1, **options: Any) -> Process:
        """Starts kvbench. The quiet user logs in with its password."""
        login = ["KVD_USER=quiet", f"KVD_PASSWORD_FILE={self.home}/password"] * (user == "quiet")
        address = self.endpoint(node) if options.get("target") == "etcd" else self.address(node)
        process: Process = self.spawn(
            "env", f"KVD_TLS_DIR={self.certs}/user-{user}", *login, TOOLS / "kvbench", *words,
            *flags_of(options), "--connect", address, stdout=subprocess.PIPE)
        return process


# Starts a flood, which lasts until the stack is closed.
Flood = Callable[[SharedCluster, contextlib.ExitStack], None]


def load(stores: SharedCluster, stack: contextlib.ExitStack, **options: Any) -> None:
    if options["workload"] != "put":
        assert stores.tool("loud", workload="load", in_flight=4, **{
            name: options[name] for name in ("target", "keys", "value_bytes")}).wait() == 0
    process = stores.tool("loud", seconds=3600, **options)

    def stop() -> None:
        assert process.poll() is None, "the flood has ended early"
        process.kill()
    stack.callback(stop)


def repeat(stack: contextlib.ExitStack, threads: int, call: Callable[[], object]) -> None:
    done = threading.Event()

    def run() -> None:
        while not done.is_set():
            call()
    for _ in range(threads):
        thread = threading.Thread(target=run)
        thread.start()
        stack.callback(thread.join)
    stack.callback(done.set)


def lists(stores: SharedCluster, stack: contextlib.ExitStack, count: int, megabytes: int,
          node: int = 1) -> None:
    caller = rpc.Caller(stores.endpoint(node), stores.certs, stores.certs / "user-loud")
    for n in range(4 * megabytes):
        caller.call("KV.Put", key=b"k%02d" % n, value=os.urandom(250_000))
    request = b"\x0a\x01k\x12\x03k%02d" % (4 * megabytes)  # key and range_end
    read = caller.channel.unary_unary("/etcdserverpb.KV/Range", response_deserializer=len)
    calls = [read.future(request, timeout=300) for _ in range(count)]

    def finish() -> None:
        assert all(call.result() > megabytes * 10**6 for call in calls)

    def replace() -> None:
        for n, call in enumerate(calls):
            if call.done() and not call.exception():
                calls[n] = read.future(request, timeout=300)
        time.sleep(0.2)
    stack.callback(finish)
    repeat(stack, 1, replace)


def unread_watches(stores: SharedCluster, stack: contextlib.ExitStack) -> None:
    writer, reader = (rpc.Caller(stores.endpoint(1), stores.certs, stores.certs / "user-loud")
                      for _ in range(2))
    for _ in range(500):
        watch = reader.stream("Watch.Watch", [{"create_request": {"key": b"unread"}}])
        stack.callback(watch.cancel)
        next(watch)

    def put() -> None:
        writer.call("KV.Put", key=b"unread", value=os.urandom(10**6))
        time.sleep(1)
    repeat(stack, 1, put)


def cross_joins(stores: SharedCluster, stack: contextlib.ExitStack, count: int) -> None:
    caller = rpc.as_user(stores, "loud")

    def cancel() -> None:
        for job in caller.call("Jobs.ListJobs", open=True, limit=1000).jobs:
            caller.code("Jobs.CancelJob", job_id=job.job_id)
    stack.callback(cancel)
    spec = caller.call("Jobs.PrepareQuery", query={"text": CROSS_JOIN}).spec
    assert "OK" in [caller.code("Jobs.SubmitJob", spec=spec) for _ in range(count)]


def small_queries(stores: SharedCluster, stack: contextlib.ExitStack) -> None:
    caller = rpc.as_user(stores, "loud")
    spec = caller.call("Jobs.PrepareQuery", query={"text": "SELECT 1"}).spec
    repeat(stack, 2, lambda: caller.code("Jobs.SubmitJob", spec=spec))


def http_watches(stores: SharedCluster, stack: contextlib.ExitStack) -> None:
    for _ in range(130):
        connection = stack.enter_context(contextlib.closing(stores.https(1, "loud")))
        connection.request("POST", "/api/v1/Kv/Watch", '{"range": {"start": "eg=="}}')
    console = stack.enter_context(contextlib.closing(stores.https(1, "admin")))
    console.request("POST", "/api/v1/Cluster/ListTroubles", "{}")
    assert console.getresponse().status == 200


def http_gets(stores: SharedCluster, stack: contextlib.ExitStack) -> None:
    rpc.as_user(stores, "loud").call("Kv.Put", key=b"h", value=os.urandom(4 * 10**6))
    own = threading.local()

    def get() -> None:
        if not hasattr(own, "connection"):
            own.connection = stores.https(1, "loud")
        own.connection.request("POST", "/api/v1/Kv/Get", '{"key": "aA=="}')
        assert len(own.connection.getresponse().read()) > 4 * 10**6
    repeat(stack, 100, get)


def unread_http_scans(stores: SharedCluster, stack: contextlib.ExitStack) -> None:
    caller = rpc.as_user(stores, "loud")
    for n in range(20):
        caller.call("Kv.Put", key=b"s%d" % n, value=os.urandom(10**6))
    for _ in range(100):
        connection = stack.enter_context(contextlib.closing(stores.https(1, "loud")))
        connection.request("POST", "/api/v1/Kv/Scan",
                           '{"range": {"start": "cw==", "end": "dA=="}, "page_bytes": 4000000}')


def wrong_passwords(stores: SharedCluster, stack: contextlib.ExitStack) -> None:
    callers = itertools.cycle([rpc.Caller(stores.address(1), stores.certs) for _ in range(40)])
    repeat(stack, 40,
           lambda: next(callers).code("Access.Login", user="loud", password=os.urandom(9)))


def leaked(stores: SharedCluster, stack: contextlib.ExitStack, kind: str) -> None:
    """The client reaches its limit, and tries to create more."""
    client = stack.enter_context(leaks.Client(stores, "loud"))
    leaks.leak(client, kind)

    def retry() -> None:
        leaks.refusal(client, kind, 1)
        time.sleep(0.01)
    repeat(stack, 1, retry)


def requests(workload: str, target: str, in_flight: int, **options: Any) -> Flood:
    return functools.partial(load, workload=workload, target=target, in_flight=in_flight,
                             **{"keys": 10_000, "value_bytes": 256, **options})


FLOODS: dict[str, Flood] = {
    "None": lambda stores, stack: None,
    "400 etcd lists of 12 MB": functools.partial(lists, count=400, megabytes=12),
    "150 etcd lists of 6 MB, at a follower":
        functools.partial(lists, count=150, megabytes=6, node=2),
    "500 unread etcd watches of 1 MB": unread_watches,
    "6,000 etcd puts": requests("put", "etcd", 6000),
    "6,000 SDK puts": requests("put", "kvd-pipeline", 6000),
    "1,000 unary puts on 100 connections, at a follower":
        requests("put", "kvd", 1000, connections=100, node=2),
    "6,000 SDK gets": requests("get", "kvd-pipeline", 6000),
    "200 scans of 1,000 rows": requests("scan", "kvd", 200, scan_rows=1000),
    "Two cross joins": functools.partial(cross_joins, count=2),
    "100 cross joins": functools.partial(cross_joins, count=100),
    "Small queries without pause": small_queries,
    "128 idle HTTP watches": http_watches,
    "100 HTTP gets of 4 MB": http_gets,
    "100 unread HTTP scans of 20 MB": unread_http_scans,
    "40 clients with wrong passwords": wrong_passwords,
    "400 unary gets of 1 MB": requests("get", "kvd", 400, keys=20, value_bytes=10**6),
    "200 SDK puts of 1 MB": requests("put", "kvd-pipeline", 200, keys=20, value_bytes=10**6),
    "200 unary puts of 1 MB": requests("put", "kvd", 200, keys=20, value_bytes=10**6),
}
LEAKS: dict[str, Flood] = {kind: functools.partial(leaked, kind=kind) for kind in leaks.KINDS}
