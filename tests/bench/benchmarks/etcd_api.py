"""kvd and etcd, both through etcd's API, and named keyspaces."""
import functools
import json
import os
import pathlib
import statistics
import subprocess
import time
from typing import Any

from driver import TOOLS, turns
from driver.benchmark import Rows, benchmark, note
from driver.systems import (Etcd, KvdThroughEtcdApi, Limit, Process, etcd_version, flags_of,
                            result_of, until)
from driver.turns import Result

import go_programs
from cluster import ENVIRONMENT, Keyspace

Server = KvdThroughEtcdApi | Etcd

OBJECT_BYTES = 4096
# etcd warns of a quota above 8 GiB, and accepts it. It keeps its log in memory up to a snapshot,
# by default 100,000 entries; here an entry has ten objects.
LARGE_ETCD_FLAGS = ["--quota-backend-bytes", 64 << 30, "--snapshot-count", 10000]


def stores() -> KvdThroughEtcdApi:
    return KvdThroughEtcdApi(cores=0)


@functools.cache
def go_program() -> pathlib.Path:
    return pathlib.Path(go_programs.build("../bench/etcd_load", TOOLS))


def at_leader(system: Server, *words: object) -> Result:
    command = [*words, "--connect", system.endpoint(system.leader()),
               "--pids", ",".join(map(str, system.pids()))]
    result: Result = json.loads(subprocess.check_output(list(map(str, command)), env=ENVIRONMENT))
    assert result["errors"] == 0, result
    return result


def go_load(system: Server, workload: str, **options: Any) -> Result:
    return at_leader(system, go_program(), "--workload", workload, *flags_of(options))


def cpp_load(system: Server, workload: str, **options: Any) -> Result:
    return at_leader(system, TOOLS / "kvbench", "--target", "etcd", "--json", "--keys", 10_000,
                     "--workload", workload, *flags_of(options))


@benchmark("Workload", "kvd, per s", "etcd, per s", "Ratio", "kvd p99, ms", "etcd p99, ms",
           "kvd CPU, µs", "etcd CPU, µs", minutes=4, smoke={"seconds": 0.5, "rounds": 1})
def etcd_api(seconds: float = 5.0, rounds: int = 3, in_flight: int = 64) -> Rows:
    """Puts, ranges, Kubernetes' updates and watches, at the leader of each system in turn."""
    crowd: dict[str, float] = {"in_flight": in_flight}
    unary, four = crowd | {"warmup": 0.5}, crowd | {"in_flight": 4}
    with stores() as kvd, Etcd() as etcd:
        systems: list[Server] = [kvd, etcd]
        for system in systems:
            cpp_load(system, "load")
        for label, load, workload, options in (
                ("Put", cpp_load, "put", unary),
                ("Put from the Go client", go_load, "put", crowd),
                ("Range of one key", cpp_load, "get", unary),
                ("Update by mod revision, as in Kubernetes", go_load, "update", crowd),
                ("Events to 1,000 watches on 20 streams, 4 puts in flight", go_load, "watch",
                 four)):
            sides = turns.alternate(
                systems, rounds, lambda system: load(system, workload, seconds=seconds, **options))
            rates, p99, cpu, client = (
                [turns.median(runs, field) for runs in sides] for field in
                ("ops_per_second", "p99_ms", "server_cpu_us_per_op", "client_cpu_us_per_op"))
            yield [label, *rates, rates[0] / rates[1], *p99, *cpu]
            note("CPU of the client, µs:", *client)
    yield etcd_version()


def memory(system: Server) -> str:
    """MiB of the largest node: its own memory, and all that is resident, with mapped files."""
    return f"{max(system.memory_mib('RssAnon')):,.0f} ({max(system.memory_mib()):,.0f})"


def crash_and_start(system: Server) -> float:
    """Seconds from the start of all nodes to the first write, with an empty page cache."""
    for n in system.nodes():
        system.kill(n)
    for path in filter(pathlib.Path.is_file, system.home.rglob("*")):
        with open(path, "rb") as file:
            os.fdatasync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    began = time.monotonic()
    for n in system.nodes():
        system.start(n)
    until(lambda: "OK" in system.etcdctl("put", "started", "", code=None).split(), 3600)
    seconds = time.monotonic() - began
    until(lambda: system.etcdctl("endpoint", "health", code=None).count("is healthy") == 3, 3600)
    return seconds


@benchmark("System", "Load, MB/s", "Memory of a node, MiB (with mapped files)",
           "Start after a crash, s", "List of 10,000 objects, ms", "Memory after the lists, MiB",
           "Disk of a node, GB", minutes=90, smoke={"gb": 0.04, "seconds": 0.5})
def etcd_api_large(gb: float = 10.0, seconds: float = 5.0,
                   systems: tuple[str, ...] = ("kvd", "etcd")) -> Rows:
    """Memory, the start after a crash and paged lists with much data, one system at a time."""
    keys = max(1, round(gb * 1e9 / OBJECT_BYTES / 10000)) * 10000
    for name in systems:
        assert name in ("kvd", "etcd"), f"unknown system {name}"
        system: Server = stores() if name == "kvd" else Etcd(*LARGE_ETCD_FLAGS)
        with system:
            filled = go_load(system, "fill", keys=keys, value_bytes=OBJECT_BYTES, in_flight=32)
            loaded, start_s = memory(system), crash_and_start(system)
            listed = go_load(system, "list", keys=keys, seconds=seconds)
            disk = sum(path.stat().st_blocks * 512 for path in (system.home / "1").rglob("*"))
            yield [name, keys * OBJECT_BYTES / 1e6 / filled["seconds"], loaded, start_s,
                   listed["latency"]["p50_ms"], memory(system), disk / 1e9]


@benchmark("kvd, ms", "etcd, ms", "kvd / etcd (range)", minutes=3,
           smoke={"rounds": 1, "keys": 10_000})
def etcd_api_cold(rounds: int = 3, keys: int = 50_000) -> Rows:
    """The first list of 10,000 objects of 4 KiB after a restart with an empty page cache."""
    def first_list(system: Server) -> float:
        crash_and_start(system)
        return float(go_load(system, "list", seconds=0)["latency"]["p50_ms"])
    with stores() as kvd, Etcd() as etcd:
        systems: list[Server] = [kvd, etcd]
        for system in systems:
            go_load(system, "fill", keys=keys, value_bytes=OBJECT_BYTES)
        ours, theirs = turns.alternate(systems, rounds, first_list)
    ratios = [a / b for a, b in zip(ours, theirs)]
    yield [statistics.median(ours), statistics.median(theirs),
           f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})"]
    yield etcd_version()


def start_puts(space: Keyspace, seconds: float, in_flight: int, connections: int) -> Process:
    process: Process = space.stores.spawn(
        TOOLS / "kvbench", "--json", "--target", "etcd", "--to-all", "--connect", space.endpoints(),
        "--keys", 10_000, "--seconds", seconds, "--in-flight", in_flight,
        "--connections", connections, stdout=subprocess.PIPE)
    return process


@benchmark("Idle keyspaces", "CPU of a store, % of a core", "Memory of a store, MiB",
           "Creation, median (maximum), s", minutes=4, smoke={"count": 2, "seconds": 1})
def keyspaces_idle(count: int = 100, seconds: float = 10.0) -> Rows:
    """The time to create a named keyspace, and the cost of idle ones."""
    def cost() -> list[float]:
        time.sleep(8)
        return [100 * max(cluster.idle_cores(seconds)), statistics.mean(cluster.memory_mib())]
    with KvdThroughEtcdApi() as cluster:
        yield [0, *cost(), None]
        times = []
        for n in range(count):
            began = time.monotonic()
            space = Keyspace(cluster, f"k{n}")
            times.append(time.monotonic() - began)
            space.etcdctl("put", "k", "v")
        yield [count, *cost(), f"{statistics.median(times):.1f} ({max(times):.1f})"]


@benchmark("In flight in another keyspace", "Puts per s", "p99, ms", minutes=1,
           smoke={"seconds": 1})
def keyspaces_flood(seconds: float = 10.0) -> Rows:
    """Puts with 64 in flight, alone and while another keyspace is overloaded."""
    with KvdThroughEtcdApi() as cluster:
        quiet, flooded = Keyspace(cluster, "quiet"), Keyspace(cluster, "flooded")
        for in_flight in 0, 6000:
            other = start_puts(flooded, seconds + 1, in_flight, 60) if in_flight else None
            result = result_of(start_puts(quiet, seconds, 64, 3))
            if other:
                note("the other keyspace:", result_of(other)["ops_per_second"], "puts per s")
            yield [in_flight, result["ops_per_second"], result["latency"]["p99_ms"]]


@benchmark("Stores, and keyspaces", "Puts per s", minutes=4, smoke={"seconds": 1, "rounds": 1})
def keyspaces_scale(seconds: float = 10.0, rounds: int = 3, share: float = 0.15) -> Rows:
    """Three and six stores, each with a keyspace and a quota of `share` cores. Requires root."""
    def puts(spaces: list[Keyspace], seconds: float = seconds) -> float:
        loads = [start_puts(space, seconds, 256, space.size) for space in spaces]
        return float(sum(result_of(load)["ops_per_second"] for load in loads))
    limit = Limit("cpu", share)
    with (KvdThroughEtcdApi(3, cores=4, limit=limit) as three,
          KvdThroughEtcdApi(6, cores=4, limit=limit) as six):
        sets = [[Keyspace(one, f"k{n}") for n in range(one.size)] for one in (three, six)]
        # The controller spreads the keyspaces during a first, longer load.
        for spaces in sets:
            spaces[0].ctl("setting", "set", "shard-dwell-s", 3)
            puts(spaces, 4 * len(spaces))
        few, many = turns.alternate(sets, rounds, puts)
    yield [3, statistics.median(few)]
    yield [6, statistics.median(many)]
    yield f"The median ratio of adjacent turns is {turns.median_ratio(many, few):.2f}."
