"""Backups while shards move, stores are killed, history is given up, and the target is full."""
import concurrent.futures
import itertools
import os
import random
import threading
import unittest

import grpc

from backup_files import manifests_in, rows_of
from rpc import Caller
from stores import Cluster, run, until


def fill(cluster, keys):
    chance = random.Random(2)
    lines = "".join(f"k{n:05}\t{chance.randbytes(400).hex()}\n" for n in range(keys))
    # A bulk change would keep the history for its undo window.
    cluster.ctl("import", "--no-atomic", "--format", "raw", "-", text=lines)


def answers_unless_unavailable(caller, method, request):
    """While a shard moves, stores answer UNAVAILABLE, and a plain gRPC client must ask again."""
    try:
        return list(caller.stream(method, [request]))
    except grpc.RpcError as error:
        if error.code() != grpc.StatusCode.UNAVAILABLE:
            raise
        return None


class BackupFaults(unittest.TestCase):
    def test_every_link_restores_the_snapshot_of_its_timestamp(self):
        source = self.enterContext(Cluster(3, "--cores", 4))
        directory, chance, over = source.home / "backups", random.Random(3), threading.Event()
        fill(source, 8000)
        for key in ("k02", "k04", "k06"):
            until(lambda: "OK" in source.ctl("shard", "split", key, code=None))
        source.ctl("shard", "scatter")
        source.settle()
        written = {}  # the keys of each transaction, by its version
        one_writer = threading.Lock()

        def write():
            a, b = (f"k{n:05}" for n in chance.sample(range(8000), 2))
            with one_writer:
                source.ctl("txn", text=f"put {a} new\ndelete {b}\nincr count\n")
                count, = source.json("get", "count")
                written[int(count["version"])] = [a.encode(), b.encode(), b"count"]

        def move():
            source.ctl("shard", "split", f"k0{chance.randrange(8)}", code=None)
            source.ctl("shard", "move", chance.randint(1, 4), chance.randint(2, 4), code=None)

        def repeat(step):
            while not over.wait(0.02):
                step()
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            load, links = [pool.submit(repeat, step) for step in (write, move)], []
            try:
                for n in (1, 2, 3, 1):
                    made = pool.submit(source.json, "backup", "create", directory)
                    until(lambda: made.done() or list(directory.glob("*/manifests/*.partial")))
                    source.kill(n)
                    links += made.result()
                    source.start(n)
                    write()
            finally:
                over.set()
            for thread in load:
                thread.result()
        self.assertEqual([link["kind"] for link in links], ["full"] + ["incremental"] * 3)
        self.compare_versions(Caller(source.address()), directory, links, written)
        instants = [link["timestamp"] for link in links]
        for after, upto in itertools.pairwise(instants.copy()):
            instants.append(chance.choice([at for at in written if after < at <= upto]))
        target = self.enterContext(Cluster(1))
        for at in instants:
            target.ctl("restore", directory, "--replace", "--at", at)
            self.assertTrue(target.ctl("scan") == source.ctl("scan", "--at", at))

    def compare_versions(self, source, directory, links, written):
        """Replays the files, and compares each version with the source's snapshot of that time."""
        state = {}

        def apply(rows):
            for row in rows:
                state[row.key] = None if row.deleted else row.version

        def read_at(at, method, **fields):
            request = fields | {"read": {"consistency": "SNAPSHOT", "timestamp": at}}
            return until(lambda: answers_unless_unavailable(source, method, request))
        after = None
        for link, path in zip(links, manifests_in(directory), strict=True):
            rows, upto = rows_of(path), link["timestamp"]
            if after is None:
                apply(rows)
            else:
                rows = sorted(rows, key=lambda row: row.version.version)
                changes = {at: list(some) for at, some in
                           itertools.groupby(rows, lambda row: row.version.version)}
                self.assertEqual(list(changes), sorted(at for at in written if after < at <= upto))
                for at, some in changes.items():
                    apply(some)
                    for key in written[at]:
                        read, = read_at(at, "Kv.Get", key=key)
                        self.assertEqual(state.get(key), read.version if read.found else None)
            pages = read_at(upto, "Kv.Scan")
            self.assertTrue({row.key: row.version for page in pages for row in page.rows}
                            == {key: version for key, version in state.items() if version})
            after = upto

    @unittest.skipUnless(os.geteuid() == 0, "a small disk can be mounted by root only")
    def test_a_backup_that_ran_out_of_room_is_resumed_beyond_the_retention(self):
        source = self.enterContext(Cluster(1, "--retention-s", 2))
        directory, caller = source.home / "backups", Caller(source.address())
        fill(source, 8000)
        before = source.ctl("scan")
        directory.mkdir()
        run("mount", "-t", "tmpfs", "-o", "size=1500k", "kvd-test", directory)
        source.callback(run, "umount", directory)
        # Several small segments are complete before the disk is full.
        self.assertIn("No space left", run("env", "KVD_SMALL_BUDGETS=1", *source.kvctl(), "backup",
                                           "create", directory, code=1))
        run("mount", "-o", "remount,size=50m", directory)
        partial, = source.json("backup", "list", directory)
        self.assertEqual(partial["kind"], "partial")
        self.assertTrue(0 < partial["rows"] < 8000)
        source.ctl("restore", directory, "--replace", code=1)

        def write_and_get_safe_point():
            source.ctl("put", "k07999", "newer")
            return caller.call("Cluster.Status").groups[0].safe_point
        until(lambda: caller.call("Kv.Put", key=b"k07999").version
              > partial["timestamp"] + (6000 << 18))
        self.assertLessEqual(write_and_get_safe_point(), partial["timestamp"])
        full, last = source.json("backup", "create", directory)
        self.assertEqual((full["timestamp"], full["rows"]), (partial["timestamp"], 8000))
        until(lambda: write_and_get_safe_point() > last["timestamp"])
        self.assertEqual(source.json("backup", "create", directory)[0]["kind"], "full")
        target = self.enterContext(Cluster(1))
        target.ctl("restore", directory, "--at", full["timestamp"])
        self.assertTrue(target.ctl("scan") == before)

    def test_the_keys_of_a_lost_group_come_back(self):
        cluster = self.enterContext(Cluster(1, "--cores", 4))
        ctl, directory = cluster.ctl, cluster.home / "backups"
        ctl("setting", "set", "replicas", 1, "--force")
        ctl("setting", "set", "auto-balance", 0)
        cluster.start(2)
        until(lambda: [one for one in cluster.json("group", "list")[0]["groups"]
                       if int(one["group"]["group_id"]) == 3 and one["state"] == "serving"])
        fill(cluster, 200)
        ctl("shard", "split", "k001")
        ctl("shard", "move", 2, 3)
        before = ctl("scan")
        ctl("put", "held", "", "--lease", int(ctl("lease", "grant", "--ttl-ms", 600_000)))
        last, = cluster.json("backup", "create", directory)
        self.assertEqual(ctl("lease", "sweep"), "")
        cluster.kill(2)
        until(lambda: "OK" in ctl("store", "remove", 2, "--lost", "--force", code=None))
        self.assertIn("lease sweep", ctl("recover", "--group", 3, "--empty", "--yes", code=None))
        until(lambda: ctl("scan", "--count", code=None) == "101\n")
        lease = int(ctl("lease", "grant", "--ttl-ms", 600_000))
        for key in ("new", "appended"):
            ctl("put", key, "", "--lease", lease)
        ctl("append", "appended", "keeps its lease")
        for flags in (["--dry-run"], []):
            self.assertEqual(ctl("lease", "sweep", *flags), "held\n")
        self.assertEqual(ctl("scan", "--count"), "102\n")
        ctl("lease", "revoke", lease)
        after, = cluster.json("backup", "create", directory)
        # The end of the lease leaves a record for a minute.
        self.assertEqual(after["kind"], "full")
        self.assertIn(after["rows"], (100, 101))
        restore = ["restore", directory, "--range", "k001", ""]
        self.assertIn(f"--at {last['timestamp']}", ctl(*restore, code=5))
        ctl(*restore, "--at", last["timestamp"])
        self.assertTrue(ctl("scan") == before)
