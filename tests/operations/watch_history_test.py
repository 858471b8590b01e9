"""Watches and incremental backups that read history over several groups, and kvctl changes."""
import json
import os
import signal
import subprocess
import unittest
from unittest import mock

from rpc import Caller
from stores import BIN, SOURCE, Cluster, run, until

SMALL_BUDGETS = {"KVD_SMALL_BUDGETS": "1"}


def move(cluster, key, group):
    def moved():
        rows = [line.split() for line in cluster.ctl("shard", "list").splitlines()[2:]]
        shard, _, _, _, owner, *_ = [row for row in rows if row[1] <= key][-1]
        return owner == str(group) or "OK" in cluster.ctl("shard", "move", shard, group, code=None)
    until(moved)


def spread(cluster):
    """Gives the keys that begin with a, n and z to three groups."""
    until(lambda: len(cluster.json("group", "list")[0]["groups"]) >= 4)
    cluster.ctl("setting", "set", "auto-merge", 0)
    for key in "mx":
        until(lambda: "OK" in cluster.ctl("shard", "split", key, code=None))
    for key, group in zip("anz", (2, 3, 4)):
        move(cluster, key, group)
    cluster.settle()


def put(cluster, key, value="v"):
    cluster.ctl("put", key, value)
    return int(cluster.json("get", key)[0]["version"])


def load(cluster, keys):
    cluster.ctl("import", "--format", "raw", "-", text="".join(f"{key}\tv\n" for key in keys))


def messages(stream, upto):
    """The (version, key) pairs of each message, until the watch has reached `upto`."""
    out = []
    for message in stream:
        out.append([(event.version.version, event.key.decode()) for event in message.events])
        if message.resolved >= upto:
            break
    stream.cancel()
    return out


def lines(path):
    text = path.read_text() if path.exists() else ""
    return [json.loads(line) for line in text.split("\n")[:-1]]


class NormalBudgets(unittest.TestCase):
    def test_concurrent_searches_complete(self):
        cluster = self.enterContext(Cluster(1, "--cores", 12))
        spread(cluster)
        put(cluster, "a")
        cluster.ctl("backup", "create", cluster.home / "backups", "--keep-history-hours", 1)
        keys = [f"{letter}{n:05}" for letter in "anz" for n in range(13_000)]
        load(cluster, keys)
        last = put(cluster, "z")
        # A restart empties the change logs.
        cluster.stop(1)
        cluster.start(1)
        until(lambda: cluster.ctl("scan", "--count", code=None).strip() == str(len(keys) + 2))
        caller = Caller(cluster.address())
        streams = [caller.stream("Kv.Watch", [{"after": last - 1}]) for _ in range(6)]
        for stream in streams:
            self.assertEqual(sum(messages(stream, last), []), [(last, "z")])
        link, = cluster.json("backup", "create", cluster.home / "backups")
        self.assertEqual(int(link["rows"]), len(keys) + 1)

    def test_the_python_example_prints_a_large_value(self):
        cluster = self.enterContext(Cluster(1))
        run("sh", "-c", 'PATH=/usr/bin:$PATH; protoc -I "$0" --python_out=. --grpc_python_out=. '
            "--plugin=protoc-gen-grpc_python=$(command -v grpc_python_plugin) "
            "kvd/v1/common.proto kvd/v1/kv.proto", SOURCE / "proto", cwd=cluster.home)
        printed = cluster.home / "printed"
        with open(printed, "w") as out:
            cluster.spawn("/usr/bin/python3", "-B", SOURCE / "client/examples/python/watch.py",
                          cluster.address(), "key", stdout=out,
                          env={**os.environ, "PYTHONPATH": str(cluster.home)})
        until(lambda: put(cluster, "key") and printed.read_text())
        Caller(cluster.address()).call("Kv.Put", key=b"key", value=b"x" * 5_000_000)
        put(cluster, "key", "last")
        until(lambda: printed.read_text().endswith("x" * 5_000_000 + "\nlast\n"))


class SmallBudgets(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.enterClassContext(mock.patch.dict(os.environ, SMALL_BUDGETS))
        cls.cluster = cls.enterClassContext(Cluster(3, "--cores", 4))
        spread(cls.cluster)

    def test_a_write_from_history_arrives_in_one_message(self):
        cluster = self.cluster
        first = put(cluster, "a/whole")
        keys = [f"n/whole/{n:04}" for n in range(1_010)]
        load(cluster, keys)
        caller = Caller(cluster.address())
        caller.call("Kv.Batch", operations=[{"key": key.encode(), "delete": {}} for key in keys])
        # The new owner has the versions only in its engine.
        move(cluster, "n", 2)
        self.addCleanup(move, cluster, "n", 3)
        last = put(cluster, "z/whole")
        told = messages(caller.stream("Kv.Watch", [{"after": first}]), last)
        events = sum(told, [])
        self.assertEqual(events, sorted(set(events)))
        self.assertEqual(sorted(key for _, key in events), sorted(2 * keys + ["z/whole"]))
        versions = [version for message in told for version in {at for at, _ in message}]
        self.assertEqual(len(versions), len(set(versions)), "a write is in two messages")

    def test_a_search_continues_with_the_next_request(self):
        """A search of a large range takes longer than the timeouts of stores and clients."""
        cluster = self.cluster
        first = put(cluster, "a/long")
        load(cluster, [f"a/long/{n:04}" for n in range(1_000)])
        caller, searching = Caller(cluster.address()), []
        poll = {"key": b"a", "watch": {"range": {"start": b"a/long/", "end": b"a/long0"}},
                "from": first, "watch_id": 8, "wait_ms": 0}

        def events():
            item, = caller.call("Kv.Pipeline", items=[{"id": 1, "changes": poll}]).items
            changes = item.changes
            poll["shards"] = changes.shards
            searching.append(changes.searching and not changes.events)
            return changes.events
        self.assertTrue(until(events)[0].key.startswith(b"a/long/"))
        self.assertIn(True, searching)

    def test_a_replaced_request_is_no_error(self):
        """A paused store delivers a watch's requests to a leader in any order."""
        cluster = self.cluster
        caller = Caller(cluster.address())
        watch = {"key": b"a", "watch": {"range": {"start": b"a/idle", "end": b"a/idlf"}}}

        def ask(*requests):
            items = [{"id": n + 1, "changes": {**watch, **one}} for n, one in enumerate(requests)]
            return caller.call("Kv.Pipeline", items=items).items[0]
        now = until(lambda: (item := ask({})).HasField("changes") and item.changes)
        poll = {"from": now.upto, "shards": now.shards, "watch_id": 7, "wait_ms": 5_000}
        replaced = ask(poll, poll)
        self.assertFalse(replaced.HasField("error"), replaced)
        self.assertEqual(replaced.changes.shards, now.shards)

    def test_watches_and_backups_survive_moves_and_pauses(self):
        cluster, watchers = self.cluster, []
        backups = cluster.home / "backups"
        for n in (1, 2, 3):
            with open(cluster.home / f"watched{n}", "w") as out:
                watchers.append(cluster.spawn(
                    BIN / "kvctl", "--connect", cluster.address(n), "-o", "json", "watch",
                    "--progress", stdout=out))
            self.addCleanup(watchers[-1].kill)
            until(lambda: lines(cluster.home / f"watched{n}"))
        cluster.ctl("backup", "create", backups, "--keep-history-hours", 1)
        written = []
        for n in (1, 2, 3):
            keys = [f"{letter}/{n}/{i:03}" for letter in "anz" for i in range(200)]
            load(cluster, keys)
            backup = cluster.spawn(*cluster.kvctl(), "-o", "json", "backup", "create", backups,
                                   "--keep-history-hours", 1, stdout=subprocess.PIPE)
            move(cluster, "z", 1 + n)
            self.assertEqual(int(json.loads(backup.communicate(timeout=60)[0])["rows"]),
                             len(keys) + (3 if written else 0))
            cluster.processes[n].send_signal(signal.SIGSTOP)
            try:
                for letter in "anz":
                    keys.append(f"{letter}/{n}/paused")
                    run(BIN / "kvctl", "--timeout-ms", 60_000, "--connect",
                        cluster.address(n % 3 + 1), "put", keys[-1], "v")
            finally:
                cluster.processes[n].send_signal(signal.SIGCONT)
            written += keys
        for n, watcher in enumerate(watchers, 1):
            def seen():
                self.assertIsNone(watcher.poll())
                keys = [one["key"] for one in lines(cluster.home / f"watched{n}") if "key" in one]
                return written[-1] in keys and keys
            self.assertEqual(sorted(until(seen)), sorted(written))


class Feeds(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))

    def test_a_second_feed_on_one_directory_is_refused(self):
        cluster, to = self.cluster, self.cluster.home / "one"
        feed = cluster.spawn(*cluster.kvctl(), "changes", "one/", "--to", to)
        self.addCleanup(feed.kill)
        until((to / "CHECKPOINT").exists)
        second = cluster.spawn(*cluster.kvctl(), "changes", "one/", "--to", to,
                               stderr=subprocess.PIPE, text=True)
        self.assertIn("in use by another kvctl changes", second.communicate(timeout=30)[1])
        self.assertNotEqual(second.returncode, 0)

    def test_a_feed_starts_after_a_run_that_was_refused(self):
        cluster, to = self.cluster, self.cluster.home / "refused"
        to.mkdir()
        (to / "changes-00000001.jsonl").touch()
        after = put(cluster, "refused/a") - 1
        cluster.ctl("changes", "refused/", "--to", to, "--after", after, "--limit", 1)
        self.assertEqual([line["key"] for line in lines(to / "changes-00000001.jsonl")],
                         ["refused/a"])

    def test_a_feed_that_fell_behind_continues_from_a_snapshot(self):
        cluster = self.enterContext(Cluster(1))
        to = cluster.home / "behind"
        command, file = ["changes", "f/", "--to", to], to / "changes-00000001.jsonl"
        first = put(cluster, "f/gone")
        cluster.ctl(*command, "--after", first - 1, "--limit", 1)
        cluster.ctl("delete", "f/gone")
        put(cluster, "f/kept")
        cluster.stop(1)
        cluster.start(1, "--retention-s", 1)
        until(lambda: put(cluster, "other") and "older than the retained history" in cluster.ctl(
            "watch", "--after", first, "--limit", 1, code=None))
        cluster.ctl("setting", "set", "history-retention-s", 3600)
        self.assertIn("--resync", cluster.ctl(*command, "--limit", 1, code=None))
        feed = cluster.spawn(*cluster.kvctl(), *command, "--resync", "--limit", 1)
        until(lambda: len(lines(file)) == 4)
        put(cluster, "f/new")
        self.assertEqual(feed.wait(60), 0)
        self.assertEqual([line.get("key") or line["snapshot"] for line in lines(file)],
                         ["f/gone", "begin", "f/kept", "end", "f/new"])
