"""Deletes and transactions over ranges that hold much deleted data."""
import os
import unittest

from cluster import Stores
from rpc import Caller

EVERYTHING = {"key": b"h/", "range_end": b"h0"}


class History(unittest.TestCase):
    # The differential test cannot check this, because etcd 3.5.16 loses the value.
    def test_a_compaction_keeps_a_key_that_its_revision_deletes_and_writes(self):
        cluster = self.enterContext(Stores(1))
        etcd = Caller(cluster.endpoint())
        etcd.call("KV.Put", key=b"k", value=b"old")
        revision = etcd.call("KV.Txn", success=[
            {"request_delete_range": {"key": b"a", "range_end": b"\0"}},
            {"request_put": {"key": b"k", "value": b"new"}}]).header.revision
        etcd.call("KV.Compact", revision=revision, physical=True)
        for at in (0, revision):
            found, = etcd.call("KV.Range", key=b"k", revision=at).kvs
            self.assertEqual((found.value, found.version), (b"new", 1))

    def test_ranges_over_deleted_data_find_exactly_the_live_keys(self):
        cluster = self.enterContext(Stores(3))
        etcd = Caller(cluster.endpoint())
        for n in range(300):
            past = etcd.call("KV.Put", key=b"h/%03d" % n, value=os.urandom(50_000)).header.revision
        self.assertEqual(etcd.call("KV.DeleteRange", key=b"h/001", range_end=b"h0").deleted, 299)
        live = [b"h/000", b"h/100", b"h/150x", b"h/299"]
        for key in live[1:]:
            etcd.call("KV.Put", key=key, value=b"again")
        cluster.stop(2)
        cluster.start(2)
        cluster.await_health()

        exist = [{**EVERYTHING, "target": "VERSION", "result": "GREATER", "version": 0}]
        reads = [{"request_range": {**EVERYTHING, "keys_only": True}},
                 {"request_range": {**EVERYTHING, "count_only": True, "revision": past}}]
        for writes in ([], [{"request_put": {"key": b"other"}}]):
            done = etcd.call("KV.Txn", compare=exist, success=reads + writes)
            self.assertTrue(done.succeeded)
            self.assertEqual([kv.key for kv in done.responses[0].response_range.kvs], live)
            self.assertEqual(done.responses[1].response_range.count, 300)
        deleted = etcd.call("KV.DeleteRange", prev_kv=True, **EVERYTHING)
        self.assertEqual([kv.key for kv in deleted.prev_kvs], live)
        self.assertEqual(etcd.call("KV.Range", **EVERYTHING).count, 0)
        cluster.ctl("verify")


if __name__ == "__main__":
    unittest.main()
