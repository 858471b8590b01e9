"""Systems that load tables and execute queries. Values are texts in PostgreSQL's form, or None."""
import contextlib
import dataclasses
import io
import json
import os
import pathlib
import re
import signal
import subprocess
import tempfile

import psycopg2

from stores import BIN, Cluster, run, until

FIELD = re.compile(r'(?:"((?:[^"]|"")*)"|([^,\n"]*))([,\n])')


@dataclasses.dataclass
class Table:
    name: str
    types: dict  # column: type
    rows: list
    format: str = "csv"

    def csv(self):
        return [",".join(map(csv_field, row)) for row in self.rows]

    def records(self):
        if self.format == "csv":
            return self.csv()
        # The first record has all fields, which determines the order of the columns.
        return ["{" + ",".join(f'"{name}":{json_field(value, self.types[name])}'
                               for name, value in zip(self.types, row)
                               if value is not None or number == 0) + "}"
                for number, row in enumerate(self.rows)]

    def write(self, file):
        header = [",".join(self.types)] if self.format == "csv" else []
        file.write_text("".join(f"{line}\n" for line in header + self.records()))


@dataclasses.dataclass
class Result:
    columns: list = None
    types: list = None
    rows: list = None
    error: str = None


def csv_field(value):
    if value is None:
        return ""
    plain = re.fullmatch(r'[^,"\r\n]+', value)
    return value if plain else '"' + value.replace('"', '""') + '"'


def json_field(value, type_name):
    unquoted = value is not None and type_name in ("boolean", "bigint", "numeric", "jsonb")
    return value if unquoted else json.dumps(value)


def parse_csv(text):
    """Unlike the module csv, distinguishes NULL from the empty text."""
    rows, row = [], []
    for match in FIELD.finditer(text):
        quoted, plain, end = match.groups()
        row.append(plain or None if quoted is None else quoted.replace('""', '"'))
        if end == "\n":
            rows.append(row)
            row = []
    return rows


class Postgres(contextlib.ExitStack):
    """A temporary instance that listens only on a Unix socket."""
    TYPES = {16: "boolean", 20: "bigint", 21: "bigint", 23: "bigint", 25: "text",
             701: "double precision", 1043: "text", 1082: "date", 1114: "timestamp",
             1184: "timestamptz", 1186: "interval", 1700: "numeric", 3802: "jsonb"}

    def __enter__(self):
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            self.start(self.enter_context(tempfile.TemporaryDirectory(prefix="kvd-postgres-")))
            on_failure.pop_all()
        return self

    def start(self, home):
        programs = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
        options = {"cwd": home}
        if os.getuid() == 0:  # PostgreSQL refuses to run as root
            run("chown", "postgres", home)
            options |= {"user": "postgres", "group": "postgres", "extra_groups": []}
        run(programs / "initdb", "--no-sync", "-D", "data", "-A", "trust", "-U", "postgres",
            "--locale=C.UTF-8", "-E", "UTF8", **options)
        server = self.enter_context(subprocess.Popen(
            [programs / "postgres", "-D", "data", "-k", home, "--listen_addresses=", "--fsync=off",
             "--jit=off", "--max_parallel_workers_per_gather=0", "--autovacuum=off"],
            stderr=subprocess.DEVNULL, **options))
        self.callback(server.send_signal, signal.SIGQUIT)

        def connect():
            with contextlib.suppress(psycopg2.OperationalError):
                return psycopg2.connect(host=home, port=5432, user="postgres", dbname="postgres")
        connection = until(connect)
        self.callback(connection.close)
        connection.autocommit = True
        as_text = psycopg2.extensions.new_type(tuple(self.TYPES), "TEXT", lambda value, _: value)
        # kvd writes a boolean as its cast to text does.
        as_word = psycopg2.extensions.new_type(
            (16,), "BOOLEAN", lambda value, _: {"t": "true", "f": "false"}.get(value))
        for conversion in (as_text, as_word):
            psycopg2.extensions.register_type(conversion, connection)
        self.cursor = connection.cursor()

    def load(self, table):
        columns = ", ".join(f"{name} {type_name}" for name, type_name in table.types.items())
        self.cursor.execute(f"SET timezone = 'UTC'; DROP TABLE IF EXISTS {table.name};"
                            f"CREATE TABLE {table.name} ({columns})")
        self.cursor.copy_expert(f"COPY {table.name} FROM STDIN (FORMAT csv)",
                                io.StringIO("".join(f"{line}\n" for line in table.csv())))
        self.cursor.execute(f"ANALYZE {table.name}")

    def query(self, sql, time_zone="UTC"):
        try:
            self.cursor.execute(f"SET timezone = '{time_zone}'; {sql}")
        except psycopg2.Error as error:
            if not error.pgcode:
                raise
            return Result(error=f"{error.pgcode} {error.diag.message_primary}")
        columns = self.cursor.description
        return Result([column.name for column in columns],
                      [self.TYPES.get(column.type_code, column.type_code) for column in columns],
                      list(map(list, self.cursor.fetchall())))


class InProcess(contextlib.ExitStack):
    """kvd's compiler and executor without a store: run_sql.cc."""

    def __init__(self, program=None):
        super().__init__()
        self.program = program or os.environ.get("KVD_RUN_SQL", BIN / "run_sql")

    def __enter__(self):
        home = self.enter_context(tempfile.TemporaryDirectory(prefix="kvd-", dir="/dev/shm"))
        self.process = self.enter_context(subprocess.Popen(
            [self.program], stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, env=os.environ | {"TMPDIR": home}, encoding="utf-8"))
        self.callback(self.process.kill)
        return self

    def call(self, **request):
        print(json.dumps(request), file=self.process.stdin, flush=True)
        response = self.process.stdout.readline()
        assert response, f"run_sql exited with {self.process.wait()} on {request!r:.3000}"
        return json.loads(response)

    def load(self, table):
        response = self.call(table=f"{table.name}/", format=table.format, columns=list(table.types),
                             types=list(table.types.values()), rows=table.records())
        assert not response, response

    def query(self, sql, time_zone="UTC", **plan):
        response = self.call(sql=sql, time_zone=time_zone, **plan)
        return Result(*map(response.get, ("columns", "types", "rows", "error")))


class Stores(Cluster):
    """Real stores, through kvctl."""

    def load(self, table, infer=False):
        file = self.home / f"{table.name}.{'csv' if table.format == 'csv' else 'jsonl'}"
        table.write(file)
        types = [f"--type={name}={type_name}" for name, type_name in table.types.items()]
        quoted = ["--quoted-nulls", "no"] if table.format == "csv" else []
        self.ctl("import", file, "--prefix", f"{table.name}/", "--replace", *quoted,
                 *([] if infer else types))

    def submit(self, sql, *options):
        return self.ctl("sql", sql, "--detach", *options).strip()

    def job(self, job):
        return self.json("job", "show", job)[0]

    def result(self, job):
        self.ctl("job", "watch", job, code=None)
        status = self.job(job)
        if status["state"] != "DONE":
            return Result(error=status.get("reason", status["state"]))
        columns, *rows = parse_csv(self.ctl("job", "result", job, "--format", "csv", "--verbatim"))
        return Result(columns, status["output_types"], rows)

    def query(self, sql, time_zone="UTC", parameters=(), **_):
        output = self.ctl("sql", sql, "--detach", "--time-zone", time_zone,
                          *(f"--param={value}" for value in parameters), code=None).strip()
        return self.result(output) if output.isdigit() else Result(error=output)
