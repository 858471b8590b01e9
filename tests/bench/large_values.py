#!/usr/bin/python3 -B
"""Random puts of large values on one store, with tests/run.sh's kvbench, beside an older build.

  tests/bench/large_values.py OLD_PROGRAMS_DIRECTORY [--seconds 60] [--value-bytes 32768]

Prints the rate, the bytes written to disk for each byte of a value, and the longest time without a
completed put. The bytes include the flushes and compactions that follow the load.
"""
import argparse
import json
import os
import pathlib
import sys
import time

TESTS = pathlib.Path(__file__).resolve().parents[1]
os.environ.setdefault("KVD_BIN", str(TESTS.parent / ".build/tests/bin"))
sys.path += [str(TESTS / "operations"), str(TESTS / "released")]
from stores import BIN, Cluster, run  # noqa: E402

MIB = 1 << 20


class Store(Cluster):
    def __init__(self, programs):
        super().__init__(1, "--cores", os.cpu_count())
        self.programs = programs.resolve()

    def kvd(self, n):
        return [self.programs / "kvd", *super().kvd(n)[1:]]

    def written(self):
        """The bytes that the store has sent to the block layer, as the kernel counts them."""
        lines = pathlib.Path(f"/proc/{self.processes[1].pid}/io").read_text().splitlines()
        return int(dict(line.split(": ") for line in lines)["write_bytes"])

    def written_when_quiet(self):
        before, now = -MIB, self.written()
        while now - before >= MIB:
            time.sleep(3)
            before, now = now, self.written()
        return now


def measure(name, programs, options):
    with Store(programs) as store:
        before = store.written_when_quiet()
        result = json.loads(run(
            BIN.parent / "tests/bench/kvbench", "--target", "kvd-pipeline", "--workload", "put",
            "--keys", options.keys, "--value-bytes", options.value_bytes, "--warmup", 0,
            "--in-flight", options.in_flight, "--seconds", options.seconds, "--json",
            "--pids", store.processes[1].pid, "--connect", store.address()))
        written = store.written_when_quiet() - before
    assert result["errors"] == 0, result
    put = result["operations"] * options.value_bytes
    figures = (put / MIB / result["seconds"], written / put, result["longest_gap_seconds"] * 1000)
    print(f"{name:8}{figures[0]:10.1f}{figures[1]:15.2f}{figures[2]:17.0f}"
          f"{put / MIB:10.0f}{result['other_cpu_share']:12.0%}", flush=True)
    return figures


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("old", type=pathlib.Path, help="the directory of the older kvd")
    parser.add_argument("--seconds", type=float, default=60)
    parser.add_argument("--value-bytes", type=int, default=32 << 10)
    parser.add_argument("--keys", type=int, default=100_000_000)
    parser.add_argument("--in-flight", type=int, default=64)
    options = parser.parse_args()
    print(f"{'':8}{'MiB/s':>10}{'written/byte':>15}{'longest gap, ms':>17}{'MiB put':>10}"
          f"{'other CPU':>12}")
    old, new = measure("old", options.old, options), measure("new", BIN, options)
    rate, written, gap = (after / before for after, before in zip(new, old))
    print(f"{'new/old':8}{rate:10.2f}{written:15.2f}{gap:17.2f}")


if __name__ == "__main__":
    main()
