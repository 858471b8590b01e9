"""The clusters of the tests, with the methods that put load on them and read their usage."""
import contextlib
import dataclasses
import json
import os
import pathlib
import re
import subprocess
import time
import urllib.request
from collections.abc import Sequence
from typing import Any

from driver import BIN, TOOLS, usage
from driver.benchmark import note
from driver.turns import Result

import cluster
from stores import Cluster, run, until

Process = subprocess.Popen[Any]
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))
CPU_PERIOD_US = 100_000
EXTRA_FLAGS = os.environ.get("KVD_BENCH_FLAGS", "").split()


def page(url: str) -> str:
    """The text of a page, or "" if the server does not respond."""
    try:
        with HTTP.open(url, timeout=5) as response:
            return str(response.read().decode())
    except OSError:
        return ""


def flags_of(options: dict[str, object]) -> list[object]:
    """Turns in_flight=8 into --in-flight 8, and zipfian=True into --zipfian."""
    words: list[object] = []
    for name, value in options.items():
        words += ["--" + name.replace("_", "-"), *([] if value is True else [value])]
    return words


def results_of(process: Process) -> list[Result]:
    lines = process.communicate()[0].splitlines()
    assert process.returncode == 0, f"{process.args!r}: exit code {process.returncode}"
    return [json.loads(line) for line in lines]


def result_of(process: Process) -> Result:
    """The last result of a load generator. Reports failed requests and elections."""
    result = results_of(process)[-1]
    if result.get("errors") or result.get("elections"):
        note(f"{result['errors']} ERRORS, {result.get('elections', 0):.0f} ELECTIONS")
    return result


class System:
    """The methods that kvd and etcd share. Nodes are numbered from 1."""
    target: str  # kvbench's name of the API
    leader_metric: str
    processes: dict[int, Process]
    # These come from the launcher, which follows this class in the method resolution order.
    spawn: Any
    endpoint: Any
    url: Any

    def pids(self) -> list[int]:
        return [process.pid for process in self.processes.values()]

    def metric(self, n: int, pattern: str) -> list[float]:
        """The values of all series whose name and labels match a regular expression."""
        text = page(self.url(n, "metrics"))
        return [float(value) for value in re.findall(rf"^(?:{pattern}) (\S+)$", text, re.M)]

    def leader(self) -> int:
        return int(until(lambda: next(
            (n for n in self.processes if self.metric(n, self.leader_metric) == [1]), None)))

    def leader_first(self) -> list[int]:
        leader = self.leader()
        return sorted(self.processes, key=lambda n: n != leader)

    def cpu_seconds(self) -> list[float]:
        return [usage.cpu_seconds(pid) for pid in self.pids()]

    def idle_cores(self, seconds: float) -> list[float]:
        """The share of a core that each node uses during the next seconds."""
        before = self.cpu_seconds()
        time.sleep(seconds)
        return [(b - a) / seconds for a, b in zip(before, self.cpu_seconds(), strict=True)]

    def memory_mib(self, field: str = "VmRSS") -> list[float]:
        return [usage.memory_bytes(pid, field) / usage.MIB for pid in self.pids()]

    def start_tool(self, *words: object, nodes: Sequence[int] = (), under: Sequence[object] = (),
                   **options: Any) -> Process:
        """Starts kvbench. It connects to `nodes`: by default to all, with the leader first."""
        nodes = nodes or self.leader_first()
        process: Process = self.spawn(
            *under, TOOLS / "kvbench", *words, *flags_of(options),
            "--connect", ",".join(map(self.endpoint, nodes)),
            "--pids", ",".join(str(self.processes[n].pid) for n in nodes), stdout=subprocess.PIPE)
        return process

    def start_load(self, workload: str, sdk: bool = False, counters: bool = False,
                   **options: Any) -> Process:
        """`sdk` selects kvd's client library; etcd's makes unary calls. `counters` adds syncs and
        elections to the result, and a second to the run. Other options are kvbench's flags."""
        sdk = sdk and self.target == "kvd"
        if sdk or options.get("to_all"):
            options.setdefault("nodes", list(self.processes))
        if counters:
            options["metrics"] = ",".join(self.url(n, "metrics") for n in self.processes)
        return self.start_tool("--json", target="kvd-pipeline" if sdk else self.target,
                               workload=workload, **options)

    def load(self, workload: str, **options: Any) -> Result:
        """Runs a load in which no request may fail."""
        result = result_of(self.start_load(workload, **options))
        assert result["errors"] == 0, result
        return result

    def fill(self, in_flight: int = 256, **options: Any) -> Result:
        """Writes each of kvbench's keys once."""
        return self.load("load", sdk=True, in_flight=in_flight, **options)


@dataclasses.dataclass(frozen=True)
class Limit:
    """A control group for each store, or one that all stores share. Requires root."""
    controller: str  # "cpu" or "memory"
    amount: float  # cores, or bytes including the page cache
    shared: bool = False

    def group(self, name: str, stack: contextlib.ExitStack) -> pathlib.Path:
        """Creates the group unless it exists. `stack` removes it."""
        root = pathlib.Path("/sys/fs/cgroup")
        if (root / "cgroup.controllers").exists():
            (root / "cgroup.subtree_control").write_text(f"+{self.controller}")
            group = root / name
        else:
            own = re.search(rf"[:,]{self.controller}(?:,\w+)*:/(.*)", usage.proc("self", "cgroup"))
            assert own, f"this machine has no control groups for {self.controller}"
            group = root / self.controller / own[1] / name
        if not group.exists():
            group.mkdir()
            stack.callback(group.rmdir)
            self.enforce(group, True)
        return group

    def enforce(self, group: pathlib.Path, enforced: bool) -> None:
        cpu = self.controller == "cpu"
        file, unlimited = group / f"{self.controller}.max", "max"
        if not file.exists():
            file, unlimited = group / ("cpu.cfs_quota_us" if cpu else "memory.limit_in_bytes"), "-1"
        amount = int(self.amount * (CPU_PERIOD_US if cpu else 1))
        file.write_text(str(amount) if enforced else unlimited)


class Kvd(System, Cluster):
    """Stores with default settings. `under` is a command that executes the store, such as env."""
    target = "kvd"
    leader_metric = 'kvd_raft_is_leader{group="2"}'  # the group of the first shard

    def __init__(self, size: int = 3, *flags: object, cores: int = usage.CORES,
                 programs: pathlib.Path | str = BIN, limit: Limit | None = None,
                 under: Sequence[object] = (), tls: bool = False) -> None:
        super().__init__(size, "--cores", cores, *flags, *EXTRA_FLAGS, tls=tls)
        self.programs, self.limit, self.under = pathlib.Path(programs).resolve(), limit, under

    def kvd(self, n: int) -> list[object]:
        words = [*self.under, self.programs / "kvd", *super().kvd(n)[1:]]
        if not self.limit:
            return words
        return ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', self.cgroup(n), *words]

    def cgroup(self, n: int) -> pathlib.Path:
        assert self.limit
        return self.limit.group(f"{self.home.name}-{0 if self.limit.shared else n}", self)

    def enforce_limit(self, enforced: bool) -> None:
        assert self.limit
        for n in self.processes:
            self.limit.enforce(self.cgroup(n), enforced)

    def kvctl(self, user: str | None = None) -> list[object]:
        return [self.programs / "kvctl", *super().kvctl(user)[1:]]

    def long_ctl(self, *words: object, **options: Any) -> bytes:
        """Runs a command of kvctl that can exceed the time limits of ctl()."""
        command = [self.programs / "kvctl", "--timeout-ms", 600_000, "--connect",
                   ",".join(map(self.address, self.processes)), *words]
        options.setdefault("stdout", subprocess.PIPE)
        return subprocess.run(list(map(str, command)), check=True, **options).stdout or b""

    def endpoint(self, n: int = 1) -> str:
        return str(self.address(n))

    def url(self, n: int, path: str) -> str:
        return f"http://127.0.0.1:{self.port(n) + 1}/{path}"

    def restart(self, n: int, *flags: object) -> None:
        self.stop(n)
        self.start(n, *flags)

    def await_health(self) -> None:
        """Also waits for a restarted store to catch up: until then, its group needs all others."""
        until(lambda: all(page(self.url(n, "healthz")) and
                          max(self.metric(n, "kvd_replica_lag_entries{.*}"), default=0) < 100
                          for n in self.processes))

    def await_compactions(self) -> None:
        pattern = r"kvd_rocksdb_(?:pending_compaction_bytes|running_compactions)\S*"
        until(lambda: all(set(self.metric(n, pattern)) == {0} for n in self.processes), 600, 0.2)

    def written_when_quiet(self, interval_s: float = 3) -> float:
        """The bytes that all stores have written, once their flushes and compactions are over."""
        return usage.when_steady(lambda: sum(map(usage.written_bytes, self.pids())), usage.MIB,
                                 interval_s)

    def take_peak_mib(self) -> float:
        """The highest memory usage of any store since the last call."""
        return max(map(usage.take_peak_bytes, self.pids())) / usage.MIB

    def stop_balancing(self) -> None:
        for setting in ("auto-split", "auto-merge", "auto-balance"):
            self.ctl("setting", "set", setting, 0)

    def is_idle(self) -> bool:
        return not self.json("op", "list")[0].get("operations")

    def groups(self) -> list[Result]:
        return list(self.json("group", "list")[0].get("groups", []))


class KvdThroughEtcdApi(Kvd, cluster.Stores):
    target = "etcd"
    endpoint = cluster.Stores.endpoint
    leader = cluster.Stores.leader
    await_health = cluster.Stores.await_health


class Etcd(System, cluster.Members):
    """Three members of etcd 3.5 with default settings."""
    target = "etcd"
    leader_metric = "etcd_server_is_leader"

    def __init__(self, *flags: object) -> None:
        super().__init__(3, *flags, measured=True, program=cluster.etcd_3_5())

    def url(self, n: int, path: str) -> str:
        return f"http://{self.endpoint(n)}/{path}"

    def restart(self, n: int) -> None:
        self.processes[n].terminate()
        self.processes[n].wait(60)
        self.start(n)
        self.await_health()


def etcd_version() -> str:
    return f"etcd {run(cluster.etcd_3_5(), '--version', env=cluster.ENVIRONMENT).split()[2]}."
