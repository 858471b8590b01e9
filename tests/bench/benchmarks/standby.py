"""A standby 100 ms away from its primary: its lag, its cost, its first copy and its promotion."""
import statistics
import time

from benchmarks.backup import VALUE_BYTES, load_random
from driver import turns
from driver.benchmark import Rows, benchmark, note
from driver.systems import Kvd, result_of, until

import link
from rpc import Caller

TICKS_PER_SECOND = 1000 << 18
SAMPLE_INTERVAL_S = 0.02


def lag_s(standby: Caller) -> float:
    """The age of the timestamp of a read."""
    return time.time() - int(standby.call("Kv.Get", key=b"k").read_timestamp) / TICKS_PER_SECOND


def follow(standby: Kvd, primary: Kvd) -> None:
    """Returns when the first copy is complete."""
    standby.ctl("standby", "follow", link.addresses(primary))
    until(lambda: standby.json("standby", "status")[0]["promotable"], 3600, 0.2)


def paced_puts(clusters: list[Kvd], standby: Kvd,
               **options: object) -> tuple[list[float], list[float]]:
    """Loads the clusters at once. Returns the CPU time per put of each, and samples of the lag."""
    loads = [cluster.start_load("put", **options) for cluster in clusters]
    caller, lags = Caller(standby.address()), []
    while any(load.poll() is None for load in loads):
        lags.append(lag_s(caller))
        time.sleep(SAMPLE_INTERVAL_S)
    results = list(map(result_of, loads))
    assert all(result["errors"] == 0 for result in results), results
    note("puts per second:", *(result["ops_per_second"] for result in results))
    return [result["server_cpu_us_per_op"] for result in results], lags


@benchmark("Client", "Capacity, puts per s", "Lag p50, s", "p99", "Primary's CPU per put, µs",
           "Without a standby", "Ratio", minutes=3, smoke={"rounds": 1, "seconds": 2, "keys": 1000})
def standby(rounds: int = 2, seconds: int = 10, keys: int = 200_000) -> Rows:
    """Two clusters receive puts at a quarter of their capacity. In each round, one of them has
    a new standby of three stores. They run at the same time, because the CPU time of a put depends
    on the other load of the machine."""
    with Kvd() as first, Kvd() as second:
        clusters = [first, second]
        for cluster in clusters:
            cluster.fill(keys=keys)
        for client, sdk in (("SDK", True), ("Unary calls", False)):
            options = {"sdk": sdk, "keys": keys, "seconds": seconds, "in_flight": 256}
            capacity = max(cluster.load("put", **options)["ops_per_second"] for cluster in clusters)
            options["rate"] = int(capacity / 4)
            alone, followed, lags = [], [], []
            for _ in range(rounds):
                clusters.reverse()
                primary = clusters[0]
                with Kvd() as follower:
                    follow(follower, primary)
                    for cluster in (follower, *clusters):
                        cluster.await_compactions()
                    costs, samples = paced_puts(clusters, follower, **options)
                followed.append(costs[0])
                alone.append(costs[1])
                lags += samples
                note("CPU per put with and without a standby:", *costs)
                for one in primary.json("standby", "status")[0]["standbys"]:
                    primary.ctl("standby", "forget", one["cluster_id"])
            cost, base = statistics.mean(followed), statistics.mean(alone)
            yield [client, capacity, statistics.median(lags), statistics.quantiles(lags, n=100)[98],
                   cost, base, cost / base]


@benchmark("Data", "First copy, s", "Planned promotion, s", "Forced promotion, s", minutes=3,
           smoke={"gb": (0.002,)})
def promotion(gb: tuple[float, ...] = (0.01, 2.0), stores: int = 1) -> Rows:
    """A promotion lasts until the first put succeeds. The primary has 5,000 puts a second. The
    forced promotion is that of the former primary, after its successor was killed."""
    def promote(cluster: Kvd, *flags: str) -> None:
        cluster.ctl("standby", "promote", *flags)
        cluster.ctl("put", "promoted", "")

    for gigabytes in gb:
        keys = int(gigabytes * 1e9 / VALUE_BYTES)
        with Kvd(stores) as first, Kvd(stores) as second:
            load_random(first, keys, atomic=True)
            cells = [turns.timed(follow, second, first)]
            for primary, follower, flags in ((first, second, ["--planned"]), (second, first, [])):
                follow(follower, primary)
                load = primary.start_load("put", sdk=True, rate=5000, seconds=3600)
                time.sleep(3)
                caller = Caller(follower.address())
                until(lambda: lag_s(caller) < 1, 600)
                for n in [] if flags else primary.processes:
                    primary.kill(n)
                cells.append(turns.timed(promote, follower, *flags))
                load.kill()
            assert int(first.long_ctl("scan", "load/", "--count")) == keys
        yield [f"{gigabytes:g} GB", *cells]
