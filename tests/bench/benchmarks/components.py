"""Programs that measure one component without a cluster."""
import json
import re
import statistics
import subprocess

from driver import BIN, TOOLS, turns
from driver.benchmark import Rows, benchmark, note

TESTS = BIN.parent / "tests"
JOBS = ("word-count", "grep-rare", "group-by-sum", "sort-by-value")


def matches(pattern: str, *words: object) -> list[tuple[str, ...]]:
    """The groups of the pattern in each matching line of a program's output."""
    output = subprocess.check_output(list(map(str, words)), text=True)
    note(output)
    return re.findall(pattern, output, re.M)


@benchmark("Map function", "Worker, MB per CPU second", "Store, MB per CPU second",
           "Start of the worker, ms", minutes=1, smoke={"text_mb": 1})
def worker(text_mb: int = 100) -> Rows:
    """C++ and Lua map functions in a worker process."""
    pattern = r"^(.+?) +\S+ MB/s, by CPU time: worker +(\S+), host +(\S+); start (\S+) ms"
    for name, *figures in matches(pattern, BIN / "worker_bench", text_mb):
        yield [name, *map(float, figures)]


@benchmark("CPU time, s", "Word count", "Grep", "Group-by", "Sort", minutes=2,
           smoke={"scale": 0.003})
def runner(scale: float = 1.0) -> Rows:
    """Jobs on data in memory, with and without a store's job runner."""
    for label, program in (("With the runner", "runner/runner_bench"),
                           ("Data path alone", "dataflow_bench")):
        cpu = {job: float(seconds) for job, seconds in matches(
            r"^(\S+) +\S+ s +(\S+) CPU s", TESTS / "mapreduce" / program, f"--scale={scale}")}
        yield [label, *(cpu[job] for job in JOBS)]


@benchmark("Situation", "CPU time per decision, mean (maximum), ms", minutes=3,
           smoke={"stores": 100, "groups": 200, "shards": 1000})
def controller(stores: int = 1000, groups: int = 8000, shards: int = 1_000_000) -> Rows:
    """The controller's decisions for a large cluster, without stores."""
    pattern = r"^(.+): \d+ decisions, CPU (\S+) ms each, at most (\S+) ms"
    for name, mean, most in matches(pattern, TESTS / "shardctrler/scale", stores, groups, shards):
        label = "full pass over a balanced cluster" if name == "looking on" else name
        yield [label.capitalize(), f"{float(mean):.1f} ({float(most):.1f})"]
    yield f"{stores:,} stores, {groups:,} groups and {shards:,} shards."


@benchmark("Work", "RocksDB's, ns per row", "kvd's, ns per row", "kvd / RocksDB", minutes=1,
           smoke={"rounds": 1})
def storage(rounds: int = 5) -> Rows:
    """CPU time with kvd's memtable and SST reader, and with those of RocksDB."""
    def nanoseconds(name: str) -> float:
        report = subprocess.check_output([TOOLS / "micro", f"--benchmark_filter=^{name}",
                                          "--benchmark_format=json"])
        return 1e9 / float(json.loads(report)["benchmarks"][0]["items_per_second"])

    for label, name in (("Memtable: random writes and their flush", "Memtable"),
                        ("SST reader: a scan of compacted files", "SstReader")):
        theirs, ours = turns.alternate((f"{name}/0", f"{name}/1"), rounds, nanoseconds)
        yield [label, statistics.median(theirs), statistics.median(ours),
               turns.median_ratio(ours, theirs)]
