"""Imports, range deletes, continuous jobs and large values, on one store."""
import os
import pathlib
import random
import shutil
import statistics
import time
from typing import Any

from driver import BIN, usage
from driver.benchmark import Cell, Rows, benchmark, figure, note
from driver.systems import Kvd, result_of, run, until
from driver.turns import Result, timed

COLUMNS = ("Measurement", "Result", "Compared with")


class BulkChanges:
    """The parts of the benchmark `bulk`. `exceeded` lists the figures that are over their limit."""

    def __init__(self, store: Kvd, rows: int, key: str) -> None:
        self.store, self.rows, self.key = store, rows, key
        self.csv, self.seconds = store.home / "rows.csv", 0.0
        self.exceeded: list[str] = []
        draw = random.Random(1).getrandbits
        # The IDs are unique and not sorted as text.
        with open(self.csv, "w") as out:
            out.write("id,shop,item,qty,price\n")
            out.writelines(f"{n},shop{draw(20) % 100},{draw(24) % 100_000},{1 + draw(10) % 20},"
                           f"{draw(20) % 1000}.{draw(10) % 100:02}\n" for n in range(rows))
        os.sync()

    def limit(self, name: str, value: float, most: float) -> None:
        if value > most:
            self.exceeded.append(f"{name}: {value:.2f}, limit {most}")

    def run_import(self, prefix: str) -> Result:
        return usage.measure(*self.store.kvctl(), "import", self.csv, "--prefix", prefix,
                             *(["--key", self.key] if self.key else []))

    def await_ingestion(self) -> None:
        def pending() -> float:
            values = self.store.metric(1, "kvd_bulk_ingestions_pending")
            assert values, "the store has no metric kvd_bulk_ingestions_pending"
            return sum(values)
        until(lambda: pending() == 0, 3600)

    def duckdb_import(self, program: str) -> str:
        peer = usage.measure(program, self.store.home / "rows.duckdb", "-c",
                             f"CREATE TABLE t AS SELECT * FROM read_csv('{self.csv}')")["seconds"]
        self.limit("import / DuckDB", self.seconds / peer, 1.8)
        return f"DuckDB: {peer:.1f} s"

    def measure_import(self, duckdb: str) -> Rows:
        (pid,), size = self.store.pids(), self.csv.stat().st_size
        cpu, written = usage.cpu_seconds(pid), usage.written_bytes(pid)
        client = self.run_import("rows/")
        self.seconds, committed_cpu = client["seconds"], usage.cpu_seconds(pid)
        ingested = self.seconds + timed(self.await_ingestion)
        total = self.store.written_when_quiet(4) - written + client["client_written_bytes"]
        peak_mb = usage.memory_bytes(pid, "VmHWM") / 1e6
        note("CPU seconds: kvctl", client["cpu_seconds"], "; kvd", committed_cpu - cpu,
             "until the commit, and", usage.cpu_seconds(pid) - cpu, "in all")
        assert self.key not in ("", "id") or self.count() == self.rows
        self.limit("bytes written / file", total / size, 4)
        yield [f"Import of a CSV file with {self.rows:,} rows, {size / 1e6:,.0f} MB",
               f"{self.seconds:.1f} s", duckdb and self.duckdb_import(duckdb)]
        yield ["The same until the rows are in SST files", f"{ingested:.1f} s", None]
        yield ["Bytes written to disk", f"{total / 1e6:,.0f} MB",
               f"{total / size:.1f} times the file"]
        yield ["Peak memory of `kvctl` and of the store",
               f"{client['client_mb']:.0f} and {peak_mb:.0f} MB", None]

    def measure_gets(self) -> Rows:
        self.store.fill(keys=20_000)
        gets: dict[str, Any] = {"sdk": True, "keys": 20_000, "rate": 2000, "in_flight": 256,
                                "warmup": 1, "seconds": max(self.seconds, 1)}
        alone = self.store.load("get", **gets)["latency"]["p99_ms"]
        reader = self.store.start_load("get", **gets)
        time.sleep(1)  # kvbench's warm-up, which is not measured
        self.run_import("again/")
        beside = result_of(reader)["latency"]["p99_ms"]
        self.await_ingestion()
        self.limit("p99 during an import / alone", beside / alone, 3)
        yield ["p99 of 2,000 gets a second during the import", f"{figure(beside)} ms",
               f"alone: {figure(alone)} ms"]

    def count(self) -> int:
        return int(self.store.ctl("scan", "rows/", "--count"))

    def measure_delete(self) -> Rows:
        delete = ("delete", "--prefix", "rows/", "--no-count")
        for label, words in (("`delete --no-count` of the rows", delete),
                             ("The same again", delete),
                             ("`scan --count` of the deleted rows", ("scan", "rows/", "--count"))):
            seconds = timed(self.store.ctl, *words)
            self.limit(label, seconds, 1)
            yield [label, f"{seconds:.2f} s", None]
        assert self.count() == 0


@benchmark(*COLUMNS, minutes=3, smoke={"rows": 20_000, "duckdb": "", "limits": False})
def bulk(rows: int = 10_000_000, key: str = "", duckdb: str = "duckdb",
         limits: bool = True) -> Rows:
    """An atomic import, gets during it, and range deletes. `key` names key columns, such as id.
    `duckdb` is DuckDB's command-line program, or empty. `limits` enables the checks of figures."""
    assert not duckdb or shutil.which(duckdb), f"{duckdb} was not found; duckdb= omits it"
    with Kvd(1, cores=2) as store:
        changes = BulkChanges(store, rows, key)
        yield from changes.measure_import(duckdb)
        yield from changes.measure_gets()
        yield from changes.measure_delete()
    if duckdb:
        yield f"DuckDB {run(duckdb, '--version').split()[0]}."
    assert not (limits and changes.exceeded), changes.exceeded


def continuous_job(store: Kvd, job: int, pattern: str, lines: int) -> list[Cell]:
    """Counts the lines by the match of `pattern`, then changes one line five times."""
    def progress() -> Result:
        return dict(store.json("job", "show", job)[0]["standing"])

    def cpu_at_rest() -> float:
        return usage.when_steady(lambda: store.cpu_seconds()[0], 0.05, 2)
    used = [cpu_at_rest()]
    store.ctl("job", "run", "query", "--select", f"match(line, '{pattern}'), count()",
              "--input", "prefix:access.log/", "--output", f"prefix:{job}/", "--standing")
    full, later = progress(), []
    used.append(cpu_at_rest())
    for n in range(1, 6):
        store.ctl("put", f"access.log/access.log/{n * lines // 7:010}", "GET items/1 200 0")
        used.append(cpu_at_rest())
        until(lambda: int(progress()["runs"]) > n)
        later.append(int(progress()["took_ms"]))
    store.ctl("job", "cancel", job)
    # The store's CPU time includes its search for changes, which the time of a run does not.
    first, *others = (after - before for before, after in zip(used, used[1:]))
    note("CPU seconds of the first run and of a later one:", first, statistics.median(others))
    return [f"Continuous job over that log, 1 of {full['slices']} input splits changed, "
            f"{int(store.ctl('scan', f'{job}/', '--count')):,} output rows",
            f"{statistics.median(later) / 1000:.2f} s",
            f"first run: {int(full['took_ms']) / 1000:.1f} s"]


@benchmark(*COLUMNS, minutes=2, smoke={"lines": 10_000})
def files(lines: int = 3_650_000) -> Rows:
    """Imports of many small files and of a large log, and continuous jobs over the log."""
    with Kvd(1, cores=1) as store:
        small, log = store.home / "small", store.home / "access.log"
        small.mkdir()
        for n in range(1000):
            (small / f"{n}.txt").write_text(f"file {n}\n" * 20)
        with open(log, "w") as out:
            out.writelines(
                f'10.{n % 251}.{n % 241}.{n % 13} - - [01/Mar/2030:12:{n % 60:02}:00 +0000] "GET '
                f'/shop/items/{n * 7919 % 1000003} HTTP/1.1" {200 + n % 4 * 100} {n * 31 % 99991} '
                '"-" "Mozilla/5.0 (X11; Linux x86_64) Firefox"\n' for n in range(lines))
        for path, label in ((small, "1,000 small files"),
                            (log, f"a log of {log.stat().st_size / 1e6:.0f} MB")):
            seconds = timed(store.ctl, "import", path, "--prefix", f"{path.name}/")
            yield [f"Import of {label}", f"{seconds:.1f} s", None]
        for job, pattern in enumerate((" ([1-5]00) ", "items/([0-9]{1,5})"), 1):
            yield continuous_job(store, job, pattern, lines)


@benchmark("Value, KiB", "MiB/s", "Bytes written to disk for each byte put", "Longest pause, ms",
           minutes=2, smoke={"seconds": 1})
def large_values(seconds: float = 60.0, value_kib: int = 32, keys: int = 100_000_000,
                 in_flight: int = 64, other: str = "") -> Rows:
    """Random puts of large values. The bytes written include the compactions after the load.
    `other` is the directory of another kvd, which gets a second row."""
    for programs in (BIN, *([pathlib.Path(other)] if other else [])):
        with Kvd(1, programs=programs) as store:
            before = store.written_when_quiet()
            result = store.load("put", sdk=True, keys=keys, value_bytes=value_kib << 10, warmup=0,
                                in_flight=in_flight, seconds=seconds)
            written = store.written_when_quiet() - before
        put = result["operations"] * value_kib << 10
        note(f"{programs}: others used {result['other_cpu_share']:.0%} of the machine")
        yield [value_kib, put / usage.MIB / result["seconds"], written / put,
               result["longest_gap_seconds"] * 1000]
