"""Several users on one cluster: isolation, fair shares, overload, and the cost of admission."""
import contextlib
import re
import shutil
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from benchmarks.floods import FLOODS, LEAKS, Flood, SharedCluster
from driver import BIN
from driver.benchmark import Rows, benchmark
from driver.systems import Kvd, KvdThroughEtcdApi, Limit, result_of, results_of, run

APIS = {"SDK": "kvd-pipeline", "Unary": "kvd", "etcd's API": "etcd"}


QUIET = ("Get p99, ms", "Put p99, ms", "Slowest query, ms", "Errors", "Elections",
         "Peak memory as a share of the limit")


def beside(floods: dict[str, Flood], seconds: int, memory_mb: int, only: str,
           programs: str) -> Rows:
    with SharedCluster(memory_mb, programs) as stores:
        for name, flood in floods.items():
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


@benchmark("The other user, at a time", *QUIET, minutes=6,
           smoke={"seconds": 1, "only": "None|SDK gets"})
def quiet_user(seconds: int = 10, memory_mb: int = 256, only: str = "", programs: str = "") -> Rows:
    """A light application beside another user's floods. `only` is a pattern of their names."""
    return beside(FLOODS, seconds, memory_mb, only, programs)


@benchmark("The other user leaks", *QUIET, minutes=3, smoke={"seconds": 1, "only": "bulk"})
def leaks(seconds: int = 4, memory_mb: int = 256, only: str = "", programs: str = "") -> Rows:
    """The same application beside a user who has reached a limit, and keeps trying."""
    return beside(LEAKS, seconds, memory_mb, only, programs)


@benchmark("Requests", "With 64 in flight, per second", "With 6,000", "Smaller share, %",
           minutes=2, smoke={"seconds": 0.3})
def fair_shares(seconds: float = 6.0, programs: str = "") -> Rows:
    """Two users who both saturate the cluster."""
    with SharedCluster(4096, programs) as stores:
        def compare(target: str, workload: str, loud_nodes: list[int]) -> list[float]:
            each = 6000 // len(loud_nodes)
            clients = [("admin", 64, 1)] + [("loud", each, node) for node in loud_nodes]
            loads = [stores.tool(user, node=node, json=True, target=target, workload=workload,
                                 keys=10_000, in_flight=in_flight, seconds=seconds,
                                 warmup=seconds / 3) for user, in_flight, node in clients]
            light, *loud = (result_of(load)["ops_per_second"] for load in loads)
            return [light, sum(loud), 100 * min(light, sum(loud)) / max(1, light + sum(loud))]
        for api, target in APIS.items():
            for workload in ("put", "get"):
                yield [f"{api}, {workload}s", *compare(target, workload, [1])]
        yield ["etcd's API, puts; the 6,000 at all stores", *compare("etcd", "put", [1, 2, 3])]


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


def instructions(programs: Path | str, operations: int) -> dict[str, float]:
    counts = {}
    with tempfile.TemporaryDirectory() as home, KvdThroughEtcdApi(
            1, "--election-timeout-ms", 10_000, cores=1, programs=programs,
            under=["valgrind", "-q", "--tool=callgrind", "--fair-sched=yes", "--instr-atstart=no",
                   f"--callgrind-out-file={home}/out"]) as store:
        store.stop_balancing()
        run("callgrind_control", "--instr=on", *store.pids())
        for api, target in APIS.items():
            for workload in ("put", "get"):
                count = operations * (5 if api == "SDK" else 1)
                for n in (1000, count):
                    run("callgrind_control", "--zero", *store.pids())
                    result_of(store.start_tool(
                        nodes=[1], json=True, target=target, workload=workload, keys=500,
                        in_flight=256, operations=n))
                run("callgrind_control", "--dump", *store.pids())
                dump = Path(home, f"out.{len(counts) + 1}").read_text()
                total = re.findall(r"^totals: (\d+)", dump, re.M)[0]
                counts[f"{api}, {workload}s"] = int(total) / count
    return counts


@benchmark("Requests", "Instructions each", "With the other programs", "Ratio", minutes=5,
           smoke={"operations": 100}, requires="release")
def request_instructions(release: str = "", operations: int = 3000) -> Rows:
    """The instructions that one store executes for a single client, counted by Valgrind."""
    assert shutil.which("valgrind"), "install the package valgrind"
    # The sizes of batches depend on the machine's speed, so both stores run at the same time.
    with ProcessPoolExecutor(2) as pool:
        ours, theirs = pool.map(instructions, (BIN, release), (operations, operations))
    for name, count in ours.items():
        yield [name, count, theirs[name], count / theirs[name]]
