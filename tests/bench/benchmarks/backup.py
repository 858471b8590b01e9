"""Backups and restores through kvctl, and the encrypted backups that the stores write."""
import base64
import contextlib
import os
import pathlib
import random
import secrets
import statistics
import tempfile
import time
from typing import Any

from driver import BIN, turns, usage
from driver.benchmark import Rows, benchmark, figure, note
from driver.systems import Kvd, Process, result_of, until

VALUE_BYTES = 1024
RANDOM_BYTES = VALUE_BYTES * 3 // 4
ROWS_PER_IMPORT = 250_000
SWAP_S = 0.5
LAST_BACKUP_S = 10  # a turn lasts this much longer, so that it includes its last backup


@benchmark("Command", "Seconds", minutes=2, smoke={"keys": 2000})
def backup(keys: int = 1_000_000) -> Rows:
    """A backup of three stores through kvctl, beside an export, and its restores."""
    # One cluster runs at a time, so that no other one compacts meanwhile.
    with tempfile.TemporaryDirectory(prefix="kvd-") as backups:
        with Kvd(cores=1) as source:
            source.fill(keys=keys)
            for label, *words in (("Backup during the compaction that follows the load",
                                   "backup", "create", source.home / "first"),
                                  ("`kvctl export`", "export", source.home / "export"),
                                  ("Backup", "backup", "create", backups)):
                yield [label, turns.timed(source.ctl, *words)]
            count = source.ctl("scan", "--count")
        for size, label in ((1, "one store"), (3, "three stores")):
            with Kvd(size, cores=1) as target:
                yield [f"Restore into {label}", turns.timed(target.ctl, "restore", backups)]
                assert target.ctl("scan", "--count") == count


@benchmark("Keys", "Restore into three stores, s", minutes=1, smoke={"keys": 2000, "rounds": 1})
def restore(keys: int = 1_000_000, value_bytes: int = 100, rounds: int = 3,
            other: str = "") -> Rows:
    """`restore --keys-only`. `other` is the directory of an older build, for a second row."""
    def seconds(programs: pathlib.Path) -> float:
        with Kvd(cores=1, programs=programs) as target:
            took = turns.timed(target.ctl, "restore", directory, "--keys-only")
            assert target.json("scan", "--count")[0]["count"] == keys
        return took
    builds, chance = [BIN, *([pathlib.Path(other)] if other else [])], random.Random(1)
    with tempfile.TemporaryDirectory(prefix="kvd-") as home:
        directory, rows = pathlib.Path(home, "backup"), pathlib.Path(home, "rows")
        with rows.open("w") as out:
            out.writelines(f"key/{n:012}\t{chance.randbytes(value_bytes // 2).hex()}\n"
                           for n in range(keys))
        with Kvd(1, cores=1, programs=builds[-1]) as source:  # newer programs read older backups
            source.ctl("import", "--format", "raw", rows)
            source.ctl("backup", "create", directory)
        for times in turns.alternate(builds, rounds, seconds):
            yield [keys, statistics.median(times)]


class Site(contextlib.ExitStack):
    """A temporary target, and clusters that may use it."""

    def __init__(self, s3: bool) -> None:
        super().__init__()
        home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="kvd-")))
        (home / "keys").touch(0o600)
        (home / "keys").write_text(secrets.token_hex(32) + "\n")
        self.flags: list[object] = ["--backup-key-file", home / "keys"]
        self.under: list[object] = []
        if s3:
            # Importing `targets` removes the caller's credentials and proxies from the environment.
            import rclone_server
            import targets
            server = self.enter_context(rclone_server.RcloneServer())
            self.flags += targets.allow(server)
            self.under = ["env", *map("=".join, server.environment().items())]
            self.target, self.files = f"s3://{server.bucket}/bench", server.home / "root"
        else:
            self.flags += ["--backup-target", f"file://{home}"]
            self.target, self.files = f"file://{home}/bench", home / "bench"

    def cluster(self, size: int, cores: int, programs: pathlib.Path | str = BIN) -> Kvd:
        return Kvd(size, *self.flags, cores=cores, programs=programs, under=self.under)

    def gigabytes(self) -> float:
        return sum(file.stat().st_size for file in self.files.rglob("*") if file.is_file()) / 1e9


def load_random(cluster: Kvd, keys: int, atomic: bool = False) -> None:
    """The values are random Base64. Unlike kvbench's, they have no common substrings."""
    for first in range(0, keys, ROWS_PER_IMPORT):
        rows = b"".join(b"load/%012d\t%s\n" % (n, base64.b64encode(os.urandom(RANDOM_BYTES)))
                        for n in range(first, min(first + ROWS_PER_IMPORT, keys)))
        cluster.ctl("import", *([] if atomic else ["--no-atomic"]), "--format", "raw", "-",
                    text=rows.decode())


def pin(process: Process, cores: list[int]) -> None:
    """Moves all threads of a process, unless it has exited."""
    with contextlib.suppress(FileNotFoundError):
        for thread in os.listdir(f"/proc/{process.pid}/task") if process.returncode is None else []:
            with contextlib.suppress(ProcessLookupError):
                os.sched_setaffinity(int(thread), cores)


def put_rates(clusters: list[Kvd], **options: Any) -> list[float]:
    """Runs two loads at once. Each has half of the cores, and the halves are swapped often: on a
    virtual machine, the speed of a core varies by far more than the cost of a schedule."""
    cores = sorted(os.sched_getaffinity(0))
    half = len(cores) // 2
    assert half > 0, "two cores are needed"
    halves = [cores[:half], cores[half:2 * half]]
    loads = [cluster.start_load("put", warmup=0, **options) for cluster in clusters]
    while any(puts.poll() is None for puts in loads):
        for cluster, puts, own in zip(clusters, loads, halves, strict=True):
            for process in (puts, *cluster.processes.values()):
                pin(process, own)
        halves.reverse()
        time.sleep(SWAP_S)
    results = list(map(result_of, loads))
    assert all(result["errors"] == 0 for result in results), results
    return [float(result["ops_per_second"]) for result in results]


@benchmark("Puts per second with a schedule", "Without", "Ratio", minutes=7,
           smoke={"rounds": 1, "preload": 1000, "intervals": 1, "every_s": 10})
def schedule(rounds: int = 4, s3: bool = False, sdk: bool = True, preload: int = 100_000,
             keys: int = 100_000, value_bytes: int = 256, intervals: int = 2,
             every_s: int = 30) -> Rows:
    """The put rates of two clusters, of which one has a backup schedule. `s3` requires rclone.
    `preload` keys of 1 KiB are loaded first. A round has `intervals` incremental backups."""
    pairs = []
    for turn in range(rounds):
        # Each round has new clusters, because the rate depends on the phase of their compactions.
        with Site(s3) as site, site.cluster(3, 1) as first, site.cluster(3, 1) as second:
            clusters, index = [first, second], turn % 2
            for cluster in clusters:
                load_random(cluster, preload)
            scheduled = clusters[index]
            scheduled.ctl("backup", "schedule", site.target, "--every", f"{every_s}s",
                          "--verify-every", "never")
            until(lambda: int(scheduled.json("backup", "status")[0]["schedules"][0]["restorable"]),
                  3600)
            rates = put_rates(clusters, keys=keys, value_bytes=value_bytes,
                              seconds=intervals * every_s + LAST_BACKUP_S,
                              **({"sdk": True, "in_flight": 256} if sdk else {}))
            backups = scheduled.json("backup", "list", site.target)
            assert len(backups) > intervals, f"the schedule has fallen behind: {backups}"
        pairs.append((rates[index], rates[1 - index]))
        note("with and without a schedule:", *pairs[-1])
    ratios = [ours / theirs for ours, theirs in pairs]
    error = statistics.stdev(ratios) / rounds ** 0.5 if rounds > 1 else float("nan")
    yield [*(f"{min(side):,.0f} to {max(side):,.0f}" for side in zip(*pairs)),
           f"{min(ratios):.3f} to {max(ratios):.3f}; mean {statistics.mean(ratios):.3f}, "
           f"standard error {error:.3f}"]


def duration_and_memory(store: Kvd, *words: object) -> str:
    """Runs kvctl. The memory is the peak of the store, and that of kvctl."""
    (pid,) = store.pids()
    usage.take_peak_bytes(pid)
    result = usage.measure(*store.kvctl(), *words, server=pid)
    note("the store: CPU", result["cpu_seconds"], "s; memory before", result["idle_mb"], "MB")
    return (f"{figure(result['seconds'])} s; {usage.take_peak_bytes(pid) / 1e6:.0f} and "
            f"{result['client_mb']:.0f} MB")


@benchmark("Data", "Full backup", "`verify --deep`", "Restore into a new store", minutes=20,
           smoke={"gb": (0.005,)})
def backup_size(gb: tuple[float, ...] = (1.0, 10.0), s3: bool = False) -> Rows:
    """Duration and memory of a store's full backup, its deep verification and its restore."""
    for gigabytes in gb:
        keys = int(gigabytes * 1e9 / VALUE_BYTES)
        with Site(s3) as site:
            with site.cluster(1, usage.CORES) as source:
                load_random(source, keys)
                # The schedule begins the full backup, and `create` waits for it.
                source.ctl("backup", "schedule", site.target, "--rate", "unlimited",
                           "--every", "1d", "--verify-every", "never")
                cells = [duration_and_memory(source, "backup", "create", site.target),
                         duration_and_memory(source, "backup", "verify", site.target, "--deep",
                                             "--rate", "unlimited")]
                note("the target holds", site.gigabytes(), "GB")
            with site.cluster(1, usage.CORES) as restored:
                cells.append(duration_and_memory(restored, "restore", site.target))
                assert int(restored.long_ctl("scan", "load/", "--count")) == keys
        yield [f"{gigabytes:g} GB", *cells]


@benchmark("Program", "Data", "Stores", "Restore, s", "Ratio", minutes=15, smoke={"gb": 0.005})
def store_restore(gb: float = 10.0, stores: int = 1, release: str = "") -> Rows:
    """A restore of one full backup from the stores' target. `release` is the directory of another
    kvd and kvctl."""
    keys, seconds = int(gb * 1e9 / VALUE_BYTES), []
    builds = ({"The release": pathlib.Path(release).resolve()} if release else {}) | {"kvd": BIN}
    with Site(s3=False) as site:
        with site.cluster(1, usage.CORES) as source:
            load_random(source, keys, atomic=True)
            source.ctl("backup", "schedule", site.target, "--rate", "unlimited", "--every", "1d",
                       "--verify-every", "never")
            source.long_ctl("backup", "create", site.target)
        for name, programs in builds.items():
            with site.cluster(stores, usage.CORES, programs) as restored:
                seconds.append(turns.timed(restored.long_ctl, "restore", site.target))
                assert int(restored.long_ctl("scan", "load/", "--count")) == keys
            yield [name, f"{gb:g} GB", stores, seconds[-1], seconds[-1] / seconds[0]]
