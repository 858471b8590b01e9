#!/usr/bin/python3 -B
"""Measures named etcd keyspaces. The part `scale` needs root and cgroups."""
import argparse
import statistics
import subprocess
import sys
import time

from more_stores import LimitedKvd
from systems import BIN, TESTS, Kvd, result_of

sys.path.append(str(TESTS / "etcd"))
from cluster import Keyspace  # noqa: E402


class WithEtcdPort:
    tls = False

    def endpoint(self, n):
        return f"127.0.0.1:{self.port(('etcd', n))}"

    def kvd(self, n):
        return [*super().kvd(n), "--etcd-listen", self.endpoint(n)]


class Plain(WithEtcdPort, Kvd):
    pass


class Limited(WithEtcdPort, LimitedKvd):
    pass


def start_puts(space, seconds, in_flight, connections):
    return space.stores.spawn(
        BIN.parent / "tests/bench/kvbench", "--json", "--target", "etcd", "--to-all", "--connect",
        space.endpoints(), "--keys", 10_000, "--seconds", seconds, "--in-flight", in_flight,
        "--connections", connections, stdout=subprocess.PIPE)


def idle(seconds):
    def cost(cluster):
        time.sleep(8)
        before = LimitedKvd.cpu_seconds(cluster)
        time.sleep(seconds)
        used = max(b - a for a, b in zip(before, LimitedKvd.cpu_seconds(cluster)))
        return f"{used / seconds:.1%} of a core, {cluster.memory_mib() / 3:.0f} MiB"
    with Plain() as cluster:
        print("a store without named keyspaces:", cost(cluster))
        times = []
        for n in range(100):
            began = time.monotonic()
            space = Keyspace(cluster, f"k{n}")
            times.append(time.monotonic() - began)
            space.etcdctl("put", "k", "v")
        print(f"creation: median {statistics.median(times):.2f} s, maximum {max(times):.2f} s")
        print("a store with 100 idle keyspaces:", cost(cluster))


def flood(seconds):
    with Plain() as cluster:
        quiet, flooded = Keyspace(cluster, "quiet"), Keyspace(cluster, "flooded")
        for in_flight in 0, 6000:
            other = start_puts(flooded, seconds + 1, in_flight, 60) if in_flight else None
            result = result_of(start_puts(quiet, seconds, 64, 3))
            rate = result_of(other)["ops_per_second"] if other else 0
            print(f"beside {in_flight} puts in flight ({rate:,.0f}/s): "
                  f"{result['ops_per_second']:,.0f}/s, p99 {result['latency']['p99_ms']:.0f} ms, "
                  f"{result['errors']} errors")


def scale(seconds):
    def puts(spaces, seconds=seconds):
        loads = [start_puts(space, seconds, 256, space.size) for space in spaces]
        results = list(map(result_of, loads))
        if errors := sum(result["errors"] for result in results):
            print(f"{errors} puts failed on {len(spaces)} stores")
        return sum(result["ops_per_second"] for result in results)
    three, six = Limited(BIN, 0.15), Limited(BIN, 0.15)
    six.size = 6
    with three, six:
        sets = [[Keyspace(one, f"k{n}") for n in range(one.size)] for one in (three, six)]
        # The controller spreads the keyspaces during a first, longer load.
        for spaces in sets:
            spaces[0].ctl("setting", "set", "shard-dwell-s", 3)
            puts(spaces, 4 * len(spaces))
        rounds = [list(map(puts, sets)) for _ in range(3)]
    print("puts a second with three and six stores:", *(f"{a:,.0f} {b:,.0f};" for a, b in rounds),
          f"median ratio {statistics.median(b / a for a, b in rounds):.2f}")


def main():
    parts = {part.__name__: part for part in (idle, flood, scale)}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="+", choices=parts)
    parser.add_argument("--seconds", type=float, default=10)
    options = parser.parse_args()
    for part in options.parts:
        parts[part](options.seconds)


if __name__ == "__main__":
    main()
