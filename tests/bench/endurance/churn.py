#!/usr/bin/python3 -B
"""Keeps three stores under a steady mixed load, and prints their resources at intervals.

The exit code is 1 if a request fails, a value is wrong, or a resource does not level off.
"""
import argparse
import concurrent.futures
import contextlib
import os
import pathlib
import sys
import tempfile
import time

TESTS = pathlib.Path(__file__).resolve().parents[2]
os.environ.setdefault("KVD_BIN", str(TESTS.parent / ".build/tests/bin"))
sys.path += [str(TESTS / name) for name in ("operations", "released", "../client/python")]
import kvd  # noqa: E402
from measured_cluster import MeasuredCluster  # noqa: E402
from stores import BIN  # noqa: E402

INTERVALS = 12
SAMPLES = 10  # in each interval


def use_features(db, end):
    """Ten times a second an expiring key and a queue item; a large value every two seconds."""
    queue, large, due, n = db.queue("churn"), {}, time.monotonic(), 0
    while (due := due + 0.1) < end:
        time.sleep(max(due - time.monotonic(), 0))
        n += 1
        db.put(f"session/{n}", os.urandom(4000), ttl=60)
        queue.push(str(n))
        with queue.take(wait=30) as work:
            assert int(work.value) == n
        if n % 20 == 0:
            key = f"large/{n % 2000}"
            assert db.get(key) == large.get(key)
            large[key] = os.urandom(200_000)
            db.put(key, large[key])


def file_sizes(directory):
    for folder, _, names in os.walk(directory):
        for name in set(names) - {"RESERVE"}:
            with contextlib.suppress(FileNotFoundError):
                yield os.stat(f"{folder}/{name}").st_blocks * 512


def resources(cluster, target):
    """Of the mean store; the memory of the largest one."""
    sizes = [size for n in cluster.running() for size in file_sizes(cluster.home / str(n))]
    return {"disk_mib": sum(sizes) // 3 >> 20, "files": len(sizes) // 3,
            "memory_mib": cluster.resident_bytes() >> 20,
            "backup_mib": sum(file_sizes(target)) >> 20}


def watch(cluster, target, minutes):
    """Returns the peaks of each interval."""
    rows = []
    for interval in range(1, INTERVALS + 1):
        samples, before = [], cluster.counters()
        for _ in range(SAMPLES):
            time.sleep(minutes * 60 / INTERVALS / SAMPLES)
            samples.append(resources(cluster, target))
        rows.append({name: max(sample[name] for sample in samples) for name in samples[0]})
        report, used = cluster.load(report=True), cluster.counters() - before
        figures = {"minute": minutes * interval / INTERVALS, **rows[-1], "cpu_s": used["cpu"],
                   "p50_ms": report["p50_ms"], "p99_ms": report["p99_ms"],
                   "elections": used["elections"] - used["transfers"]}
        print(*(f"{name}={round(value, 1)}" for name, value in figures.items()), flush=True)
        assert not report["wrong"] and not report["error"], report["error"]
    return rows


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=60)
    parser.add_argument("--rate", type=float, default=400, help="puts and gets per second")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor())
        target = stack.enter_context(tempfile.TemporaryDirectory(prefix="kvd-backup-"))
        url = f"file://{target}"
        flags = ["--cores", 4, "--memory-mb", 512, "--backup-target", url]
        cluster = stack.enter_context(MeasuredCluster(BIN, 50_000, flags))
        cluster.ctl("backup", "schedule", url, "--every", "30s", "--full-every", "5m",
                    "--keep", "10m")
        db = stack.enter_context(kvd.connect(cluster.address()))
        cluster.load(in_flight=4096, reads=0.2, rate=options.rate)
        features = pool.submit(use_features, db, time.monotonic() + options.minutes * 60)
        rows = watch(cluster, target, options.minutes)
        features.result()
        checked = cluster.load(check=True)
        assert not checked["wrong"] and not checked["error"], checked
    earlier, last = rows[:INTERVALS * 2 // 3], rows[INTERVALS * 2 // 3:]
    growing = [name for name in rows[0]
               if max(row[name] for row in last) > 1.25 * max(row[name] for row in earlier)]
    print("still growing:", ", ".join(growing) or "nothing")
    return 1 if growing else 0


if __name__ == "__main__":
    sys.exit(main())
