"""The gain from several event loops, and the serial work that limits it."""
import collections
import re
import statistics

from benchmarks.scale import FixedGroups
from driver import turns
from driver.benchmark import Rows, benchmark, note
from driver.systems import Kvd, result_of, run
from driver.turns import Result

REQUEST_THREADS = re.compile(r"store loop|loop \d+|log writer")
SPINNING = re.compile(r"sched_yield|WriteThread::AwaitState")
# An upper bound of a loop's work in the state's writer queue, because it includes all copies.
STATE_WRITES = re.compile(r"rocksdb::|RowTree|TreeMemtable|HugePageArena|memmove|memcpy|clear_page")


@benchmark("Requests", "One loop, per s", "Two loops, per s", "Ratio", minutes=3,
           smoke={"seconds": 0.3, "rounds": 1, "keys": 2000})
def loops(seconds: float = 3.0, rounds: int = 5, keys: int = 100_000) -> Rows:
    """One store with two groups, on one and on two event loops."""
    def measure(store: Kvd, workload: str, pipelined: bool) -> float:
        options: Result = {"keys": keys, "seconds": seconds, "connections": 4}
        result = (result_of(store.start_tool("flood", workload=workload, **options)) if pipelined
                  else store.load(workload, **options))
        assert result["errors"] == 0, result
        note(workload, result["ops_per_second"], "per s; store", result["server_cpu_us_per_op"],
             "µs; client", result["client_cpu_us_per_op"], "µs")
        store.await_compactions()
        return float(result["ops_per_second"])

    with FixedGroups(1, 2, "--loops", 1) as one, FixedGroups(1, 2, "--loops", 2) as two:
        for store in (one, two):
            store.scatter_and_fill(keys, 2)
        for kind in ("Pipelined", "Unary"):
            for workload in ("get", "put"):
                rates = turns.alternate(
                    (one, two), rounds, lambda store: measure(store, workload, kind == "Pipelined"))
                yield [f"{kind} {workload}s", *map(statistics.median, rates),
                       turns.median_ratio(*reversed(rates))]


def profile(cluster: Kvd, seconds: float) -> list[collections.Counter[str]]:
    """For each store, the samples of each request thread, of "all", and of "state" writes."""
    file = cluster.home / "perf.data"
    run("perf", "record", "-a", "-F", 1000, "-o", file, "sleep", seconds)
    samples = {str(pid): collections.Counter[str]() for pid in cluster.pids()}
    script = run("perf", "script", "-i", file, "-F", "comm,pid,ip,sym")
    for thread, pid, symbol in re.findall(
            rf"^ *({REQUEST_THREADS.pattern}) +(\d+) +\w+ (.*)$", script, re.M):
        if pid in samples and not SPINNING.search(symbol):
            samples[pid].update([thread, "all"])
            if thread != "log writer" and STATE_WRITES.search(symbol):
                samples[pid]["state"] += 1
    return list(samples.values())


@benchmark("Requests", "Busiest loop, %", "Store's loop, %", "Log writer, %",
           "RocksDB and copies on all loops, %", minutes=2,
           smoke={"count": 2, "loops": 2, "keys": 2000, "seconds": 1})
def serial_shares(count: int = 24, loops: int = 8, keys: int = 100_000, seconds: float = 10.0,
                  clients: int = 32, in_flight: int = 2048) -> Rows:
    """Shares of the CPU time of requests, each the highest of three stores. Requires perf."""
    with FixedGroups(3, count, "--loops", loops) as cluster:
        cluster.scatter_and_fill(keys, count)
        for workload in ("get", "put"):
            load = cluster.start_load(workload, sdk=True, connections=clients, in_flight=in_flight,
                                      keys=keys, seconds=seconds)
            stores = profile(cluster, seconds)
            assert result_of(load)["errors"] == 0
            note(*(str(dict(store.most_common())) for store in stores))
            yield [f"SDK {workload}s", *(
                max(100 * store[part] / store["all"] for store in stores for part in parts)
                for parts in ([f"loop {n}" for n in range(loops)], ["store loop"], ["log writer"],
                              ["state"]))]
