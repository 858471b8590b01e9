#!/usr/bin/env python3
"""Rewrites tests/needs.txt from the durations of the last run of each test.

  needs.py BUILD_DIRECTORY

A test that has not run in that directory keeps its line, as does a test that reserves a core.
"""
import pathlib
import sys

from registered import SOURCE, read_tests

NEEDS = SOURCE / "tests/needs.txt"
SECONDS_MIN = 10  # shorter tests get the defaults of tests/registration.cmake
WHOLE_CORE = "6"  # a run beside other tests shows the share that a test gets, not its need


def quarters_of(is_unit: bool, share: float) -> int:
    """`share` is the CPU time over the duration, in a run beside other tests."""
    return 4 if is_unit or share >= 0.7 else 2 if share >= 0.2 else 1


def main() -> None:
    build, lines = pathlib.Path(sys.argv[1]), NEEDS.read_text().splitlines()
    header = [line for line in lines if line.startswith("#")]
    known = {line.split()[0]: line for line in lines if line not in header}
    rows = []
    for test in sorted(read_tests(build), key=lambda test: test.name):
        reserves_core = known.get(test.name, "").endswith(f" {WHOLE_CORE}")
        if (times := build / "times" / test.name).exists() and not reserves_core:
            seconds, cpu = map(float, times.read_text().split())
            if seconds >= SECONDS_MIN:
                is_unit = "unit" in test.properties.get("LABELS", "").split(";")
                rows.append(f"{test.name:40} {seconds:4.0f} {quarters_of(is_unit, cpu / seconds)}")
        elif test.name in known:
            rows.append(known[test.name])
    NEEDS.write_text("".join(f"{line}\n" for line in header + rows))


if __name__ == "__main__":
    main()
