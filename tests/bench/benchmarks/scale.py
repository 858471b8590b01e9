"""Costs by the number of groups, shards and stores; shard moves; the repair of a lost store."""
import contextlib
import random
import statistics
import time
from typing import Any

from driver.benchmark import Cell, Rows, Sizes, benchmark, note
from driver.systems import Kvd, Limit, result_of, until
from driver.turns import Result, alternate, median, median_ratio, timed, values
from driver.usage import MIB


class FixedGroups(Kvd):
    """Stores with a given number of data groups. The controller only replaces lost replicas."""

    def __init__(self, size: int, count: int, *flags: object, **options: Any) -> None:
        # There is a group for every four cores of all stores together.
        super().__init__(size, *flags, cores=-(-4 * count // size), **options)
        self.count = count

    def settle(self) -> None:
        def used() -> int:
            stores = self.json("store", "list")[0]["stores"]
            return sum(int(store.get("replicas", 0)) > 0 for store in stores)
        until(lambda: used() == self.size and self.is_replicated(), 300, 0.2)
        super().settle()
        self.stop_balancing()

    def is_replicated(self) -> bool:
        """Whether the controller and all groups serve, with all of their replicas."""
        rows = [line.split() for line in self.ctl("group", "list").splitlines()]
        complete = [row for row in rows if row[1:2] == ["serving"]
                    and len(row[2].split(",")) == min(3, len(self.processes))]
        return len(complete) == self.count + 1 and self.is_idle()

    def split(self, keys: int, shards: int) -> None:
        """Cuts kvbench's keys into equal shards. Each step halves all shards that are too large."""
        parts = [(0, shards)]
        while parts := [(a, b) for a, b in parts if b - a > 1]:
            self.ctl("shell", text="".join(
                f"shard split --no-wait bench/{(a + b) // 2 * keys // shards:012}\n"
                for a, b in parts))
            until(self.is_idle, 300, 0.2)
            parts = [half for a, b in parts for half in ((a, (a + b) // 2), ((a + b) // 2, b))]
        assert len(self.json("config", "show")[0]["shards"]) == shards

    def scatter_and_fill(self, keys: int, shards: int, **options: Any) -> None:
        self.split(keys, shards)
        self.long_ctl("shard", "scatter")
        self.fill(keys=keys, **options)

    def groups_on(self, store: int) -> list[Result]:
        return [one for one in self.groups()
                if any(int(replica["store_id"]) == store for replica in one["group"]["replicas"])]

    def cpu_us(self, workload: str, seconds: float, **options: Any) -> float:
        # A leader that has moved after the load has read no row yet, hence the long warm-up.
        result = self.load(workload, warmup=seconds, seconds=seconds, **options)
        assert result["server_cpu_us_per_op"] > 0, result
        note(workload, result["ops_per_second"], "per s; p99", result["latency"]["p99_ms"],
             "ms; peak memory", self.take_peak_mib(), "MiB")
        return float(result["server_cpu_us_per_op"])

    def pipelined_cpu_us(self, seconds: float, **options: Any) -> list[float]:
        return [self.cpu_us(workload, seconds, sdk=True, connections=2, **options)
                for workload in ("get", "put")]


@benchmark("Groups", "Get CPU, µs", "Put CPU, µs", "Busiest idle store, % of a core", minutes=12,
           smoke={"counts": (2,), "keys": 2000, "seconds": 1})
def groups(counts: Sizes = (1, 4, 16, 64), keys: int = 1_000_000, seconds: float = 10.0,
           stores: int = 3, in_flight: int = 256) -> Rows:
    """CPU time of pipelined gets and puts by the number of groups, with four shards in each."""
    for count in counts:
        with FixedGroups(stores, count) as cluster:
            cluster.scatter_and_fill(keys, 4 * count)
            cluster.await_compactions()
            idle = cluster.idle_cores(seconds)
            assert len(idle) == stores
            yield [count, *cluster.pipelined_cpu_us(seconds, keys=keys, in_flight=in_flight),
                   100 * max(idle)]


@benchmark("Stores", "Puts per s", "CPU per put, µs", "Relative to one group",
           "With later compactions, µs", "Gets per s", "CPU per get, µs", minutes=5,
           smoke={"count": 2, "loops": 2, "keys": 2000, "seconds": 0.3, "rounds": 1})
def groups_and_loops(count: int = 16, loops: int = 5, keys: int = 100_000, seconds: float = 3.0,
                     rounds: int = 5, release: str = "") -> Rows:
    """Pipelined requests to one group, and to the groups and loops of a machine with 22 cores.
    `release` is the directory of another kvd, which then serves one group too."""
    clusters = {"One group": FixedGroups(3, 1),
                f"{count} groups on one loop": FixedGroups(3, count, "--loops", 1),
                f"{count} groups on {loops} loops": FixedGroups(3, count, "--loops", loops)}
    if release:
        clusters["One group, the release"] = FixedGroups(3, 1, programs=release)

    def measure(cluster: Kvd, workload: str) -> Result:
        before = totals(cluster)
        result = cluster.load(workload, sdk=True, in_flight=256, keys=keys, seconds=seconds)
        note(workload, result["ops_per_second"], "per s;", result[cpu], "µs")
        cluster.await_compactions()  # they would otherwise run during the next cluster's turn
        return result | {name: value - before[name] for name, value in totals(cluster).items()}

    def totals(cluster: Kvd) -> Result:
        time.sleep(min(seconds, 1.1))  # metrics are collected once a second
        return {"cpu": sum(cluster.cpu_seconds()), "puts": sum(
            sum(cluster.metric(n, "kvd_raft_proposals_total")) for n in cluster.processes)}

    cpu = "server_cpu_us_per_op"
    with contextlib.ExitStack() as stack:
        for one in clusters.values():
            stack.enter_context(one).scatter_and_fill(keys, one.count)
            # The steady state begins when each group has truncated its log.
            for _ in range(3):
                one.fill(keys=keys)
            one.await_compactions()
        puts, gets = (alternate(clusters.values(), rounds, lambda one: measure(one, workload))
                      for workload in ("put", "get"))
    for label, put, get in zip(clusters, puts, gets):
        yield [label, median(put, "ops_per_second"), median(put, cpu),
               median_ratio(values(put, cpu), values(puts[0], cpu)),
               1e6 * sum(values(put, "cpu")) / max(sum(values(put, "puts")), 1),
               median(get, "ops_per_second"), median(get, cpu)]


@benchmark("Shards", "Get CPU, µs", "Put CPU, µs", "Scan of 100 rows CPU, µs", minutes=12,
           smoke={"counts": (1, 10), "keys": 2000, "seconds": 1})
def shards(counts: Sizes = (1, 100, 1000, 10_000), keys: int = 1_000_000, seconds: float = 10.0,
           in_flight: int = 256) -> Rows:
    """CPU time of pipelined gets and puts, and of scans, by the number of shards in one group."""
    # Each step has a new cluster, because overwritten versions remain and have a cost too.
    for count in counts:
        with FixedGroups(3, 1) as cluster:
            cluster.fill(keys=keys)
            cluster.split(keys, count)
            cluster.await_compactions()
            yield [count, *cluster.pipelined_cpu_us(seconds, keys=keys, in_flight=in_flight),
                   cluster.cpu_us("scan", seconds, keys=keys, in_flight=8)]


@benchmark("Keys", "p50, ms", "p99, ms", "Longest pause in a move, median, ms",
           "Longest pause in any move, ms", minutes=15, smoke={"count": 4, "shard_mib": 1})
def moves(count: int = 200, shard_mib: int = 32) -> Rows:
    """Latencies while four of 16 shards move back and forth between four groups."""
    keys = 16 * shard_mib * MIB // 1024
    with FixedGroups(3, 4) as cluster:
        cluster.scatter_and_fill(keys, 16, value_bytes=1024)
        result = result_of(cluster.start_tool("moves", keys=keys, value_bytes=1024, shards=16,
                                              moving=4, moves=count))
    pauses = result["pause_of_a_moved_key"]
    assert result["errors"] == 0 and result["move_seconds"]["count"] == count, result
    assert pauses["count"] == count and pauses["max_ms"] > 0, result
    for name, times in (result | result["phases"]).items():
        if isinstance(times, dict) and "p50_ms" in times:
            note(name, *(f"{key}={value:.5g}" for key, value in times.items()))
    for label, during, pause in (
            ("Of moving shards", result["moved_during"], pauses),
            ("Of other shards", result["others_during"], result["pause_of_any_other_key"])):
        assert during["count"] > 0, result
        yield [label, during["p50_ms"], during["p99_ms"], pause["p50_ms"], pause["max_ms"]]


@benchmark("Values on the lost store, MiB", "On disk, MiB", "Repair, s", "MiB of values per s",
           minutes=4, smoke={"mib": 8})
def replicate(mib: int = 1024) -> Rows:
    """The time until all groups have three replicas again, after one of four stores is lost."""
    with FixedGroups(4, 4) as cluster:
        # With three replicas on four stores, each store holds three quarters of the data.
        cluster.scatter_and_fill(mib * MIB * 4 // 3 // 4096, 16, value_bytes=4096)
        cluster.await_compactions()
        # Stores report their sizes once a second.
        stored = until(lambda: sum(int(one.get("bytes", 0)) for one in cluster.groups_on(4)))
        cluster.kill(4)
        del cluster.processes[4]
        seconds = timed(cluster.long_ctl, "store", "remove", 4, "--lost")
        seconds += timed(until, lambda: not cluster.groups_on(4) and cluster.is_replicated(), 3600)
        yield [mib, stored / MIB, seconds, mib / seconds]


def map_version(cluster: Kvd) -> int:
    return int(cluster.ctl("config", "list").splitlines()[2].split()[0])


def await_balance(cluster: Kvd) -> float:
    """Returns the time of the last operation, once there has been none for 15 s."""
    active, seen = time.monotonic(), None
    while time.monotonic() < active + 15:
        time.sleep(1)
        now = map_version(cluster), [sum(cluster.metric(n, r'kvd_raft_is_leader{group="(?!1").*}'))
                                     for n in cluster.processes]
        if not cluster.is_idle() or now != seen:
            active, seen = time.monotonic(), now
    note(f"data groups that each store leads: {now[1]}")
    return active


def capacity(cluster: Kvd, seconds: float, share: float) -> list[Cell]:
    """Puts and gets per second, and the seconds of a word count."""
    figures: list[Cell] = []
    for workload in ("put", "get"):
        # The first load splits and moves shards, and fills the caches.
        result_of(cluster.start_load(workload, sdk=True, in_flight=1024, seconds=seconds))
        version = map_version(cluster)
        before, began = cluster.cpu_seconds(), time.monotonic()
        result = result_of(cluster.start_load(workload, sdk=True, in_flight=1024, seconds=seconds))
        quota = share * (time.monotonic() - began)
        note(workload, map_version(cluster) - version, "splits, merges and moves; quota used:",
             *(f"{(b - a) / quota:.0%}" for a, b in zip(before, cluster.cpu_seconds())))
        figures.append(result["ops_per_second"])
    return [*figures, timed(cluster.ctl, "job", "run", "word-count", "--input", "prefix:text/")]


@benchmark("Stores", "Puts per s", "Gets per s", "Word count, s", minutes=6,
           smoke={"seconds": 1, "text_mb": 1})
def more_stores(share: float = 0.2, seconds: float = 20.0, text_mb: int = 30) -> Rows:
    """Three stores and then six, each with a CPU quota of `share` cores. Requires root."""
    with Kvd(cores=4, limit=Limit("cpu", share)) as cluster:
        cluster.fill(1024)
        chance, text = random.Random(1), cluster.home / "text"
        words = [chance.randbytes(3).hex() for _ in range(10_000)]
        text.write_text("".join(" ".join(chance.choices(words, k=143)) + "\n"
                                for _ in range(text_mb * 1000)))
        cluster.ctl("import", text, "--prefix", "text/", "--format", "text")
        await_balance(cluster)
        yield [3, *capacity(cluster, seconds, share)]
        joined = time.monotonic()
        for n in (4, 5, 6):
            cluster.start(n)
        yield f"The cluster was balanced {await_balance(cluster) - joined:.0f} s after the join."
        yield [6, *capacity(cluster, seconds, share)]


JOIN = ("SELECT count(*), sum(o.amount), max(c.name) FROM orders o"
        " JOIN customers c ON c.id = o.customer")


def import_job_inputs(cluster: Kvd, text_mb: int, orders: int) -> None:
    chance, file = random.Random(1), cluster.home / "input"
    words = [chance.randbytes(3).hex() for _ in range(10_000)]
    lines = [" ".join(chance.choices(words, k=143)) + "\n" for _ in range(10_000)]
    file.write_text("".join(chance.choices(lines, k=text_mb * 1000)))
    cluster.long_ctl("import", file, "--prefix", "text/", "--format", "text")
    customers = orders // 5
    file.write_text("id,name\n" + "".join(f"{n},name{n}\n" for n in range(customers)))
    cluster.long_ctl("import", file, "--prefix", "customers/", "--format", "csv")
    file.write_text("customer,amount\n" + "".join(
        f"{chance.randrange(customers)},{n % 1000}\n" for n in range(orders)))
    cluster.long_ctl("import", file, "--prefix", "orders/", "--format", "csv")


@benchmark("Job", "Three stores, s", "Six stores, s", "Speed-up", minutes=25,
           smoke={"text_mb": 1, "orders": 1000, "rounds": 1})
def jobs_on_more_stores(share: float = 0.25, text_mb: int = 2000, orders: int = 20_000_000,
                        rounds: int = 5) -> Rows:
    """Two clusters take turns. During the jobs, each store has `share` cores. Requires root."""
    jobs = {f"Word count of {text_mb:,} MB":
            ["job", "run", "word-count", "--input", "prefix:text/"],
            f"Join of {orders:,} with {orders // 5:,} rows": ["sql", JOIN]}

    def measure(cluster: Kvd, words: list[str]) -> float:
        before = cluster.cpu_seconds()
        seconds = timed(cluster.long_ctl, *words)
        note("quota used:", *(f"{(b - a) / (share * seconds):.0%}"
                              for a, b in zip(before, cluster.cpu_seconds())))
        return seconds
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(Kvd(size, limit=Limit("cpu", share))) for size in (3, 6)]
        for cluster in clusters:
            cluster.enforce_limit(False)
            import_job_inputs(cluster, text_mb, orders)
        for cluster in clusters:
            await_balance(cluster)
            cluster.await_compactions()
            cluster.enforce_limit(True)
        for label, words in jobs.items():
            three, six = alternate(clusters, rounds, lambda cluster: measure(cluster, words))
            yield [label, statistics.median(three), statistics.median(six),
                   median_ratio(three, six)]
