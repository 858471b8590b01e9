"""Transactions, watches and leases of kvd and then of etcd; bursts."""
import contextlib
import re
import statistics
from collections.abc import Iterator

from driver import TOOLS
from driver.benchmark import Cell, Rows, Sizes, benchmark, note
from driver.systems import Etcd, Kvd, etcd_version, result_of, results_of, run, until
from driver.turns import alternate

CALLS = {"put": "Put",
         "transaction_put": "Transaction: put one key",
         "transaction_get_put": "Transaction: get one key, then put it",
         "batch": "Transaction: two keys of one group",
         "batch_two_groups": "Transaction: two keys of two groups",
         "multi_get_10": "Multi-get of 10 keys",
         "multi_get_10_two_groups": "Multi-get of 10 keys of two groups",
         "read_only_10": "Read-only transaction: 10 keys",
         "read_only_10_two_groups": "Read-only transaction: 10 keys of two groups"}


class TwoGroups(Kvd):
    """One group has the keys under a/, and the other those under z/."""

    def __init__(self) -> None:
        super().__init__(cores=3)  # there is a group for every four cores of all stores together

    def settle(self) -> None:
        until(lambda: len(self.groups()) == 3)
        super().settle()
        self.stop_balancing()
        self.ctl("shard", "split", "m")
        self.ctl("shard", "scatter")


def each_system() -> Iterator[Kvd | Etcd]:
    for make in (TwoGroups, Etcd):
        with make() as system:
            yield system


@benchmark("Call", "kvd p50, 1 in flight, µs", "kvd, 64 in flight, per s",
           "etcd p50, 1 in flight, µs", "etcd, 64 in flight, per s", minutes=1,
           smoke={"seconds": 1})
def transactions(seconds: float = 10.0) -> Rows:
    """Each kind of transaction beside single puts and reads. The kinds take short turns."""
    columns: list[dict[str, Cell]] = []
    for system in each_system():
        for threads, field in ((1, "p50_us"), (64, "per_second")):
            results = results_of(system.start_tool("transactions", target=system.target,
                                                   threads=threads, seconds=seconds))
            for result in results:
                note(str(result))
            columns.append({result["call"]: result[field] for result in results})
    for call, label in CALLS.items():
        yield [label, *(column.get(call) for column in columns)]
    yield etcd_version()


@benchmark("Watchers of one key", "Puts per s", "kvd p50, ms", "kvd p99, ms", "etcd p50, ms",
           "etcd p99, ms", minutes=2, smoke={"seconds": 1, "counts": (1, 100)})
def watches(counts: Sizes = (1, 100, 10_000), seconds: float = 10.0) -> Rows:
    """The time from before a put until a watcher has read the change."""
    rows: dict[int, list[Cell]] = {count: [count, 200 if count <= 100 else 5] for count in counts}
    for system in each_system():
        for count, row in rows.items():
            result = result_of(system.start_tool("watches", target=system.target, watchers=count,
                                                 rate=row[1], seconds=seconds))
            note(str(result))
            assert result["missing"] == 0, result
            row += [result["p50_ms"], result["p99_ms"]]
    yield from rows.values()
    yield etcd_version()


@benchmark("System", "Grants per s", "Renewals per s", "CPU per renewal, µs", minutes=1,
           smoke={"seconds": 1, "count": 1000})
def leases(count: int = 10_000, seconds: float = 10.0) -> Rows:
    """Grants leases, then renews all of them repeatedly at the leader."""
    labels = {"kvd": "kvd, 1,000 renewals in a request",
              "etcd": "etcd, one renewal in a message, one stream"}
    for system in each_system():
        result = result_of(system.start_tool("leases", target=system.target, leases=count,
                                             seconds=seconds))
        assert result["failed"] == result["missing"] == 0, result
        yield [labels[system.target], result["granted_per_second"], result["kept_per_second"],
               result["server_cpu_us_per_lease_kept"]]
    yield etcd_version()


@benchmark("Stores", "Put p50, ms", "Put p99, ms", "Get p50, ms", "Get p99, ms", minutes=2,
           smoke={"burst": 1000, "rounds": 1})
def neighbours(burst: int = 60_000, kind: str = "put", in_flight: int = 0, rounds: int = 5,
               release: str = "") -> Rows:
    """The latency of a sequential client, alone and during another client's burst.
    `in_flight` limits the burst. `release` is the directory of another kvd."""
    def measure(stores: Kvd) -> list[tuple[str, ...]]:
        report = run(TOOLS / "kvbench", "neighbours", "--burst", burst, "--kind", kind,
                     "--in-flight", in_flight,
                     "--connect", ",".join(map(stores.address, stores.processes)))
        note(report)
        stores.await_compactions()
        phases = re.findall(
            r"put p50 +(\S+) p99 +(\S+) +get p50 +(\S+) p99 +(\S+) .* failed 0", report)
        assert len(phases) == 2, "a request of the sequential client failed"
        return phases

    clusters = {"kvd": Kvd()} | ({"The release": Kvd(programs=release)} if release else {})
    with contextlib.ExitStack() as stack:
        results = alternate(map(stack.enter_context, clusters.values()), rounds, measure)
    for phase, label in enumerate(("alone", "during the burst")):
        for name, turns in zip(clusters, results):
            columns = zip(*(turn[phase] for turn in turns))
            yield [f"{name}, {label}", *(statistics.median(map(float, one)) for one in columns)]
