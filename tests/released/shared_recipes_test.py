"""The clients of all releases share one lock, one queue and one collection under faults.

For each line "ITEM ID RECORD" of its input, a worker pushes the item under the lock, between two
entries in a log. It then takes any item, writes the record if its release has collections,
completes the item and prints it. An error ends the worker, unless it is a unique violation or the
unknown outcome of a record's write.
"""
import json
import os
import pathlib
import random
import signal
import subprocess
import sys
import tempfile
import unittest

from releases import HERE, extract
from stores import BIN, SOURCE, Cluster, run, until

ROUNDS = 4  # of each worker during each fault


class SharedRecipes(unittest.TestCase):
    def setUp(self):
        self.files = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        commands = self.worker_commands()
        self.cluster = self.enterContext(Cluster(3, "--cores", 3))  # two data groups
        until(lambda: len(self.groups()) == 3)
        self.cluster.settle()
        self.cluster.ctl("setting", "set", "auto-balance", 0)
        self.cluster.ctl("collection", "create-index", "users", "email", "email", "--unique")
        addresses = ",".join(map(self.cluster.address, (1, 2, 3)))
        self.workers = {
            name: self.cluster.spawn(*words, addresses, env={**os.environ, variable: str(path)},
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
            for name, (words, variable, path) in commands.items()}
        self.random, self.pushed, self.completed = random.Random(1), [], []

    def library(self, commit):
        """The directory of a release's client library. Skips the test if there is none."""
        (self.files / commit).mkdir()
        unpacked = subprocess.run(
            [HERE / "programs.sh", commit, self.files / commit, "libkvd_client.so.0"],
            capture_output=True, text=True, check=False)
        if unpacked.returncode == 77:
            self.skipTest(unpacked.stdout)
        self.assertEqual(unpacked.returncode, 0, unpacked.stderr)
        return self.files / commit

    def compile(self, commit):
        program = self.files / commit / "worker"
        cached = {**os.environ, "PATH": "/usr/lib/ccache:" + os.environ["PATH"]}
        run("g++", "-std=c++20", f"-I{commit}/include", "-c", "shared_worker.cc",
            "-o", f"{program}.o", cwd=HERE, env=cached)
        run("g++", f"{program}.o", "-o", program, self.files / commit / "libkvd_client.so.0",
            "-labsl_status", "-labsl_statusor", "-labsl_strings", "-labsl_cord")
        return program

    def worker_commands(self):
        """The command of each worker, and the variable and path that select its release."""
        libraries = {commit: self.library(commit) for commit in ("7f2fab7", "6f03fdc", "5477642")}
        libraries["current"] = BIN.parent / "client"
        packages = {commit: extract(self, commit, "python.tar.xz")
                    for commit in ("6f03fdc", "5477642")} | {"current": SOURCE}
        oldest, with_collections = self.compile("7f2fab7"), self.compile("5477642")
        return {
            **{f"cpp-{name}": ([oldest if name in ("7f2fab7", "6f03fdc") else with_collections],
                               "LD_LIBRARY_PATH", path) for name, path in libraries.items()},
            **{f"python-{name}": ([sys.executable, "-B", HERE / "shared_worker.py"], "PYTHONPATH",
                                  root / "client/python") for name, root in packages.items()}}

    def groups(self):
        return self.cluster.json("group", "list")[0]["groups"]

    def shard_of(self, key):
        """The IDs of the key's shard and of its group."""
        rows = [line.split() for line in self.cluster.ctl("shard", "list").splitlines()[1:]]
        shard, _, _, _, group, *_ = [rows[0], *(row for row in rows[1:] if row[1] <= key)][-1]
        return int(shard), int(group)

    def leader_of(self, key):
        _, group = self.shard_of(key)
        return int(until(lambda: next(int(one.get("leader_store_id", 0)) for one in self.groups()
                                      if int(one["group"]["group_id"]) == group)))

    def separate(self, key):
        """Splits the shard of the key there, and moves the right part to the other data group."""
        until(lambda: "OK" in self.cluster.ctl("shard", "split", key, code=None))
        shard, group = self.shard_of(key)
        other = {2: 3, 3: 2}[group]
        until(lambda: "OK" in self.cluster.ctl("shard", "move", shard, other, code=None))
        self.assertNotEqual(self.shard_of(key)[1], self.shard_of(key[:-1])[1])

    def kill_leader(self, key):
        """The store restarts when another one serves the key."""
        store = self.leader_of(key)
        self.cluster.kill(store)
        self.cluster.ctl("scan", key, "--limit", 1)
        self.cluster.start(store)

    def freeze_leader(self, key):
        """The store continues when another one serves the key."""
        store = self.leader_of(key)
        self.cluster.processes[store].send_signal(signal.SIGSTOP)
        run(BIN / "kvctl", "--timeout-ms", 60_000, "--connect", self.cluster.address(store % 3 + 1),
            "scan", key, "--limit", 1)
        self.cluster.processes[store].send_signal(signal.SIGCONT)

    def begin_rounds(self, count):
        for name, worker in self.workers.items():
            for _ in range(count):
                self.pushed.append(f"{name}-{len(self.pushed)}")
                record = {"email": self.random.randrange(20), "team": self.random.randrange(3)}
                text = json.dumps(record if self.random.random() < 0.8 else None)
                print(self.pushed[-1], self.random.randrange(10), text.replace(" ", ""),
                      file=worker.stdin, flush=True)

    def await_rounds(self, count):
        for name, worker in self.workers.items():
            for _ in range(count):
                self.completed.append(worker.stdout.readline().strip())
                self.assertTrue(self.completed[-1], f"the worker {name} has failed")

    def test_under_faults(self):
        faults = [
            lambda: self.cluster.ctl("collection", "create-index", "users", "team", "team"),
            lambda: self.kill_leader("lock"),
            lambda: self.separate("users/r/5"),
            lambda: self.separate("mail/"),
            lambda: self.freeze_leader("mail"),
            lambda: self.separate("lock/"),
            lambda: self.kill_leader("users")]
        for fault in faults:
            self.begin_rounds(ROUNDS)
            self.await_rounds(1)
            fault()
            self.await_rounds(ROUNDS - 1)

        # The log's entries have no condition, so overlapping holders would interleave them.
        log = [line.split() for line in self.cluster.ctl("get", "log").splitlines() if line]
        self.assertEqual(log[::2], log[1::2])
        self.assertCountEqual([item for _, item in log[::2]], self.pushed)
        numbers = [int(number) for number, _ in log[::2]]
        self.assertEqual(numbers, sorted(set(numbers)))

        self.assertCountEqual(self.completed, self.pushed)
        self.assertEqual(self.cluster.ctl("scan", "mail/"), "")

        report, = self.cluster.json("collection", "verify", "users")
        self.assertEqual([report[kind] for kind in ("missing", "stale", "invalid")], [0, 0, 0])
        self.assertGreater(report["records"], 0)
        self.assertEqual(self.cluster.ctl("scan", "users/.needs-repair"), "")
