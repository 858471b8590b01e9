"""Stores whose counters are summed over restarts, and the client that loads them."""
import collections
import json
import os
import pathlib
import re
import subprocess
import urllib.request

from stores import BIN, Cluster, until

COUNTERS = {"kvd_raft_elections_won_total": "elections",
            "kvd_raft_transfers_received_total": "transfers",
            "kvd_raft_snapshots_installed_total": "snapshots",
            "kvd_snapshot_sent_bytes_total": "snapshot_bytes",
            "kvd_migration_bytes_total": "moved_bytes"}


class MeasuredCluster(Cluster):
    def __init__(self, programs, keys, flags, memory_bytes=0):
        super().__init__(3, *flags)
        self.programs, self.keys = programs, keys
        self.memory_bytes = memory_bytes
        self.counted = {}  # by process ID

    def __enter__(self):
        super().__enter__()
        self.client = self.spawn(
            BIN.parent / "tests/bench/endurance_load", "--keys", self.keys, "--connect",
            ",".join(map(self.address, self.processes)),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        return self

    def kvd(self, n):
        return [*self.memory_limit(n), self.programs / "kvd", *super().kvd(n)[1:]]

    def memory_limit(self, n):
        """A command prefix that enters a cgroup (version 1) below that of this process."""
        if not self.memory_bytes:
            return []
        own = re.search(r":memory:/(.*)", pathlib.Path("/proc/self/cgroup").read_text())
        assert own, "a memory limit requires cgroup version 1"
        group = pathlib.Path("/sys/fs/cgroup/memory", own[1], f"{self.home.name}-{n}")
        if not group.exists():
            group.mkdir()
            self.callback(group.rmdir)
            (group / "memory.limit_in_bytes").write_text(str(self.memory_bytes))
        return ["sh", "-c", 'echo $$ >"$0" && exec "$@"', group / "cgroup.procs"]

    def load(self, **command):
        """Sends one of the commands of load.cc."""
        print(json.dumps(command), file=self.client.stdin, flush=True)
        return json.loads(self.client.stdout.readline())

    def running(self):
        return [n for n, process in self.processes.items() if process.poll() is None]

    def stop(self, n):
        self.counters()
        super().stop(n)

    def kill(self, n):
        self.counters()
        super().kill(n)

    def proc(self, n, name):
        return pathlib.Path(f"/proc/{self.processes[n].pid}/{name}").read_text()

    def counters(self):
        for n in self.running():
            ticks = self.proc(n, "stat").rsplit(")", 1)[1].split()[11:13]
            counted = collections.Counter(
                cpu=sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"),
                written=int(self.proc(n, "io").split("\nwrite_bytes:")[1].split()[0]))
            with urllib.request.urlopen(f"http://127.0.0.1:{self.port(n) + 1}/metrics") as page:
                for line in page.read().decode().splitlines():
                    name, _, value = line.partition(" ")
                    if name in COUNTERS:
                        counted[COUNTERS[name]] = int(float(value))
            self.counted[self.processes[n].pid] = counted
        return sum(self.counted.values(), collections.Counter())

    def resident_bytes(self):
        return max(int(self.proc(n, "statm").split()[1]) for n in self.running()) * 4096

    def api(self, n, method):
        """Cheaper than kvctl, whose start would disturb the latencies."""
        url = f"http://127.0.0.1:{self.port(n) + 1}/api/v1/{method}"
        with urllib.request.urlopen(url, b"{}") as response:
            return json.load(response)

    def status(self, n):
        return self.api(n, "Cluster/Status")

    def caught_up(self):
        """Whether each group has three running voters or more, and none of its replicas lags."""
        groups = collections.defaultdict(list)
        for n in self.running():
            for replica in self.status(n).get("groups", []):
                groups[replica["group_id"]].append(replica)
        for replicas in groups.values():
            applied = [int(replica.get("applied_index", 0)) for replica in replicas]
            roles = {replica["role"] for replica in replicas}
            if (len(replicas) < 3 or roles != {"LEADER", "FOLLOWER"} or min(applied) == 0
                    or max(applied) - min(applied) > 2000):
                return False
        return True

    def operations(self):
        def listed():
            try:
                return [self.api(self.running()[0], "Controller/ListOperations")]
            except urllib.error.HTTPError:  # the controller's leader is changing
                return None
        return until(listed)[0].get("operations", [])
