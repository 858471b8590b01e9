"""Atomic deletes and restores, kvctl undo, and bulk changes as operations."""
import os
import re
import shlex
import signal
import subprocess
import unittest
import unittest.mock

from history_test import load
from rpc import Caller
from stores import BIN, Cluster, run, until
from watch_history_test import SMALL_BUDGETS, put, spread

HOUR_MS = 3_600_000


def now(cluster):
    """A timestamp that every group has reached, so that later writes are above it."""
    return cluster.json("diff", "--since", "now", "--count")[0]["until"]


def follow_hint(output):
    """Runs the undo command that a bulk change has printed, and returns its two outputs."""
    words = shlex.split(re.search(r"^to undo this \(.*?\): kvctl (.*)$", output, re.M)[1])
    return run(BIN / "kvctl", *words, code=None)


class SeveralGroups(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(3, "--cores", 4))
        spread(cls.cluster)
        cls.ctl = cls.cluster.ctl
        cls.caller = Caller(cls.cluster.address())

    def setUp(self):
        self.ctl("delete", "--all", "--no-count")
        self.directory = self.cluster.home / self.id()

    def versions(self):
        return {row.key.decode(): row.version
                for page in self.caller.stream("Kv.Scan", [{}]) for row in page.rows}

    def events(self, after):
        """The changed keys by timestamp."""
        end, events = now(self.cluster), {}
        for page in self.caller.stream("Kv.Watch", [{"after": after, "progress_ms": 100}]):
            for event in page.events:
                events.setdefault(event.version.version, []).append(event.key.decode())
            if page.resolved >= end:
                break
        return list(events.values())

    def undo(self, *words):
        result, = self.cluster.json("undo", *words)
        return result["written"], result["deleted"], result["skipped"]

    def test_the_hint_of_an_import_keeps_later_writes(self):
        for environment in ({}, SMALL_BUDGETS):
            self.ctl("delete", "--all")
            before = {f"a/{n:02}": "old" for n in range(30)}
            load(self.cluster, {**before, "n/1": "open"})
            rows = "".join(f'{{"key": "{key}", "value": "new"}}\n' for key in [*before, "z/9"])
            imported = self.ctl("import", "-", text=rows, code=None)
            later = {"a/03": "later", "n/1": "paid", "n/2": "open"}
            load(self.cluster, later)
            self.ctl("delete", "a/04")
            with unittest.mock.patch.dict(os.environ, environment):
                undone = follow_hint(imported)
            self.assertIn("OK 28 written, 1 deleted, 2 skipped", undone)
            self.assertIn("skipped a/03", undone)
            del before["a/04"]
            self.assertEqual({key: row.value.decode() for key, row in self.versions().items()},
                             {**before, **later})

    def import_values(self, values):
        rows = "".join(f'{{"key": "{key}", "value": "{value}"}}\n' for key, value in values.items())
        return self.ctl("import", "-", text=rows, code=None)

    def values(self):
        return {key: row.value.decode() for key, row in self.versions().items()}

    def test_hints_revert_several_changes_newest_first(self):
        good = {f"{'anz'[n % 3]}/{n:02}": "good" for n in range(30)}
        for environment in ({}, SMALL_BUDGETS):
            self.ctl("delete", "--all")
            load(self.cluster, good)
            changes = [self.import_values(dict.fromkeys([*good, "z/new"], "bad"))]
            self.ctl("put", "a/00", "bad")  # the same value, but a write that nobody reverts
            changes.append(self.import_values({"a/00": "worse", "a/03": "bad", "z/02": "worse"}))
            changes.append(self.ctl("delete", "--all", code=None))
            changes.append(self.import_values({"a/06": "again", "z/05": "again"}))
            self.ctl("put", "n/01", "later")
            with unittest.mock.patch.dict(os.environ, environment):
                for change in reversed(changes):
                    follow_hint(change)
            self.assertEqual(self.values(), {**good, "a/00": "bad", "n/01": "later"})

    def test_a_change_counts_again_after_the_undo_of_its_undo(self):
        first = self.import_values({"a/1": "x", "a/2": "x", "a/3": "x"})
        follow_hint(follow_hint(self.import_values({"a/1": "x", "a/2": "y"})))
        self.assertIn("1 deleted, 2 skipped", follow_hint(first))
        self.assertEqual(self.values(), {"a/1": "x", "a/2": "y"})

    def test_hints_revert_several_layouts_of_a_table(self):
        changes = [self.ctl("import", "-", "--format", "csv", "--prefix", "t/", "--key", "id",
                            "--replace", text=text, code=None)
                   for text in ("id,a\n1,x\n", "b,id\ny,1\n", "id,c\n1,z\n2,z\n")]
        follow_hint(changes[2])
        follow_hint(changes[1])
        self.assertEqual(self.ctl("sql", "--format", "csv", "SELECT * FROM t"), "id,a\n1,x\n")

    def test_an_undo_until_a_time_never_mixes_two_layouts(self):
        def import_csv(text, *words):
            return self.ctl("import", "-", "--format", "csv", "--prefix", "t/", "--key", "id",
                            *words, text=text, code=None)
        created = import_csv("id,a\n1,x\n")
        import_csv("id,a\n2,y\n")
        self.assertIn("1 deleted", follow_hint(created))
        self.assertEqual(self.ctl("sql", "--format", "csv", "SELECT a FROM t").split(), ["a", "y"])
        self.assertIn("1 written", follow_hint(import_csv("b,id\nz,3\n", "--replace")))
        self.assertEqual(self.ctl("sql", "--format", "csv", "SELECT a FROM t").split(), ["a", "y"])
        replaced = import_csv("b,id\nz,3\n", "--replace")
        import_csv("b,id\nz,4\n")
        self.assertIn("nothing was changed", follow_hint(replaced))
        told = self.ctl("delete", "--prefix", "t", "--dry-run", code=None)
        self.assertEqual(told, "dry run: 2 deleted; nothing was changed\n"
                               "kvctl: affected tables: t/\n")
        self.assertEqual(list(self.versions())[-2:], ["t/3", "t/4"])

    def test_a_delete_is_one_change_and_its_hint_reverts_it(self):
        keys = sorted(f"{group}/{n}" for group in "anz" for n in range(1500))
        load(self.cluster, dict.fromkeys([*keys, "zz"], "v"))
        before, start = self.ctl("scan"), now(self.cluster)
        deleted = self.ctl("delete", "--range", "a", "z0", code=None)
        self.assertIn("OK deleted 4500\n", deleted)
        self.assertEqual((self.ctl("scan"), self.events(start)), ("zz\tv\n", [keys]))
        self.assertEqual(self.ctl("diff", "--range", "n", "o", "--since", start).count("n/"), 1500)
        undone = follow_hint(deleted)
        self.assertIn("OK 4500 written, 0 deleted, 0 skipped", undone)
        self.assertEqual((self.ctl("scan"), self.events(start)), (before, [keys, keys]))
        follow_hint(undone)
        self.assertEqual(self.ctl("scan"), "zz\tv\n")

    def test_the_hint_quotes_any_prefix(self):
        for prefix in (b"it's $x/", b"-x", b"\x01\xfe", b"[a,b]"):
            self.ctl("--hex", "put", (prefix + b"k").hex(), "00")
            follow_hint(self.ctl("--hex", "delete", "--prefix", prefix.hex(), code=None))
            self.ctl("--hex", "get", (prefix + b"k").hex())

    def test_an_undo_writes_only_the_difference(self):
        for budgets in ({}, SMALL_BUDGETS):  # from the changes, and from two scans
            load(self.cluster, {f"{group}{n}": "old" for group in "anz" for n in range(20)})
            before, time = self.ctl("scan"), now(self.cluster)
            load(self.cluster, {f"a{n}": "old" for n in range(20)} | {"n1": "new", "z+": "new"})
            self.ctl("delete", "a1")
            start = now(self.cluster)
            with unittest.mock.patch.dict(os.environ, budgets):
                self.assertEqual(self.undo("--all", "--to", time, "--dry-run"), (2, 1, 0))
                self.assertEqual(self.undo("--all", "--to", time), (2, 1, 0))
                self.assertEqual(self.undo("--all", "--to", time), (0, 0, 0))
            self.assertEqual((self.ctl("scan"), self.events(start)), (before, [["a1", "n1", "z+"]]))

    def test_an_undo_keeps_expiry_times_and_leases(self):
        alive, ended = (self.ctl("lease", "grant", "--ttl-ms", HOUR_MS).strip() for _ in range(2))
        for key, *flags in (("ttl", "--ttl-ms", HOUR_MS), ("alive", "--lease", alive),
                            ("ended", "--lease", ended), ("plain",)):
            self.ctl("put", f"n/{key}", "v", *flags)
        expires_at = self.versions()["n/ttl"].expires_at
        now(self.cluster)
        time = self.cluster.json("put", "n/brief", "v", "--ttl-ms", 100)[0]["version"]
        until(lambda: "n/brief" not in self.versions())
        self.ctl("delete", "--prefix", "n/")
        self.ctl("put", "n/ttl", "v")
        self.ctl("put", "n/plain", "v", "--ttl-ms", HOUR_MS)
        self.ctl("lease", "revoke", ended)
        output = self.ctl("undo", "n/", "--to", time, code=None)
        self.assertIn("skipped n/ended: its lease has ended", output)
        self.assertIn("skipped n/brief: its expiry time has passed", output)
        versions = self.versions()
        self.assertEqual({key: one.expires_at != 0 for key, one in versions.items()},
                         {"n/alive": False, "n/plain": False, "n/ttl": True})
        # The time is converted between the cluster's clock and the group's expiry clock.
        self.assertAlmostEqual(versions["n/ttl"].expires_at >> 18, expires_at >> 18, delta=1000)
        self.ctl("lease", "revoke", alive)
        self.assertEqual(set(self.versions()), {"n/plain", "n/ttl"})

    def test_an_undo_neither_revives_a_lock_nor_lowers_its_number(self):
        kvctl = shlex.join(map(str, self.cluster.kvctl()))
        time = self.ctl("lock", "n/lock", "sh", "-c",
                        f"{kvctl} -o json put n/data v | jq -r .version_text").strip()
        self.ctl("lock", "n/lock", "true")
        until(lambda: set(self.versions()) == {"n/data", "n/lock#"})
        before = self.ctl("scan")
        self.assertEqual(self.undo("n/", "--to", time), (0, 0, 2))
        self.assertEqual(self.ctl("scan"), before)

    def import_table(self, text):
        path = self.cluster.home / "table.csv"
        path.write_text(text)
        self.ctl("import", path, "--prefix", "n/table/", "--key", "id", "--replace")

    def test_an_undo_restores_a_table_with_its_descriptor(self):
        empty = now(self.cluster)
        self.import_table("id,qty\n1,5\n2,6\n")
        time = now(self.cluster)
        self.import_table("qty,id,note\n100,3,x\n")
        start = now(self.cluster)
        self.ctl("undo", "n/table/", "--to", time)
        self.assertEqual(len(self.events(start)), 1)
        total = self.ctl("job", "run", "query", "--input", "prefix:n/table/",
                         "--select", "sum(qty)")
        self.assertEqual(total.splitlines()[-1], "11")
        self.ctl("undo", "n/table/", "--to", empty)
        self.assertEqual(self.versions(), {})

    def test_a_restore_is_one_change_of_the_keys_that_differ(self):
        self.import_table("id,qty\n1,5\n")
        load(self.cluster, dict.fromkeys(["a", "n", "z"], "old"))
        self.ctl("backup", "create", self.directory)
        saved = self.ctl("scan")
        load(self.cluster, {"a": "new", "z+": "new"})
        self.ctl("delete", "n")
        live, start = self.ctl("scan"), now(self.cluster)
        plan, = self.cluster.json("restore", self.directory, "--replace", "--dry-run")
        self.assertEqual(plan["changes"], {"written": 2, "deleted": 1, "unchanged": 5})
        output = self.ctl("restore", self.directory, "--replace", code=None)
        self.assertIn("2 written, 1 deleted, 5 unchanged", output)
        self.assertEqual((self.ctl("scan"), self.events(start)), (saved, [["a", "n", "z+"]]))
        follow_hint(output)
        self.assertEqual(self.ctl("scan"), live)
        self.assertEqual(self.ctl("restore", self.directory, "--prefix", "typo/"),
                         "nothing to restore\n")

    def test_an_open_change_is_listed_and_can_be_cancelled(self):
        put(self.cluster, "n/key")
        change = self.caller.call("Bulk.BeginChange", request_id=1, expected_rows=7, ranges=[
            {"range": {"start": b"n/", "end": b"n0"}, "replace": True}]).change_id
        self.assertRegex(self.ctl("op", "list"), rf"{change} +bulk-write .* \[n/, n0\) +0 of 7")
        self.ctl("op", "cancel", change)
        self.assertEqual(self.ctl("delete", "--prefix", "n/"), "OK deleted 1\n")


class OneStore(unittest.TestCase):
    def test_a_time_before_the_history_is_refused_and_a_delete_still_counts(self):
        with Cluster(1) as cluster:
            cluster.ctl("setting", "set", "undo-window-s", 0)
            cluster.ctl("setting", "set", "history-retention-s", 1)
            time = put(cluster, "k/1")
            put(cluster, "k/1", "new")
            until(lambda: "the oldest usable time is" in cluster.ctl(
                "undo", "k/", "--to", time, "--dry-run", code=None))
            self.assertEqual(cluster.ctl("delete", "--prefix", "k/"), "OK deleted 1\n")
            self.assertNotIn("delete", cluster.ctl("backup", "pins"))

    def test_a_refused_delete_spares_the_groups_that_the_user_may_write(self):
        with Cluster(1, "--cores", 8, tls=True) as cluster:
            cluster.spread("k/5")
            cluster.ctl("auth", "enable")
            cluster.issue("--users", "app")
            cluster.ctl("role", "grant", "app", "read,write", "k/")
            cluster.ctl("user", "add", "app", "--roles", "app")
            load(cluster, {"k/1": "v", "k/9": "v"})
            for flags in ([], ["--no-atomic"]):
                cluster.ctl("delete", "--range", "k/", "z", *flags, user="app", code=8)
                cluster.ctl("delete", "--range", "a", "k0", *flags, user="app", code=8)
            self.assertEqual(cluster.ctl("scan"), "k/1\tv\nk/9\tv\n")

    def test_permissions_and_an_interrupted_restore(self):
        with Cluster(1, tls=True) as cluster:
            cluster.ctl("auth", "enable")
            cluster.issue("--users", "app,writer,slow")
            for user, rights in (("app", "read,write"), ("writer", "write")):
                cluster.ctl("role", "grant", user, rights, "k/")
                cluster.ctl("user", "add", user, "--roles", user)
            cluster.ctl("user", "add", "slow", "--roles", "admin", "--bytes-per-second", 30_000)
            load(cluster, {f"k/{n}": "v" * 4000 for n in range(300)})
            cluster.ctl("backup", "create", cluster.home / "backup")
            time = put(cluster, "k/0", "new")

            restore = cluster.spawn(*cluster.kvctl("slow"), "restore", cluster.home / "backup",
                                    "--replace", stderr=subprocess.PIPE, text=True,
                                    preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
            until(lambda: "restore" in cluster.ctl("op", "list"))
            restore.send_signal(signal.SIGINT)
            self.assertIn("interrupted; nothing was changed", restore.communicate(timeout=60)[1])
            self.assertEqual(restore.returncode, -signal.SIGINT)
            self.assertEqual(cluster.ctl("get", "k/0"), "new")

            self.assertEqual(cluster.ctl("delete", "--prefix", "k/11", user="writer"),
                             "OK deleted 11\n")
            self.assertEqual(cluster.ctl("delete", "--prefix", "k/", user="app"),
                             "OK deleted 289\n")
            cluster.ctl("undo", "k/", "--to", time, user="writer", code=8)
            cluster.ctl("undo", "k", "--to", time, user="app", code=8)
            cluster.ctl("delete", "--prefix", "k", "--no-count", user="app", code=8)
            self.assertIn("OK 300 written", cluster.ctl("undo", "k/", "--to", time, user="app"))
