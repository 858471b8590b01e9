"""Debian's python3-etcd3 on three stores, and automatic compaction."""
import io
import itertools
import os
import unittest

import etcd3
import grpc

import cluster
from stores import until


def connect(test, servers, n):
    host, port = servers.endpoint(n).split(":")
    return test.enterContext(
        etcd3.client(host, port, timeout=60, grpc_options=[("grpc.enable_http_proxy", 0)]))


class Client(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(cluster.tested(3))

    def setUp(self):
        self.one, self.other = (connect(self, self.servers, n) for n in (1, 3))

    def test_keys(self):
        for key, value in (("k/b", b"\xff\0"), ("k/a", "2"), ("k/a", "3")):
            revision = self.one.put(key, value).header.revision
        value, about = self.other.get("k/a")
        self.assertEqual((value, about.version, about.create_revision, about.mod_revision),
                         (b"3", 2, revision - 1, revision))
        self.assertEqual([value for value, _ in self.other.get_prefix("k/", sort_order="descend")],
                         [b"\xff\0", b"3"])
        self.assertEqual(self.one.delete("k/a", prev_kv=True, return_response=True)
                         .prev_kvs[0].value, b"3")
        self.assertEqual(self.one.delete_prefix("k/").deleted, 1)
        self.assertEqual(self.other.get("k/b"), (None, None))

    def test_transactions(self):
        self.assertEqual([self.one.put_if_not_exists("t", "1") for _ in "12"], [True, False])
        self.assertEqual([self.other.replace("t", "1", "2") for _ in "12"], [True, False])
        do = self.one.transactions
        succeeded, answers = self.one.transaction(
            [do.value("t") == "2", do.version("t") > 1], [do.put("t", "3"), do.get("t")], [])
        self.assertEqual((succeeded, answers[1][0][0]), (True, b"3"))

    def test_watches(self):
        first = self.one.put("w/a", "1").header.revision
        events, cancel = self.other.watch_prefix("w/", start_revision=first, prev_kv=True)
        self.one.put("w/a", "2")
        self.one.delete("w/a")
        self.assertEqual([(type(event).__name__, event.value, event.prev_value)
                          for event in itertools.islice(events, 3)],
                         [("PutEvent", b"1", b""), ("PutEvent", b"2", b"1"),
                          ("DeleteEvent", b"", b"2")])
        cancel()

    def test_a_store_that_answered_a_compaction_refuses_older_watches(self):
        for asked in [self.one, self.other] * 20:
            first = asked.put("c", "1").header.revision
            asked.put("c", "2")
            asked.compact(first + 1, physical=True)
            with self.assertRaises(etcd3.exceptions.RevisionCompactedError) as raised:
                next(asked.watch("c", start_revision=first)[0])
            self.assertEqual(raised.exception.compacted_revision, first + 1)

    def test_leases(self):
        lease = self.one.lease(500)
        self.one.put("leased", "", lease=lease)
        until(lambda: lease.keys == [b"leased"])
        self.assertEqual((lease.granted_ttl, lease.refresh()[0].TTL), (500, 500))
        with self.assertRaises(etcd3.exceptions.PreconditionFailedError):
            self.other.lease(500, lease_id=lease.id)
        lease.revoke()
        self.assertEqual(self.other.get("leased"), (None, None))

    def test_locks(self):
        with self.one.lock("lock", ttl=500) as lock:
            self.assertTrue(lock.is_acquired())
            self.assertFalse(self.other.put_if_not_exists(lock.key, ""))
        with self.other.lock("lock", ttl=500) as lock:
            self.assertTrue(lock.is_acquired())

    def test_cluster_and_maintenance(self):
        urls = sorted(url for member in self.one.members for url in member.client_urls)
        self.assertEqual(urls, sorted(f"http://{self.servers.endpoint(n)}" for n in (1, 2, 3)))
        self.assertIn(until(lambda: self.other.status().leader).client_urls[0], urls)
        self.assertEqual(list(self.one.list_alarms()), [])
        self.one.defragment()
        snapshot = io.BytesIO()
        self.other.snapshot(snapshot)
        self.assertTrue(snapshot.getvalue())


class AutomaticCompaction(unittest.TestCase):
    def is_compacted(self, client, revision):
        try:
            client.kvstub.Range(etcd3.etcdrpc.RangeRequest(key=b"k", revision=revision), 60)
        except grpc.RpcError as error:
            self.assertIn("has been compacted", error.details())
            return True
        return False

    def start(self, mode, retention):
        flags = ("--auto-compaction-mode", mode, "--auto-compaction-retention", retention)
        client = connect(self, self.enterContext(cluster.tested(1, *flags)), 1)
        return client, [client.put("k", str(n)).header.revision for n in range(20)][-1]

    def test_by_time(self):
        client, last = self.start("periodic", "1s")
        until(lambda: self.is_compacted(client, last - 1))
        self.assertEqual(client.get("k")[0], b"19")

    @unittest.skipUnless(os.environ.get("KVD_TEST_LONG"), "it takes five minutes, as with etcd")
    def test_by_revision(self):
        client, last = self.start("revision", "5")
        until(lambda: self.is_compacted(client, last - 6), 400)
        self.assertFalse(self.is_compacted(client, last - 5))


if __name__ == "__main__":
    unittest.main()
