"""Named keyspaces: selection, isolation, quota, deletion, and the other features on their keys."""
import contextlib
import json
import os
import socket
import threading
import unittest

import grpc

from cluster import ENVIRONMENT, Keyspace, Stores
from rpc import Caller
from stores import run, until

ALL = {"key": b"\0", "range_end": b"\0"}


def pairs(server):
    return {kv.key: kv.value for kv in Caller(server.endpoint()).call("KV.Range", **ALL).kvs}


def listed(stores):
    return {one["keyspace"]["name"]: one
            for one in stores.json("etcd", "keyspace", "list")[0]["keyspaces"]}


def delete(stores, name):
    stores.ctl("etcd", "keyspace", "delete", name, "--yes")


class KeyspacesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.stores = cls.enterClassContext(Stores(3, "--loops", 2))

    def test_each_has_its_own_keys_revisions_leases_compaction_and_watches(self):
        spaces = [Keyspace(self.stores, name) for name in ("own", "own-2")]
        one, other = (Caller(space.endpoint(2)) for space in spaces)
        watch = other.stream("Watch.Watch", [{"create_request": ALL}])
        next(watch)
        one.call("Lease.LeaseGrant", ID=7, TTL=500)
        for _ in range(3):
            one.call("KV.Put", key=b"k", value=b"one", lease=7)
        one.call("KV.Compact", revision=4)
        self.assertEqual(other.code("Lease.LeaseRevoke", ID=7), "NOT_FOUND")
        self.assertEqual(other.call("KV.Put", key=b"k", value=b"other").header.revision, 2)
        self.assertEqual(next(watch).events[0].kv.value, b"other")
        self.assertEqual(other.call("KV.Range", **ALL, revision=1).count, 0)
        self.assertEqual(other.call("KV.DeleteRange", **ALL).deleted, 1)
        self.assertEqual(self.stores.ctl("get", ".etcd/own:k").strip(), "one")
        self.assertEqual([m.clientURLs[0] for m in one.call("Cluster.MemberList").members],
                         [f"http://{url}" for url in spaces[0].endpoints().split(",")])
        url = f"http://{spaces[0].endpoint(2)}"
        self.assertIn("b25l", run("curl", "-s", url + "/v3/kv/range", "-d", '{"key": "aw=="}',
                                  env=ENVIRONMENT))
        self.assertIn("b25l", run("curl", "-s", f"http://{self.stores.endpoint()}/v3/kv/range",
                                  "-H", "kvd-etcd-keyspace: own", "-d", '{"key": "aw=="}',
                                  env=ENVIRONMENT))
        until(lambda: 'kvd_etcd_revision{keyspace="own"} 4'
              in run("curl", "-s", url + "/metrics", env=ENVIRONMENT))
        self.assertNotIn("own-2", run("curl", "-s", url + "/metrics", env=ENVIRONMENT))
        one.metadata = [("kvd-etcd-keyspace", "own-2")]
        self.assertEqual(one.code("KV.Range", **ALL), "PERMISSION_DENIED")
        lease = self.stores.ctl("lease", "grant").split()[0]
        self.assertIn("etcd", self.stores.ctl("put", ".etcd/own:l", "v", "--lease", lease, code=2))
        self.stores.ctl("put", ".etcd/no-keyspace:l", "v", "--lease", lease)
        self.stores.ctl("lease", "revoke", lease)

    def test_the_quota_counts_history_and_a_compaction_clears_the_alarm(self):
        space = Keyspace(self.stores, "small", "--quota", "1MiB")
        caller = Caller(space.endpoint())
        until(lambda: caller.code("KV.Put", key=b"k", value=bytes(100_000)) != "OK")
        self.assertIn("database space exceeded", space.etcdctl("put", "k", "v", code=1))
        self.assertIn("quota is 1048576", self.stores.ctl("put", ".etcd/small:k", "v", code=None))
        self.assertIn("NOSPACE", space.etcdctl("alarm", "list"))
        self.assertEqual(self.stores.etcdctl("alarm", "list"), "")
        until(lambda: "keyspace-quota" in self.stores.ctl("health", code=None))
        space.etcdctl("compact", caller.call("KV.Range", key=b"k").header.revision - 1)
        self.assertEqual(space.etcdctl("alarm", "list"), "")
        until(lambda: caller.call("Maintenance.Status").dbSize == 2 * (1 + 100_000 + 64))
        space.etcdctl("put", "k", "v")

    def test_a_prefix_without_its_colon_names_both_keyspaces_and_an_undo(self):
        ctl, backup = self.stores.ctl, self.stores.home / "slip"
        Caller(Keyspace(self.stores, "slip").endpoint()).call("KV.Put", key=b"k", value=b"1")
        ctl("backup", "create", backup)
        Caller(Keyspace(self.stores, "slip-prod").endpoint()).call("KV.Put", key=b"k", value=b"2")
        for words in ["delete"], ["restore", backup, "--replace"]:
            told = ctl(*words, "--prefix", ".etcd/slip", code=None)
            self.assertIn("affected etcd keyspaces: slip-prod slip\n", told)
            self.assertEqual(ctl("scan", ".etcd/slip-prod:"), "")
            ctl("undo", *told.rpartition(" undo ")[2].split()[:3])
            self.assertEqual(ctl("scan", ".etcd/slip").split()[1::2], ["2", "1"])

    def test_restores_and_imports_check_the_quota_before_they_write(self):
        space = Keyspace(self.stores, "tight")
        for n in range(12):
            Caller(space.endpoint()).call("KV.Put", key=b"%d" % n, value=bytes(900_000))
        self.stores.ctl("etcd", "keyspace", "set", "tight", "--quota", "1MiB")
        snapshot, backup = self.stores.home / "tight.db", self.stores.home / "tight"
        space.etcdctl("snapshot", "save", snapshot, n=1)
        self.stores.ctl("backup", "create", backup)
        restore = "restore", backup, "--prefix", ".etcd/tight:"
        self.assertIn("12 unchanged", self.stores.ctl(*restore, "--replace", code=None))
        space.etcdctl("del", "0")
        for words in restore, ("etcd", "import", snapshot, "--keyspace", "tight"):
            self.assertRegex(self.stores.ctl(*words, "--replace", code=None), "quota is .* raise")
        self.assertEqual(len(space.etcdctl("get", "", "--prefix", "--keys-only").split()), 11)
        delete(self.stores, "tight")
        self.stores.ctl(*restore, "--replace")
        self.assertEqual(len(space.etcdctl("get", "", "--prefix", "--keys-only").split()), 12)

    def test_a_following_import_ends_with_its_keyspace(self):
        source, target = (Keyspace(self.stores, name) for name in ("followed", "follower"))
        source.etcdctl("put", "a", "1")
        follow = self.stores.spawn(*self.stores.kvctl(None), "etcd", "import", source.endpoint(),
                                   "--keyspace", "follower", "--follow")
        until(lambda: pairs(target))
        delete(self.stores, "follower")
        target = Keyspace(self.stores, "follower", "--inherit-history")
        source.etcdctl("put", "b", "2")
        self.assertNotEqual(follow.wait(60), 0)
        self.assertEqual(pairs(target), {})

    def test_a_snapshot_imports_into_another_keyspace(self):
        source, target = (Keyspace(self.stores, name) for name in ("source", "target"))
        for value in "123":
            source.etcdctl("put", "k", value)
        source.etcdctl("snapshot", "save", self.stores.home / "snapshot", n=1)
        self.stores.ctl("etcd", "import", self.stores.home / "snapshot", "--keyspace", "target")
        self.assertEqual(pairs(target), {b"k": b"3"})
        # Kubernetes compacts at a revision that it recorded before the import.
        target.etcdctl("compact", 3)

    def test_backups_restore_keyspaces_with_their_leases(self):
        backups = self.stores.home / "backups"
        for name in ("saved-1", "saved-2"):
            caller = Caller(Keyspace(self.stores, name, "--quota", "1.5GB").endpoint())
            caller.call("Lease.LeaseGrant", ID=9, TTL=500)
            caller.call("KV.Put", key=name.encode(), lease=9)
            caller.call("KV.Put", key=b"k", value=name.encode())
            self.stores.ctl("etcd", "keyspace", "set", name, "--port", 0)
            self.stores.ctl("backup", "create", backups)
        other = self.enterContext(Stores(1))
        other.ctl("restore", backups, "--prefix", ".etcd/saved")
        delete(self.stores, "saved-2")
        self.stores.ctl("restore", backups, "--prefix", ".etcd/saved-2:", "--replace")
        for stores, name in (other, "saved-1"), (other, "saved-2"), (self.stores, "saved-2"):
            caller = Caller(stores.endpoint())
            caller.metadata = [("kvd-etcd-keyspace", name)]
            self.assertEqual([(kv.key.decode(), kv.value.decode(), kv.lease)
                              for kv in caller.call("KV.Range", **ALL).kvs],
                             [("k", name, 0), (name, "", 9)])
            self.assertEqual(listed(stores)[name]["keyspace"]["quota_bytes"], "1500000000")

    def test_mistakes_are_refused_with_their_cause(self):
        space = Keyspace(self.stores, "taken")
        step = abs(self.stores.port(("etcd", 2)) - self.stores.port(("etcd", 1)))
        for words, cause in [("create Events", "lower-case"), ("create taken", "already exists"),
                             ("create default", "--etcd-listen"), ("delete taken", "--yes"),
                             ("create a --quota 50", "1048576"), ("create a --quota x", "size"),
                             (f"create a --port-offset {space.offset}", "keyspace taken"),
                             (f"create a --port-offset {space.offset + step}", "is used by"),
                             ("set nothing --quota 0", "no keyspace nothing")]:
            self.assertIn(cause, self.stores.ctl("etcd", "keyspace", *words.split(), code=None))
        self.assertIn("cannot listen", self.stores.ctl("etcd", "keyspace", "set", "taken", "--port",
                                                       self.stores.port(1) + 1, code=None))
        delete(self.stores, "taken")
        self.stores.ctl("etcd", "keyspace", "create", "taken")


class SourcePortTest(unittest.TestCase):
    """The kernel may give one source port to connections that have different destinations."""

    def bound_socket(self, port):
        connection = self.enterContext(socket.socket())
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        connection.bind(("127.0.0.1", port))
        return connection

    def caller_from(self, source_port, server):
        """A gRPC client cannot choose its source port, so its one connection is relayed."""
        entrance = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        outgoing = self.bound_socket(source_port)

        def copy(source, target):
            with contextlib.suppress(OSError):
                while data := source.recv(65536):
                    target.sendall(data)
            with contextlib.suppress(OSError):
                target.shutdown(socket.SHUT_RDWR)

        def relay():
            with entrance.accept()[0] as incoming:
                entrance.close()
                outgoing.connect(("127.0.0.1", int(server.endpoint().split(":")[1])))
                threading.Thread(target=copy, args=(incoming, outgoing), daemon=True).start()
                copy(outgoing, incoming)
        threading.Thread(target=relay, daemon=True).start()
        caller = Caller(f"127.0.0.1:{entrance.getsockname()[1]}", server.tls and server.certs)
        self.addCleanup(caller.channel.close)
        return caller

    def check_eight_keyspaces_share_a_source_port(self, stores):
        servers = [Keyspace(stores, f"space-{n}") for n in range(8)]
        servers.insert(1, stores)
        ninth = servers.pop()
        port = self.bound_socket(0).getsockname()[1]
        callers = []
        for server in servers:
            callers.append(self.caller_from(port, server))
            callers[-1].call("KV.Put", key=b"first", value=server.endpoint().encode())
        self.assertEqual(self.caller_from(port, ninth).code("KV.Put", key=b"k"), "UNAVAILABLE")
        self.assertEqual(ninth.etcdctl("get", "", "--prefix"), "")
        for server, caller in zip(servers, callers):
            own = server.endpoint()
            watch = caller.stream("Watch.Watch", [{"create_request": ALL}])
            next(watch)
            caller.call("KV.Put", key=b"second", value=own.encode())
            self.assertEqual(next(watch).events[0].kv.value, own.encode())
            self.assertEqual(server.etcdctl("get", "", "--prefix").split(),
                             ["first", own, "second", own])

    def test_without_tls(self):
        self.check_eight_keyspaces_share_a_source_port(self.enterContext(Stores(1)))

    def test_with_tls(self):
        self.check_eight_keyspaces_share_a_source_port(self.enterContext(Stores(1, tls=True)))


class DeletionTest(unittest.TestCase):
    def test_a_deletion_ends_watches_and_returns_the_group_and_the_space(self):
        stores = self.enterContext(Stores(1))
        stores.ctl("setting", "set", "history-retention-s", 2)
        groups = len(stores.json("group", "list")[0]["groups"])
        caller = Caller(Keyspace(stores, "gone").endpoint())
        for n in range(2000):
            caller.call("KV.Put", key=b"%d" % n, value=os.urandom(40_000 if n % 2 else 10_000))
        watch = caller.stream("Watch.Watch", [{"create_request": ALL}])
        next(watch)

        def megabytes():
            sizes = run("du", "-cm", *stores.home.glob("1/*/*.sst"),
                        *stores.home.glob("1/*/*.blob"), code=None)
            return int(next(one for one in sizes.splitlines() if one.endswith("total")).split()[0])
        until(lambda: megabytes() > 30)
        delete(stores, "gone")
        self.assertRaisesRegex(grpc.RpcError, "does not exist", next, watch)
        self.assertEqual(caller.code("KV.Put", key=b"k"), "FAILED_PRECONDITION")
        until(lambda: "gone" not in listed(stores) and megabytes() < 3)
        self.assertEqual(len(stores.json("group", "list")[0]["groups"]), groups)
        self.assertEqual(pairs(stores) | pairs(Keyspace(stores, "gone")), {})


class SelectionTest(unittest.TestCase):
    def test_by_server_name_and_by_user(self):
        stores = self.enterContext(Stores(0, tls=True))
        own, extensions = stores.store_tls, stores.home / "extensions"
        extensions.write_text("subjectAltName=IP:127.0.0.1,DNS:*.keyspace.kvd.test")
        run("openssl", "x509", "-new", "-key", own / "tls.key", "-subj", "/CN=kvd-store",
            "-out", own / "tls.crt")
        run("openssl", "x509", "-in", own / "tls.crt", "-CA", stores.certs / "ca.crt", "-CAkey",
            stores.certs / "ca.key", "-clrext", "-extfile", extensions, "-out", own / "new.crt")
        (own / "new.crt").replace(own / "tls.crt")
        stores.size = 1
        stores.start(1)
        stores.settle()
        red, blue = Keyspace(stores, "red"), Keyspace(stores, "blue")

        def named(name):
            return Caller(stores.endpoint(), stores.certs, server_name=f"{name}.keyspace.kvd.test")
        named("red").call("KV.Put", key=b"k", value=b"red")
        self.assertEqual(red.etcdctl("get", "k"), "k\nred\n")
        self.assertEqual(named("green").code("KV.Put", key=b"k"), "FAILED_PRECONDITION")
        self.assertEqual(stores.etcdctl("get", "k"), "")

        red.etcdctl("role", "add", "red")
        red.etcdctl("role", "grant-permission", "red", "readwrite", "", "--prefix")
        # The login follows the creation of its user at once, before the store's next poll.
        for user, flags in ("bob", []), ("ann", ["--etcd-keyspace", "red"]):
            stores.ctl("user", "add", user, "--roles", "red", "--new-password-file", "-", *flags,
                       text="password\n")
        ann, bob = "--user=ann:password", "--user=bob:password"
        self.assertIn("auth enable", stores.etcdctl(ann, "put", "k", "lost", code=None))
        stores.ctl("auth", "enable")
        self.assertEqual(stores.etcdctl(ann, "get", "k"), "k\nred\n")
        self.assertEqual(json.loads(red.etcdctl(bob, "get", "k", "-w", "json"))["count"], 1)
        stores.etcdctl(ann, "snapshot", "save", stores.home / "snapshot")
        for user in ann, bob:
            for words in "get k", "lease list", "lease grant 5", f"snapshot save {stores.home}/s":
                self.assertIn("permission denied", blue.etcdctl(user, *words.split(), code=None))
        self.assertIn("user ann", stores.ctl("auth", "disable", code=None))


if __name__ == "__main__":
    unittest.main(verbosity=2)
