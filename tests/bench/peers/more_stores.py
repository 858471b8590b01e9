#!/usr/bin/python3 -B
"""Measures three stores and then six, each with the same CPU quota. Needs root and cgroups."""
import argparse
import os
import pathlib
import random
import re
import time

from systems import BIN, Kvd, page, result_of

PERIOD_US = 100_000


class LimitedKvd(Kvd):
    def __init__(self, programs, share):
        super().__init__(programs, "--cores", 4)
        self.share = share

    def kvd(self, n):
        root = pathlib.Path("/sys/fs/cgroup")
        unified = (root / "cgroup.controllers").exists()
        group = (root if unified else root / "cpu") / f"kvd-stores-{self.port(n)}"
        group.mkdir()
        self.callback(group.rmdir)
        quota = group / ("cpu.max" if unified else "cpu.cfs_quota_us")
        quota.write_text(str(int(self.share * PERIOD_US)))
        return ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', group, *super().kvd(n)]

    def cpu_seconds(self):
        stats = (pathlib.Path(f"/proc/{p.pid}/stat").read_text().split()
                 for p in self.processes.values())
        return [(int(stat[13]) + int(stat[14])) / os.sysconf("SC_CLK_TCK") for stat in stats]

    def led_data_groups(self):
        return [len(re.findall(r'kvd_raft_is_leader{group="(?!1")\d+"} 1',
                               page(self.port(n) + 1, "metrics"))) for n in self.processes]

    def map_version(self):
        return int(self.ctl("config", "list").splitlines()[2].split()[0])

    def await_balance(self):
        """Returns the time of the last operation, once there has been none for 15 s."""
        active, seen = time.monotonic(), None
        while time.monotonic() < active + 15:
            time.sleep(1)
            now = self.map_version(), self.led_data_groups()
            if self.json("op", "list")[0].get("operations") or now != seen:
                active, seen = time.monotonic(), now
        return active


def load_text(cluster, megabytes):
    chance, text = random.Random(1), cluster.home / "text"
    words = [chance.randbytes(3).hex() for _ in range(10_000)]
    text.write_text("".join(" ".join(chance.choices(words, k=143)) + "\n"
                            for _ in range(megabytes * 1000)))
    cluster.ctl("import", text, "--prefix", "text/", "--format", "text")


def measure(cluster, seconds):
    print(f"{len(cluster.processes)} stores; data groups led: {cluster.led_data_groups()}")
    rates = {}
    for workload in ("put", "get"):
        # The first load splits and moves shards, and fills the caches.
        result_of(cluster.start_load(workload, 1024, seconds, sdk=True))
        version = cluster.map_version()
        before, began = cluster.cpu_seconds(), time.monotonic()
        result = result_of(cluster.start_load(workload, 1024, seconds, sdk=True))
        quota = cluster.share * (time.monotonic() - began)
        used = " ".join(f"{(b - a) / quota:.0%}" for a, b in zip(before, cluster.cpu_seconds()))
        rates[workload] = result["ops_per_second"]
        print(f"  {workload}: {rates[workload]:,.0f}/s, {result['server_cpu_us_per_op']:.0f} us "
              f"of CPU each, {result['errors']} errors, {cluster.map_version() - version} splits, "
              f"merges and moves; quota used: {used}", flush=True)
    began = time.monotonic()
    cluster.ctl("job", "run", "word-count", "--input", "prefix:text/")
    rates["word count"] = 1 / (time.monotonic() - began)
    print(f"  word count: {1 / rates['word count']:.1f} s", flush=True)
    return rates


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=pathlib.Path, default=BIN, help="the directory of kvd")
    parser.add_argument("--share", type=float, default=0.2, help="of a core, for each store")
    parser.add_argument("--seconds", type=float, default=20)
    parser.add_argument("--text-mb", type=int, default=30)
    options = parser.parse_args()
    with LimitedKvd(options.programs, options.share) as cluster:
        cluster.load("load", 1024, None, sdk=True)
        load_text(cluster, options.text_mb)
        cluster.await_balance()
        three = measure(cluster, options.seconds)
        joined = time.monotonic()
        for n in (4, 5, 6):
            cluster.start(n)
        print(f"balanced {cluster.await_balance() - joined:.0f} s after the join")
        six = measure(cluster, options.seconds)
    print("six / three:", ", ".join(f"{name} {six[name] / three[name]:.2f}" for name in three))


if __name__ == "__main__":
    main()
