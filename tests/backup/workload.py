"""Writes of every kind, for the disaster test, and the state that a restore must reproduce."""
import concurrent.futures
import contextlib
import random
import threading

import grpc

from rpc import Caller
from stores import until
from targets import TICKS_PER_SECOND

HOUR_MS = 3_600_000
BRIEF_MS = 300
ETCD_LEASE = 0x700  # A key that ends with the ID of its lease would be the holder of a lock.
# The prefix of each etcd keyspace in kvd's API.
KEYSPACES = {"default": b".etcd:", "tenant": b".etcd/tenant:"}
QUERY = "SELECT shop, count(*), sum(qty) FROM sales GROUP BY shop ORDER BY shop"
SHOPS = ["Lima", "Oslo", "Osaka"]
EVERYTHING = {"key": b"\0", "range_end": b"\0"}


def etcd_caller(cluster, keyspace, n=1):
    caller = Caller(cluster.address(("etcd", n)))
    caller.metadata = [("kvd-etcd-keyspace", keyspace)]
    return caller


def read(caller, method, **fields):
    """All responses. Stores respond with UNAVAILABLE during elections and shard moves."""
    def attempt():
        try:
            return list(caller.stream(method, [fields]))
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.UNAVAILABLE:
                raise
            return None
    return until(attempt)


class Workload(contextlib.AbstractContextManager):
    """Writes until its exit. Outcomes are ignored: the cluster's snapshots are the reference."""

    def __init__(self, cluster, keys):
        self.cluster, self.keys, self.over = cluster, keys, threading.Event()
        cluster.fill("k", keys, 400)
        sales = cluster.home / "sales.csv"
        sales.write_text("shop,qty\n" + "".join(f"{SHOPS[n % 3]},{n}\n" for n in range(300)))
        cluster.ctl("import", sales, "--prefix", "sales/")
        cluster.ctl("etcd", "keyspace", "create", "tenant", "--quota", "1GB")
        for keyspace in KEYSPACES:
            caller = etcd_caller(cluster, keyspace)
            until(lambda: caller.code("Lease.LeaseGrant", ID=ETCD_LEASE, TTL=3600)
                  in ("OK", "FAILED_PRECONDITION")
                  and caller.code("KV.Put", key=b"leased/0", lease=ETCD_LEASE) == "OK")
        self.leases = [self.grant() for _ in range(3)]
        self.pool = concurrent.futures.ThreadPoolExecutor(cluster.size)
        self.writers = [self.pool.submit(self.write_to, n) for n in range(1, cluster.size + 1)]

    def __exit__(self, *exception):
        self.over.set()
        self.pool.shutdown()
        self.acknowledged = sum(writer.result() for writer in self.writers)

    def grant(self):
        lease = int(self.cluster.ctl("lease", "grant", "--ttl-ms", HOUR_MS))
        self.cluster.ctl("put", f"leased/{lease}/0", "v", "--lease", lease)
        return lease

    def write_to(self, n):
        chance, acknowledged, callers = random.Random(n), 0, None
        while not self.over.wait(0.02):
            # A new channel has no reconnection delay.
            callers = callers or {None: Caller(self.cluster.address(n))} | {
                keyspace: etcd_caller(self.cluster, keyspace, n) for keyspace in KEYSPACES}
            keyspace, method, request = self.draw(chance)
            code = callers[keyspace].code(method, **request)
            acknowledged += code == "OK"
            if code == "UNAVAILABLE":
                callers = None
        return acknowledged

    def draw(self, chance):
        number, small = chance.randrange(self.keys), chance.randrange(20)
        key, value = b"k%05d" % number, chance.randbytes(chance.choice([0, 20, 300, 5000]))
        lease, keyspace = chance.choice(self.leases), chance.choice(list(KEYSPACES))
        transfer = [{"key": b"account", "increment": {"delta": -small}},
                    {"key": b"z-account", "increment": {"delta": small}},
                    {"key": key, "put": {"value": value}}]
        row = f"{chance.choice(SHOPS)},{number}".encode()
        return chance.choice([
            (None, "Kv.Put", {"key": key, "value": value}),
            (None, "Kv.Put", {"key": b"hot", "value": value}),
            (None, "Kv.Put", {"key": key, "value": value, "ttl_ms": HOUR_MS}),
            (None, "Kv.Put", {"key": key, "value": value, "ttl_ms": BRIEF_MS}),
            (None, "Kv.Put", {"key": b"leased/%d/%d" % (lease, small), "lease_id": lease}),
            (None, "Kv.Put", {"key": b"sales/added/%d" % small, "value": row}),
            (None, "Kv.Append", {"key": key, "suffix": b"+"}),
            (None, "Kv.Delete", {"key": key}),
            (None, "Kv.DeleteRange", {"range": {"start": key, "end": b"k%05d" % (number + 4)},
                                      "atomic": small < 10}),
            (None, "Kv.Txn", {"success": transfer}),
            (keyspace, "KV.Put", {"key": b"%d" % small, "value": value}),
            (keyspace, "KV.Put", {"key": b"leased/%d" % small, "lease": ETCD_LEASE}),
            (keyspace, "KV.DeleteRange", {"key": b"%d" % small})])


def versions(cluster, timestamp=None):
    options = {"consistency": "SNAPSHOT", "timestamp": timestamp or 0}
    pages = read(Caller(cluster.address()), "Kv.Scan", read=options)
    return {row.key: row.version for page in pages for row in page.rows}


def expected_state(source, timestamp, leases):
    """The source at a timestamp, without the keys that expire before a restore can begin."""
    soon = timestamp + 60 * TICKS_PER_SECOND
    keys = {key: version for key, version in versions(source, timestamp).items()
            if version.leased or not 0 < version.expires_at < soon}
    return {
        "values": {key: version.value for key, version in keys.items()},
        "expiry": {key: version.expires_at for key, version in keys.items()
                   if version.expires_at and not version.leased},
        "leases": {lease: (HOUR_MS, [key for key in keys if key.startswith(b"leased/%d/" % lease)])
                   for lease in leases},
        "etcd": {key: (version.value, ETCD_LEASE if b":leased/" in key else 0)
                 for key, version in keys.items() if key.startswith(tuple(KEYSPACES.values()))},
        "table": {"descriptor": source.ctl("table", "show", "sales"),
                  "query": source.ctl("sql", QUERY, "--timestamp", timestamp)}}


def restored_state(cluster):
    """Like expected_state(), but each part is read through its own API."""
    keys = versions(cluster)
    caller = Caller(cluster.address())
    leases = [read(caller, "Kv.Lease", lease_ids=[listed["id"]], keys=True)[0].leases[0]
              for listed in cluster.json("lease", "list")]
    return {
        "values": {key: version.value for key, version in keys.items()},
        "expiry": {key: version.expires_at for key, version in keys.items()
                   if version.expires_at and not version.leased},
        "leases": {lease.lease_id: (lease.ttl_ms, sorted(lease.keys)) for lease in leases},
        "etcd": {prefix + pair.key: (pair.value, pair.lease) for name, prefix in KEYSPACES.items()
                 for pair in read(etcd_caller(cluster, name), "KV.Range", **EVERYTHING)[0].kvs},
        "table": {"descriptor": cluster.ctl("table", "show", "sales"),
                  "query": cluster.ctl("sql", QUERY)}}
