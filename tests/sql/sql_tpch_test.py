"""Queries of TPC-H equal PostgreSQL's results; with KVD_TEST_LONG, DuckDB's on larger tables."""
import concurrent.futures
import os
import pathlib
import re
import unittest

import tpch_data
from compare import CLOSE, EXACT, difference
from duckdb_peer import DuckDb
from engines import InProcess, Postgres, Stores
from stores import until

LONG = bool(os.environ.get("KVD_TEST_LONG"))
QUERIES = dict(re.findall(r"-- (Q\d+)\n([^;]+);",
                          pathlib.Path(__file__).with_name("tpch_queries.sql").read_text()))


class Tpch(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.tables = tpch_data.generate(1, 150_000 if LONG else 1000)
        with DuckDb() if LONG else Postgres() as peer:
            for table in cls.tables:
                peer.load(table)
            cls.expected = {name: peer.query(sql) for name, sql in QUERIES.items()}

    def check(self, name, found):
        expected, modes = self.expected[name], None
        self.assertTrue(expected.rows and all(expected.rows[0]), f"{name} has no result")
        if name == "Q12":  # in kvd, 1 is a bigint, and a sum of bigints is numeric
            expected.types = ["text", "numeric", "numeric"]
        if LONG:  # DuckDB divides in floating point
            expected.types = found.types
            modes = [CLOSE if column.startswith(("avg_", "promo_")) else EXACT
                     for column in expected.columns]
        order = [n for n in range(len(expected.columns)) if not modes or modes[n] == EXACT]
        self.assertIsNone(difference(found, expected, modes, order), name)

    def start(self, *arguments):
        stores = self.enterContext(Stores(*arguments))
        for table in self.tables:
            stores.load(table, infer=True)
        return stores

    @unittest.skipIf(LONG, "the stores repartition large tables")
    def test_repartitioned_joins(self):
        with InProcess() as kvd:
            for table in self.tables:
                kvd.load(table)
            for name, sql in QUERIES.items():
                self.check(name, kvd.query(sql, splits=3, claimed_bytes=1 << 30))

    def test_one_store(self):
        stores = self.start(1)
        for name, sql in QUERIES.items():
            self.check(name, stores.query(sql))

    def test_three_stores_while_one_is_killed(self):
        stores = self.start(3)
        stores.ctl("job", "setting", "set", "jobs-at-once", 2)
        with concurrent.futures.ThreadPoolExecutor(len(QUERIES)) as pool:
            jobs = list(pool.map(stores.submit, QUERIES.values()))
        if LONG:
            until(lambda: any(stores.job(job)["state"] == "DONE" for job in jobs), 300)
            self.assertTrue(stores.json("job", "list", "--open")[0].get("jobs"))
        stores.kill(1)
        for name, job in zip(QUERIES, jobs):
            self.check(name, stores.result(job))
