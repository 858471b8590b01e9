"""kvd and a MongoDB replica set with majority, journaled writes."""
import json
import statistics
import time
from typing import Any

from benchmarks.comparison import rate
from driver import SOURCE, TOOLS, turns, usage
from driver.benchmark import Rows, benchmark, note
from driver.systems import Kvd, flags_of, run, until

import go_programs


class ReplicaSet:
    """Three members with default settings. Their processes and files end with `host`."""

    def __init__(self, host: Kvd, keys: int) -> None:
        self.program = run(SOURCE / "tests/bench/peers/mongodb.sh").strip()
        ports = [host.port(f"mongod{n}") for n in range(3)]
        self.client = [go_programs.build("../bench/mongo_load", TOOLS), "--keys", keys,
                       "--connect", ",".join(f"127.0.0.1:{port}" for port in ports)]
        self.pids = [self.start(host, port) for port in ports]
        for workload in ("initiate", "load"):
            run(*self.client, "--workload", workload)
        self.await_idle()

    def start(self, host: Kvd, port: int) -> int:
        home = host.home / f"mongod{port}"
        home.mkdir()
        log = home / "log"
        process = host.spawn(self.program, "--replSet", "bench", "--bind_ip", "127.0.0.1", "--port",
                             port, "--nounixsocket", "--dbpath", home, "--logpath", log)
        until(lambda: log.exists() and "Waiting for connections" in log.read_text())
        assert "DEBUG build" not in log.read_text(), f"{self.program} is a slow debug build"
        return int(process.pid)

    def await_idle(self) -> None:
        """Secondaries apply writes after they have acknowledged them."""
        for _ in range(10):
            before = sum(map(usage.cpu_seconds, self.pids))
            time.sleep(0.5)
            if sum(map(usage.cpu_seconds, self.pids)) - before < 0.1:
                return
        note("MongoDB stays busy, which slows the next turn")

    def rate(self, **options: Any) -> float:
        result = json.loads(run(*self.client, *flags_of(options)))
        self.await_idle()
        return float(result["ops_per_second"])


# The workload, the operations in flight, whether kvd's SDK is used, and MongoDB's options.
LOADS: dict[str, tuple[str, int, bool, dict[str, Any]]] = {
    "Unary puts, 1 in flight": ("put", 1, False, {}),
    "Unary puts, 64 in flight": ("put", 64, False, {}),
    "SDK puts, 256 in flight; MongoDB: bulk writes of 64": ("put", 256, True, {"batch": 64}),
    "Unary linearizable gets, 64 in flight": ("get", 64, False, {}),
    "SDK linearizable gets, 64 in flight; MongoDB: majority reads":
        ("get", 64, True, {"workload": "majority-get"}),
}


@benchmark("Workload", "kvd, per s", "MongoDB, per s", "kvd / MongoDB", minutes=7,
           smoke={"rounds": 1, "seconds": 0.3, "keys": 2000})
def mongodb(rounds: int = 3, seconds: float = 3.0, keys: int = 100_000) -> Rows:
    """Puts and gets on three stores, and on three members of a replica set."""
    with Kvd() as stores:
        stores.fill(keys=keys)
        members = ReplicaSet(stores, keys)
        for label, (workload, in_flight, sdk, own) in LOADS.items():
            ours, theirs = [], []
            for _ in range(rounds):
                ours.append(rate(workload, in_flight, sdk)(stores, seconds) or 0)
                stores.await_compactions()
                theirs.append(members.rate(in_flight=in_flight, seconds=seconds,
                                           **{"workload": workload} | own))
            yield [label, statistics.median(ours), statistics.median(theirs),
                   turns.median_ratio(ours, theirs)]
        yield f"MongoDB {run(members.program, '--version').split()[2].lstrip('v')}."
