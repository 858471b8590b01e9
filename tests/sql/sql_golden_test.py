"""The statements in golden/ have the recorded results. KVD_REWRITE=1 records the present ones.

A case is a statement, a line of dashes and the result. A statement that begins with the comment
"-- large" is planned as if each table had 1 GiB.
"""
import os
import pathlib
import unittest

from engines import InProcess, Table

GOLDEN = pathlib.Path(__file__).with_name("golden")
TABLES = [
    Table("sales", {"id": "bigint", "shop": "text", "qty": "bigint", "price": "numeric",
                    "day": "date", "tags": "jsonb"},
          [("1", "Oslo", "2", "1.50", "2024-02-29", '["new"]'),
           ("2", "Rome", "5", None, None, "{}"), ("3", "Oslo", "1", "2.00", "2024-03-01", None)]),
    Table("shops", {"shop": "text", "Country": "text"}, [("Oslo", "NO"), ("Bern", "CH")])]


def shown(result):
    if result.error:
        return f"ERROR: {result.error}"
    return "\n".join(" | ".join("NULL" if text is None else text for text in row)
                     for row in [result.columns, *result.rows])


class Golden(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.kvd = cls.enterClassContext(InProcess())
        for table in TABLES:
            cls.kvd.load(table)

    def check(self, name):
        recorded, cases = (GOLDEN / name).read_text(), []
        for case in recorded.strip().split("\n\n"):
            sql = case.split("\n----\n")[0]
            result = self.kvd.query(sql, splits=1, claimed_bytes=sql.startswith("-- large") << 30)
            cases.append(f"{sql}\n----\n{shown(result)}\n")
        if os.environ.get("KVD_REWRITE"):
            (GOLDEN / name).write_text("\n".join(cases))
        else:
            self.assertEqual("\n".join(cases), recorded)

    def test_refusals(self):
        self.check("refusals.txt")

    def test_plans(self):
        self.check("plans.txt")

    def test_extensions(self):
        self.check("extensions.txt")

    def test_irregular_tables(self):
        for prefix, columns, types, rows in [
                ("untyped/", ["n"], [], ["9", "10"]), ("slashless", ["n"], ["bigint"], ["1"]),
                ("wide/", ["n"], ["bigint"], ["1,200"]),
                ("years/1/", ["N", "m"], ["bigint", "bigint"], ["9,9"]),
                ("years/2/", ["m", "n"], ["text", "numeric"], ["n/a,0.5"])]:
            self.kvd.call(table=prefix, columns=columns, types=types, rows=rows)
        for sql, expected in {
            "SELECT max(n) FROM untyped": "has no known type to order it by",
            "SELECT * FROM untyped ORDER BY 1": "has no known type to order it by",
            "SELECT max(n::int), max(n::text) FROM untyped": "10 | 9",
            "SELECT count(*) FROM years WHERE '5' < m": "has no known type to order it by",
            "SELECT sum(n) FROM years": "9.5",
            "SELECT * FROM slashless": "table_at('slashless') reads the table around it",
            "SELECT n FROM wide": "the row has 2 fields, but the table has 1 columns",
        }.items():
            self.assertIn(expected, shown(self.kvd.query(sql)))

    def test_limits(self):
        doubled = "".join(f", w{n + 1} AS NOT MATERIALIZED (SELECT a.x FROM w{n} a, w{n} b)"
                          for n in range(40))
        joined = ", ".join(f"sales s{n}" for n in range(300))
        for sql, message in {
            f"SELECT '{'x' * 65536}'": "65536",
            f"SELECT {'(' * 20_000}1{')' * 20_000}": "nest|memory exhausted",
            f"SELECT qty{' + qty' * 10_000} FROM sales": "nest|limit",
            f"SELECT {'NOT ' * 3000} true": "nest|limit",
            f"SELECT {'nullif(' * 40}qty{', 1)' * 40} FROM sales": "limit",
            f"SELECT 1{', 1' * 5000}": "at most .* columns",
            f"SELECT 1 FROM {joined}": "more than .* tables",
            f"WITH w0 AS (SELECT 1 AS x){doubled} SELECT * FROM w40": "more than .* tables",
            "SELECT repeat('x', 1000000000)": "limit",
            "SELECT lpad(shop, 2000000000) FROM sales": "limit",
            "SELECT 1e100000 * 1e100000": "overflow|limit|out of range",
            f"SELECT '{'[' * 20_000}{']' * 20_000}'::jsonb": "nest|depth",
        }.items():
            with self.subTest(sql[:60]):
                self.assertRegex(self.kvd.query(sql).error or "no error", message)
