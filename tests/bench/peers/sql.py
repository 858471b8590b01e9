#!/usr/bin/python3 -B
"""Compares SQL queries on one store with DuckDB reading the same CSV file, and measures the latency
of a query over a small table."""
import argparse
import decimal
import json
import os
import random
import re
import statistics
import subprocess
import sys
import time

from systems import BIN, TESTS, Kvd, page, until

sys.path.append(str(TESTS / "sql"))
import duckdb_peer  # noqa: E402

COLUMNS = {"customer": "VARCHAR", "shop": "VARCHAR", "qty": "BIGINT", "price": "DECIMAL(10, 2)"}
QUERIES = {
    "Filter with three aggregates":
        "SELECT count(*), sum(price * qty), max(price) FROM {} WHERE qty > 3 AND shop <> 'shop07'",
    "Sum by {groups:,} groups": "SELECT customer, sum(price) FROM {} GROUP BY customer",
}
BUSY = 75  # measure.py's exit code if other processes used the machine
TRIES = 3


def write_sales(file, rows, groups):
    below = random.Random(1).randrange
    with file.open("w") as out:
        print(*COLUMNS, sep=",", file=out)
        out.writelines(f"c{below(groups):07},shop{below(50):02},{below(1, 10)},"
                       f"{below(100, 100_000) / 100:.2f}\n" for _ in range(rows))


def normalized(text):
    """The sorted rows of a result with a header."""
    return sorted([cell if cell[0].isalpha() else decimal.Decimal(cell) for cell in line.split(",")]
                  for line in text.splitlines()[1:])


class Comparison:
    def __init__(self, store, rows):
        self.store, self.duckdb = store, duckdb_peer.install()
        self.file, self.groups = store.home / "sales.csv", max(rows // 10, 1)
        # A link, because DuckDB may replace or remove its output file.
        self.null = store.home / "null"
        self.null.symlink_to(os.devnull)
        write_sales(self.file, rows, self.groups)
        store.ctl("import", self.file, "--prefix", "sales/")
        until(self.is_compacted, 600)

    def is_compacted(self):
        pattern = r"^kvd_rocksdb_(?:pending_compaction_bytes|running_compactions)\S* (.+)"
        figures = re.findall(pattern, page(self.store.port(1) + 1, "metrics"), re.M)
        return figures and not any(map(float, figures))

    def measure(self, system, options, command):
        results = self.store.home / "results"
        words = [sys.executable, "-B", TESTS / "bench/measure.py", results, "query", system,
                 *options, "--", *command]
        done = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=False)
        assert done.returncode in (0, BUSY), done.stderr
        return json.loads(results.read_text().splitlines()[-1])

    def run_kvd(self, query, output):
        # A new process has no memory left over from the import or an earlier query.
        self.store.stop(1)
        self.store.start(1)
        self.store.ctl("sql", "SELECT 1")
        return self.measure("kvd", ["--server", self.store.processes[1].pid, "--output", output],
                            [*self.store.kvctl(), "sql", "--format", "csv", query.format("sales")])

    def run_duckdb(self, query, output):
        table = f"read_csv('{self.file}', header = true, auto_detect = false, columns = {COLUMNS})"
        copy = f"COPY ({query.format(table)}) TO '{output}' (FORMAT csv, USE_TMP_FILE false)"
        return self.measure("duckdb", ["--ready"], [*self.duckdb, self.store.home, 0, copy])

    def check(self, query):
        ours, theirs = self.store.home / "kvd.csv", self.store.home / "duckdb.csv"
        self.run_kvd(query, ours)
        self.run_duckdb(query, theirs)
        assert normalized(ours.read_text()) == normalized(theirs.read_text()), query

    def pair(self, query):
        for _ in range(TRIES):
            pair = self.run_kvd(query, self.null), self.run_duckdb(query, self.null)
            if not any(result["discard"] for result in pair):
                return pair
        print("other processes used the machine during a measurement", file=sys.stderr)
        return pair

    def report(self, name, query, rounds):
        self.check(query)
        pairs = [self.pair(query) for _ in range(rounds)]
        for unit, figure in (("s", lambda result: result["seconds"]),
                             ("CPU s", lambda result: result["cpu_seconds"]),
                             ("MB", lambda result: result["peak_mb"] - result["idle_mb"])):
            ours, theirs = (statistics.median(map(figure, side)) for side in zip(*pairs))
            print(f"| {name.format(groups=self.groups)}, {unit} | {ours:.2f} | {theirs:.2f} |"
                  f" {f'{ours / theirs:.2f}' if theirs > 0 else ''} |", flush=True)
        return pairs[0][1]["version"]


def report_latency(store, count):
    write_sales(store.home / "small.csv", 1000, 100)
    store.ctl("import", store.home / "small.csv", "--prefix", "small/")
    times = []
    for _ in range(count):
        began = time.monotonic()
        store.ctl("sql", "SELECT shop, sum(price * qty) FROM small GROUP BY shop ORDER BY 2 DESC"
                  " LIMIT 10")
        times.append(1000 * (time.monotonic() - began))
    print(f"| Grouped and sorted query over 1,000 rows, median ms | {statistics.median(times):.0f}"
          f" | | |\n| The same, slowest of {count} | {max(times):.0f} | | |", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rows", type=int, default=10_000_000, help="ten rows for each group")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    with Kvd(BIN, size=1) as store:
        print("| Measurement | kvd | DuckDB | kvd / DuckDB |\n|---|---|---|---|")
        report_latency(store, 10 * options.rounds)
        comparison = Comparison(store, options.rows)
        for name, query in QUERIES.items():
            version = comparison.report(name, query, options.rounds)
        print(f"\n{options.rows:,} rows, {comparison.file.stat().st_size / 1e6:.0f} MB of CSV,"
              f" {os.cpu_count()} cores, DuckDB {version}")


if __name__ == "__main__":
    main()
