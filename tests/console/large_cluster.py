"""A mock of the HTTP API of 100 stores, 800 groups and 100,000 shards, with a full history. Its
other responses, and the console's files, come from a real store."""
import base64
import functools
import http.server
import json
import random
import time

from http_api import b64

STORES, GROUPS, SHARDS = 100, 800, 100_000
NOW_MS = int(time.time()) // 10 * 10_000


def start_of(shard):
    return b64(f"tenant/{shard:05}")


def shard_at(key):
    return int(base64.b64decode(key)[7:12] or 0)


def shard(n):
    return {"start": start_of(n), "shard_id": str(n + 1), "group_id": str(2 + n % GROUPS)}


@functools.cache
def step(end_ms, keys):
    chance = random.Random(end_ms)
    weights = {name: {"keys": [start_of(n) for n in sorted(chance.sample(range(SHARDS), 128))],
                      "values": [chance.randrange(9000)] * 128}
               for name in ("reads", "writes", "bytes") if keys}
    return {"end_ms": str(end_ms), "stores": STORES, "errors": 1, "disk_bytes": 1e13,
            "requests": [chance.randrange(10**6), 9000], **weights,
            "usage": [{"store_id": str(n + 1), "cpu_cores": 2, "memory_bytes": 1e9,
                       "disk_bytes": 1e11} for n in range(STORES)]}


def get_load(after_ms, keys, coarse):
    ends = [end for end in range(NOW_MS - 3_590_000, NOW_MS + 1, 10_000) if end > int(after_ms)]
    return {"steps": [step(end, keys) for end in ends[:60 if keys else None]], "step_ms": "10000",
            "latency_bounds": [0.001]}


def query(limit=SHARDS, next_key="", loads=False):
    shards = range(shard_at(next_key), min(shard_at(next_key) + limit, SHARDS))
    return {"shards": [shard(n) for n in shards],
            "next_key": start_of(shards.stop) if shards.stop < SHARDS else "",
            "loads": [{"known": True, "bytes": "90000000", "reads": 5, "writes": 1}] * len(shards)}


def replicas_of(store):
    return [{"group_id": str(group), "role": "FOLLOWER" if (group - store) % STORES else "LEADER",
             "commit_index": "9000", "applied_index": "1" if (store, group) == (7, 708) else "9000"}
            for group in range(1, GROUPS + 2) if (group - store) % STORES < 3]


METHODS = {
    "Monitor/GetLoad": get_load,
    "Monitor/ListReplicas": lambda: {"stores": [
        {"store_id": str(n), "address": f"kvd-{n}:7480", "error": "", "replicas": replicas_of(n)}
        for n in range(1, STORES + 1)]},
    "Controller/ListStores": lambda: {"stores": [
        {"store": {"store_id": str(n), "labels": {"zone": "abc"[n % 3]}}, "condition": "serving",
         "disk_size": str(1 << 40), "disk_free": str(n << 33)} for n in range(1, STORES + 1)]},
    "Controller/Query": query,
    "Controller/DescribeShard": lambda key: {"shard": shard(shard_at(key))},
    "Controller/Explain": lambda shard_id: {"lines": [f"shard {shard_id} stays"]},
}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"] or 0)) or None
        if method := METHODS.get(self.path.removeprefix("/api/v1/")):
            response = json.dumps(method(**json.loads(body))).encode()
            return self.respond(200, "application/json", [response])
        with self.server.store.open(self.path, body) as response:
            self.respond(response.status, response.headers["Content-Type"],
                         iter(response.read1, b""))

    do_GET = do_POST

    def respond(self, status, content_type, parts):
        self.send_response_only(status)
        self.send_header("Content-Type", content_type)
        self.end_headers()
        for part in parts:
            self.wfile.write(part)


class LargeCluster(http.server.ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self, store):
        super().__init__(("127.0.0.1", 0), Handler)
        self.store, self.url = store, f"http://127.0.0.1:{self.server_port}"
