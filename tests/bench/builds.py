#!/usr/bin/python3 -B
"""Compares builds of kvd in alternating turns, each on three stores, with tests/run.sh's kvbench.

  tests/bench/builds.py NAME=PROGRAMS_DIRECTORY ...

Prints the median and the quartiles of each build's speed over that of the first.
"""
import contextlib
import os
import pathlib
import statistics
import sys
import time

TESTS = pathlib.Path(__file__).resolve().parents[1]
os.environ.setdefault("KVD_BIN", str(TESTS.parent / ".build/tests/bin"))
sys.path += [str(TESTS / "operations"), str(TESTS / "released")]
from stores import BIN, Cluster, run  # noqa: E402

ROUNDS, KEYS, ROWS = 7, 100_000, 300_000


class Build(Cluster):
    def __init__(self, programs):
        super().__init__(3)
        self.programs = pathlib.Path(programs).resolve()

    def kvd(self, n):
        return [self.programs / "kvd", *super().kvd(n)[1:]]

    def kvctl(self, user=None):
        return [self.programs / "kvctl", *super().kvctl(user)[1:]]

    def bench(self, *workload):
        run(BIN.parent / "tests/bench/kvbench", "--target", "kvd-pipeline", "--keys", KEYS,
            "--value-bytes", 256, "--in-flight", 256, "--connect", self.address(), *workload)


def workloads(table):
    return {
        "puts": lambda build, _: build.bench("--workload", "load"),
        "gets": lambda build, _: build.bench("--workload", "get", "--operations", 3 * KEYS),
        "import": lambda build, turn: build.ctl("import", table, "--prefix", f"sales{turn}/"),
        "query": lambda build, _: build.ctl(
            "job", "run", "query", "--input", "prefix:sales0/", "--where", "amount > 3",
            "--select", "item, avg(amount), max(text(day))"),
    }


def main():
    with contextlib.ExitStack() as stack:
        builds = {name: stack.enter_context(Build(programs))
                  for name, programs in (word.split("=", 1) for word in sys.argv[1:])}
        first = next(iter(builds))
        table = builds[first].home / "sales.csv"
        table.write_text("day,item,note,amount\n" + "".join(
            f"2030-01-{n % 28 + 1:02},item-{n * 7919 % 500},order {n},{n * 31 % 997}.50\n"
            for n in range(ROWS)))
        for workload, call in workloads(table).items():
            seconds = {name: [] for name in builds}
            for turn in range(ROUNDS):
                # Each build follows another one in each round, and so meets its compactions.
                for name in sorted(builds, key=lambda name: hash((name, turn))):
                    began = time.monotonic()
                    call(builds[name], turn)
                    seconds[name].append(time.monotonic() - began)
            print(f"{workload}: {first} takes {statistics.median(seconds[first]):.2f} s")
            for name in list(builds)[1:]:
                low, median, high = statistics.quantiles(
                    base / own for base, own in zip(seconds[first], seconds[name]))
                print(f"  {name}: {median:.2f} ({low:.2f} to {high:.2f})", flush=True)


if __name__ == "__main__":
    main()
