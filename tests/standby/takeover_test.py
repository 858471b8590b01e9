"""The roles of two clusters after a promotion, as operators, probes and watchers see them."""
import os
import pty
import select
import shutil
import subprocess
import unittest
import urllib.error
import urllib.request

import grpc

from rpc import Caller
from sites import Site
from stores import until


def probe(port, path):
    try:
        response = urllib.request.urlopen(f"http://127.0.0.1:{port}{path}")
    except urllib.error.HTTPError as error:
        response = error
    with response:
        return response.status, response.read().decode().strip()


def role(site):
    return probe(site.port(1) + 1, "/primary")


def cluster_id(site):
    return Caller(site.address()).call("Cluster.Members").cluster_id


class Takeover(unittest.TestCase):
    def setUp(self):
        self.primary, self.standby = (self.enterContext(Site(1)) for _ in range(2))
        self.primary.ctl("put", "order/1", "paid")
        self.standby.follow(self.primary)

    def test_a_replaced_primary_names_its_successor_and_gives_up_its_data(self):
        primary, standby = self.primary, self.standby
        until(lambda: role(standby) == (503, "standby"))
        self.assertEqual(role(primary), (200, "primary"))
        self.assertIn('"role":"standby"', probe(standby.port(("etcd", 1)), "/health")[1])
        self.assertIn(f"standby of cluster {cluster_id(primary)}", standby.ctl("status"))
        primary.stop(1)
        self.assertIn("has not learned",
                      standby.attempt("standby", "promote", "--replace-primary").stderr)
        standby.freeze()
        primary.start(1)
        version = primary.now()
        primary.ctl("put", "order/2", "only here")
        watch = primary.spawn(*primary.kvctl(), "watch", "order/", "--since", version, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        etcd = Caller(primary.address(("etcd", 1)))
        etcd_watch = etcd.stream("Watch.Watch", [{"create_request": {"key": b"a"}}])
        self.assertTrue(next(etcd_watch).created)
        standby.thaw()
        successor = f"replaced by cluster {cluster_id(standby)} at {standby.address()}"
        self.assertRegex(watch.communicate(timeout=60)[0], f"only here(?s:.*){successor}")
        for words in (["put", "a", "b"], ["get", "order/1"], ["get", "order/1", "--stale"],
                      ["scan"], ["sql", "SELECT * FROM \"order/\""]):
            self.assertIn(successor, primary.refusal(*words), words)
        self.assertIn(successor, next(etcd_watch).cancel_reason)
        with self.assertRaisesRegex(grpc.RpcError, successor):
            etcd.call("KV.Range", key=b"a")
        self.assertEqual(probe(primary.port(("etcd", 1)), "/health"),
                         (503, '{"health":"false","role":"replaced"}'))
        self.assertEqual([role(primary), role(standby)], [(503, "replaced"), (200, "primary")])
        self.assertIn('kvd_cluster_role{role="replaced"} 1', primary.metrics())
        until(lambda: f"role=replaced successor={cluster_id(standby)}" in primary.log(1))
        self.assertEqual([primary.troubles(), standby.troubles()], [{"cluster-replaced"}, set()])
        self.assertIn("order/2", primary.ctl("diff", "--since", version))
        self.assertIn("only here", primary.ctl("export", "-"))
        self.assertIn("only here",
                      primary.ctl("export", "-", "--prefix", "order/", "--format", "text"))
        primary.ctl("backup", "create", primary.home / "backups")
        self.assertIn(successor, primary.refusal("restore", primary.home / "backups"))
        third = self.enterContext(Site(1))
        self.assertIn("has been replaced", third.refusal("standby", "follow", primary.addresses()))
        standby.ctl("put", "order/3", "paid")
        self.assertIn("addresses may be exchanged",
                      standby.refusal("standby", "follow", primary.addresses(), "--discard"))
        primary.follow(standby, "--discard")
        self.assertEqual(primary.json("scan"), standby.json("scan"))
        saved = primary.role()["discarded"][0]["timestamp"]
        self.assertIn("no complete backup", primary.refusal(
            "backup", "create", primary.home / "saved", "--discarded", saved))
        primary.ctl("export", primary.home / "saved.json", "--discarded", saved)
        standby.ctl("import", primary.home / "saved.json")
        self.assertEqual(standby.ctl("get", "order/2"), "only here")

    def test_all_discarded_keys_can_be_restored(self):
        primary, empty = self.primary, self.enterContext(Site(1))
        primary.ctl("put", "session", "open", "--ttl-ms", 3_600_000)
        primary.ctl("import", "-", "--format", "csv", "--prefix", "prices/",
                    text="item,price\ntea,3\n")
        etcd = Caller(primary.address(("etcd", 1)))
        etcd.call("KV.Put", key=b"pod", value=b"running",
                  lease=etcd.call("Lease.LeaseGrant", TTL=3000).ID)
        keys = primary.ctl("scan")
        words = ["standby", "follow", empty.addresses(), "--discard"]
        self.assertIn("recoverable for 3600 s", primary.ctl(*words, "--dry-run"))
        primary.follow(empty, "--discard", "--discard-cluster", cluster_id(primary))
        self.assertEqual(primary.ctl("scan"), empty.ctl("scan"))
        primary.stop(1)
        primary.start(1)
        primary.ctl("standby", "promote")
        saved = primary.role()["discarded"][0]["timestamp"]
        self.assertIn("keeps no discarded keys", primary.refusal("export", "-", "--discarded", 5))
        primary.ctl("backup", "create", primary.home / "saved", "--discarded", saved)
        primary.ctl("restore", primary.home / "saved", "--replace")
        self.assertEqual(primary.ctl("scan"), keys)
        self.assertRegex(primary.ctl("ttl", "get", "session"), "^(59m|1h|3[56])")
        self.assertIn("3", primary.ctl("sql", "SELECT sum(price) FROM prices"))
        pods = Caller(primary.address(("etcd", 1))).call("KV.Range", key=b"pod").kvs
        self.assertEqual([pod.value for pod in pods], [b"running"])

    def await_on_a_terminal(self, words, typed, expected):
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        os.write(keyboard, typed)
        self.standby.environment["HOME"] = str(self.standby.home)  # for the shell's history
        self.standby.spawn(*self.standby.kvctl(), *words,
                           stdin=terminal, stdout=terminal, stderr=terminal)
        shown = b""
        while expected not in shown:
            self.assertTrue(select.select([keyboard], [], [], 60)[0], shown)
            shown += os.read(keyboard, 4096)

    def test_a_drill_is_reported_by_both_clusters_and_stops_neither(self):
        primary, standby = self.primary, self.standby
        until(lambda: standby.role()["primary_responds"])
        self.await_on_a_terminal(["standby", "promote"], b"n\n", b"was not confirmed")
        self.await_on_a_terminal(["shell"], b"standby promote\nn\n", b"was not confirmed")
        self.assertEqual(standby.role()["state"], "FOLLOWING")
        self.await_on_a_terminal(["standby", "promote"], b"y\n", b"promoted at")
        until(lambda: primary.troubles() == standby.troubles() == {"two-primaries"})
        primary.ctl("put", "order/2", "paid")
        # The promoted cluster has no write of its own, so it is the older one.
        self.assertRegex(primary.refusal("standby", "follow", standby.addresses(), "--discard"),
                         "1 write to 1 key(?s:.*)addresses may be exchanged")
        standby.ctl("standby", "forget", cluster_id(primary))
        primary.ctl("standby", "forget", cluster_id(standby))
        self.assertEqual(primary.troubles() | standby.troubles(), set())

    def test_both_clusters_report_writes_that_only_the_standby_has(self):
        primary, standby = self.primary, self.standby
        directory, copy = primary.home / "1", primary.home / "copy"
        primary.stop(1)
        subprocess.run(["cp", "-a", directory, copy], check=True)
        primary.start(1)
        primary.ctl("put", "order/2", "paid")
        standby.catch_up(primary)
        primary.stop(1)
        shutil.rmtree(directory)
        copy.rename(directory)
        primary.start(1)
        until(lambda: "only copy" in standby.ctl("health", code=None))
        until(lambda: "standby-ahead" in primary.troubles())
        self.assertIn("has the only copy", primary.ctl("recover", "--plan"))
        primary.ctl("put", "order/3", "paid")
        self.assertIn("--discard-cluster",
                      standby.refusal("standby", "follow", primary.addresses(), "--discard"))
        self.assertIn("order/2", standby.ctl("export", "-"))

    def test_a_feed_continues_at_the_successor(self):
        primary, standby = self.primary, self.standby
        words = ["changes", "order/", "--to", primary.home / "feed"]
        feed = primary.spawn(*primary.kvctl(), *words, "--since", primary.now(), text=True,
                             stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        until((primary.home / "feed").exists)
        standby.ctl("standby", "promote", "--planned")
        self.assertIn(standby.address(), feed.communicate(timeout=60)[0])
        standby.ctl("put", "order/2", "paid")
        standby.ctl(*words, "--limit", 1)
        self.assertIn("order/2", (primary.home / "feed/changes-00000001.jsonl").read_text())
