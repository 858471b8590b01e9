"""A few hundred random queries have PostgreSQL's results. tests/long.sh sql runs 20,000."""
import pathlib
import random
import unittest

from compare import difference
from differential import check
from engines import InProcess, Postgres, Stores, Table
from random_tables import draw_tables


class Differential(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.postgres = cls.enterClassContext(Postgres())

    def test_in_process(self):
        with InProcess() as kvd:
            self.assertTrue(check(kvd, self.postgres, [1, 2], queries=250, constants=250))

    def test_on_a_store(self):
        with Stores(1) as kvd:
            self.assertTrue(check(kvd, self.postgres, [3], queries=36))

    def test_forms_that_are_not_generated(self):
        with InProcess() as kvd:
            for table in draw_tables(random.Random(4)):
                kvd.load(table)
                self.postgres.load(table)
            for sql in pathlib.Path(__file__).with_name("forms.sql").read_text().splitlines():
                with self.subTest(sql):
                    found = kvd.query(sql, splits=3)
                    self.assertIsNone(difference(found, self.postgres.query(sql)))

    def test_a_narrowed_range_has_all_matching_keys(self):
        """The reference is the same condition on an expression, which cannot narrow the scan."""
        chance = random.Random(1)

        def condition():
            key = f"t/{chance.randint(0, 31):010}"
            key = chance.choice([key, key, key, key[:-1], key + "x", "", "t/", "u"])
            return chance.choice([
                f"KEY {chance.choice(['=', '<>', '<', '<=', '>', '>='])} '{key}'",
                f"'{key}' {chance.choice(['=', '<', '<=', '>', '>='])} KEY",
                f"KEY {chance.choice(['LIKE', 'NOT LIKE', 'ILIKE'])} '{key[:-1]}"
                f"{chance.choice(['%', '_', '%1', '1', '_%', chr(92) + '1%'])}'",
                f"KEY BETWEEN '{key}' AND 't/0000000025'", f"starts_with(KEY, '{key}')",
                f"KEY IN ('{key}', 't/0000000007', NULL)"])
        with InProcess() as kvd:
            kvd.load(Table("t", {"n": "bigint"}, [[str(n)] for n in range(30)]))
            for _ in range(300):
                where = chance.choice([" AND ", " AND ", " OR ", " AND NOT "]).join(
                    condition() for _ in range(chance.randint(1, 2)))
                found, expected = (
                    kvd.query(f"SELECT n FROM t WHERE {where.replace('KEY', key)} ORDER BY n")
                    for key in ("_key", "(_key || '')"))
                self.assertEqual((found.error, found), (None, expected), where)
