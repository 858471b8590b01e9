"""The measurements. Each takes a system and a duration, and returns a figure or None."""
import collections
import time

from systems import result_of, until

Cell = collections.namedtuple("Cell", "name measure higher_is_better")


def rate(workload, in_flight, sdk=False):
    return lambda system, seconds: system.load(workload, in_flight, seconds,
                                               sdk=sdk)["ops_per_second"]


def memory(system, _):
    time.sleep(10)
    return system.memory_mib()


def one_key(clients):
    def measure(system, seconds):
        if system.target != "kvd":
            return None
        result = system.tool("transaction_bench", "--keys", 1, "--threads", clients, "--rounds", 1,
                             "--only", "transaction_get_put", "--seconds", seconds)
        assert result["failed"] == 0, result
        return result["per_second"]
    return measure


def watchers(system, seconds):
    result = system.tool("watch_bench", "--target", system.target, "--watchers", 10_000,
                         "--rate", 5, "--seconds", seconds)
    assert result["missing"] == 0, result
    return result["p50_ms"]


def kill_leader(system, _):
    leader = system.leader()
    others = [n for n in system.processes if n != leader]
    # A put that etcd has forwarded to a dead leader waits for seconds, so more keep arriving.
    pace = [100_000, 4, "--rate", 500] if system.target == "etcd" else [64, 4]
    load = system.start_load("put", *pace, "--warmup", 0.5, sdk=True, nodes=others)
    time.sleep(1.5)
    system.kill(leader)
    gap = result_of(load)["longest_gap_seconds"] * 1000
    system.start(leader)
    until(system.healthy)
    time.sleep(2)
    return gap


def rolling_restart(system, _):
    if system.target != "kvd":
        return None
    gaps = []
    for n in list(system.processes):
        load = system.start_load("put", 64, 5, "--warmup", 0.5, sdk=True)
        time.sleep(1)
        system.stop(n)
        system.start(n)
        result = result_of(load)
        assert result["errors"] == 0, result
        gaps.append(result["longest_gap_seconds"] * 1000)
        until(system.healthy)
    return max(gaps)


CELLS = [
    Cell("Unary linearizable gets per s", rate("get", 64), True),
    Cell("SDK gets per s", rate("get", 64, sdk=True), True),
    Cell("Unary puts per s, 1 in flight", rate("put", 1), True),
    Cell("Unary puts per s", rate("put", 64), True),
    Cell("SDK puts per s, 256 in flight", rate("put", 256, sdk=True), True),
    Cell("YCSB-A (half updates) per s", rate("ycsb-a", 64), True),
    Cell("YCSB-B (5 % updates) per s", rate("ycsb-b", 64), True),
    Cell("Scans of 100 rows per s, 8 in flight", rate("scan", 8), True),
    Cell("Memory 10 s after these loads, MiB", memory, False),
    Cell("Commits per s on one key, 1 client", one_key(1), True),
    Cell("Commits per s on one key, 64 clients", one_key(64), True),
    Cell("Median delay to 10,000 watchers, ms", watchers, False),
    Cell("Write pause after SIGKILL of the leader, ms", kill_leader, False),
    Cell("Write pause in a rolling restart, ms", rolling_restart, False),
]
