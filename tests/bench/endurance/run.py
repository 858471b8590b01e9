#!/usr/bin/python3 -B
"""Loads three stores, then restarts, repairs and grows the cluster under load.

Uses the build of tests/run.sh. docs/internals/testing/benchmarks.md describes the steps. The exit
code is 1 if a step does not finish, a request fails or an acknowledged write is lost.
"""
import argparse
import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import time

TESTS = pathlib.Path(__file__).resolve().parents[2]
os.environ.setdefault("KVD_BIN", str(TESTS.parent / ".build/tests/bin"))
sys.path += [str(TESTS / "operations"), str(TESTS / "released")]
from measured_cluster import MeasuredCluster  # noqa: E402
from stores import BIN  # noqa: E402

MIB = 1 << 20
VALUE_BYTES = 1024
READS = 0.2
STEPS = "steady,absence,restart,disk-idle,disk-half,disk-full,join,drain"


class Endurance:
    def __init__(self, cluster, options):
        self.cluster, self.options = cluster, options
        self.rate = options.half_rate
        self.passed = True
        self.load = None

    def wait(self, condition, stable_s=0):
        """The seconds until the condition began to hold for `stable_s`."""
        begin, since = time.monotonic(), None
        while (now := time.monotonic()) < begin + self.options.timeout:
            since = (since or now) if condition() else None
            if since and now - since >= stable_s:
                return since - begin
            time.sleep(0.5)
        self.passed = False
        return float("inf")

    def settled(self):
        return not self.cluster.operations() and self.cluster.caught_up()

    def await_compactions(self):
        before, now = -MIB, self.cluster.counters()["written"]
        while now - before >= MIB:
            time.sleep(3)
            before, now = now, self.cluster.counters()["written"]

    @contextlib.contextmanager
    def measure(self, name, load="half"):
        """Prints a line with the figures of the block, which may add its own."""
        self.cluster.load(**{
            "idle": {"in_flight": 0}, "puts": {"in_flight": 256},
            "gets": {"in_flight": 256, "reads": 1, "read_slots": 1000},
            "half": {"in_flight": 4096, "reads": READS, "rate": self.rate},
            "full": {"in_flight": 64, "reads": READS}}[load])
        if self.load not in (None, load):
            time.sleep(self.options.absence / 20)  # the step begins under an established load
        self.load = load
        self.judge(self.cluster.load(report=True))
        figures, before = {}, self.cluster.counters()
        yield figures
        report, used = self.cluster.load(report=True), self.cluster.counters() - before
        self.judge(report)
        if report["requests"]:
            figures.update(rate=report["requests"] / report["seconds"], p99_ms=report["p99_ms"],
                           cpu_us=used["cpu"] * 1e6 / report["requests"], failed=report["failed"])
        if load == "half" and len(counts := report["per_second"]) >= 10:
            worst = min(sum(counts[i:i + 10]) for i in range(len(counts) - 9))
            figures["worst_10s"] = worst / 10 / self.rate
        figures.update(elections=used["elections"] - used["transfers"],
                       transfers=used["transfers"], snapshots=used["snapshots"],
                       snapshot_mib=used["snapshot_bytes"] // MIB,
                       moved_mib=used["moved_bytes"] // MIB, written_mib=used["written"] // MIB,
                       memory_mib=self.cluster.resident_bytes() // MIB)
        print(f"{name:10}", *(f"{key}={round(value, 2)}" for key, value in figures.items()),
              flush=True)
        if self.options.verbose:
            print("longest ms in each second:", *report["longest_ms"], file=sys.stderr)

    def judge(self, report):
        if report["wrong"] or report["error"]:
            self.passed = False
            print(f"FAILED: {report['wrong']} wrong values; {report['error']}", flush=True)

    def fill(self):
        self.wait(self.settled, 2)  # the first election of a new group does not count
        with self.measure("load", "puts") as figures:
            tenths, begin = 1, time.monotonic()
            while (writes := self.cluster.load()["writes"]) < self.cluster.keys:
                time.sleep(0.2)
                if writes >= tenths * self.cluster.keys / 10:
                    print(f"{tenths}0 % in {time.monotonic() - begin:.0f} s", file=sys.stderr)
                    tenths += 1
            writes = self.cluster.load(in_flight=0)["writes"]
        self.rate = self.rate or figures["rate"] / 2
        self.await_compactions()
        written = self.cluster.counters()["written"] / 3 / (writes * VALUE_BYTES)
        print(f"{'compacted':10} written_per_byte={written:.2f}", flush=True)

    def step_steady(self, load="half"):
        with self.measure(f"steady-{load}", load):
            time.sleep(self.options.absence / 2)

    def step_absence(self, load="half"):
        with self.measure("absence", load) as figures:
            self.cluster.kill(3)
            time.sleep(self.options.absence)
            begin = time.monotonic()
            self.cluster.start(3)
            figures["catch_up_s"] = time.monotonic() - begin + self.wait(self.cluster.caught_up, 3)

    def step_restart(self, load="half"):
        with self.measure("restart", load) as figures:
            figures["catch_up_s"] = 0
            for n in self.cluster.running():
                self.cluster.stop(n)
                time.sleep(self.options.absence / 12)
                self.cluster.start(n)
                figures["catch_up_s"] += self.wait(self.cluster.caught_up, 2)

    def step_disk(self, load="half"):
        # Removing gigabytes would delay the syncs of the other stores, which share the disk.
        lost = self.cluster.home / "lost"
        with self.measure(f"disk-{load}", load) as figures:
            stored = int(self.cluster.status(3)["data_bytes"])
            self.cluster.kill(3)
            (self.cluster.home / "3").rename(lost)
            before = self.cluster.counters()
            self.cluster.start(3)
            figures["seconds"] = self.wait(self.cluster.caught_up, 2)
            copied = (self.cluster.counters() - before)["snapshot_bytes"] or stored
            figures["copy_mib_s"] = min(copied, stored) / MIB / figures["seconds"]
        self.load = "idle"
        self.cluster.load(in_flight=0)
        shutil.rmtree(lost)
        os.sync()

    def step_join(self, load="half"):
        with self.measure("join", load) as figures:
            before = self.cluster.counters()
            self.cluster.start(4)
            figures["seconds"] = self.wait(self.settled, max(self.options.absence / 3, 5))
            used = self.cluster.counters() - before
            # A moved shard is copied to each of three replicas.
            copied = used["snapshot_bytes"] + 3 * used["moved_bytes"]
            figures["copied_per_byte"] = copied / max(int(self.cluster.status(4)["data_bytes"]), 1)

    def step_move(self, load="half"):
        """Moves six shards to other groups, limited only by the budget for background work."""
        self.cluster.ctl("setting", "set", "auto-balance", 0)
        self.cluster.ctl("setting", "set", "migration-rate-mb", 10_000)
        self.wait(self.settled)
        shards = self.cluster.json("shard", "list")[0]["shards"][:6]
        with self.measure(f"move-{load}", load) as figures:
            before, begin = self.cluster.counters(), time.monotonic()
            for shard in shards:
                target = 3 if int(shard["group_id"]) == 2 else 2
                self.cluster.ctl("shard", "move", shard["shard_id"], target)
            moved = (self.cluster.counters() - before)["moved_bytes"]
            figures["copy_mib_s"] = moved / MIB / (time.monotonic() - begin)
            if load == "idle":
                self.await_compactions()
        self.cluster.ctl("setting", "set", "auto-balance", 1)

    def step_drain(self, load="half"):
        with self.measure("drain", load) as figures:
            begin = time.monotonic()
            self.cluster.spawn(*self.cluster.kvctl(), "store", "drain", 2,
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            self.wait(lambda: not self.cluster.status(2).get("groups"))
            figures["seconds"] = time.monotonic() - begin

    def run(self):
        self.fill()
        for step in filter(None, self.options.steps.split(",")):
            name, *load = step.split("-")
            getattr(self, f"step_{name}")(*load)
        begin = time.monotonic()
        checked = self.cluster.load(check=True)
        self.judge(checked)
        self.judge(self.cluster.load(report=True))
        print(f"{'check':10} keys={checked['keys']} wrong={checked['wrong']}",
              f"seconds={time.monotonic() - begin:.0f}")
        return self.passed


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=pathlib.Path, default=BIN, help="the directory of kvd")
    parser.add_argument("--gb", type=float, default=2, help="the size of the values")
    parser.add_argument("--memory-gb", type=float, default=0,
                        help="for each store, including its page cache (default: no limit)")
    parser.add_argument("--half-rate", type=float, default=0,
                        help="requests per second at half load (default: half of the load's rate)")
    parser.add_argument("--absence", type=float, default=60, help="seconds that a store is down")
    parser.add_argument("--timeout", type=float, default=600, help="seconds for each wait")
    parser.add_argument("--steps", default=STEPS,
                        help=f"each may end in -idle, -half, -full, -puts or -gets ({STEPS})")
    parser.add_argument("--flags", default="--cores 4", help="for kvd")
    parser.add_argument("--verbose", action="store_true", help="also the latency of each second")
    options = parser.parse_args()
    keys = int(options.gb * 1e9 / VALUE_BYTES)
    with MeasuredCluster(options.programs.resolve(), keys, options.flags.split(),
                         int(options.memory_gb * 1e9)) as cluster:
        return 0 if Endurance(cluster, options).run() else 1


if __name__ == "__main__":
    sys.exit(main())
