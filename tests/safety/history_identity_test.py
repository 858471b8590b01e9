"""Resume tokens and timestamps are refused once their history is lost, and only then."""
import json
import shlex
import shutil
import unittest

import grpc

from rpc import Caller
from stores import Cluster, until

LOST = "OUT_OF_RANGE"


def prefix(text):
    return {"start": text.encode(), "end": text.encode() + b"\xff"}


def put(cluster, key):
    return int(cluster.json("put", key, 1)[0]["version"])


def token_after_put(cluster, key, n=1):
    """The token of a watch that has delivered a put of the key."""
    stream = Caller(cluster.address(n)).stream("Kv.Watch", [{"range": prefix(key[0])}])
    next(stream)
    put(cluster, key)
    token = next(page.resume for page in stream if page.events)
    stream.cancel()
    return token


def watch_code(cluster, text, n=1, **position):
    return Caller(cluster.address(n)).code("Kv.Watch", range=prefix(text), **position)


def await_history(cluster, n=1):
    """Until the store names the history in its tokens."""
    def named():
        try:
            return Caller(cluster.address(n)).call("Kv.Watch").resume[0] == 2
        except grpc.RpcError:
            return False
    until(named)


class NewCluster(unittest.TestCase):
    def test_positions_of_the_lost_cluster_are_refused(self):
        old = self.enterContext(Cluster())
        await_history(old)
        version, backup, feed = put(old, "c/kept"), old.home / "backup", old.home / "feed"
        old.ctl("backup", "create", backup)
        token = token_after_put(old, "c/lost")
        old.ctl("changes", "c/", "--to", feed, "--after", version, "--limit", 1)
        new = self.enterContext(Cluster())
        new.ctl("restore", backup)
        await_history(new)
        self.assertEqual(watch_code(new, "c", resume=token), LOST)
        self.assertEqual(watch_code(new, "c", after=version), LOST)
        # Timestamp 1 belongs to no cluster, so only the safe point, once it has moved, refuses it.
        try:
            Caller(new.address()).call("Kv.Watch", range=prefix("c"), after=1)
        except grpc.RpcError as error:
            self.assertIn("history-retention-s", error.details())
        for words in (["get", "c/kept", "--at"], ["scan", "--at"], ["diff", "c/", "--since"],
                      ["undo", "c/", "--to"], ["sql", "SELECT * FROM kv('c/')", "--timestamp"]):
            self.assertRegex(new.ctl(*words, version, code=None), "retained history", words)
        self.assertEqual(new.ctl("scan", "--keys-only").split(), ["c/kept"])
        for words in (["diff", "c/", "--since"], ["history", "c/kept", "--since"],
                      ["watch", "c/", "--limit", 1, "--after"]):
            self.assertRegex(new.ctl(*words, "5m"), r"^(added|put|\d+)\t", words)
        new.ctl("changes", "c/", "--to", new.home / "feed", "--limit", 1, "--after", "5m")
        self.assertIn("retained history", new.ctl("undo", "c/", "--to", "5m", code=None))
        self.assertIn("another cluster", new.ctl("changes", "c/", "--to", feed, code=None))
        new.spawn(*new.kvctl(), "changes", "c/", "--to", feed, "--resync")
        until(lambda: '"snapshot": "end"' in (feed / "changes-00000001.jsonl").read_text())


class Rollback(unittest.TestCase):
    def test_a_token_survives_restarts_but_not_a_rollback(self):
        cluster = self.enterContext(Cluster())
        data, copy = cluster.home / "1", cluster.home / "copy"

        def restart(meanwhile):
            cluster.kill(1)
            meanwhile()
            cluster.start(1)
            await_history(cluster)
        await_history(cluster)
        early = token_after_put(cluster, "a/early")
        restart(lambda: shutil.copytree(data, copy, ignore=shutil.ignore_patterns("RESERVE")))
        late = token_after_put(cluster, "a/late")
        restart(lambda: None)
        self.assertEqual(watch_code(cluster, "a", resume=late), "OK")
        restart(lambda: (shutil.rmtree(data), copy.rename(data)))
        self.assertEqual(watch_code(cluster, "a", resume=late), LOST)
        self.assertEqual(watch_code(cluster, "a", resume=early), "OK")


class Recovery(unittest.TestCase):
    def recover(self, cluster, lost):
        for store in lost:
            cluster.kill(store)
        cluster.start(1)

        def step():
            shown = cluster.ctl("-o", "json", "recover", "--plan", code=None)
            commands = json.loads(shown.splitlines()[0]).get("commands")
            for command in commands or []:
                cluster.ctl(*shlex.split(command)[1:], code=None)
            return commands == []
        until(lambda: "recover --group" in cluster.ctl("recover", "--plan", code=None), 120)
        until(step, 120)

    def test_positions_in_the_lost_writes_are_refused(self):
        cluster = self.enterContext(Cluster(3))
        for n in (1, 2):
            await_history(cluster, n)
        early, kept = token_after_put(cluster, "a/early"), put(cluster, "a/kept")
        until(lambda: Caller(cluster.address()).call(
            "Kv.Get", key=b"a/kept", read={"consistency": "BOUNDED_STALE"}).found)
        # The survivor's clock is that of its last applied entry.
        cluster.stop(1)
        late, lost = token_after_put(cluster, "a/late", 2), put(cluster, "a/lost")
        self.recover(cluster, [2, 3])
        until(lambda: watch_code(cluster, "a", resume=late) == LOST)
        self.assertEqual(watch_code(cluster, "a", after=lost), LOST)
        self.assertIn("recovery of group", cluster.ctl("scan", "--at", lost, code=None))
        self.assertEqual(cluster.ctl("scan", "--keys-only").split(), ["a/early", "a/kept"])
        self.assertEqual(watch_code(cluster, "a", resume=early), "OK")
        self.assertEqual(cluster.ctl("scan", "--keys-only", "--at", kept).split()[0], "a/early")
        self.assertEqual(watch_code(cluster, "a", resume=token_after_put(cluster, "a/new")), "OK")
