"""The Go client on kvd beside etcd's Go client on etcd, and the cost of its queues."""
import json
import os
import subprocess
import time

from driver import SOURCE, TOOLS, turns, usage
from driver.benchmark import Rows, benchmark
from driver.systems import Etcd, Kvd, Process, System, etcd_version, flags_of, result_of, run

import go_programs

SOURCES, PROGRAM = SOURCE / "tests/bench/go_load", TOOLS / "go_load"


def build() -> None:
    run(SOURCE / "client/go/debian-go.sh", "build", *go_programs.overlay_flags(SOURCES, TOOLS),
        "-o", PROGRAM, cwd=SOURCES)


def measure(system: System, **options: object) -> turns.Result:
    def counters() -> list[float]:
        return [time.monotonic(), usage.machine_cpu_seconds(), sum(system.cpu_seconds()),
                os.times().children_user + os.times().children_system]

    # With only its leader's address, etcd's client also needs no forwarding.
    leader, before = system.endpoint(system.leader()), counters()
    result = json.loads(run(PROGRAM, "--target", system.target, "--connect", leader,
                            *flags_of(options)))
    seconds, machine, servers, client = (b - a for a, b in zip(before, counters(), strict=True))
    return {"rate": result["ops_per_second"], "seconds": seconds,
            "client_us": 1e6 * client / seconds / max(result["ops_per_second"], 1),
            "other_cpu_share": max(0, machine - servers - client) / seconds / usage.CORES}


@benchmark("Workload", "kvd, per s", "etcd, per s", "Ratio", "Client CPU per call, µs",
           "etcd's client, µs", minutes=2, smoke={"rounds": 1, "seconds": 0.3, "keys": 500})
def go_client(rounds: int = 5, seconds: float = 3.0, goroutines: int = 256,
              keys: int = 10_000) -> Rows:
    """Puts and linearizable gets of 256 B on three stores, and on three members of etcd."""
    build()
    others = []
    with Kvd() as stores, Etcd() as members:
        for system in (stores, members):
            measure(system, workload="load", keys=keys)
        for workload in ("put", "get"):
            sides = turns.alternate((stores, members), rounds, lambda system: measure(
                system, workload=workload, seconds=seconds, goroutines=goroutines, keys=keys))
            others += [result["other_cpu_share"] for side in sides for result in side]
            yield [f"{workload.title()}s, {goroutines} goroutines",
                   *(turns.median(side, "rate") for side in sides),
                   turns.median_ratio(*(turns.values(side, "rate") for side in sides)),
                   *(turns.median(side, "client_us") for side in sides)]
    yield (f"{etcd_version()} {run('go', 'env', 'GOVERSION').strip().replace('go', 'Go ')}. "
           f"Other processes used {100 * sum(others) / len(others):.0f} % of the machine.")


def item_cost(workers: int, items: int, push_rate: float) -> list[float]:
    """Items per second, and for each item the requests and the CPU time in milliseconds. Without a
    rate, all items are pushed first."""
    with Kvd() as stores:
        def start(workload: str, **options: object) -> Process:
            process: Process = stores.spawn(
                PROGRAM, "--connect", stores.endpoint(stores.leader()), "--workload", workload,
                *flags_of({"items": items, **options}), stdout=subprocess.PIPE)
            return process

        def counters() -> list[float]:
            requests = [sum(stores.metric(n, "kvd_requests_total{.*}")) for n in stores.processes]
            return [sum(requests), 1000 * sum(stores.cpu_seconds()),
                    1000 * (os.times().children_user + os.times().children_system)]

        if not push_rate:
            result_of(start("push"))
        before = counters()
        taking = start("take", goroutines=workers)
        if push_rate:
            result_of(start("push", rate=push_rate))
        rate = result_of(taking)["ops_per_second"]
        return [rate, *((b - a) / items for a, b in zip(before, counters(), strict=True))]


@benchmark("Queue", "Workers", "Items per s", "Requests per item", "Stores' CPU, ms",
           "Clients' CPU, ms", minutes=3, smoke={"workers": (2,), "items": 20})
def queue(workers: tuple[int, ...] = (1, 8, 64, 256), items: int = 3000,
          push_rate: float = 50.0) -> Rows:
    """The cost of a work item by the number of workers, with a backlog and with idle workers."""
    build()
    for count in workers:
        yield ["Backlog", count, *item_cost(count, items, 0)]
    for count in workers:
        yield ["Idle workers", count, *item_cost(count, items // 3, push_rate)]
