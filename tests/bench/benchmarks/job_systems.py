"""The systems of the job benchmarks.

A system has a method for each job that it supports, such as word_count(). The method writes the
rows to files whose names begin with `Data.out`, and returns the usage.
"""
import contextlib
import dataclasses
import os
import pathlib
import re
import shutil
import signal
import subprocess
from typing import Any

from driver import BIN, SOURCE, TOOLS, usage
from driver.systems import Kvd, run, until
from driver.turns import Result

import duckdb_peer

INSTALL = SOURCE / "deploy/install-packages.sh"
GET_KEYS = 100_000


def shell(script: str, *arguments: object) -> None:
    subprocess.run(["bash", "-eo", "pipefail", "-c", script, "-", *map(str, arguments)], check=True,
                   env=os.environ | {"LC_ALL": "C"})


def generate(file: pathlib.Path, *words: object) -> None:
    with file.open("w") as out:
        subprocess.run([TOOLS / "mapreduce_data", *map(str, words)], stdout=out, check=True)


def import_text(stores: Kvd, text: pathlib.Path) -> None:
    """Imports the lines in records of about 4 KB."""
    records = r'''{ value = value $0 "\\n" }
        length(value) > 4000 { print sprintf("text/%08d", ++n) "\t" value; value = "" }
        END { if (value != "") print sprintf("text/%08d", ++n) "\t" value }'''
    with subprocess.Popen(["mawk", records, text], stdout=subprocess.PIPE) as awk:
        stores.long_ctl("import", "--format", "raw", "--window", 4096, "-", stdin=awk.stdout)
    assert awk.returncode == 0


@dataclasses.dataclass
class Data:
    home: pathlib.Path
    text: pathlib.Path
    rows: pathlib.Path
    out: pathlib.Path
    rare: str  # a word that occurs about ten times
    workers: int = 0  # 0: the default of each system


class JobSystem(contextlib.ExitStack):
    title: str

    def __init__(self, data: Data) -> None:
        super().__init__()
        self.data = data

    def prepare(self) -> None:
        """Installs the system, and loads the data."""

    def restart(self) -> None:
        """Restarts a server, so that no job finds the memory of an earlier one."""


class KvdJobs(JobSystem):
    title = "kvd"

    def prepare(self) -> None:
        self.store, native = Kvd(1), self.data.home / "words"
        self.store.flags += ["--native-worker", f"words={native}"]
        # A user's worker program is one source file and the SDK's archive.
        run("g++", "-std=c++20", "-O2", "-I", SOURCE / "mapreduce/include",
            SOURCE / "mapreduce/examples/native/words.cc",
            BIN.parent / "mapreduce/worker/libkvd_mapreduce.a", "-o", native)
        self.enter_context(self.store)
        import_text(self.store, self.data.text)
        if self.data.rows.exists():
            self.store.long_ctl("import", self.data.rows, "--format", "text", "--prefix", "r/",
                                "--name", "r")
            self.store.fill(keys=GET_KEYS)
        self.store.await_compactions()

    def restart(self) -> None:
        self.store.restart(1)
        self.store.ctl("status")

    def job(self, *words: object) -> Result:
        report = self.data.home / "job.json"
        limits = ["--concurrency", self.data.workers] if self.data.workers else []
        result = usage.measure(*self.store.kvctl(), "-o", "json", "job", "run", *words, *limits,
                               server=self.store.pids()[0], output=report)
        return result | {"job_id": re.findall(r'"job_id": ?"?(\d+)', report.read_text())[0]}

    def fetch(self, pipeline: str, *words: object) -> None:
        """Writes the output of kvctl through a pipeline of the shell."""
        with open(self.data.home / "fetched", "w") as fetched:
            self.store.long_ctl(*words, stdout=fetched)
        shell(f'<"$1" {pipeline} >"$2"', fetched.name, self.data.out)

    def csv_job(self, *words: object, pipeline: str = r"tr '\t' ,") -> Result:
        result = self.job(*words, "--output", "csv")
        self.fetch(pipeline, "job", "result", result["job_id"], "--format", "text")
        return result

    def word_count(self, *words: object) -> Result:
        return self.csv_job("word-count", "--input", "prefix:text/", *words)

    def word_count_native(self) -> Result:
        return self.word_count("--map", "native:words")

    def word_count_lua(self) -> Result:
        return self.word_count("--map", f"lua:{SOURCE}/mapreduce/examples/lua/word_count.lua")

    def word_count_keys(self) -> Result:
        result = self.job("word-count", "--input", "prefix:text/", "--output", "prefix:counts/")
        self.fetch(r"sed 's|^counts/||' | tr '\t' ,",
                   "export", "--format", "raw", "--prefix", "counts/", "-")
        return result

    def grep(self) -> Result:
        return self.csv_job("grep", "-p", f"pattern={self.data.rare}", "--input", "prefix:text/",
                            pipeline="cut -f2")

    def group_by(self) -> Result:
        return self.csv_job("group-by", "-p", "key=1", "-p", "value=2", "-p", "delimiter=,",
                            "--input", "prefix:r/")

    def sort(self) -> Result:
        # The rows of the result also carry the keys of the records.
        return self.csv_job("sort-by-value", "--input", "prefix:r/", pipeline="cut -f1")

    def empty(self) -> Result:
        return self.job("copy", "--input", "prefix:none/", "--allow-empty")


class Gnu(JobSystem):
    title = "GNU tools"

    def command(self, *words: object) -> Result:
        return usage.measure("env", "LC_ALL=C", *words, output=self.data.out)

    def word_count(self) -> Result:
        result = self.command("bash", "-c", r'''tr ' ' '\n' <"$0" | sort -T "$1" | uniq -c''',
                              self.data.text, self.data.home)
        # "   12 word" becomes "word,12".
        shell('''mawk '{ print $2 "," $1 }' "$1" >"$2" && mv "$2" "$1"''',
              self.data.out, self.data.home / "swapped")
        return result

    def grep(self) -> Result:
        return self.command("grep", "-F", self.data.rare, self.data.text)

    def sort(self) -> Result:
        return self.command("sort", "-T", self.data.home, self.data.rows)


class Mawk(JobSystem):
    title = "mawk"

    def awk(self, *words: object) -> Result:
        return usage.measure("env", "LC_ALL=C", "mawk", *words, output=self.data.out)

    def word_count(self) -> Result:
        return self.awk("{ for (i = 1; i <= NF; ++i) ++n[$i] }"
                        ' END { for (word in n) print word "," n[word] }', self.data.text)

    def grep(self) -> Result:
        return self.awk(f"/{self.data.rare}/", self.data.text)

    def group_by(self) -> Result:
        return self.awk("-F,", "{ sum[$1] += $2 }"
                        r' END { for (group in sum) printf "%s,%.0f\n", group, sum[group] }',
                        self.data.rows)


def read_csv(file: pathlib.Path, delimiter: str = "|", **columns: str) -> str:
    return (f"read_csv('{file}', columns = {columns or {'line': 'VARCHAR'}}, delim = '{delimiter}',"
            " quote = '', escape = '', header = false, auto_detect = false)")


class DuckDb(JobSystem):
    title = "DuckDB"

    def prepare(self) -> None:
        self.command = duckdb_peer.install()

    def query(self, sql: str) -> Result:
        copy = f"COPY ({sql}) TO '{self.data.out}' (FORMAT csv, HEADER false, QUOTE '')"
        return usage.measure(*self.command, self.data.home, self.data.workers, copy, ready=True)

    def word_count(self) -> Result:
        return self.query("SELECT word, count(*) FROM (SELECT unnest(string_split(line, ' '))"
                          f" AS word FROM {read_csv(self.data.text)}) GROUP BY word")

    def grep(self) -> Result:
        return self.query(f"SELECT line FROM {read_csv(self.data.text)}"
                          f" WHERE contains(line, '{self.data.rare}')")

    def group_by(self) -> Result:
        table = read_csv(self.data.rows, ",", name="VARCHAR", value="BIGINT")
        return self.query(f"SELECT name, sum(value) FROM {table} GROUP BY name")

    def sort(self) -> Result:
        return self.query(f"SELECT line FROM {read_csv(self.data.rows)} ORDER BY line")


class MrMpi(JobSystem):
    title = "MR-MPI"

    def prepare(self) -> None:
        run(INSTALL, "mrmpi")
        run("mpicxx", "-std=c++20", "-O2", SOURCE / "tests/bench/mapreduce/mrmpi_jobs.cc",
            "-o", self.data.home / "mrmpi_jobs", "-lMapReduceMPI")

    def job(self, name: str, file: pathlib.Path) -> Result:
        as_root = ["--allow-run-as-root"] if os.getuid() == 0 else []
        return usage.measure("mpirun", *as_root, "--oversubscribe", "-np", usage.CORES,
                             self.data.home / "mrmpi_jobs", name, file, self.data.out,
                             self.data.home)

    def word_count(self) -> Result:
        return self.job("word-count", self.data.text)

    def group_by(self) -> Result:
        return self.job("group-by", self.data.rows)

    def sort(self) -> Result:
        return self.job("sort", self.data.rows)


class Postgres(JobSystem):
    """A server with Debian's settings, except for the memory of a sort or a hash table."""
    title = "PostgreSQL"

    def prepare(self) -> None:
        versions = pathlib.Path("/usr/lib/postgresql")
        if not any(versions.glob("*/bin/postgres")):
            run(INSTALL, "postgres")
        self.bin = max(versions.glob("*/bin"), key=lambda path: float(path.parent.name))
        self.home = self.data.home / "postgres"
        self.home.mkdir()
        self.under: list[str] = []
        if os.getuid() == 0:  # PostgreSQL does not run as root
            self.under = ["setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups"]
            shutil.chown(self.home, "postgres")
        run(*self.under, self.bin / "initdb", "--no-sync", "-D", self.home / "data", "-A", "trust",
            "-U", "postgres", "--locale=C", cwd="/")
        self.start()
        self.callback(self.stop)
        for sql in ("CREATE TABLE text (line text); CREATE TABLE rows (name text, value bigint)",
                    f"COPY text FROM '{self.data.text}'",
                    f"COPY rows FROM '{self.data.rows}' (FORMAT csv)", "VACUUM ANALYZE"):
            run(*self.psql(sql))

    def psql(self, sql: str) -> list[Any]:
        return ["psql", "-h", self.home, "-U", "postgres", "-qAt", "-c", sql]

    def start(self) -> None:
        self.server = subprocess.Popen(
            [*self.under, self.bin / "postgres", "-D", self.home / "data", "-k", self.home,
             "-c", "listen_addresses=", "-c", "work_mem=256MB"], cwd="/", stderr=subprocess.DEVNULL)
        until(lambda: run(*self.psql("SELECT 1"), code=None) == "1\n", 60, 0.2)

    def stop(self) -> None:
        self.server.send_signal(signal.SIGINT)  # does not wait for clients
        self.server.wait()

    def restart(self) -> None:
        self.stop()
        self.start()

    def query(self, sql: str) -> Result:
        return usage.measure(*self.psql(f"COPY ({sql}) TO '{self.data.out}' (FORMAT csv)"),
                             server=self.server.pid)

    def word_count(self) -> Result:
        return self.query("SELECT word, count(*) FROM text,"
                          " unnest(string_to_array(line, ' ')) AS word GROUP BY word")

    def grep(self) -> Result:
        return self.query(f"SELECT line FROM text WHERE line LIKE '%{self.data.rare}%'")

    def group_by(self) -> Result:
        return self.query("SELECT name, sum(value) FROM rows GROUP BY name")

    def sort(self) -> Result:
        return self.query("SELECT name, value FROM rows ORDER BY name, value::text")


SYSTEMS: dict[str, type[JobSystem]] = {"kvd": KvdJobs, "duckdb": DuckDb, "mrmpi": MrMpi,
                                       "mawk": Mawk, "gnu": Gnu, "postgres": Postgres}
