"""Checks of the load generator, and the micro-benchmarks."""
import json
import signal
import time
from typing import Any

from driver import TOOLS
from driver.benchmark import Cell, Rows, benchmark
from driver.systems import Kvd, result_of, run, until
from driver.turns import Result

KEYS = 2000


def check_counts(result: Result) -> Result:
    latency = result["latency"]
    assert result["errors"] == 0 and 0 < result["operations"] == latency["count"], result
    assert 0 < latency["p50_ms"] <= latency["p99_ms"] <= latency["max_ms"], result
    return result


def check_open_loop(stores: Kvd) -> None:
    """Latency counts from the time when a request was due, so it shows the pause of a store."""
    leader = stores.leader()

    def gets() -> float:
        return sum(stores.metric(leader, 'kvd_requests_total{code="OK",operation="get"}'))
    before = gets()
    load = stores.start_load("get", keys=KEYS, rate=200, in_flight=4, warmup=0, seconds=3)
    until(lambda: gets() > before + 50, 20)
    stores.processes[leader].send_signal(signal.SIGSTOP)
    time.sleep(0.3)
    stores.processes[leader].send_signal(signal.SIGCONT)
    result = check_counts(result_of(load))
    assert result["operations"] >= 500 and result["latency"]["p99_ms"] > 100, result


@benchmark("Target", "Workload", "Operations", minutes=1, smoke={})
def kvbench() -> Rows:
    """Checks that each workload of kvbench runs without an error and counts its operations."""
    rows: list[list[Cell]] = []

    def brief(workload: str, **options: Any) -> Result:
        result = check_counts(stores.load(workload, keys=KEYS, warmup=0.1, seconds=0.3, **options))
        # CPU time is counted in hundredths of a second, and a few operations can take less.
        assert result["server_cpu_us_per_op"] > 0 or result["operations"] <= 100, result
        assert result["server_bytes"] > 0 and result["by_kind"], result
        rows.append([result["target"], workload, result["operations"]])
        return result
    with Kvd() as stores:
        stores.load("load", keys=KEYS, operations=KEYS)
        for sdk in (False, True):
            puts = brief("put", sdk=sdk, in_flight=8, counters=True)
            assert puts["syncs_per_second"] > 0 and puts["entries_per_sync"] > 0, puts
            for kind in ("get", "stale-get"):
                assert set(brief(kind, sdk=sdk, in_flight=8)["by_kind"]) == {kind}
            for letter in "abcdf":
                brief(f"ycsb-{letter}", sdk=sdk)
        assert len(brief("ycsb-e")["by_kind"]) == 2
        scans = brief("scan", scan_rows=10, in_flight=4)
        assert scans["rows_per_second"] > 9 * scans["ops_per_second"], scans
        mixed = brief("put", zipfian=True, value_bytes_min=10, value_bytes_max=5000)
        assert mixed["value_bytes_max"] == 5000, mixed
        # 200 requests a second arrive, whatever the speed of the servers.
        assert 20 <= brief("get", rate=200)["operations"] <= 100, rows[-1]
        check_open_loop(stores)
    yield from rows


@benchmark("Operation", "CPU time", "Unit", minutes=1, smoke={"seconds": 0.01})
def micro(seconds: float = 0.5) -> Rows:
    """The codec, an MVCC read, a batch apply, a Raft round and RocksDB's iterator."""
    runs = json.loads(run(TOOLS / "micro", f"--benchmark_min_time={seconds}",
                          "--benchmark_format=json"))["benchmarks"]
    assert len(runs) >= 8, runs
    for one in runs:
        assert one["iterations"] > 0 and one["cpu_time"] > 0, one
        yield [one["name"], one["cpu_time"], one["time_unit"]]
