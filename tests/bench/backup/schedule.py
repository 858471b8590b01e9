#!/usr/bin/python3 -B
"""Measures the backups that the stores write, with tests/run.sh's build or that in KVD_BIN.

  tests/bench/backup/schedule.py rate [--s3] [--client unary|sdk] [--preload N] [--turns N] ...
  tests/bench/backup/schedule.py size [--s3] --gb N [N ...]

All backups are encrypted. They and the stores' data are in TMPDIR. --s3 needs rclone on the PATH.
"""
import argparse
import base64
import contextlib
import json
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

TESTS = pathlib.Path(__file__).resolve().parents[2]
os.environ.setdefault("KVD_BIN", str(TESTS.parent / ".build/tests/bin"))
sys.path += [str(TESTS / name) for name in ("backup", "operations", "released")]
from rclone_server import RcloneServer  # noqa: E402
from stores import BIN, run, until  # noqa: E402
from targets import Stores, allow, new_key, write_keys  # noqa: E402

VALUE_BYTES = 1024
RANDOM_BYTES = VALUE_BYTES * 3 // 4
ROWS_PER_IMPORT = 250_000
PATIENCE_S = 3600
SWAP_S = 0.5
LAST_BACKUP_S = 10  # a turn lasts this much longer, so that it includes its last backup


class Site(contextlib.ExitStack):
    """A temporary target, and clusters that may use it."""

    def __init__(self, s3: bool) -> None:
        super().__init__()
        home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="kvd-")))
        self.flags = ["--backup-key-file", write_keys(home / "keys", new_key())]
        if s3:
            server = self.enter_context(RcloneServer())
            self.flags += allow(server)
            self.environment = server.environment()
            self.target, self.files = f"s3://{server.bucket}/bench", server.home / "root"
        else:
            self.flags += ["--backup-target", f"file://{home}"]
            self.environment = {}
            self.target, self.files = f"file://{home}/bench", home / "bench"

    def cluster(self, size: int, *flags: object) -> Stores:
        return Stores(size, *self.flags, *flags, environment=self.environment)

    def gigabytes(self) -> float:
        return sum(file.stat().st_size for file in self.files.rglob("*") if file.is_file()) / 1e9


def load(cluster: Stores, keys: int) -> None:
    """The values are random Base64. Unlike kvbench's, they have no common substrings."""
    for first in range(0, keys, ROWS_PER_IMPORT):
        rows = b"".join(b"load/%012d\t%s\n" % (n, base64.b64encode(os.urandom(RANDOM_BYTES)))
                        for n in range(first, min(first + ROWS_PER_IMPORT, keys)))
        cluster.ctl("import", "--no-atomic", "--format", "raw", "-", text=rows.decode())


def cpu_seconds(cluster: Stores) -> float:
    """Of all stores."""
    ticks = 0
    for process in cluster.processes.values():
        fields = pathlib.Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2]
        ticks += sum(map(int, fields.split()[11:13]))
    return ticks / os.sysconf("SC_CLK_TCK")


def start_puts(cluster: Stores, args: argparse.Namespace) -> "subprocess.Popen[bytes]":
    client = {"unary": ["kvd"], "sdk": ["kvd-pipeline", "--in-flight", "256"]}[args.client]
    puts: subprocess.Popen[bytes] = cluster.spawn(
        args.kvbench, "--target", *client, "--workload", "put", "--keys", args.keys,
        "--value-bytes", args.value_bytes, "--warmup", 0,
        "--seconds", args.intervals * args.every_s + LAST_BACKUP_S, "--json",
        "--connect", ",".join(map(cluster.address, cluster.processes)), stdout=subprocess.PIPE)
    return puts


def pin(pid: int, cores: list[int]) -> None:
    """Moves all threads of a process."""
    with contextlib.suppress(FileNotFoundError):
        for thread in os.listdir(f"/proc/{pid}/task"):
            with contextlib.suppress(ProcessLookupError):
                os.sched_setaffinity(int(thread), cores)


def put_rates(clusters: list[Stores], args: argparse.Namespace) -> list[float]:
    """Runs two loads at once. Each has half of the cores, and the halves are swapped often: on a
    virtual machine, the speed of a core varies by far more than the cost of a schedule."""
    cores = sorted(os.sched_getaffinity(0))
    half = len(cores) // 2
    assert half > 0, "two cores are needed"
    halves = [cores[:half], cores[half:2 * half]]
    loads = [start_puts(cluster, args) for cluster in clusters]
    while any(puts.poll() is None for puts in loads):
        for cluster, puts, own in zip(clusters, loads, halves, strict=True):
            for process in (puts, *cluster.processes.values()):
                if process.returncode is None:
                    pin(process.pid, own)
        halves.reverse()
        time.sleep(SWAP_S)
    results = [json.loads(puts.communicate()[0]) for puts in loads]
    assert all(result["errors"] == 0 for result in results), results
    return [float(result["ops_per_second"]) for result in results]


def rate_turn(args: argparse.Namespace, index: int) -> float:
    """The cluster `index` has the schedule. Each turn has new clusters, because the rate depends on
    the phase of their compactions."""
    with Site(args.s3) as site, site.cluster(3) as first, site.cluster(3) as second:
        clusters = [first, second]
        for cluster in clusters:
            load(cluster, args.preload)
        scheduled = clusters[index]
        scheduled.ctl("backup", "schedule", site.target, "--every", f"{args.every_s}s")
        until(lambda: int(scheduled.status(site.target)["restorable"]), PATIENCE_S)
        rates = put_rates(clusters, args)
        backups = scheduled.json("backup", "list", site.target)
        assert len(backups) > args.intervals, f"the schedule has fallen behind: {backups}"
    print(f"{rates[index]:.0f} puts/s with a schedule, {rates[1 - index]:.0f} without", flush=True)
    return rates[index] / rates[1 - index]


def rate(args: argparse.Namespace) -> None:
    """The put rates of two clusters of three stores, of which one has a schedule."""
    ratios = [rate_turn(args, turn % 2) for turn in range(args.turns)]
    error = statistics.stdev(ratios) / len(ratios) ** 0.5 if len(ratios) > 1 else float("nan")
    print("with / without:", *(f"{ratio:.3f}" for ratio in ratios),
          f"; mean {statistics.mean(ratios):.3f}, standard error {error:.3f}")


def peak_mb(pid: int) -> float:
    status = pathlib.Path(f"/proc/{pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) * 1024 / 1e6


def measure(cluster: Stores, gigabytes: float, label: str, *words: object) -> None:
    """Runs kvctl, and prints its duration and the peak memory during it."""
    pid = cluster.processes[1].pid
    pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")  # resets the peak
    before_mb, cpu, began, kvctl_mb = peak_mb(pid), cpu_seconds(cluster), time.monotonic(), 0.0
    kvctl = cluster.spawn(*cluster.kvctl(), *words, stdout=subprocess.DEVNULL)
    # The peak that wait4() reports would include this process's memory from before the exec.
    while kvctl.poll() is None:
        with contextlib.suppress(IndexError):  # it has just exited
            kvctl_mb = peak_mb(kvctl.pid)
        time.sleep(0.02)
    seconds = time.monotonic() - began
    assert kvctl.returncode == 0, f"{words}: exit code {kvctl.returncode}"
    print(f"{gigabytes:g} GB {label:13} {seconds:7.1f} s, {gigabytes * 1000 / seconds:5.0f} MB/s; "
          f"store: CPU {cpu_seconds(cluster) - cpu:6.1f} s, RSS {before_mb:.0f} MB before, "
          f"{peak_mb(pid):.0f} MB peak; kvctl: {kvctl_mb:.0f} MB peak", flush=True)


def size(args: argparse.Namespace) -> None:
    """The duration and the memory of a full backup, its deep verification and its restore."""
    cores = ["--cores", os.cpu_count()]
    for gigabytes in args.gb:
        keys = int(gigabytes * 1e9 / VALUE_BYTES)
        with Site(args.s3) as site:
            with site.cluster(1, *cores) as source:
                load(source, keys)
                # The schedule begins the full backup, and `create` waits for it.
                source.ctl("backup", "schedule", site.target, "--rate", "unlimited",
                           "--every", "1d")
                measure(source, gigabytes, "backup", "backup", "create", site.target)
                print(f"{gigabytes:g} GB take {site.gigabytes():.3f} GB in the target")
                measure(source, gigabytes, "verify --deep",
                        "backup", "verify", site.target, "--deep", "--rate", "unlimited")
            with site.cluster(1, *cores) as restored:
                measure(restored, gigabytes, "restore", "restore", site.target)
                count = run(BIN / "kvctl", "--connect", restored.address(), "--timeout-ms", 300_000,
                            "scan", "load/", "--count")
                assert int(count) == keys, count


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(required=True)
    of_rate, of_size = (
        commands.add_parser(function.__name__, help=function.__doc__, description=function.__doc__,
                            formatter_class=argparse.ArgumentDefaultsHelpFormatter)
        for function in (rate, size))
    for command, function in ((of_rate, rate), (of_size, size)):
        command.set_defaults(function=function)
        command.add_argument("--s3", action="store_true",
                             help="back up to rclone's S3 server instead of a shared folder")
    of_rate.add_argument("--client", choices=["unary", "sdk"], default="sdk", help="kind of puts")
    of_rate.add_argument("--preload", type=int, default=100_000, help="keys of 1 KiB, loaded first")
    of_rate.add_argument("--keys", type=int, default=100_000, help="keys that the puts choose from")
    of_rate.add_argument("--value-bytes", type=int, default=256, help="size of a put's value")
    of_rate.add_argument("--turns", type=int, default=4, help="repetitions")
    of_rate.add_argument("--intervals", type=int, default=2, help="incremental backups in a turn")
    of_rate.add_argument("--every-s", type=int, default=30, help="interval of the schedule")
    of_rate.add_argument("--kvbench", default=TESTS.parent / ".build/tests/tests/bench/kvbench",
                         help="the load generator")
    of_size.add_argument("--gb", type=float, nargs="+", required=True, help="gigabytes of values")
    args = parser.parse_args()
    args.function(args)


if __name__ == "__main__":
    main()
