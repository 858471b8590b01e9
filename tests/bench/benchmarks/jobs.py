"""Jobs beside other systems on the same data, gets during a job, and the cost of faults."""
import collections
import concurrent.futures
import contextlib
import filecmp
import pathlib
import re
import signal
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence

from benchmarks.job_systems import GET_KEYS, SYSTEMS, Data, JobSystem, generate, import_text, shell
from driver import TOOLS, turns, usage
from driver.benchmark import Cell, Rows, Sizes, benchmark, note
from driver.systems import Kvd, run, until
from driver.turns import Result

JOBS = ("word-count", "word-count-keys", "word-count-native", "word-count-lua", "grep", "group-by",
        "sort", "empty")
# The Lua example counts words in lower case.
LOWER_CASE = """mawk -F, '{ n[tolower($1)] += $2 } END { for (w in n) print w "," n[w] }' | sort"""


class Comparison(contextlib.ExitStack):
    """Systems with the same data. All results of a job must be equal."""

    def __init__(self, tries: int) -> None:
        super().__init__()
        self.tries = tries
        self.systems: list[JobSystem] = []
        self.runs: dict[tuple[str, str], list[Result]] = collections.defaultdict(list)

    def prepare(self, names: Sequence[str], text_mb: int, rows: int = 0) -> None:
        home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="kvd-")))
        home.chmod(0o755)  # PostgreSQL runs as another user
        (home / "out").mkdir()
        (home / "out").chmod(0o1777)
        self.data = Data(home, home / "text.txt", home / "rows.csv", home / "out/rows",
                         run(TOOLS / "mapreduce_data", "rare", text_mb * 1_000_000).strip())
        generate(self.data.text, "text", text_mb * 1_000_000)
        if rows:
            generate(self.data.rows, "rows", rows, rows // 10)
        for name in names:
            self.systems.append(self.enter_context(SYSTEMS[name](self.data)))
            self.systems[-1].prepare()

    def check(self, job: str, system: JobSystem) -> None:
        """Compares the rows with the first result of the job; their order only for a sort."""
        home, lua = self.data.home, job == "word-count-lua"
        present, counts = home / "present", home / "expected-word-count"
        expected = counts if job.startswith("word-count") and not lua else home / f"expected-{job}"
        pipeline = LOWER_CASE if lua else "cat" if job == "sort" else 'sort -T "$3"'
        shell(f'cat "$1"* | {pipeline} >"$2"', self.data.out, present, home)
        if lua and counts.exists():
            shell(f'<"$1" {LOWER_CASE} >"$2"', counts, expected)
        if not expected.exists():
            assert present.stat().st_size > 0, f"{job}: {system.title} has no rows"
            present.rename(expected)
            return
        filecmp.clear_cache()
        assert filecmp.cmp(expected, present, shallow=False), (
            f"{job}: the result of {system.title} differs from the first\n"
            + run("sh", "-c", 'diff "$0" "$1" | head', expected, present))

    def run(self, job: str, label: str) -> None:
        """Runs the job on each system that supports it."""
        def once(system: JobSystem) -> Result:
            for file in self.data.out.parent.iterdir():
                file.unlink()
            result: Result = getattr(system, method)()
            if job != "empty":
                self.check(job, system)
            note(label, system.title, result["seconds"], "s", result["cpu_seconds"], "CPU s")
            return result
        method = job.replace("-", "_")
        for system in self.systems:
            if hasattr(system, method):
                self.runs[label, system.title].append(
                    turns.undisturbed(lambda: once(system), self.tries))

    def restart(self) -> None:
        for system in self.systems:
            system.restart()

    def seconds(self, label: str, title: str) -> Cell:
        runs = self.runs.get((label, title))
        return turns.median(runs, "seconds") if runs else None

    def memory_mb(self, label: str, title: str) -> Cell:
        """The peak above the least idle usage: later, a server may hold memory of earlier jobs."""
        if (label, title) not in self.runs:
            return None
        idle = min(one["idle_mb"] for (_, system), runs in self.runs.items() if system == title
                   for one in runs)
        return round(turns.median(self.runs[label, title], "peak_mb") - idle)

    def versions(self) -> set[str]:
        return {f"{title} {runs[0]['version']}." for (_, title), runs in self.runs.items()
                if runs[0]["version"]}


def compare(text_mb: int, rounds: int, only: str, systems: Sequence[str], tries: int) -> Comparison:
    assert text_mb <= 200, "the rows have names for a million groups; job-growth has larger texts"
    with Comparison(tries) as comparison:
        comparison.prepare(systems, text_mb, 50_000 * text_mb)
        for _ in range(rounds):
            comparison.restart()
            for job in filter(re.compile(only).search, JOBS):
                for _ in range(5 if job == "empty" else 1):
                    comparison.run(job, job)
    return comparison


@benchmark("Job", "kvd, s", "DuckDB, s", "kvd memory, MB", "DuckDB memory, MB", minutes=6,
           smoke={"text_mb": 1, "rounds": 1, "tries": 1})
def jobs(text_mb: int = 200, rounds: int = 3, only: str = "", tries: int = turns.TRIES) -> Rows:
    """Jobs on one store and in DuckDB, over a text and 50,000 rows for each MB of it.
    `only` is a regular expression for the jobs."""
    done = compare(text_mb, rounds, only, ("kvd", "duckdb"), tries)
    for job in filter(re.compile(only).search, JOBS):
        yield [f"`{job}`", *(read(job, title) for read in (done.seconds, done.memory_mb)
                             for title in ("kvd", "DuckDB"))]
    yield from done.versions()


@benchmark("Job", "System", "Seconds", "Spread", "CPU, s", "Memory, MB", minutes=25,
           smoke={"text_mb": 1, "rounds": 1, "tries": 1})
def job_peers(text_mb: int = 200, rounds: int = 3, only: str = "", tries: int = turns.TRIES,
              systems: tuple[str, ...] = tuple(SYSTEMS)) -> Rows:
    """As `jobs`, with more systems. Installs those that are missing."""
    done = compare(text_mb, rounds, only, systems, tries)
    for (job, title), runs in done.runs.items():
        yield [job, title, done.seconds(job, title), turns.spread(runs, "seconds"),
               turns.median(runs, "cpu_seconds"), done.memory_mb(job, title)]
    yield from done.versions()


@benchmark("Text, MB", "Workers", "kvd, s", "DuckDB, s", "kvd memory, MB", minutes=20,
           smoke={"sizes_mb": (1,), "rounds": 1, "tries": 1})
def job_growth(sizes_mb: Sizes = (200, 1000, 4000), workers: Sizes = (1, 2), rounds: int = 3,
               tries: int = turns.TRIES) -> Rows:
    """The word count by the size of the text and the number of workers (0: the default)."""
    for text_mb in sizes_mb:
        with Comparison(tries) as comparison:
            comparison.prepare(("kvd", "duckdb"), text_mb)
            for _ in range(rounds):
                comparison.restart()
                for count in workers:
                    comparison.data.workers = count
                    comparison.run("word-count", f"{count} workers")
        for count in workers:
            label = f"{count} workers"
            yield [text_mb, count, comparison.seconds(label, "kvd"),
                   comparison.seconds(label, "DuckDB"), comparison.memory_mb(label, "kvd")]


@benchmark("Gets", "p99, ms", "Relative to an idle store", minutes=3,
           smoke={"text_mb": 20, "rounds": 1, "seconds": 1})
def job_gets(text_mb: int = 200, rounds: int = 3, seconds: int = 10) -> Rows:
    """The p99 of 2,000 gets a second, from a client with real-time priority. Requires root."""
    def gets() -> Result:
        return store.load("get", keys=GET_KEYS, rate=2000, in_flight=256, warmup=1, seconds=seconds,
                          under=["chrt", "--fifo", 5])

    def beside_spinning() -> Result:
        spinning = [store.spawn("chrt", "--idle", 0, "sh", "-c", "while :; do :; done")
                    for _ in range(usage.CORES)]
        result = gets()
        for process in spinning:
            process.kill()
            process.wait()
        return result

    def during_jobs() -> Result:
        # A job takes over 5 ms for each MB.
        ids = [store.ctl("job", "submit", "word-count", "--input", "prefix:text/",
                         "--output", "csv") for _ in range((seconds + 3) * 200 // text_mb + 2)]
        until(lambda: "running" in store.ctl("job", "list", "--open"), 30)
        result = gets()
        assert "running" in store.ctl("job", "list", "--open"), "the jobs ended before the gets"
        for job in ids:
            store.ctl("job", "cancel", job.strip(), code=None)  # some are done
        return result
    sides = {"On an idle store": lambda: turns.undisturbed(gets),
             "Beside spinning processes of the idle class": beside_spinning,
             "During a job": during_jobs}
    with Kvd(1) as store:
        generate(store.home / "text", "text", text_mb * 1_000_000)
        import_text(store, store.home / "text")
        store.fill(keys=GET_KEYS)
        store.await_compactions()
        p99 = [turns.median(runs, "p99_ms")
               for runs in turns.alternate(sides.values(), rounds, lambda measure: measure())]
    for label, ms in zip(sides, p99):
        yield [label, ms, ms / p99[0]]


SLOW_MAP = """function map_batch(records)
  local turns = 0
  for i = 1, 8000000 do turns = turns + i % 3 end
  for key, value in records do
    for word in value:gmatch("%S+") do emit(word, 1) end
  end
end
"""


class FaultyStores(Kvd):
    """Four stores that run one attempt at a time."""

    def __init__(self) -> None:
        super().__init__(4, "--job-threads", 1)
        self.expected: list[bytes] = []

    def controller(self) -> int:
        return int(until(lambda: next((n for n in self.processes if self.metric(
            n, 'kvd_raft_is_leader{group="1"}') == [1]), None)))

    def worker(self) -> int:
        """A store that does not lead the controller."""
        return min(set(self.processes) - {self.controller()})

    def await_heartbeats(self) -> None:
        self.controller()
        recent = re.compile(r" serving .* [01] s *$", re.M)
        until(lambda: len(recent.findall(self.ctl("store", "list"))) == 4)
        time.sleep(2)

    def progress(self, job: str) -> dict[str, list[str]]:
        lines = map(str.split, self.ctl("job", "show", job).splitlines())
        return {words[0]: words[1:] for words in lines
                if words[:1] == ["state"] or words[2:3] == ["%"]}

    def count_words(self, victim: int = 0) -> list[float]:
        """The seconds, repeated attempts and speculative attempts. Kills `victim` halfway."""
        began = time.monotonic()
        job = self.ctl("job", "submit", "word-count", "--map", f"lua:{self.home}/words.lua",
                       "--input", "prefix:text/", "--output", "csv", "--slice-mb", 8).strip()
        if victim:
            until(lambda: float(self.progress(job).get("map", ["0"])[0]) >= 50, 600, 0.2)
            self.kill(victim)
        until(lambda: self.progress(job)["state"][0] in ("done", "failed", "cancelled"), 3600, 0.2)
        seconds, progress = time.monotonic() - began, self.progress(job)
        assert progress["state"][0] == "done", progress
        rows = sorted(self.long_ctl("job", "result", job, "--format", "text").splitlines())
        self.expected = self.expected or rows
        assert rows and rows == self.expected, "the result differs from that without a fault"
        if victim:
            self.start(victim)
            self.await_heartbeats()
        return [seconds, *(sum(int(progress[phase][column]) for phase in ("map", "reduce"))
                           for column in (-2, -1))]

    @contextlib.contextmanager
    def slow_workers(self, n: int) -> Iterator[None]:
        """Lets the worker processes of a store run for a tenth of the time."""
        pid, over = self.processes[n].pid, threading.Event()

        def throttle() -> None:
            while not over.wait(0.01):
                workers = set(usage.tree(pid)) - {pid}
                usage.send_signal(workers, signal.SIGSTOP)
                time.sleep(0.09)
                usage.send_signal(workers, signal.SIGCONT)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            throttling = pool.submit(throttle)
            try:
                yield
            finally:
                over.set()
            throttling.result()


@benchmark("Fault", "Seconds", "Repeated attempts", "Speculative attempts", minutes=6,
           smoke={"text_mb": 2})
def job_faults(text_mb: int = 160, rounds: int = 1) -> Rows:
    """A word count with a slow Lua function under faults. All results must be equal."""
    with FaultyStores() as stores:
        (stores.home / "words.lua").write_text(SLOW_MAP)
        stores.await_heartbeats()
        generate(stores.home / "text", "text", text_mb * 1_000_000)
        import_text(stores, stores.home / "text")
        stores.await_compactions()
        stores.count_words()
        for _ in range(rounds):
            yield ["None", *stores.count_words()]
            yield ["A store is killed halfway", *stores.count_words(stores.worker())]
            yield ["The controller's leader is killed halfway",
                   *stores.count_words(stores.controller())]
            for label, percent in (("The workers of one store are ten times slower", 10),
                                   ("The same without speculative attempts", 0)):
                stores.ctl("job", "setting", "set", "backup-percent", percent)
                with stores.slow_workers(stores.worker()):
                    figures = stores.count_words()
                yield [label, *figures]
            stores.ctl("job", "setting", "set", "backup-percent", 10)
