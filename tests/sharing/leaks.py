"""The objects that a client can hold at a store, and a way to leak each kind."""
import contextlib
import functools
import http.client
import itertools
import json
import socket
import ssl
import threading
from collections.abc import Callable, Iterator
from typing import Any

import grpc

from rpc import Caller

# The numbers in names and IDs.
NUMBERS = itertools.count(1)
DAY_S = 86_400
# Of each user.
PASSWORD = "long enough"


class RefusedError(Exception):
    """Has the store's message."""


class Client(contextlib.ExitStack):
    """A user at the first store of a cluster with TLS. It holds its objects until it is closed."""

    def __init__(self, stores: Any, user: str, key_bytes: int = 0) -> None:
        """With longer keys, fewer watches reach the limit."""
        super().__init__()
        self.stores, self.user, self.key_bytes = stores, user, key_bytes
        self.own = stores.certs / f"user-{user}"
        self.tls = ssl.create_default_context(cafile=stores.certs / "ca.crt")
        self.tls.load_cert_chain(self.own / "tls.crt", self.own / "tls.key")
        self.closed = threading.Event()
        self.callback(self.closed.set)

    def connect(self, etcd: bool = False) -> Caller:
        address = self.stores.endpoint(1) if etcd else self.stores.address(1)
        caller = Caller(address, self.stores.certs, self.own)
        caller.timeout = DAY_S
        self.callback(caller.channel.close)
        return caller

    def open(self, caller: Caller, method: str, *requests: dict[str, Any]) -> Any:
        """Returns a call whose stream of requests stays open."""
        def unending() -> Iterator[dict[str, Any]]:
            yield from requests
            self.closed.wait()
        return self.keep(caller.stream(method, unending()))

    def keep(self, call: Any) -> Any:
        self.callback(call.cancel)
        return call

    def post(self, route: str, body: object) -> http.client.HTTPConnection:
        connection = self.enter_context(contextlib.closing(
            http.client.HTTPSConnection("127.0.0.1", self.stores.port(1) + 1, context=self.tls)))
        connection.request("POST", f"/api/v1/{route}", json.dumps(body))
        return connection

    def key(self) -> bytes:
        return f"{self.user}/leak/{next(NUMBERS):08}".encode().ljust(self.key_bytes, b"-")

    def range(self) -> dict[str, bytes]:
        key = self.key()
        return {"start": key, "end": key + b"0"}


# Creates that many objects, or raises RefusedError or grpc.RpcError.
Create = Callable[[Client, int], None]


def check_items(responses: Any, count: int, counted: Callable[[Any], int] = lambda item: 1) -> None:
    while count > 0:
        for item in next(responses).items:
            if item.error.code != 0:
                raise RefusedError(item.error.message)
            count -= counted(item)


def check_response(connection: http.client.HTTPConnection) -> http.client.HTTPResponse:
    response = connection.getresponse()
    if response.status != 200:
        raise RefusedError(response.read().decode())
    return response


def grpc_connections(client: Client, count: int) -> None:
    for _ in range(count):
        client.connect().call("Kv.Get", key=client.key())


def etcd_connections(client: Client, count: int) -> None:
    for _ in range(count):
        client.connect(etcd=True).call("KV.Range", key=client.key())


def logins(client: Client, count: int) -> None:
    for _ in range(count):
        caller = Caller(client.stores.address(1), client.stores.certs)
        client.callback(caller.channel.close)
        caller.call("Access.Login", user=client.user, password=PASSWORD.encode())


def http_connections(client: Client, count: int) -> None:
    for _ in range(count):
        check_response(client.post("Monitor/GetCaller", {})).read()


def watch_streams(client: Client, count: int) -> None:
    caller = client.connect()
    for call in [client.keep(caller.stream("Kv.Watch", [{"range": client.range()}]))
                 for _ in range(count)]:
        next(call)


def pipelines(client: Client, count: int) -> None:
    caller = client.connect()
    for _ in range(count):
        get = {"id": 1, "get": {"key": client.key()}}
        check_items(client.open(caller, "Kv.Pipeline", {"items": [get]}), 1)


def keep_alive_streams(client: Client, count: int) -> None:
    caller = client.connect(etcd=True)
    for _ in range(count):
        next(client.open(caller, "Lease.LeaseKeepAlive", {"ID": 1}))


def watches(client: Client, count: int) -> None:
    starts = [{"watch_id": n + 1, "request": {"range": client.range()}}
              for n in range(count)]
    call = client.open(client.connect(), "Kv.MultiWatch", {"starts": starts})
    check_items(call, count, lambda item: len(item.watch_ids))


def etcd_watches(client: Client, count: int) -> None:
    requests = [{"create_request": {"key": client.key()}} for _ in range(count)]
    call = client.open(client.connect(etcd=True), "Watch.Watch", *requests)
    for response in itertools.islice(call, count):
        if response.canceled:
            raise RefusedError(response.cancel_reason)


def http_streams(client: Client, count: int) -> None:
    for _ in range(count):
        client.enter_context(check_response(client.post("Kv/Watch", {"range": {"start": "eg=="}})))


def http_calls(client: Client, count: int) -> None:
    """A call that waits has no response, unless it is refused."""
    wait = {"name": "eg==", "wait": {"ms": 60_000}}
    for connection in [client.post("Kv/GetLeader", wait) for _ in range(count)]:
        connection.sock.settimeout(0.01)
        with contextlib.suppress(TimeoutError):
            check_response(connection)


def waits(client: Client, count: int, operation: str) -> None:
    """Only a refused call has a response before that of the read which follows them."""
    caller = client.connect()
    lease = caller.call("Kv.Lease", action="GRANT", ttl_ms=DAY_S * 1000).leases[0].lease_id
    client.callback(client.stores.ctl, "lease", "revoke", lease)
    request = {"name": client.key(), "lease_id": lease}
    if operation == "acquire":
        caller.call("Kv.Acquire", **request)
    items = [{"id": n + 1, operation: {**request, "wait": {"ms": 60_000}}} for n in range(count)]
    check_items(client.open(caller, "Kv.Pipeline",
                            {"items": [*items, {"get": {"key": client.key()}}]}), 1)


def dry_runs(client: Client, count: int) -> None:
    """The store executes them one after the other, so the last one is awaited first."""
    caller, key = client.connect(), client.key()
    caller.call("Kv.Put", key=key)
    spec = {"name": "leak", "inputs": [{"prefix": key}],
            "map": {"lua": "function map(k, v) for i = 1, 5000000 do k = v end end"}}
    calls = [client.keep(caller.stream("Jobs.DryRun", [{"spec": spec}])) for _ in range(count)]
    for call in reversed(calls):
        next(call)


def leases(client: Client, count: int) -> None:
    grants = [{"id": n + 1, "lease": {"action": "GRANT", "ttl_ms": DAY_S * 1000}}
              for n in range(count)]
    check_items(client.open(client.connect(), "Kv.Pipeline", {"items": grants}), count)


def etcd_leases(client: Client, count: int) -> None:
    caller = client.connect(etcd=True)
    grant = caller.channel.unary_unary("/etcdserverpb.Lease/LeaseGrant")
    for _ in range(0, count, 100):
        # The field TTL, with a day.
        for call in [grant.future(b"\x08\x80\xa3\x05") for _ in range(min(count, 100))]:
            call.result()


def bulk_changes(client: Client, count: int) -> None:
    caller = client.connect()
    for _ in range(count):
        change = caller.call("Bulk.BeginChange", request_id=next(NUMBERS), timeout_ms=600_000,
                             ranges=[{"range": client.range()}])
        client.callback(caller.call, "Bulk.CancelChange", change_id=change.change_id)


def silent_connections(client: Client, count: int) -> None:
    """These are never refused, because they make no call. The store closes the surplus."""
    for n in range(count):
        port = client.stores.port(1) + n % 2
        client.enter_context(socket.create_connection(("127.0.0.1", port), 60))


# By description: the name of the limit, the function, and the objects that one call of it creates.
KINDS: dict[str, tuple[str, Create, int]] = {
    "gRPC connections": ("connections", grpc_connections, 10),
    "etcd connections": ("connections", etcd_connections, 10),
    "connections of logins": ("connections", logins, 10),
    "HTTP connections": ("connections", http_connections, 10),
    "watch streams": ("streams", watch_streams, 200),
    "pipelines": ("request-streams", pipelines, 100),
    "etcd keep-alive streams": ("request-streams", keep_alive_streams, 100),
    "watches": ("watches", watches, 1000),
    "etcd watches": ("watches", etcd_watches, 2000),
    "HTTP streams": ("http-streams", http_streams, 10),
    "HTTP calls": ("http-calls", http_calls, 20),
    "waits for locks": ("buffer-bytes", functools.partial(waits, operation="acquire"), 1000),
    "waits for queues": ("buffer-bytes", functools.partial(waits, operation="take"), 1000),
    "dry runs": ("dry-runs", dry_runs, 6),
    "bulk changes": ("bulk-changes", bulk_changes, 10),
    "leases": ("leases", leases, 1000),
    "etcd leases": ("etcd-leases", etcd_leases, 2000),
}


def refusal(client: Client, kind: str, count: int) -> str:
    """Creates that many objects. Returns the message of a refusal, or an empty string."""
    try:
        KINDS[kind][1](client, count)
    except RefusedError as error:
        return str(error)
    except grpc.RpcError as error:
        return str(error.details())
    return ""


def leak(client: Client, kind: str) -> str:
    """Creates objects until one is refused, and returns the message."""
    step = KINDS[kind][2]
    for _ in range(100):
        if message := refusal(client, kind, step):
            return message
    raise AssertionError(f"{100 * step} {kind} were accepted")
