"""Stores whose counters are summed over restarts, and the client that loads them."""
import collections
import json
import subprocess
import urllib.error
from typing import Any

from driver import TOOLS, usage
from driver.systems import HTTP, Kvd, page, until
from driver.turns import Result

COUNTERS = {"kvd_raft_elections_won_total": "elections",
            "kvd_raft_transfers_received_total": "transfers",
            "kvd_raft_snapshots_installed_total": "snapshots",
            "kvd_snapshot_sent_bytes_total": "snapshot_bytes",
            "kvd_migration_bytes_total": "moved_bytes",
            'kvd_loop_stalls_total{cause="code"}': "code_stalls",
            'kvd_loop_stalls_total{cause="disk"}': "disk_stalls"}


class MeasuredCluster(Kvd):
    def __init__(self, keys: int, *flags: object, **options: Any) -> None:
        super().__init__(3, *flags, **options)
        self.keys = keys
        self.counted: dict[int, dict[str, float]] = {}  # by process ID

    def __enter__(self) -> "MeasuredCluster":
        super().__enter__()
        self.client = self.spawn(
            TOOLS / "kvbench", "endurance", "--keys", self.keys, "--connect",
            ",".join(map(self.address, self.processes)),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        return self

    def command(self, **command: float) -> Result:
        """Sends one of the commands of endurance_load.cc."""
        print(json.dumps(command), file=self.client.stdin, flush=True)
        return dict(json.loads(self.client.stdout.readline()))

    def running(self) -> list[int]:
        return [n for n, process in self.processes.items() if process.poll() is None]

    def stop(self, n: int) -> None:
        self.counters()
        super().stop(n)

    def kill(self, n: int) -> None:
        self.counters()
        super().kill(n)

    def counters(self) -> dict[str, float]:
        for n in self.running():
            pid, text = self.processes[n].pid, page(self.url(n, "metrics"))
            assert text, f"store {n} does not respond"
            lines = (line.partition(" ") for line in text.splitlines())
            self.counted[pid] = {"cpu": usage.cpu_seconds(pid), "written": usage.written_bytes(pid)}
            self.counted[pid] |= {COUNTERS[name]: int(float(value))
                                  for name, _, value in lines if name in COUNTERS}
        return {name: sum(one.get(name, 0) for one in self.counted.values())
                for name in ("cpu", "written", *COUNTERS.values())}

    def used_since(self, before: dict[str, float]) -> dict[str, float]:
        return {name: value - before[name] for name, value in self.counters().items()}

    def resident_bytes(self) -> int:
        return max(usage.memory_bytes(self.processes[n].pid) for n in self.running())

    def api(self, n: int, method: str) -> Result:
        """Cheaper than kvctl, whose start would disturb the latencies."""
        with HTTP.open(self.url(n, f"api/v1/{method}"), b"{}") as response:
            return dict(json.load(response))

    def status(self, n: int) -> Result:
        return self.api(n, "Cluster/Status")

    def caught_up(self) -> bool:
        """Whether each group has three running voters or more, and none of its replicas lags."""
        groups = collections.defaultdict(list)
        for n in self.running():
            for replica in self.status(n).get("groups", []):
                groups[replica["group_id"]].append(replica)
        for replicas in groups.values():
            applied = [int(replica.get("applied_index", 0)) for replica in replicas]
            roles = {replica["role"] for replica in replicas}
            if (len(replicas) < 3 or roles != {"LEADER", "FOLLOWER"} or min(applied) == 0
                    or max(applied) - min(applied) > 100):
                return False
        return True

    def operations(self) -> list[Result]:
        def listed() -> list[Result] | None:
            try:
                return [self.api(self.running()[0], "Controller/ListOperations")]
            except urllib.error.HTTPError:  # the controller's leader is changing
                return None
        return list(until(listed)[0].get("operations", []))
