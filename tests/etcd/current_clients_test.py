"""The behaviour that clients and tools of etcd 3.5 to 3.7 rely on."""
import concurrent.futures
import itertools
import unittest

from cluster import Keyspace, Stores
from rpc import Caller
from stores import run, until

ALL = {"key": b"\0", "range_end": b"\0"}


class CurrentClientsTest(unittest.TestCase):
    def test_the_parts_of_a_list_show_the_current_revision_and_a_compaction(self):
        caller = Caller(self.enterContext(Stores(1)).endpoint())
        for key in b"abcdef":
            caller.call("KV.Put", key=bytes([key]), value=bytes(70_000))
        request = {"key": b"a", "range_end": b"z", "limit": 1, "revision": 7}
        for n, key in enumerate(b"abcd"):
            now = caller.call("KV.DeleteRange", key=bytes([key])).header.revision
            part = caller.call("KV.Range", **request)
            self.assertEqual((part.header.revision, part.count, [kv.key for kv in part.kvs]),
                             (now, 6 - n, [bytes([key])]))
            request["key"] = bytes([key, 0])
        caller.call("KV.Compact", revision=now)
        self.assertEqual(caller.code("KV.Range", **request), "OUT_OF_RANGE")

    def test_a_range_stream_merges_to_the_response_of_range(self):
        caller = Caller(self.enterContext(Stores(1)).endpoint())
        for n in range(30):
            caller.call("KV.Put", key=b"%02d" % n, value=bytes(100_000))
        self.assertGreater(len(list(caller.stream("KV.RangeStream", [ALL]))), 2)
        for limit, more in itertools.product((0, 1, 15, 30, 31), (
                {}, {"keys_only": True}, {"count_only": True}, {"revision": 20})):
            request = {**ALL, "limit": limit, **more}
            merged, *rest = (one.range_response
                             for one in caller.stream("KV.RangeStream", [request]))
            for part in rest:
                self.assertFalse(merged.HasField("header"))
                merged.MergeFrom(part)
            self.assertTrue(merged == caller.call("KV.Range", **request), request)
        self.assertEqual(caller.code("KV.RangeStream", **ALL, sort_order=2), "UNIMPLEMENTED")

    def test_many_streams_do_not_block_their_connection(self):
        caller = Caller(self.enterContext(Stores(1)).endpoint())
        watches = []
        for _ in range(1200):
            watches.append(caller.stream("Watch.Watch", [{"create_request": {"key": b"k"}}]))
            next(watches[-1])
        caller.call("KV.Put", key=b"k")
        self.assertTrue(all(next(watch).events for watch in watches))

    def test_the_last_store_serves_stale_reads_and_snapshots_even_after_a_restart(self):
        stores = self.enterContext(Stores(3))
        spaces = [stores, Keyspace(stores, "named")]

        def get(space):
            return space.etcdctl("get", "k", "--consistency=s", n=3, code=None)
        for space in spaces:
            # After a put through store 3, the leader would answer its reads while it lags.
            space.etcdctl("put", "k", "saved", n=1)
            until(lambda space=space: get(space) == "k\nsaved\n")
        stores.kill(1)
        stores.kill(2)
        for restart in False, True:
            if restart:
                stores.stop(3)
                stores.start(3)
            for space in spaces:
                self.assertEqual(get(space), "k\nsaved\n", f"restart: {restart}")
                space.etcdctl("snapshot", "save", stores.home / "snapshot", n=3)
                self.assertIn(b"saved", (stores.home / "snapshot").read_bytes())

    def test_any_user_name_and_many_logins_at_once(self):
        stores = self.enterContext(Stores(1, tls=True))
        caller = Caller(stores.endpoint(), stores.certs)
        user = {"name": "system:node:Zoë Müller", "password": "password"}
        caller.call("Auth.UserAdd", **user)
        caller.call("Auth.UserGrantRole", user=user["name"], role="root")
        self.assertFalse(caller.call("Auth.AuthStatus").enabled)
        stores.ctl("auth", "enable")
        with concurrent.futures.ThreadPoolExecutor(100) as pool:
            logins = list(pool.map(lambda _: caller.call("Auth.Authenticate", **user), range(100)))
        self.assertEqual(caller.code("Auth.Authenticate", name=user["name"], password="other"),
                         "INVALID_ARGUMENT")
        caller.metadata = [("token", logins[-1].token)]
        self.assertTrue(caller.call("Auth.AuthStatus").enabled)

    def test_an_intermediate_ca_alone_is_trusted_and_its_root_is_not(self):
        stores = self.enterContext(Stores(0, tls=True))
        stores.flags.remove("--tls-anonymous")
        certs = stores.certs

        def issue(directory, subject, issuer, extension="basicConstraints=CA:FALSE"):
            directory.mkdir(exist_ok=True)
            run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", subject,
                "-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key", "-addext", extension,
                "-keyout", directory / "tls.key", "-out", directory / "tls.crt")
            (directory / "ca.crt").write_text((certs / "middle/tls.crt").read_text())
        issue(certs / "middle", "/CN=middle", certs / "ca", "keyUsage=keyCertSign")
        issue(certs / "user-outsider", "/CN=admin", certs / "ca")
        issue(stores.store_tls, "/CN=kvd-store", certs / "middle/tls",
              "subjectAltName=IP:127.0.0.1")
        issue(certs / "user-admin", "/CN=admin", certs / "middle/tls")
        issue(certs / "user-nameless", "/O=team", certs / "middle/tls")
        (certs / "ca.crt").write_text((certs / "middle/tls.crt").read_text())
        stores.start(1)
        stores.start(2, *stores.invitation())

        def put(user, *flags):
            own = certs / f"user-{user}"
            return stores.etcdctl("--cert", own / "tls.crt", "--key", own / "tls.key", *flags,
                                  "put", "k", "v", n=2, code=None)
        until(lambda: put("admin") == "OK\n")
        self.assertEqual(put("nameless"), "OK\n")
        self.assertIn("Error", put("outsider", "--command-timeout=2s"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
