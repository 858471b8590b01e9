"""Three distant stores with large values, and a standby behind a slow link."""
import concurrent.futures
import os
import statistics
import time
from collections.abc import Callable

from benchmarks.standby import lag_s
from driver import turns
from driver.benchmark import Rows, benchmark

from link import Link
from rpc import Caller
from sites import DistantStores
from stores import Cluster, until

LINK_RATE = 2_000_000
SMALL_BYTES = 1000


def repeat(step: Callable[[int], float], interval_s: float, seconds: float) -> list[float]:
    """Calls `step` with its number at a fixed rate, and returns its results."""
    began, results = time.monotonic(), []
    for number in range(max(int(seconds / interval_s), 2)):
        time.sleep(max(began + number * interval_s - time.monotonic(), 0))
        results.append(step(number))
    return results


class LeaderWriter:
    """Writes at the leader's own address, without the link."""

    def __init__(self, primary: DistantStores) -> None:
        self.stores = {link.addresses: n for n, link in primary.links.items()}
        self.callers = {n: Caller(primary.address(n)) for n in primary.links}
        self.leader = 1
        self.put("leader", 1)

    def put(self, key: str, size: int) -> float:
        """Returns the latency in seconds."""
        value, began = os.urandom(size), time.monotonic()
        response = self.callers[self.leader].call("Kv.Put", key=key.encode(), value=value)
        self.leader = self.stores[response.header.leader_address]
        return time.monotonic() - began


def term_sum(primary: DistantStores, store: int) -> int:
    return sum(term for (n, _), term in primary.terms().items() if n == store)


@benchmark("Round trip, ms", "Put p50, round trips", "p99", "Large put p50, s", "Other elections",
           "Written, MB/s", "On the link, MB/s", "Lag p50, s", "Maximum", "At the end",
           minutes=11, smoke={"seconds": 1, "large_bytes": 200_000})
def distant(seconds: int = 600, large_bytes: int = 8_000_000) -> Rows:
    """The stores are 40 ms apart, and the standby is 150 ms away on 2 MB/s. One value in a hundred
    is large, and the writes take half of that link. A follower is killed and restarted halfway."""
    interval_s = (large_bytes + 99 * SMALL_BYTES) / (LINK_RATE / 2)
    with DistantStores(3, round_trip_ms=40) as primary, Cluster(1) as standby, \
            concurrent.futures.ThreadPoolExecutor(3) as threads:
        link = Link(primary, round_trip_ms=150, rate=LINK_RATE)
        standby.ctl("standby", "follow", link.addresses)
        until(lambda: standby.json("standby", "status")[0]["promotable"])
        relayed, reader = Caller(primary.links[1].addresses), Caller(standby.address())
        round_trip_s = statistics.median(
            turns.timed(relayed.call, "Kv.Locate") for _ in range(20))
        writer = LeaderWriter(primary)
        leader = writer.leader
        terms = term_sum(primary, leader)
        small = threads.submit(repeat, lambda n: writer.put(f"small/{n}", SMALL_BYTES),
                               interval_s / 99, seconds)
        large = threads.submit(repeat, lambda n: writer.put(f"large/{n}", large_bytes),
                               interval_s, seconds)
        lags = threads.submit(repeat, lambda _: lag_s(reader), 0.25, seconds)
        time.sleep(seconds / 2)
        follower = leader % 3 + 1
        groups = Caller(primary.address(follower)).call("Cluster.Status").groups
        led = sum(group.leader_store_id == follower for group in groups)
        primary.kill(follower)
        primary.start(follower)
        written = len(small.result()) * SMALL_BYTES + len(large.result()) * large_bytes
        elections = term_sum(primary, leader) - terms - led
        until(lambda: standby.ctl("scan", "--count") == primary.ctl("scan", "--count"))
        puts = [latency / round_trip_s for latency in small.result()]
        yield [round_trip_s * 1000, statistics.median(puts), statistics.quantiles(puts, n=100)[98],
               statistics.median(large.result()), elections, written / seconds / 1e6,
               link.carried()[1] / seconds / 1e6, statistics.median(lags.result()),
               max(lags.result()), lags.result()[-1]]
