"""This build reads the data directories and the backups that 5477642 wrote, and continues them."""
import base64
import json
import os
import sys

import releases
from cluster import Keyspace
from stores import SOURCE, run, until

EVENTS_PORT_OFFSET = 2
# The delayed item becomes ready in 2037, so the program does not depend on its state.
DRAIN_QUEUE = """
import kvd, sys
queue = kvd.connect(sys.argv[1], tls_dir=sys.argv[2], timeout=60).queue("mail")
length = queue.length()
assert length.ready >= 19 and length.ready + length.delayed == 20, length
for work in queue.take_batch(19, wait=60, ttl=60):
    print(work.value.decode(), work.attempt, sep=", attempt ")
    work.done()
length = queue.length()
assert length.ready + length.taken + length.delayed == 1, length
queue.push("new")
"""


class Events(Keyspace):
    """The recorded keyspace `events` of running stores."""

    def __init__(self, owner):
        self.stores, self.offset = owner, EVENTS_PORT_OFFSET


class Formats(releases.RecordedData):
    commit, base_port = "5477642", 27600

    def check_collection(self, cluster):
        def find(*words):
            return [one["id"] for one in cluster.json("collection", "find", "users", *words)]

        record = {"email": "u7@example.com", "age": 0, "address": {"city": "Osaka"}}
        self.assertEqual(find("email", record["email"]), ["u7"])
        refusal = cluster.ctl("collection", "put", "users", "new", json.dumps(record), code=None)
        self.assertIn("violates the unique index", refusal)
        record["email"] = "new@example.com"
        cluster.ctl("collection", "put", "users", "new", json.dumps(record))
        self.assertEqual(find("city_age", "Osaka", 0), ["new", "u0", "u120", "u180", "u60"])
        self.assertEqual(cluster.json("collection", "verify", "users")[0]["records"], 201)

    def check_queue(self, cluster):
        taken = run(sys.executable, "-B", "-c", DRAIN_QUEUE, cluster.address(),
                    cluster.certs / "user-admin",
                    env={**os.environ, "PYTHONPATH": SOURCE / "client/python"})
        self.assertEqual(taken.splitlines(),
                         [*(f"item {n}, attempt 1" for n in range(2, 20)), "item 1, attempt 2"])

    def check_ordered_keys(self, cluster):
        cluster.ctl("put", "log/", "third", "--ordered")
        self.assertEqual([row["value"] for row in cluster.json("scan", "log/")],
                         ["first", "second", "third"])

    def check_quota(self, cluster):
        """The quota has its limit, and its usage includes the released keys."""
        def quota():
            return cluster.json("quota", "list")[0]["quotas"][0]

        self.assertEqual(quota()["quota"],
                         {"prefix": "k/", "bytes": str(1 << 30), "history_bytes": str(4 << 30)})
        until(lambda: int(quota()["live_bytes"]) > 0, interval=0.2)

    def check_grant(self, cluster):
        """The user may write below k/, and may only read the single key `settings`."""
        cluster.ctl("put", "settings", "on")
        cluster.issue("--users", "shop")
        cluster.ctl("auth", "enable")
        until(lambda: "no read permission" in cluster.ctl("get", "settings2", user="shop",
                                                          code=None), interval=0.2)
        self.assertEqual(cluster.ctl("get", "settings", user="shop").strip(), "on")
        cluster.ctl("put", "settings", "off", user="shop", code=8)
        cluster.ctl("put", "k/added", "v", user="shop")

    def check_events_keyspace(self, cluster):
        events = Events(cluster)
        events.await_health()
        events.etcdctl("put", "/events/e4", "v4")
        self.assertEqual([base64.b64decode(one["value"]) for one in releases.etcd_keys(events)],
                         [b"v1", b"v2", b"v3", b"v4"])

    def check_quota_and_grant(self, cluster):
        """An export does not contain them, unlike collections and queues, which are keys."""
        self.check_quota(cluster)
        self.check_grant(cluster)

    def test_data_directories(self):
        cluster = self.start_stores(port_offsets=[EVENTS_PORT_OFFSET], tls=True)
        self.check_data_directories(cluster)
        self.check_local_backups_are_continued_and_pruned(cluster)
        self.check_events_keyspace(cluster)
        # The materialized view continues.
        cluster.ctl("put", "sales/added", "s0,2026-01-05,1.50")
        until(lambda: cluster.ctl("get", "revenue/s0").strip() == "s0,71108.00")
        self.check_collection(cluster)
        self.check_queue(cluster)
        self.check_ordered_keys(cluster)
        self.check_quota_and_grant(cluster)

    def test_backups(self):
        self.check_backups(self.check_quota_and_grant, tls=True)
