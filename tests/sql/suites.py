#!/usr/bin/python3 -B
"""Runs a public query suite on kvd and on PostgreSQL, and prints the queries that differ.

    tests/sql/suites.py sqllogictest select1.test select2.test
    tests/sql/suites.py queries --schema tables.sql --data DIRECTORY query*.sql

The suites are not part of this repository. DIRECTORY has a CSV file without a header for each table
of the schema, as TABLE.csv. Rows are compared as multisets, and numbers to nine digits.
"""
import argparse
import collections
import pathlib
import re
import sys
import time
from collections.abc import Iterator

from differential import InProcess, Postgres, Stores
from engines import Result, Table

NUMBERS = ("bigint", "numeric", "double precision")
Query = tuple[str, str]  # the name and the text


def copy_tables(postgres: Postgres, kvd: InProcess | Stores) -> None:
    for name, in postgres.query("SELECT tablename::text FROM pg_tables"
                                " WHERE schemaname = 'public'").rows:
        postgres.cursor.execute(f"ANALYZE {name}")
        result = postgres.query(f"SELECT * FROM {name}")
        kvd.load(Table(name, dict(zip(result.columns, result.types)), result.rows))


def sqllogictest(postgres: Postgres, kvd: InProcess | Stores,
                 options: argparse.Namespace) -> Iterator[Query]:
    for file in options.files:
        postgres.cursor.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        copied = False
        for number, record in enumerate(file.read_text().split("\n\n")):
            header, _, text = record.strip().partition("\n")
            if header == "statement ok":
                postgres.cursor.execute(text)
                copied = False
            elif header.startswith("query"):
                if not copied:
                    copy_tables(postgres, kvd)
                    copied = True
                yield f"{file.name}:{number}", text.split("\n----")[0]


def queries(postgres: Postgres, kvd: InProcess | Stores,
            options: argparse.Namespace) -> Iterator[Query]:
    postgres.cursor.execute(options.schema.read_text())
    for file in options.data.glob("*.csv"):
        with file.open() as rows:
            postgres.cursor.copy_expert(f"COPY {file.stem} FROM STDIN (FORMAT csv)", rows)
    copy_tables(postgres, kvd)
    for file in options.files:
        for number, text in enumerate(re.split(r";\s*$", file.read_text(), flags=re.M), 1):
            if text.strip():
                yield f"{file.name}:{number}", text


def rows_of(result: Result) -> collections.Counter[tuple[str | None, ...]]:
    return collections.Counter(
        tuple(f"{float(text) + 0:.9g}" if text is not None and type_name in NUMBERS else text
              for text, type_name in zip(row, result.types)) for row in result.rows)


def outcome_of(found: Result, expected: Result) -> tuple[str, object]:
    if expected.error:
        return "failed in PostgreSQL", expected.error
    if found.error:
        return "FAILED", found.error
    ours, theirs = rows_of(found), rows_of(expected)
    if ours != theirs:
        return "DIFFERENT", f"extra {[*ours - theirs][:2]}, missing {[*theirs - ours][:2]}"
    return "equal" if ours else "equal, without rows", None


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("suite", choices=["sqllogictest", "queries"])
    parser.add_argument("files", nargs="+", type=pathlib.Path)
    parser.add_argument("--schema", type=pathlib.Path, help="CREATE statements for PostgreSQL")
    parser.add_argument("--data", type=pathlib.Path)
    parser.add_argument("--stores", type=int, default=0, help="real stores instead of run_sql")
    parser.add_argument("--seconds", type=int, default=600, help="the limit for PostgreSQL")
    options = parser.parse_intermixed_args()
    suite = sqllogictest if options.suite == "sqllogictest" else queries
    counts: collections.Counter[str] = collections.Counter()
    with Stores(options.stores) if options.stores else InProcess() as kvd, Postgres() as postgres:
        for name, text in suite(postgres, kvd, options):
            limit = f"SET LOCAL statement_timeout = '{options.seconds} s'"
            expected = postgres.query(f"{limit}; {text}")
            began = time.monotonic()
            outcome, detail = outcome_of(kvd.query(text), expected)
            counts[outcome] += 1
            if (seconds := time.monotonic() - began) > 1 or detail:
                print(f"{name}: {outcome} in {seconds:.1f} s {detail or ''}", flush=True)
    print(dict(counts))
    return not counts["FAILED"] and not counts["DIFFERENT"]


if __name__ == "__main__":
    sys.exit(not main())
