"""Range deletes, range conditions and scans over long history; stale reads of several groups."""
import os
import threading
import unittest

from rpc import Caller
from stores import Cluster, until

STALE = {"consistency": "BOUNDED_STALE", "staleness_ms_max": 5000}


def put(key, value):
    return {"key": key, "put": {"value": value}}


class Ranges(unittest.TestCase):
    """Keys below "m" are in one group, the others in another."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1, "--cores", 8))
        cls.cluster.spread("m")
        cls.kv = Caller(cls.cluster.address())
        # 30 MB of deleted values, which a restart removes from every cache.
        for n in range(0, 600, 100):
            cls.kv.call("Kv.Batch", operations=[put(b"h/%03d" % i, os.urandom(50_000))
                                                for i in range(n, n + 100)])
        assert cls.cluster.ctl("delete", "--prefix", "h/", "--no-atomic") == "OK deleted 600\n"
        cls.deleted_at = cls.kv.call("Kv.Put", key=b"a/clock", value=b"").version
        cls.kv.call("Kv.Put", key=b"a/clock", value=b"")

    def restart(self):
        self.cluster.stop(1)
        self.cluster.start(1)
        self.cluster.ctl("scan", "z", "--count")
        type(self).kv = Caller(self.cluster.address())
        for key in (b"a", b"z"):
            until(lambda key=key: self.kv.code("Kv.Get", key=key) == "OK")

    def test_a_step_of_a_range_delete_covers_bounded_history(self):
        self.kv.call("Kv.Put", key=b"h/300x", value=b"live")
        self.restart()
        starts, deleted = [b"h/"], 0
        while True:
            step = self.kv.call("Kv.DeleteRange", range={"start": starts[-1], "end": b"h0"})
            deleted += step.deleted
            if not step.more:
                break
            starts.append(step.resume_key)
        self.assertEqual(deleted, 1)
        self.assertGreaterEqual(len(starts), 6)

    def test_a_page_of_a_scan_covers_bounded_history(self):
        # A scan of the past does not record the range as empty, so the second one reads it too.
        past = {"consistency": "SNAPSHOT", "timestamp": self.deleted_at}
        for reverse in (False, True):
            request = {"range": {"start": b"h/", "end": b"h0"}, "reverse": reverse, "read": past}
            pages = list(self.kv.stream("Kv.Scan", [request]))
            self.assertEqual([row for page in pages for row in page.rows], [])
            self.assertGreater(len(pages), 1)

    def test_a_range_condition_older_than_the_change_log(self):
        before = self.kv.call("Kv.Put", key=b"a/clock", value=b"").version
        self.kv.call("Kv.Put", key=b"h/599x", value=b"")
        after = self.kv.call("Kv.Delete", key=b"h/599x").version
        self.kv.call("Kv.Put", key=b"a/clock", value=b"")
        self.restart()
        for since, holds in ((before, False), (after, True), (2**64 - 1, True)):
            condition = {"key": b"h/", "unchanged": {"end": b"h0", "since": since}}
            # In one group, as the coordinator of two, and as a participant.
            other = [{"key": b"z/missing", "absent": True}]
            for first, key in (([], b"a/x"), ([], b"z/x"), (other, b"z/x")):
                response = self.kv.call("Kv.Batch", conditions=[*first, condition],
                                        operations=[put(key, b"")])
                self.assertEqual(response.conditions_held, holds, (since, first, key))
        self.assertEqual(self.cluster.ctl("delete", "--prefix", "h/", "--atomic"), "OK deleted 0\n")

    def test_a_retry_with_an_old_token_is_applied_once(self):
        token = self.kv.call("Kv.Put", key=b"a/hot", value=b"0").version

        def increment(sequence, attempt):
            writer = {"client_id": 77, "sequence": sequence, "attempt": attempt, "token": token}
            return self.kv.call("Kv.Increment", header={"writer": writer}, key=b"a/hot", delta=1)
        first = increment(1, 1)
        for _ in range(100):
            self.kv.call("Kv.Put", key=b"a/hot", value=os.urandom(100_000))
        self.restart()
        # Timestamps count milliseconds from bit 18.
        until(lambda: self.kv.call("Kv.Put", key=b"a/hot", value=b"10").version
              > token + (1100 << 18))
        self.assertEqual(increment(1, 2).version, first.version)
        second = increment(2, 2)
        self.assertEqual(increment(2, 3).version, second.version)
        self.assertEqual(self.kv.call("Kv.Get", key=b"a/hot").version.value, b"11")

    def test_a_range_delete_never_splits_a_concurrent_batch(self):
        self.write_in_background(lambda n: [put(b"d/old", b""), put(b"d/%d" % (n % 8), b"")])
        everything = {"start": b"d/", "end": b"d0"}
        for _ in range(50):
            step = self.kv.call("Kv.DeleteRange", range=everything)
            read = {"consistency": "SNAPSHOT", "timestamp": step.header.token}
            if not step.more:
                self.assertFalse(self.kv.call("Kv.Scan", range=everything, read=read).rows)

    def write_in_background(self, operations):
        stop = threading.Event()

        def write():
            n = 0
            while not stop.is_set():
                n += 1
                self.kv.call("Kv.Batch", operations=operations(n))
        thread = threading.Thread(target=write)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(stop.set)

    def test_a_stale_multi_get_sees_whole_batches_at_one_timestamp(self):
        keys = [b"a/pair", b"z/pair"]
        self.write_in_background(lambda n: [put(key, b"%d" % n) for key in keys])
        seen = set()
        while len(seen) < 50:
            stale = self.kv.call("Kv.MultiGet", keys=keys, read=STALE)
            self.assertEqual(stale.items[0].version.value, stale.items[1].version.value)
            read = {"consistency": "SNAPSHOT", "timestamp": stale.read_timestamp}
            self.assertEqual(list(self.kv.call("Kv.MultiGet", keys=keys, read=read).items),
                             list(stale.items))
            seen.add(stale.items[0].version.value)

    def test_a_stale_scan_is_not_as_old_as_an_idle_group(self):
        self.kv.call("Kv.Put", key=b"l/idle", value=b"")
        for value in (b"1", b"2"):
            self.kv.call("Kv.Put", key=b"n/busy", value=value)
        # The only replica leads, so it is not stale at all.
        pages = self.kv.stream("Kv.Scan", [{"range": {"start": b"l", "end": b"o"}, "read": STALE}])
        self.assertEqual([row.version.value for page in pages for row in page.rows], [b"", b"2"])
