"""Builds of kvd against each other."""
import contextlib
import random
import statistics
from collections.abc import Callable

from driver import BIN, turns
from driver.benchmark import Rows, benchmark, note
from driver.systems import Kvd


@benchmark("Build", "Puts", "Gets", "Import", "Query", minutes=5, requires="directories",
           smoke={"directories": (f"first:{BIN}", f"second:{BIN}"), "rounds": 2, "keys": 1000})
def builds(directories: tuple[str, ...] = ("",), rounds: int = 7, keys: int = 100_000) -> Rows:
    """The speed of builds relative to the first. `directories` is NAME:PATH,NAME:PATH..."""
    programs = dict(word.rsplit(":", 1) for word in directories if word)
    assert len(programs) > 1, "directories= must name at least two builds"
    first, *others = programs
    with contextlib.ExitStack() as stack:
        clusters = {name: stack.enter_context(Kvd(cores=1, programs=directory))
                    for name, directory in programs.items()}
        table = clusters[first].home / "sales.csv"
        table.write_text("day,item,note,amount\n" + "".join(
            f"2030-01-{n % 28 + 1:02},item-{n * 7919 % 500},order {n},{n * 31 % 997}.50\n"
            for n in range(3 * keys)))
        workloads: list[Callable[[Kvd, int], object]] = [
            lambda build, _: build.fill(keys=keys),
            lambda build, _: build.load("get", sdk=True, keys=keys, in_flight=256,
                                        operations=3 * keys),
            lambda build, turn: build.ctl("import", table, "--prefix", f"sales{turn}/"),
            lambda build, _: build.ctl(
                "job", "run", "query", "--input", "prefix:sales0/", "--where", "amount > 3",
                "--select", "item, avg(amount), max(text(day))")]
        columns = []
        for workload in workloads:
            seconds: dict[str, list[float]] = {name: [] for name in clusters}
            for turn in range(rounds):
                # The order changes, because a build meets the compactions of the one before it.
                for name in random.sample(list(clusters), len(clusters)):
                    seconds[name].append(turns.timed(workload, clusters[name], turn))
            note(first, "takes", statistics.median(seconds[first]), "s")
            columns.append(seconds)
    for name in others:
        yield [name, *(turns.ratio_quartiles(column[first], column[name]) for column in columns)]
    yield f"Relative to {first}."
