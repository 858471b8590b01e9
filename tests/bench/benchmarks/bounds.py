"""Checks the time bounds of the real clients, with the cases of tests/python."""
import sys
import time
from collections.abc import Callable

from driver import SOURCE, usage
from driver.benchmark import Rows, benchmark

from stores import Cluster

sys.path.append(str(SOURCE / "tests/python"))

FROZEN_SECONDS_MAX = 3
DEFAULT_TIMEOUT_SECONDS = 10
HOT_COUNTER_CPU_RATIO_MAX = 5


@benchmark("Frozen store", "Client", "Slowest operation", "Seconds", minutes=1,
           smoke={"limits": False})
def frozen(limits: bool = True) -> Rows:
    """Operations of all clients that begin just as a store freezes.
    With `limits`, an operation that takes over 3 seconds is a failure."""
    import frozen_test as cases  # requires pytest, unlike the other benchmarks
    victims = {"Controller": cases.CONTROLLER, "Leader": cases.LEADER, "Follower": cases.FOLLOWER}
    exceeded = []
    with cases.three_groups() as cluster:
        for role, victim in victims.items():
            short, long = (cases.run_beside_frozen_store(cluster, victim, table)
                           for table in (cases.short_cases, cases.long_cases))
            for client in sorted({*short, *long}):
                seconds = short.get(client, {}) | long.get(client, {})
                slowest = max(seconds, key=seconds.get)
                yield [role, client, slowest, seconds[slowest]]
                exceeded += [f"{role}, {client}, {name}: {taken} s"
                             for name, taken in seconds.items() if taken > FROZEN_SECONDS_MAX]
    assert not (limits and exceeded), f"over {FROZEN_SECONDS_MAX} s: {exceeded}"


@benchmark("Case", "Seconds", "CPU seconds of the store", minutes=1, smoke={"limits": False})
def contention(limits: bool = True) -> Rows:
    """Contended transactions over two groups. With `limits`, each case must end within the SDKs'
    default timeout, and a hot counter may cost 5 times the CPU time of distinct counters."""
    import contention_test as cases  # requires pytest
    import drivers
    exceeded = []

    def measure(label: str, case: Callable[..., None], *options: object) -> tuple[float, float]:
        pid = cluster.processes[1].pid
        began, before = time.monotonic(), usage.cpu_seconds(pid)
        case(cluster, *options)
        seconds = time.monotonic() - began
        if seconds > DEFAULT_TIMEOUT_SECONDS:
            exceeded.append(f"{label}: over {DEFAULT_TIMEOUT_SECONDS} s")
        return seconds, usage.cpu_seconds(pid) - before

    with Cluster(1, "--cores", 8) as cluster:
        cluster.spread("m")
        for suffix, reads in (("", False), (", with a read", True)):
            cpu = []
            for label, counter in ((f"1,000 counters{suffix}", "total/distinct/{}"),
                                   (f"One counter{suffix}", "total/shared/")):
                seconds, used = measure(
                    label, cases.test_a_counter_in_another_group, counter, reads)
                cpu.append(used)
                yield [label, seconds, used]
            if cpu[1] > HOT_COUNTER_CPU_RATIO_MAX * cpu[0]:
                exceeded.append(f"{label}: over {HOT_COUNTER_CPU_RATIO_MAX} times the CPU time")
        label = "128 producers of a queue"
        yield [label, *measure(label, cases.test_producers_of_a_queue_in_another_group)]
        for language, driver in (("C++", drivers.cpp), ("Python", drivers.blocking)):
            label = f"Five transactions of 300 keys beside 24 writers, {language}"
            yield [label, *measure(
                label, cases.test_a_large_transaction_commits_beside_small_writers, driver)]
    assert not (limits and exceeded), exceeded
