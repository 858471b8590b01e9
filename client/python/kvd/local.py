"""Runs a job's file in this process, without a cluster or a sandbox.

    python3 -m kvd.local JOB.py INPUT [-p NAME=VALUE ...]

INPUT is a UTF-8 file: a table (.csv or .tsv with a header, or .jsonl), or else lines of text."""
import argparse
import copy
import csv
import json
import linecache
import os
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from kvd import job
from kvd._core.batch.job_spec import read_source, to_parameters
from kvd.errors import JobFailed

__all__ = ["Result", "run"]

Pairs = list[tuple[bytes, Any]]


@dataclass(frozen=True)
class Result:
    """Iterates over the output as `kvd.Job` does, in key order."""

    rows: list[tuple[bytes, bytes]]
    counters: dict[str, int]

    def __iter__(self) -> Iterator[tuple[bytes, bytes]]:
        return iter(self.rows)


def _call(where: str, function: Callable[[], Iterable[Any]], final: bool) -> Pairs:
    try:
        return [(job.encode_key(key), job.encode_value(value) if final else copy.deepcopy(value))
                for key, value in map(job.to_pair, function())]
    except Exception as error:
        raise JobFailed(f"{where}: {type(error).__name__}: {error}") from error


def _map(source: str, records: Iterable[tuple[Any, Any]], final: bool) -> Pairs:
    script, pairs = job.Script(source), []
    function = script.producer("map")
    if final:
        script.check_no_reduce()
    for key, value in records:
        if isinstance(value, (str, bytes)):
            value = script.decode(job.encode_value(value))
        pairs += _call(f"map, record {key!r}",
                       partial(function, script.decode(job.encode_key(key)), value), final)
    return pairs + _call("map_finish", partial(script.finish, "map"), final)


def _reduce(source: str, role: str, pairs: Pairs) -> Pairs:
    # As on a store, the functions share no variables.
    script, final = job.Script(source), role == "reduce"
    function, output = script.producer(role), []
    groups: dict[bytes, list[Any]] = {}
    for key, value in pairs:
        groups.setdefault(key, []).append(value)
    for key, values in sorted(groups.items()):
        emitted = _call(f"{role}, key {key!r}",
                        partial(function, script.decode(key), job.Values(iter(values))), final)
        if not final and any(other != key for other, _ in emitted):
            raise JobFailed(f"combine, key {key!r}: it must yield only this key")
        output += emitted
    return output + _call(f"{role}_finish", partial(script.finish, role), final)


def run(path: str | os.PathLike[str], records: Mapping[Any, Any] | Iterable[Any], *,
        params: Mapping[str, object] | None = None) -> Result:
    """`records` are pairs of key and value. A value is text, bytes, or a table's row as a dict.
    Not thread-safe."""
    source = read_source(path)
    linecache.cache[job.FILE_NAME] = (len(source), None, source.splitlines(True), job.FILE_NAME)
    job.counters.clear()
    job.params.clear()
    job.params.update(to_parameters(params))
    combines, reduces = job.defines(source, "combine"), job.defines(source, "reduce")
    if combines and not reduces:
        raise JobFailed("the file defines combine, but not reduce")
    pairs = _map(source, records.items() if isinstance(records, Mapping) else records, not reduces)
    if combines:
        # Two map tasks, one of them combined twice, expose a function that is not associative.
        counters, half = dict(job.counters), len(pairs) // 2
        pairs = (_reduce(source, "combine", _reduce(source, "combine", pairs[:half]))
                 + _reduce(source, "combine", pairs[half:]))
        job.counters = counters  # a store ignores the counts of combine
    if reduces:
        pairs = _reduce(source, "reduce", pairs)
    return Result(sorted(pairs, key=lambda pair: pair[0]), dict(job.counters))


def _column_names(header: list[str]) -> list[str]:
    """The names that `kvctl import` gives."""
    names: list[str] = []
    for position, cell in enumerate(header, 1):
        name = cell.strip() or f"column_{position}"
        while name in names:
            name += f"_{position}"
        names.append(name)
    return names


def _read_table(lines: list[str]) -> Iterator[tuple[int, Any]]:
    first = lines[0] if lines else ""
    delimiter = max(",;\t|", key=first.count)
    padded = 0 < first.count(delimiter) == first.count(delimiter + " ")
    csv.field_size_limit(job.VALUE_BYTES_MAX)
    reader = csv.reader(lines, delimiter=delimiter, skipinitialspace=padded)
    if first.strip("\r\n") == f"sep={delimiter}":
        next(reader)
    names = _column_names(next(filter(None, reader), []))
    line = reader.line_num + 1
    for cells in reader:
        if cells and len(cells) != len(names):
            raise csv.Error(f"line {line} has {len(cells)} fields, the header has {len(names)}")
        if cells:
            yield line, dict(zip(names, map(str.strip, cells) if padded else cells))
        line = reader.line_num + 1


def _read(path: str) -> Iterator[tuple[str, Any]]:
    """The keys are those of `kvctl import`, without a prefix."""
    suffix = os.path.splitext(path)[1].lower()
    with open(path, newline="", encoding="utf-8-sig") as file:
        lines = list(file)
    if suffix in (".csv", ".tsv"):
        records = _read_table(lines)
    elif suffix in (".jsonl", ".ndjson"):
        records = ((n, json.loads(line)) for n, line in enumerate(lines, 1) if line.strip())
    else:
        records = ((n, line.rstrip("\r\n")) for n, line in enumerate(lines, 1))
    return ((f"{os.path.basename(path)}/{n:010}", value) for n, value in records)


def main() -> None:
    parser = argparse.ArgumentParser("python3 -m kvd.local", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("job")
    parser.add_argument("input")
    parser.add_argument("-p", action="append", default=[], metavar="NAME=VALUE")
    options = parser.parse_args()
    for word in options.p:
        if "=" not in word:
            parser.error(f"-p {word} is not NAME=VALUE")
    try:
        result = run(options.job, _read(options.input),
                     params=dict(word.split("=", 1) for word in options.p))
    except OSError as error:
        parser.error(str(error))
    except (csv.Error, json.JSONDecodeError) as error:
        parser.error(f"{options.input}: {error}")
    except UnicodeDecodeError as error:
        parser.error(f"{options.input} is not UTF-8: {error}")
    sys.stdout.buffer.writelines(b"%b\t%b\n" % row for row in result)
    for name, value in sorted(result.counters.items()):
        print(f"counter {name}: {value}", file=sys.stderr)


if __name__ == "__main__":
    main()
