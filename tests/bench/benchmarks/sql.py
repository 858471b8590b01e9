"""SQL queries on one store, beside DuckDB reading the same CSV file."""
import decimal
import os
import pathlib
import random
import statistics

from driver import turns, usage
from driver.benchmark import Rows, benchmark, note
from driver.systems import Kvd
from driver.turns import Result

import duckdb_peer

COLUMNS = {"customer": "VARCHAR", "shop": "VARCHAR", "qty": "BIGINT", "price": "DECIMAL(10, 2)"}
QUERIES = {
    "Filter with three aggregates":
        "SELECT count(*), sum(price * qty), max(price) FROM {} WHERE qty > 3 AND shop <> 'shop07'",
    "Sum by customer, with all rows of the result":
        "SELECT customer, sum(price) FROM {} GROUP BY customer",
}


def import_sales(store: Kvd, rows: int) -> pathlib.Path:
    """Each customer has ten rows on average."""
    below, file = random.Random(1).randrange, store.home / "sales.csv"
    with file.open("w") as out:
        print(*COLUMNS, sep=",", file=out)
        out.writelines(f"c{below(max(rows // 10, 1)):07},shop{below(50):02},{below(1, 10)},"
                       f"{below(100, 100_000) / 100:.2f}\n" for _ in range(rows))
    store.ctl("import", file, "--prefix", "sales/")
    return file


def normalized(file: pathlib.Path) -> list[list[str | decimal.Decimal]]:
    """The sorted rows of a result with a header."""
    return sorted([cell if cell[0].isalpha() else decimal.Decimal(cell) for cell in line.split(",")]
                  for line in file.read_text().splitlines()[1:])


@benchmark("Query", "kvd, s", "DuckDB, s", "Ratio", "kvd memory, MB", "DuckDB memory, MB",
           minutes=3, smoke={"rows": 20_000, "rounds": 1})
def sql(rows: int = 10_000_000, rounds: int = 3) -> Rows:
    """A filter and a grouped sum. The results of both systems must be equal."""
    def on_kvd(query: str, output: pathlib.Path) -> Result:
        # A new process has no memory left over from the import or an earlier query.
        store.restart(1)
        store.ctl("sql", "SELECT 1")
        return usage.measure(*store.kvctl(), "sql", "--format", "csv", query.format("sales"),
                             server=store.pids()[0], output=output)

    def on_duckdb(query: str, output: pathlib.Path) -> Result:
        table = f"read_csv('{file}', header = true, auto_detect = false, columns = {COLUMNS})"
        copy = f"COPY ({query.format(table)}) TO '{output}' (FORMAT csv, USE_TMP_FILE false)"
        return usage.measure(*duckdb, store.home, 0, copy, ready=True)
    duckdb = duckdb_peer.install()
    with Kvd(1) as store:
        file = import_sales(store, rows)
        store.await_compactions()
        # A link, because DuckDB may replace or remove its output file.
        null = store.home / "null"
        null.symlink_to(os.devnull)
        for label, query in QUERIES.items():
            ours, theirs = store.home / "kvd.csv", store.home / "duckdb.csv"
            on_kvd(query, ours)
            version = on_duckdb(query, theirs)["version"]
            assert normalized(ours) == normalized(theirs), query
            sides = turns.alternate((on_kvd, on_duckdb), rounds,
                                    lambda system: turns.undisturbed(lambda: system(query, null)))
            seconds, memory, cpu = ([turns.median(runs, field) for runs in sides]
                                    for field in ("seconds", "mb", "cpu_seconds"))
            yield [label, *seconds, seconds[0] / seconds[1], *memory]
            note("CPU seconds:", *cpu)
        yield f"{rows:,} rows, {file.stat().st_size / 1e6:.0f} MB of CSV; DuckDB {version}."


@benchmark("Runs", "Median, ms", "Slowest, ms", minutes=1, smoke={"count": 3})
def sql_latency(count: int = 50) -> Rows:
    """`kvctl sql` with a grouped and sorted query over 1,000 rows."""
    query = "SELECT shop, sum(price * qty) FROM sales GROUP BY shop ORDER BY 2 DESC LIMIT 10"
    with Kvd(1) as store:
        import_sales(store, 1000)
        times = [1000 * turns.timed(store.ctl, "sql", query) for _ in range(count)]
    yield [count, statistics.median(times), max(times)]
