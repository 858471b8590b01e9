#!/usr/bin/python3 -B
"""Sends random queries over random tables to kvd and to PostgreSQL, and prints the differences."""
import argparse
import collections
import contextlib
import dataclasses
import functools
import os
import pathlib
import random
import re
import sys

TESTS = pathlib.Path(__file__).resolve().parents[1]
os.environ.setdefault("KVD_BIN", str(TESTS.parent / ".build/tests/bin"))
sys.path += [str(TESTS / "operations"), str(TESTS / "released")]
from compare import difference, unmatched  # noqa: E402
from engines import InProcess, Postgres, Stores  # noqa: E402
from random_edges import GUARDED, EdgeGenerator, for_kvd, for_postgres  # noqa: E402
from random_tables import ZONES, draw_tables  # noqa: E402

# Errors that a value causes. PostgreSQL's begin with their SQLSTATE: class 22 is "data exception".
DATA_ERROR = re.compile(r"^22|^0A000 cannot convert|division by zero|out of range|overflow|invalid "
                        r"input|cannot (cast jsonb|take|get array|convert)|negative|undefined"
                        r"|cannot (delete|set path)|path element|key (must|value)")
# kvd's numeric has no NaN or infinity, and its interval has at most 32,767 months.
LIMIT = re.compile(r"cannot convert (infinity|NaN) to numeric|interval out of range|100 stages")
ROWS, NO_ROWS, BOTH_FAIL = "equal rows", "no rows", "error in both"
ORDER, DIFFERENT = "error that depends on the evaluation order", "DIFFERENT"
REFUSED = "beyond a limit of kvd"


def draw_plan(chance):
    return {"splits": chance.choice([1, 2, 3, 7]),
            "claimed_bytes": chance.choice([0, 0, 1 << 26, 1 << 28]),
            "memory_bytes": chance.choice([1 << 16, 1 << 18, 1 << 26, 1 << 26])}


def judge(query, found, expected):
    """Returns the outcome and its description."""
    described = difference(found, expected, [one.mode for one in query.columns], query.sorted_by)
    if described is None:
        return ROWS if found.rows else NO_ROWS, ""
    if LIMIT.search(found.error or ""):
        return REFUSED, described
    if GUARDED in (found.error or "") and not expected.error:
        return DIFFERENT, described
    errors = [result.error for result in (found, expected) if result.error]
    # The parser flattens (a OR b) OR c, so that a group's key can vanish from an output.
    if len(errors) == 2 and all("must appear in the GROUP BY clause" in one for one in errors):
        return BOTH_FAIL, described
    if errors and all(map(DATA_ERROR.search, errors)):
        if len(errors) == 2:
            return BOTH_FAIL, described
        if not query.constant:
            return ORDER, described
    return DIFFERENT, described


def draw_query(draw, postgres, zone):
    """Returns a query that PostgreSQL supports, and its result."""
    while True:
        query = draw()
        expected = postgres.query(for_postgres(query.text), zone)
        if "FULL JOIN is only supported with" not in (expected.error or ""):
            return query, expected


def run_query(kvd, query, zone, **plan):
    text, parameters = for_kvd(query.text)
    return kvd.query(text, zone, parameters=parameters, **plan)


def rewrites_differ(run, query, parts, found):
    """Compares a result with that of a plan without optimisations, and with the rows for which a
    condition is true, false and NULL. Another order of evaluation may cause an error."""
    modes = [one.mode for one in query.columns]
    plain = run(query, optimises=False)
    if not plain.error and (described := difference(plain, found, modes, query.sorted_by)):
        return f"without optimisations: {described}"
    results = [run(part) for part in parts]
    if parts and not any(result.error for result in results):
        rows = [row for result in results for row in result.rows]
        if any(sides := unmatched(rows, found.rows, found.types, modes)):
            return f"the parts of {parts[0].text}\n  have extra and missing rows {sides!r:.600}"
    return None


def run_seed(kvd, postgres, seed, queries, constants=0, earlier=None):
    """Yields the outcome of each query over the tables of a seed, and a report. A query that fails
    must not succeed in the `earlier` engine."""
    chance = random.Random(seed)
    tables = draw_tables(chance)
    for table in tables:
        for engine in filter(None, (kvd, postgres, earlier)):
            engine.load(table)
    generator = EdgeGenerator(chance, tables)
    for number in range(queries + constants):
        zone, plan = chance.choice(ZONES), draw_plan(chance)
        for _ in range(2):  # an empty result shows less, so such a query is replaced once
            query, expected = draw_query(
                generator.statement if number < queries else generator.constant, postgres, zone)
            if expected.rows != []:
                break
        run = functools.partial(run_query, kvd, zone=zone, **plan)
        outcome, described = judge(query, found := run(query), expected)
        if outcome == DIFFERENT and GUARDED in (found.error or ""):
            plan_lines = run(dataclasses.replace(query, text=f"EXPLAIN {query.text}")).rows
            if plan_lines and "too many stages" in plan_lines[-1][0]:
                outcome = REFUSED
        if outcome in (ROWS, NO_ROWS) and number < queries and number % 4 == 0:
            if differs := rewrites_differ(run, query, generator.partitions(query), found):
                outcome, described = DIFFERENT, differs
        if earlier and outcome in (ORDER, REFUSED) and found.error:
            if judge(query, run_query(earlier, query, zone, **plan), expected)[0] in (
                ROWS,
                NO_ROWS,
            ):
                outcome, described = DIFFERENT, f"{described}; the earlier engine is right"
        yield outcome, f"seed {seed}, query {number}, {zone}, {plan}\n  {query.text}\n  {described}"


def check(kvd, postgres, seeds, queries, constants=0, shown=(DIFFERENT,), earlier=None):
    """Prints the shortest reports. Returns whether kvd has passed."""
    counts, reports = collections.Counter(), []
    for seed in seeds:
        for outcome, report in run_seed(kvd, postgres, seed, queries, constants, earlier):
            counts[outcome] += 1
            if outcome in shown:
                reports.append(f"{outcome}: {report}")
    print(*sorted(reports, key=len)[:200], dict(counts), sep="\n")
    total = counts.total()
    return (not counts[DIFFERENT] and counts[ROWS] > 0.7 * total
            and counts[ORDER] + counts[REFUSED] <= 1 + total / 100)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--first", type=int, default=1, help="the first seed")
    parser.add_argument("--seeds", type=int, default=1, help="each seed has its own tables")
    parser.add_argument("--queries", type=int, default=500, help="queries over tables, per seed")
    parser.add_argument("--constants", type=int, default=250, help="single operations, per seed")
    parser.add_argument("--stores", type=int, default=0, help="real stores instead of run_sql")
    parser.add_argument("--show-errors", action="store_true", help="also those that are tolerated")
    parser.add_argument("--earlier", help="run_sql of an earlier version, to detect new refusals")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        kvd = stack.enter_context(Stores(options.stores) if options.stores else InProcess())
        return check(kvd, stack.enter_context(Postgres()),
                     range(options.first, options.first + options.seeds), options.queries,
                     options.constants, (DIFFERENT, ORDER) if options.show_errors else (DIFFERENT,),
                     options.earlier and stack.enter_context(InProcess(options.earlier)))


if __name__ == "__main__":
    sys.exit(not main())
