"""Three stores under a steady mixed load for a long time."""
import concurrent.futures
import contextlib
import os
import pathlib
import tempfile
import time
from collections.abc import Iterator

from benchmarks.measured_cluster import MeasuredCluster
from driver.benchmark import Rows, benchmark

import kvd

RESOURCES = ("Disk, MiB", "Files", "Memory, MiB", "Backups, MiB")
INTERVALS = 12
SAMPLES = 10  # in each interval


def use_features(db: kvd.Client, end: float) -> None:
    """Ten times a second an expiring key and a queue item; a large value every two seconds."""
    queue, due, n = db.queue("churn"), time.monotonic(), 0
    large: dict[str, bytes] = {}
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


def file_sizes(directory: pathlib.Path | str) -> Iterator[int]:
    for folder, _, names in os.walk(directory):
        for name in set(names) - {"RESERVE"}:
            with contextlib.suppress(FileNotFoundError):
                yield os.stat(f"{folder}/{name}").st_blocks * 512


def resources(cluster: MeasuredCluster, target: str) -> list[int]:
    """Of the mean store; the memory of the largest one."""
    sizes = [size for n in cluster.running() for size in file_sizes(cluster.home / str(n))]
    return [sum(sizes) // 3 >> 20, len(sizes) // 3, cluster.resident_bytes() >> 20,
            sum(file_sizes(target)) >> 20]


def peak_resources(cluster: MeasuredCluster, target: str, seconds: float) -> list[int]:
    samples = []
    for _ in range(SAMPLES):
        time.sleep(seconds / SAMPLES)
        samples.append(resources(cluster, target))
    return list(map(max, zip(*samples)))


@benchmark("Minute", *RESOURCES, "CPU, s", "p50, ms", "p99, ms", "Elections", minutes=61,
           smoke={"minutes": 0.2, "rate": 100, "level": False})
def churn(minutes: float = 60.0, rate: float = 400.0, level: bool = True) -> Rows:
    """The peaks of resources in each interval. Fails if a request fails or a value is wrong.
    With `level`, it also fails if a resource does not level off."""
    peaks = []
    with contextlib.ExitStack() as stack:
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor())
        target = stack.enter_context(tempfile.TemporaryDirectory(prefix="kvd-backup-"))
        url = f"file://{target}"
        cluster = stack.enter_context(
            MeasuredCluster(50_000, "--memory-mb", 512, "--backup-target", url, cores=4))
        cluster.ctl("backup", "schedule", url, "--every", "30s", "--full-every", "5m",
                    "--keep", "10m")
        db = stack.enter_context(kvd.connect(cluster.address()))
        cluster.command(in_flight=4096, reads=0.2, rate=rate)
        features = pool.submit(use_features, db, time.monotonic() + minutes * 60)
        for interval in range(1, INTERVALS + 1):
            before = cluster.counters()
            peaks.append(peak_resources(cluster, target, minutes * 60 / INTERVALS))
            report, used = cluster.command(report=True), cluster.used_since(before)
            yield [minutes * interval / INTERVALS, *peaks[-1], used["cpu"], report["p50_ms"],
                   report["p99_ms"], used["elections"] - used["transfers"]]
            assert not report["wrong"] and not report["error"], report["error"]
        features.result()
        checked = cluster.command(check=True)
        assert not checked["wrong"] and not checked["error"], checked
    split = INTERVALS * 2 // 3
    growing = [name for name, series in zip(RESOURCES, zip(*peaks))
               if max(series[split:]) > 1.25 * max(series[:split])]
    assert not (level and growing), f"still growing: {growing}"
