#!/usr/bin/python3 -B
"""Runs benchmarks and prints their tables. See docs/internals/testing/benchmarks.md.

The programs are those that tests/run.sh has built, or those in KVD_BIN. The data is in TMPDIR.
The exit code is 1 if a benchmark or one of its checks fails.
"""
import argparse
import inspect
import shlex
import signal
import sys
import time
import traceback
from typing import Any

from driver import BIN, pages
from driver.benchmark import Benchmark, all_benchmarks, figure, note
from driver.systems import EXTRA_FLAGS


def describe(one: Benchmark) -> str:
    def text(value: object) -> str:
        if isinstance(value, bool):
            return "yes" if value else "no"
        return ",".join(map(str, value)) if isinstance(value, tuple) else shlex.quote(str(value))
    options = " ".join(f"{name}={text(value)}" for name, value in one.defaults().items())
    lines = [*(inspect.getdoc(one.function) or "").splitlines(), options]
    return "\n    ".join([f"{one.name} (about {one.minutes} min)", *filter(None, lines)])


def measure(one: Benchmark, options: dict[str, Any]) -> pages.Record:
    """Runs a benchmark and prints its table."""
    rows, remarks = [], []
    for row in one.function(**options):
        if isinstance(row, str):
            remarks.append(row)
            continue
        assert len(row) == len(one.columns), row
        rows.append([figure(cell) for cell in row])
        note("; ".join(rows[-1]))
    assert rows, "nothing was measured"
    print(f"\n{one.name}\n", pages.table(one.columns, rows), *remarks, sep="\n", flush=True)
    return {"remarks": remarks, "columns": list(one.columns), "rows": rows}


def run(one: Benchmark, settings: dict[str, str], smoke: bool, record: bool) -> None:
    own = {name: text for name, text in settings.items() if name in one.defaults()}
    options = {name: one.parse(name, text) for name, text in own.items()}
    origin = pages.provenance() if record else {}
    result = measure(one, (one.smoke if smoke else {}) | options)
    if record:
        command = shlex.join(["tests/bench/run.py", one.name, *map("=".join, own.items())])
        if EXTRA_FLAGS:
            result["remarks"].append(f"The stores had the flags `{' '.join(EXTRA_FLAGS)}`.")
        result = {"command": command} | origin | result
        pages.save(one.topic, one.name, result)
        pages.write()


def select(words: list[str], record: bool) -> tuple[list[Benchmark], dict[str, str]]:
    """The benchmarks and the options that the words name. Raises ValueError."""
    known, published = all_benchmarks(), pages.published()
    settings = dict(word.split("=", 1) for word in words if "=" in word)
    runnable = [name for name, one in known.items() if one.requires in ("", *settings)]
    sets = {"all": runnable, "published": [name for name in published if name in runnable]}
    names = [name for word in words if "=" not in word for name in sets.get(word, [word])]
    for name in names:
        if name not in known:
            raise ValueError(f"unknown benchmark {name}; see --list")
        if record and name not in published:
            raise ValueError(f"{name} has no table in docs/performance")
    chosen = [known[name] for name in names]
    for one in chosen:
        # The label of a headline figure states its workload.
        fixed = (settings.keys() & one.defaults().keys()) - {"seconds", "rounds", "tries"}
        if record and fixed and any(one.name == line[0] for line in pages.HEADLINES.values()):
            raise ValueError(f"{one.name} has a headline figure: record it without {min(fixed)}")
    for option, text in settings.items():
        users = [one for one in chosen if option in one.defaults()]
        if not users:
            raise ValueError(f"unknown option {option}; see --list")
        try:
            for one in users:
                one.parse(option, text)
        except ValueError:
            raise ValueError(f"{text} is not a valid value of {option}; see --list") from None
    return chosen, settings


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("words", nargs="*", metavar="NAME|OPTION=VALUE",
                        help="a benchmark, `published` (those in the manual), `all`, or an option")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--list", action="store_true", help="describe benchmarks and their options")
    mode.add_argument("--smoke", action="store_true", help="run the smallest form, for its checks")
    mode.add_argument("--record", action="store_true", help="replace the results in the manual")
    mode.add_argument("--pages", action="store_true", help="write the manual's tables again")
    arguments = parser.parse_intermixed_args()
    try:
        chosen, settings = select(arguments.words, arguments.record)
    except ValueError as error:
        parser.error(str(error))
    if arguments.list:
        print(*map(describe, chosen or all_benchmarks().values()), sep="\n")
        return 0
    if arguments.pages:
        pages.write()
        return 0
    if not chosen:
        parser.error("name a benchmark; see --list")
    if not (BIN / "kvd").exists():
        parser.error(f"{BIN}/kvd does not exist: run tests/run.sh, or set KVD_BIN")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # stops the servers, too
    failed = []
    for one in chosen:
        began = time.monotonic()
        try:
            run(one, settings, arguments.smoke, arguments.record)
        except Exception:  # the remaining benchmarks still run
            traceback.print_exc()
            failed.append(one.name)
        verdict = "FAILED" if one.name in failed else "passed"
        print(f"{one.name} {verdict} after {time.monotonic() - began:.0f} s", file=sys.stderr)
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
