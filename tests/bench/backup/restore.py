#!/usr/bin/python3 -B
"""Times a restore into three new stores, with tests/run.sh's build and with other programs.

  tests/bench/backup/restore.py [--keys N] [--value-bytes N] [--rounds N] [PROGRAM_DIRECTORY ...]
"""
import argparse
import os
import pathlib
import random
import statistics
import sys
import tempfile
import time

TESTS = pathlib.Path(__file__).resolve().parents[2]
os.environ.setdefault("KVD_BIN", str(TESTS.parent / ".build/tests/bin"))
sys.path += [str(TESTS / "operations"), str(TESTS / "released")]
import stores  # noqa: E402


def make_backup(directory, keys, value_bytes):
    chance, rows = random.Random(1), directory.with_name("rows")
    with rows.open("w") as out:
        for n in range(keys):
            out.write(f"key/{n:012}\t{chance.randbytes(value_bytes // 2).hex()}\n")
    with stores.Cluster(1) as source:
        source.ctl("import", "--format", "raw", rows)
        source.ctl("backup", "create", directory)


def restore_seconds(directory, keys):
    with stores.Cluster(3) as target:
        start = time.monotonic()
        target.ctl("restore", directory, "--keys-only")
        seconds = time.monotonic() - start
        assert target.json("scan", "--count")[0]["count"] == keys
    return seconds


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("others", nargs="*", type=pathlib.Path, help="directories of kvd and kvctl")
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--value-bytes", type=int, default=100)
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    current = stores.BIN
    times = {programs: [] for programs in (*args.others, current)}
    with tempfile.TemporaryDirectory(prefix="kvd-") as home:
        backup = pathlib.Path(home) / "backup"
        stores.BIN = next(iter(times))  # newer programs read the backups of older ones
        make_backup(backup, args.keys, args.value_bytes)
        for _ in range(args.rounds):
            for stores.BIN, seconds in times.items():
                seconds.append(restore_seconds(backup, args.keys))
    for programs, seconds in times.items():
        ratio = statistics.median(times[current]) / statistics.median(seconds)
        print(f"{programs}:", *(f"{one:.2f}" for one in seconds), f"s; current / this: {ratio:.2f}")


if __name__ == "__main__":
    main()
