"""kvd and etcd, each through its own API, and two upper limits."""
import collections
import contextlib
import json
import os
import re
import shutil
import statistics
import subprocess
import time
from collections.abc import Callable
from typing import Any

from driver import SOURCE, TOOLS, turns, usage
from driver.benchmark import Rows, benchmark, note
from driver.systems import Etcd, Kvd, etcd_version, result_of, run, until
from driver.turns import Result

Server = Kvd | Etcd
Measurement = Callable[[Server, float], float | None]  # None if the system has no equivalent

RATE_TURNS = 3


def enter_filled(stack: contextlib.ExitStack, system: Server, keys: int) -> Server:
    stack.enter_context(system).fill(keys=keys)
    if isinstance(system, Etcd):
        # A restart after the load doubles etcd's read rate.
        for n in (1, 2, 3):
            system.restart(n)
    return system


def at_all_nodes(system: Server, sdk: bool, nodes: list[int]) -> dict[str, Any]:
    if sdk and system.target == "kvd":
        return {"sdk": True, "nodes": nodes}
    return {"to_all": True, "connections": len(nodes), "nodes": nodes}


def rate(workload: str, in_flight: int, sdk: bool = False) -> Measurement:
    return lambda system, seconds: system.load(
        workload, in_flight=in_flight, seconds=seconds,
        **at_all_nodes(system, sdk, list(system.processes)))["ops_per_second"]


def memory(system: Server, _: float) -> float:
    time.sleep(10)
    return sum(system.memory_mib())


def one_key(clients: int) -> Measurement:
    def measure(system: Server, seconds: float) -> float | None:
        if system.target != "kvd":
            return None
        result = result_of(system.start_tool("transactions", keys=1, threads=clients, rounds=1,
                                             only="transaction_get_put", seconds=seconds))
        assert result["failed"] == 0, result
        return float(result["per_second"])
    return measure


def watchers(system: Server, seconds: float) -> float:
    result = result_of(system.start_tool("watches", target=system.target, watchers=10_000, rate=5,
                                         seconds=seconds))
    assert result["missing"] == 0, result
    return float(result["p50_ms"])


def pause_after_kill(system: Server, lead_s: float, **options: Any) -> float:
    """The longest time without a successful put, in ms, if the leader is killed after `lead_s`."""
    leader, *others = system.leader_first()
    load = system.start_load("put", **at_all_nodes(system, True, others), **options)
    time.sleep(lead_s)
    system.kill(leader)
    gap: float = result_of(load)["longest_gap_seconds"] * 1000
    system.start(leader)
    system.await_health()
    time.sleep(2)
    return gap


def kill_leader(system: Server, _: float) -> float:
    # A put that etcd has forwarded to a dead leader waits for seconds, so more keep arriving.
    pace = {"in_flight": 100_000, "rate": 500} if system.target == "etcd" else {"in_flight": 64}
    return pause_after_kill(system, 1.5, seconds=4, warmup=0.5, **pace)


def rolling_restart(system: Server, _: float) -> float | None:
    if system.target != "kvd":
        return None
    gaps: list[float] = []
    for n in list(system.processes):
        load = system.start_load("put", sdk=True, in_flight=64, seconds=5, warmup=0.5)
        time.sleep(1)
        system.restart(n)
        result = result_of(load)
        assert result["errors"] == 0, result
        gaps.append(result["longest_gap_seconds"] * 1000)
        system.await_health()
    return max(gaps)


# A label with "per s" is a rate: higher is better. For all others, lower is better.
MEASUREMENTS: dict[str, Measurement] = {
    "Unary linearizable gets per s": rate("get", 64),
    "SDK gets per s": rate("get", 64, sdk=True),
    "Unary puts per s, 1 in flight": rate("put", 1),
    "Unary puts per s": rate("put", 64),
    "SDK puts per s, 256 in flight": rate("put", 256, sdk=True),
    "Unary gets per s, after these puts": rate("get", 64),
    "SDK gets per s, after these puts": rate("get", 64, sdk=True),
    "YCSB-A (half updates) per s": rate("ycsb-a", 64),
    "YCSB-B (5 % updates) per s": rate("ycsb-b", 64),
    "Scans of 100 rows per s, 8 in flight": rate("scan", 8),
    "Memory 10 s after these loads, MiB": memory,
    "Commits per s on one key, 1 client": one_key(1),
    "Commits per s on one key, 64 clients": one_key(64),
    "Median delay to 10,000 watchers, ms": watchers,
    "Write pause after SIGKILL of the leader, ms": kill_leader,
    "Write pause in a rolling restart, ms": rolling_restart,
}


@benchmark("Measurement", "kvd", "etcd", "kvd / etcd", minutes=18,
           smoke={"rounds": 1, "seconds": 0.3, "keys": 2000})
def etcd(rounds: int = 3, seconds: float = 3.0, only: str = "", release: str = "",
         keys: int = 100_000) -> Rows:
    """Rates, memory, watchers and failover, with clients at all nodes.
    `only` is a regular expression for the labels; `keys` is the size of the initial load.
    `release` is the directory of another kvd: being over 5 % worse than it is a failure."""
    figures: dict[str, dict[str, list[float]]] = {
        label: collections.defaultdict(list) for label in MEASUREMENTS if re.search(only, label)}
    assert figures, f"{only} matches no measurement"
    makers: list[tuple[str, Callable[[], Server]]] = [("kvd", Kvd), ("etcd", Etcd)]
    if release:
        makers.append(("release", lambda: Kvd(programs=release)))
    for _ in range(rounds):
        with contextlib.ExitStack() as stack:
            systems = [(name, enter_filled(stack, make(), keys)) for name, make in makers]
            for label, of in figures.items():
                # Rates follow the machine's speed, which changes within seconds.
                for name, system in systems * (RATE_TURNS if " per s" in label else 1):
                    if (figure := MEASUREMENTS[label](system, seconds)) is not None:
                        of[name].append(figure)
                        note(f"{label}: {name}", figure)
        makers.append(makers.pop(0))
    worse = []
    for label, of in figures.items():
        ours, theirs = of["kvd"], of["etcd"]
        yield [label, statistics.median(ours), statistics.median(theirs) if theirs else None,
               turns.median_ratio(ours, theirs) if theirs else None]
        if release:
            ratio = turns.median_ratio(ours, of["release"])
            note("the release:", statistics.median(of["release"]), "; kvd / release:", ratio)
            if (ratio if " per s" in label else 1 / ratio) < 0.95:
                worse.append(label)
    assert not worse, f"over 5 % worse than the release: {worse}"
    yield etcd_version()


# The workload, the requests in flight, and whether kvd is used through the SDK.
AT_LEADER = [("get", 64, False), ("stale-get", 64, False),
             *(("put", in_flight, False) for in_flight in (1, 64, 256, 1000)),
             *((f"ycsb-{letter}", 64, False) for letter in "abcdef"),
             ("scan", 8, False), ("put", 256, True), ("get", 256, True)]


def quiet_load(system: Server, workload: str, **options: Any) -> Result:
    return turns.undisturbed(lambda: result_of(
        system.start_load(workload, counters=True, **options)))


@benchmark("Workload", "System", "Per s", "Spread", "p50, ms", "p99, ms", "CPU, µs",
           "Operations per sync", "Memory, MiB", "Errors", "Elections", minutes=15,
           smoke={"rounds": 1, "seconds": 0.3, "keys": 2000})
def etcd_leader(rounds: int = 3, seconds: float = 5.0, only: str = "", keys: int = 100_000) -> Rows:
    """More workloads than `etcd`, with clients at the leader only, and a killed leader.
    `only` is a regular expression for the labels."""
    loads = {f"{'SDK ' * sdk}{workload}, {in_flight} in flight": (workload, in_flight, sdk)
             for workload, in_flight, sdk in AT_LEADER}
    results: dict[tuple[str, str], list[Result]] = collections.defaultdict(list)
    pauses: dict[str, list[float]] = collections.defaultdict(list)
    for _ in range(rounds):
        with contextlib.ExitStack() as stack:
            systems = [enter_filled(stack, make(), keys) for make in (Kvd, Etcd)]
            for label in filter(re.compile(only).search, loads):
                workload, in_flight, sdk = loads[label]
                for system in systems:
                    results[label, system.target].append(quiet_load(
                        system, workload, sdk=sdk, in_flight=in_flight, seconds=seconds, keys=keys))
            for system in systems if re.search(only, "leader killed") else []:
                pauses[system.target].append(pause_after_kill(system, 3, in_flight=64, seconds=8))
    for (label, name), runs in results.items():
        yield [label, name, turns.median(runs, "ops_per_second"),
               turns.spread(runs, "ops_per_second"),
               *(turns.median(runs, field)
                 for field in ("p50_ms", "p99_ms", "server_cpu_us_per_op", "ops_per_sync")),
               turns.median(runs, "server_bytes") / usage.MIB,
               *(int(sum(one[field] for one in runs)) for field in ("errors", "elections"))]
    for name, gaps in pauses.items():
        yield f"Leader killed: {name} has no successful put for {statistics.median(gaps):,.0f} ms."
    yield etcd_version()


def redis_puts(host: Kvd, pid: int, seconds: float) -> Result:
    def puts(count: int) -> Result:
        return usage.measure("redis-benchmark", "-p", host.port("redis"), "-c", 64, "-n", count,
                             "-r", 100_000, "--csv", "SET", "bench/__rand_int__",
                             os.urandom(128).hex(), server=pid, output=host.home / "output")
    # The program ends by count. A short first run shows which count takes the given time.
    result = puts(max(5000, int(5000 / puts(5000)["seconds"] * seconds)))
    # The last line is "test","rps","avg","min","p50","p95","p99","max".
    fields = (host.home / "output").read_text().split(",")
    return result | {"ops_per_second": float(fields[-7].strip('"'))}


def iterator_scans(host: Kvd, seconds: float) -> Result:
    result = usage.measure(TOOLS / "micro", "--benchmark_filter=^RocksScan100$",
                           "--benchmark_format=json", f"--benchmark_min_time={seconds}",
                           output=host.home / "output")
    output = (host.home / "output").read_text()
    scan = json.loads(output[output.index("{"):])["benchmarks"][0]
    per_second = {"ns": 1e9, "us": 1e6}[scan["time_unit"]] / scan["real_time"]
    return result | {"rows_per_second": 100 * per_second}


@benchmark("Measurement", "kvd, per s", "Limit, per s", "kvd / limit", minutes=2,
           smoke={"rounds": 1, "seconds": 0.3, "keys": 2000})
def limits(rounds: int = 3, seconds: float = 5.0, keys: int = 100_000) -> Rows:
    """Three stores beside one Redis node that syncs every write, and beside RocksDB's iterator."""
    if not shutil.which("redis-server"):
        run(SOURCE / "deploy/install-packages.sh", "bench")
    with Kvd() as stores:
        stores.fill(keys=keys)
        redis = stores.spawn("redis-server", "--port", stores.port("redis"), "--bind", "127.0.0.1",
                             "--dir", stores.home, "--appendonly", "yes", "--appendfsync", "always",
                             "--save", "", stdout=subprocess.DEVNULL)
        until(lambda: "PONG" in run("redis-cli", "-p", stores.port("redis"), "ping", code=None))
        for label, field, workload, in_flight, limit in (
                ("Scanned rows; RocksDB's iterator in one process", "rows_per_second", "scan", 8,
                 lambda: iterator_scans(stores, seconds)),
                ("Puts; one Redis node that syncs every write", "ops_per_second", "put", 64,
                 lambda: redis_puts(stores, redis.pid, seconds))):
            sides = (lambda: stores.load(workload, in_flight=in_flight, seconds=seconds, keys=keys),
                     limit)
            ours, theirs = (turns.median(runs, field)
                            for runs in turns.alternate(sides, rounds, turns.undisturbed))
            yield [label, ours, theirs, ours / theirs]
