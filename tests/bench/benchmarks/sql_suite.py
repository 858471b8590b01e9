"""A public suite of queries on one store, beside DuckDB reading the same CSV files."""
import csv
import pathlib
import statistics

from driver import SOURCE, turns, usage
from driver.benchmark import Rows, benchmark, note
from driver.systems import Kvd
from driver.turns import Result

import duckdb_peer
import tpch_data


def write_sample(home: pathlib.Path) -> tuple[pathlib.Path, pathlib.Path]:
    """Small tables and the first query of the tests."""
    for table in tpch_data.generate(1, 1000):
        table.write(home / f"{table.name}.csv")
    queries = (SOURCE / "tests/sql/tpch_queries.sql").read_text()
    (home / "q1.sql").write_text(queries.split(";")[0])
    return home, home


def load(store: Kvd, file: pathlib.Path) -> str:
    """Imports the file, and returns a view for DuckDB with the same types."""
    store.long_ctl("import", file, "--prefix", f"{file.stem}/", "--header", "yes", "--trim", "no")
    types = {column["name"]: column["type"].replace("numeric", "decimal(15, 2)")
             for column in store.json("table", "show", file.stem)[0]["columns"]}
    return (f"CREATE VIEW {file.stem} AS FROM read_csv('{file}', header = true,"
            f" auto_detect = false, columns = {types});")


def rounded_rows(file: pathlib.Path) -> list[list[str]]:
    def rounded(cell: str) -> str:
        try:
            return f"{float(cell):.9g}"
        except ValueError:
            return cell
    with file.open() as lines:
        return sorted([list(map(rounded, row)) for row in csv.reader(lines)][1:])


@benchmark("Query", "kvd, s", "DuckDB, s", "Ratio", minutes=10, smoke={"rounds": 1})
def tpch(data: str = "", queries: str = "", rounds: int = 3) -> Rows:
    """`data` has TABLE.csv with a header for each table, and `queries` a file NAME.sql for each
    query. Without them, a small sample is generated. The results of both systems must be equal."""
    def on_kvd(query: str) -> Result:
        return usage.measure(*store.kvctl(), "sql", "--format", "csv", "--verbatim", "--", query,
                             server=store.pids()[0], output=ours)

    def on_duckdb(query: str) -> Result:
        copy = f"{views} COPY ({query}) TO '{theirs}' (FORMAT csv)"
        return usage.measure(*duckdb, store.home, 0, copy, ready=True)
    duckdb, ratios = duckdb_peer.install(), []
    with Kvd(1) as store:
        tables, texts = (pathlib.Path(data), pathlib.Path(queries)) if data else write_sample(
            store.home)
        views = "".join(load(store, file.resolve()) for file in sorted(tables.glob("*.csv")))
        store.await_compactions()
        ours, theirs = store.home / "kvd.out", store.home / "duckdb.out"
        for file in sorted(texts.glob("*.sql")):
            query = file.read_text().strip().rstrip(";")
            sides = turns.alternate((on_kvd, on_duckdb), rounds, lambda system: system(query))
            assert rounded_rows(ours) == rounded_rows(theirs), file
            seconds = [turns.median(runs, "seconds") for runs in sides]
            ratios.append(seconds[0] / seconds[1])
            yield [file.stem, *seconds, ratios[-1]]
            note("CPU seconds:", *(turns.median(runs, "cpu_seconds") for runs in sides))
        yield ["Geometric mean", None, None, statistics.geometric_mean(ratios)]
        yield f"DuckDB {sides[1][0]['version']}."
