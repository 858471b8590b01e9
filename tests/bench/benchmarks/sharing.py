"""Several users on one cluster: isolation, fair shares and overload."""
import contextlib
import re
import time

from benchmarks.floods import FLOODS, SharedCluster
from driver.benchmark import Rows, benchmark
from driver.systems import Kvd, Limit, result_of, results_of

APIS = {"SDK": "kvd-pipeline", "Unary": "kvd", "etcd's API": "etcd"}


@benchmark("The other user, at a time", "Get p99, ms", "Put p99, ms", "Slowest query, ms", "Errors",
           "Elections", "Peak memory over the limit", minutes=6,
           smoke={"seconds": 1, "only": "None|SDK gets"})
def quiet_user(seconds: int = 10, memory_mb: int = 256, only: str = "", programs: str = "") -> Rows:
    """A light application beside another user's floods. `only` is a pattern of their names."""
    with SharedCluster(memory_mb, programs) as stores:
        for name, flood in FLOODS.items():
            if not re.search(only, name):
                continue
            elections = stores.total("kvd_raft_elections_won_total")
            stores.take_peak_mib()
            with contextlib.ExitStack() as stack:
                flood(stores, stack)
                time.sleep(1)
                quiet = result_of(stores.tool("quiet", "quiet", seconds=seconds))
            yield [name, quiet["get_p99_ms"], quiet["put_p99_ms"], quiet["query_max_ms"],
                   quiet["errors"], int(stores.total("kvd_raft_elections_won_total") - elections),
                   stores.take_peak_mib() / memory_mb]
            time.sleep(2)


@benchmark("Requests", "With 64 in flight, per second", "With 6,000", "Smaller share, %",
           minutes=2, smoke={"seconds": 0.3})
def fair_shares(seconds: float = 6.0, programs: str = "") -> Rows:
    """Two users who both saturate the cluster."""
    with SharedCluster(4096, programs) as stores:
        for api, target in APIS.items():
            for workload in ("put", "get"):
                loads = [stores.tool(user, json=True, target=target, workload=workload, keys=10_000,
                                     in_flight=in_flight, seconds=seconds, warmup=seconds / 3)
                         for user, in_flight in (("admin", 64), ("loud", 6000))]
                rates = [result_of(load)["ops_per_second"] for load in loads]
                yield [f"{api}, {workload}s", *rates, 100 * min(rates) / max(1, sum(rates))]


@benchmark("Puts", "Best rate, per second", "Offered ten times that", "Ratio", minutes=3,
           smoke={"seconds": 0.3, "in_flight": 500})
def overload(seconds: float = 5.0, cores: float = 0.15, in_flight: int = 20_000) -> Rows:
    """The completed puts of three stores with a CPU quota, with up to `in_flight` outstanding."""
    with Kvd(cores=1, limit=Limit("cpu", cores)) as stores:
        def rate(sdk: bool, **options: float) -> float:
            load = stores.start_load("put", sdk, False, keys=10_000, warmup=seconds / 2, **options)
            return float(results_of(load)[-1]["ops_per_second"])
        for api, sdk in (("SDK", True), ("Unary", False)):
            best = max(rate(sdk, in_flight=n, seconds=seconds) for n in (64, 256, 1024))
            overloaded = rate(sdk, in_flight=in_flight, rate=10 * best, seconds=3 * seconds)
            yield [api, best, overloaded, overloaded / best]
