"""DuckDB from npm, run by the script of the job benchmarks."""
import contextlib
import os
import pathlib
import tempfile

from engines import Result, parse_csv
from stores import BIN, SOURCE, run


def install():
    """Returns the start of a command. Its arguments are a directory, 0 and the statements."""
    home = BIN.parent / "duckdb"
    if not (home / "node_modules/@duckdb/node-api").exists():
        run("npm", "install", "--no-audit", "--no-fund", "--prefix", home, "@duckdb/node-api")
    return ["env", f"NODE_PATH={home}/node_modules", "node",
            os.fspath(SOURCE / "tests/bench/mapreduce/duckdb_query.cjs")]


class DuckDb(contextlib.ExitStack):
    """Its results have no types. Decimals have two digits after the point."""

    def __enter__(self):
        self.command, self.views = install(), ""
        self.home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="kvd-")))
        return self

    def load(self, table):
        file = self.home / f"{table.name}.csv"
        table.write(file)
        columns = {name: type_name.replace("numeric", "decimal(15, 2)")
                   for name, type_name in table.types.items()}
        self.views += (f"CREATE VIEW {table.name} AS"
                       f" FROM read_csv('{file}', header = true, columns = {columns});")

    def query(self, sql):
        file = self.home / "result"
        run(*self.command, self.home, 0, f"{self.views} COPY ({sql}) TO '{file}' (FORMAT csv)",
            text="go\n")
        columns, *rows = parse_csv(file.read_text())
        return Result(columns, None, rows)
