"""Costs by the number of keys, the value size, the connections and the log; reads from disk."""
import statistics
import time
from typing import Any

from driver import BIN
from driver.benchmark import Cell, Rows, Sizes, benchmark, note
from driver.systems import Kvd, Limit, result_of, run, until
from driver.turns import Result
from driver.usage import MIB

SMALL_CACHES = ["--block-cache-mb", 8, "--row-cache-mb", 8, "--write-buffer-mb", 4]
DISK_COLUMNS = ("Workload", "Operations per s", "p99, ms", "Maximum, ms")
CPU = "server_cpu_us_per_op"
HOT_KEYS = 1000


def measure(stores: Kvd, workload: str, **options: Any) -> Result:
    """A unary load. Adds the peak memory of a store, and reports it with its bound."""
    result = result_of(stores.start_load(workload, counters=True, **options))
    result["peak_mib"] = stores.take_peak_mib()
    # The bound at default settings: docs/operations/sizing.md.
    in_flight_mib = result["in_flight"] * result["value_bytes_max"] / MIB
    bound = 256 + 64 + 3 * 16 + 3 * 8 + 8 + 16 + 60 + max(40, 5 * in_flight_mib)
    note(workload, result["ops_per_second"], "per s; p99", result["latency"]["p99_ms"],
         f"ms; others used {result['other_cpu_share']:.0%}; memory", result["peak_mib"], "of",
         bound, "MiB", "OVER ITS BOUND" if result["peak_mib"] > bound else "")
    return result


def costs(stores: Kvd, workloads: tuple[str, ...], **options: Any) -> list[Cell]:
    """The CPU time of each workload, and the peak memory."""
    results = [measure(stores, workload, **options) for workload in workloads]
    return [*(result[CPU] for result in results), max(result["peak_mib"] for result in results)]


def grow(stores: Kvd, present: int, wanted: int) -> None:
    for first in range(present, wanted, 1_000_000):
        end = min(first + 1_000_000, wanted)
        note("loaded", end, "keys, at",
             stores.fill(1000, first_key=first, keys=end)["ops_per_second"], "per s")


@benchmark("Keys", "Get CPU, µs", "Put CPU, µs", "Scan of 100 rows CPU, µs", "YCSB-C CPU, µs",
           "Peak memory of a store, MiB", minutes=25,
           smoke={"counts": (1000, 2000), "seconds": 0.3})
def keys(counts: Sizes = (100_000, 1_000_000, 5_000_000, 20_000_000),
         seconds: float = 10.0) -> Rows:
    """CPU time and memory by the number of keys. Requires 20 GB of disk."""
    with Kvd() as stores:
        for present, count in zip([0, *sorted(counts)], sorted(counts)):
            grow(stores, present, count)
            stores.await_compactions()
            options = {"keys": count, "in_flight": 64, "seconds": seconds}
            result_of(stores.start_load("get", **options))  # opens each file
            yield [count, *costs(stores, ("get", "put", "scan", "ycsb-c"), **options)]


@benchmark("Value, bytes", "Get CPU, µs", "Put CPU, µs", "Peak memory of a store, MiB", minutes=3,
           smoke={"sizes": (4096,), "seconds": 0.3, "data_mib": 4})
def values(sizes: Sizes = (16, 256, 4096, 65_536, MIB), seconds: float = 10.0,
           data_mib: int = 64) -> Rows:
    """CPU time and memory by the size of a value."""
    with Kvd() as stores:
        for size in sizes:
            # Fewer large values are in flight: a leader accepts 64 MiB that are not committed.
            options = {"keys": min(data_mib * MIB // size, 100_000), "value_bytes": size,
                       "in_flight": min(16 * MIB // size, 64)}
            stores.fill(**options)
            yield [size, *costs(stores, ("get", "put"), seconds=seconds, **options)]


@benchmark("Connections", "Get, 64 in flight", "Get, 1 per connection", "Put, 64 in flight",
           "Put, 1 per connection", minutes=4,
           smoke={"counts": (10,), "seconds": 0.3, "keys": 2000})
def connections(counts: Sizes = (1, 10, 100, 1000), seconds: float = 10.0,
                keys: int = 100_000) -> Rows:
    """CPU time in µs by the number of connections."""
    with Kvd() as stores:
        stores.fill(keys=keys)
        for count in counts:
            yield [count, *(measure(stores, workload, connections=count, in_flight=in_flight,
                                    keys=keys, seconds=seconds)[CPU]
                            for workload in ("get", "put") for in_flight in (64, count))]


def restart_times(count: int, log_mib: int) -> list[Cell]:
    """The medians of the seconds and of the CPU seconds of three starts after a kill."""
    def responds() -> bool:
        output = run(BIN / "kvctl", "--connect", store.address(), "--timeout-ms", 1000,
                     "get", "bench/000000000001", "--version", code=None, errors="replace")
        return bool(output.partition("\t")[0].isdigit())
    no_flush = ["--write-buffer-mb", 1024]
    with Kvd(1, "--log-keep-mb", 1) as store:
        grow(store, 0, count)
        # A stop flushes. Neither the puts nor a start do, so each start finds the same log.
        store.restart(1, *no_flush)
        until(responds)
        store.load("put", sdk=True, keys=count, operations=log_mib * MIB // 330, in_flight=256)
        starts = []
        for _ in range(3):
            store.kill(1)
            began = time.monotonic()
            store.start(1, *no_flush)
            until(responds, 600, 0.02)
            starts.append((time.monotonic() - began, store.cpu_seconds()[0]))
    return list(map(statistics.median, zip(*starts)))


@benchmark("Keys", "Unflushed log, MiB", "Time to the first response, s", "CPU time, s", minutes=4,
           smoke={"counts": (1000,), "log_mib": (1,)})
def restart(counts: Sizes = (100_000, 5_000_000), log_mib: Sizes = (4, 32, 128)) -> Rows:
    """The start of a killed store by the size of its unflushed log, and by the number of keys."""
    middle = statistics.median_low(log_mib)
    for count, mib in [*((counts[0], mib) for mib in log_mib), *((n, middle) for n in counts[1:])]:
        yield [count, mib, *restart_times(count, mib)]


def disk_row(stores: Kvd, label: str, workload: str, **options: Any) -> list[Cell]:
    result = measure(stores, workload, **options)
    return [label, result["ops_per_second"], result["latency"]["p99_ms"],
            result["latency"]["max_ms"]]


def loop_waits(stores: Kvd) -> str:
    waits = [stores.metric(n, "kvd_loop_disk_reads_total")[0] for n in stores.processes]
    return f"Event loops waited for a disk read {sum(waits):.0f} times."


@benchmark(*DISK_COLUMNS, minutes=3, smoke={"seconds": 0.3, "keys": 5000})
def slow_disk(seconds: float = 10.0, keys: int = 200_000, read_us: int = 2000) -> Rows:
    """Gets and puts with small caches, while each random read of an SST file takes `read_us`."""
    library = BIN.parent / "tests/cluster/libkvd_slow_disk.so"
    assert library.exists(), f"{library} is not built"
    cold, hot = {"keys": keys}, {"keys": HOT_KEYS}
    with Kvd(3, *SMALL_CACHES,
             under=["env", f"LD_PRELOAD={library}", f"SLOW_DISK_US={read_us}"]) as stores:
        stores.fill(keys=keys)
        stores.await_compactions()
        for in_flight in (1, 64):
            yield disk_row(stores, f"Cold gets, {in_flight} in flight", "get", seconds=seconds,
                           in_flight=in_flight, **cold)
        stores.load("get", in_flight=8, seconds=2, **hot)
        for label, workload, own, other in (
                ("Hot gets", "get", hot, None),
                ("Hot gets, during 2,000 cold gets a second", "get", hot, cold | {"rate": 2000}),
                ("Hot gets, during 2,000 hot gets a second", "get", hot, hot | {"rate": 2000}),
                ("Hot gets, during cold gets with 64 in flight", "get", hot, cold),
                ("Hot gets, during hot gets with 64 in flight", "get", hot, hot),
                ("Puts, 8 in flight", "put", cold, None),
                ("Puts, during cold gets with 64 in flight", "put", cold, cold)):
            if other:
                gets = stores.start_load("get", in_flight=64, seconds=seconds + 3, **other)
                time.sleep(1)
            yield disk_row(stores, label, workload, seconds=seconds, in_flight=8, **own)
            if other:
                result_of(gets)
        yield loop_waits(stores)


@benchmark(*DISK_COLUMNS, minutes=8, smoke={"seconds": 0.3, "times": 0.05})
def beyond_memory(memory_mib: int = 600, times: float = 10.0, seconds: float = 10.0) -> Rows:
    """Stores that share a memory limit, and hold `times` as much data. Requires root."""
    # Each of the three stores has a copy of all values.
    data = {"keys": int(times * memory_mib * MIB / 3 / 4096), "value_bytes": 4096}
    with Kvd(3, *SMALL_CACHES, limit=Limit("memory", memory_mib * MIB, shared=True)) as stores:
        stores.fill(64, **data)
        stores.await_compactions()
        for workload, in_flight in (("get", 1), ("get", 64), ("put", 64)):
            yield disk_row(stores, f"{workload.capitalize()}s, {in_flight} in flight", workload,
                           in_flight=in_flight, seconds=seconds, **data)
        yield loop_waits(stores)
