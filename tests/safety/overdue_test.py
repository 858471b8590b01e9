"""Keys are not readable long after their TTL, and health names the cause of failing requests."""
import time
import unittest

from rpc import Caller
from stores import Cluster, until


def lock_range(caller, start, end):
    """Opens an exclusive bulk change, and returns its ID."""
    return until(lambda: caller.code("Bulk.BeginChange", **(begin := {
        "request_id": 1, "exclusive": True, "timeout_ms": 600_000,
        "ranges": [{"range": {"start": start, "end": end}}]})) == "OK" and
        caller.call("Bulk.BeginChange", **begin).change_id)


class Overdue(unittest.TestCase):
    def test_the_first_reads_after_an_outage_find_no_expired_key(self):
        cluster = self.enterContext(Cluster())
        caller = Caller(cluster.address())
        for batch in range(30):
            caller.call("Kv.Batch", operations=[
                {"key": b"session/%d/%d" % (batch, n), "put": {"ttl_ms": 5000}}
                for n in range(1000)])
        caller.call("Kv.Put", key=b"session/z", ttl_ms=5000)
        caller.call("Kv.Put", key=b"user/ann")
        overdue = time.monotonic() + 7
        cluster.kill(1)
        until(lambda: time.monotonic() > overdue)
        cluster.start(1)
        caller = Caller(cluster.address())

        def first(method, **fields):
            until(lambda: caller.code("Kv.Get", key=b"user/ann") == "OK", interval=0.005)
            return until(lambda: caller.code(method, **fields) == "OK" and
                         [caller.call(method, **fields)], interval=0.005)[0]
        self.assertFalse(first("Kv.Get", key=b"session/z").found)
        found = first("Kv.MultiGet", keys=[b"session/29/999", b"user/ann"]).items
        self.assertEqual([item.found for item in found], [False, True])
        self.assertEqual(cluster.ctl("scan", "--keys-only").split(), ["user/ann"])

    def test_keys_expire_under_an_exclusive_change_and_health_names_it(self):
        cluster = self.enterContext(Cluster())
        caller = Caller(cluster.address())
        cluster.ctl("put", "a/session", 1, "--ttl-ms", 3000)
        change = lock_range(caller, b"a/", b"b")
        until(lambda: caller.code("Kv.Get", key=b"a/session") == "OK" and
              not caller.call("Kv.Get", key=b"a/session").found)

        def report():
            self.assertEqual(caller.code("Kv.Put", key=b"a/blocked"), "RESOURCE_EXHAUSTED")
            return f"bulk change {change} has locked key" in cluster.ctl("health", code=None)
        until(report, interval=0.5)
        cluster.ctl("op", "cancel", change)
        cluster.ctl("put", "a/blocked", 1)
        until(lambda: "requests-failing" not in cluster.ctl("health", code=None), interval=0.5)
