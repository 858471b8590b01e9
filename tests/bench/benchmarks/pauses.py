"""Pauses of writes and elections, beside paused disks and beside busy processes."""
import contextlib
import time

from driver import BIN
from driver.benchmark import Rows, benchmark
from driver.systems import Etcd, Kvd, System, etcd_version, result_of
from driver.turns import alternate, median_ratio

PAUSE_SECONDS = 2


def total(system: System, series: str) -> int:
    return int(sum(sum(system.metric(n, series)) for n in system.processes))


def unplanned_elections(system: System) -> int:
    """The elections that were no handover."""
    if system.target != "kvd":
        return total(system, "etcd_server_leader_changes_seen_total") // len(system.processes)
    return (total(system, "kvd_raft_elections_won_total")
            - total(system, "kvd_raft_transfers_received_total"))


def stalls(stores: Kvd, cause: str) -> int:
    return total(stores, f'kvd_loop_stalls_total{{cause="{cause}"}}')


@benchmark("Paused disks", "Longest pause of writes, ms", "Handovers", "Other elections",
           "Failed requests", "Stalls by code or disk", minutes=4, smoke={"count": 1})
def disk_pauses(count: int = 20) -> Rows:
    """Syncs pause for 2 s, `count` times, during 500 puts a second."""
    library = BIN.parent / "tests/cluster/libkvd_failing_disk.so"
    assert library.exists(), f"{library} is not built"
    stores = Kvd(3, cores=4)
    switch = stores.home / "switch"
    stores.under = ["env", f"LD_PRELOAD={library}", f"FAILING_DISK_FILE={switch}"]
    with stores:
        for label in ("The leader's", "All"):
            elections = unplanned_elections(stores)
            handovers = total(stores, "kvd_raft_transfers_received_total")
            stalled = stalls(stores, "code") + stalls(stores, "disk")
            load = stores.start_load("put", sdk=True, rate=500, in_flight=4096, warmup=0,
                                     seconds=count * 2 * PAUSE_SECONDS + 2)
            for _ in range(count):
                time.sleep(PAUSE_SECONDS)
                paused = "" if label == "All" else f"/{stores.leader()}"
                switch.write_text(f"p{stores.home}{paused}")
                time.sleep(PAUSE_SECONDS)
                switch.unlink()
            result = result_of(load)
            yield [label, result["longest_gap_seconds"] * 1000,
                   total(stores, "kvd_raft_transfers_received_total") - handovers,
                   unplanned_elections(stores) - elections, result["errors"],
                   stalls(stores, "code") + stalls(stores, "disk") - stalled]


@benchmark("System", "Longest pause of writes in each turn, ms", "Median over etcd's", "Elections",
           minutes=21, smoke={"rounds": 1, "seconds": 1})
def busy_machine(rounds: int = 10, seconds: float = 60.0, busy: int = 4) -> Rows:
    """16 puts of 4 KiB in flight, beside `busy` processes that compute without a pause."""
    with contextlib.ExitStack() as stack:
        stores = stack.enter_context(Kvd())
        etcd = stack.enter_context(Etcd("--quota-backend-bytes", 8 << 30))
        systems = {"kvd": stores, "etcd": etcd}
        before = [unplanned_elections(system) for system in systems.values()]
        for _ in range(busy):
            stores.spawn("sh", "-c", "while :; do :; done")

        def longest_pause_ms(system: System) -> float:
            result = system.load("put", in_flight=16, value_bytes=4096, keys=10_000,
                                 seconds=seconds)
            return float(result["longest_gap_seconds"] * 1000)
        pauses = alternate(systems.values(), rounds, longest_pause_ms)
        for (name, system), own, elections in zip(systems.items(), pauses, before, strict=True):
            yield [name, ", ".join(f"{ms:.0f}" for ms in own), median_ratio(own, pauses[1]),
                   unplanned_elections(system) - elections]
    yield etcd_version()
