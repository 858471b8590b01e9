"""Joins and windows in which the rows of one key exceed a task's memory, on each side in turn."""
import os
import unittest

from engines import InProcess, Stores, Table

TYPES = {"k": "bigint", "n": "bigint", "pad": "text"}
PAD_BYTES = 60


class Skew(unittest.TestCase):
    def check(self, kvd, count, **plan):
        """All rows of `hot` have the key 0. In `cold`, two rows have it; the rest are unique."""
        for name, key in (("hot", lambda n: 0), ("cold", lambda n: max(n - 1, 0))):
            kvd.load(Table(name, TYPES, [(str(key(n)), str(n), f"p{n:0{PAD_BYTES - 1}}")
                                         for n in range(count)]))
        total = count * (count - 1) // 2
        matches = [2 * count, 2 * total, 2 * count * 2 * PAD_BYTES]
        with_unmatched = [matches[0] + count - 2, *matches[1:]]
        select = "SELECT count(*), sum(hot.n), sum(length(hot.pad || cold.pad)) FROM"
        exists = "EXISTS (SELECT FROM {} WHERE hot.k = cold.k AND hot.pad > cold.pad)"
        for sql, expected in {
            f"{select} hot JOIN cold USING (k)": matches,
            f"{select} cold JOIN hot USING (k)": matches,
            f"{select} hot LEFT JOIN cold USING (k)": matches,
            f"{select} cold LEFT JOIN hot USING (k)": with_unmatched,
            f"{select} hot FULL JOIN cold USING (k)": with_unmatched,
            f"{select} cold FULL JOIN hot USING (k)": with_unmatched,
            "SELECT sum(rest), max(least) FROM (SELECT count(*) OVER w AS rest,"
            " min(pad) OVER w AS least FROM hot WINDOW w AS (PARTITION BY k ORDER BY n"
            " ROWS BETWEEN 1 FOLLOWING AND UNBOUNDED FOLLOWING)) w":
                [total, f"p{count - 1:0{PAD_BYTES - 1}}"],
            f"SELECT count(*) FROM hot WHERE {exists.format('cold')}": [count - 1],
            f"SELECT count(*) FROM cold WHERE NOT {exists.format('hot')}": [count - 2],
            "SELECT count(DISTINCT pad), percentile_disc(0.5) WITHIN GROUP (ORDER BY n) FROM hot"
            " GROUP BY k": [count, count // 2 - 1],
        }.items():
            with self.subTest(sql):
                self.assertNotIn("broadcast", self.explain(kvd, sql, plan).lower())
                result = kvd.query(sql, **plan)
                self.assertEqual(result.error or result.rows, [list(map(str, expected))])

    def explain(self, kvd, sql, plan):
        if plan:
            return str(kvd.query(f"EXPLAIN {sql}", **plan).rows)
        return kvd.ctl("sql", f"EXPLAIN {sql}")

    def test_in_process(self):
        with InProcess() as kvd:
            self.check(kvd, 6000, claimed_bytes=1 << 30, memory_bytes=1 << 16, splits=3)

    def test_a_small_table_is_joined_before_two_larger_ones_multiply(self):
        """All rows of the larger tables match each other. Only `few` keeps their pairs few."""
        with InProcess() as kvd:
            kvd.load(Table("few", {"n": "bigint"}, [["1"], ["2"]]))
            for name, count in (("small", 2000), ("large", 6000)):
                kvd.load(Table(name, TYPES, [("0", str(n), "") for n in range(count)]))
            for near, far in (("small", "large"), ("large", "small")):
                # Only a pair with a row that `few` does not select divides by zero.
                result = kvd.query(
                    f"SELECT count(*) FROM {far} b, {near} a, few WHERE a.k = b.k AND a.n = few.n"
                    " AND 1 / (a.n - 3 + 0 * b.n) < 9")
                self.assertEqual(result.error or result.rows,
                                 [["12000" if far == "large" else "4000"]])

    @unittest.skipUnless(os.environ.get("KVD_TEST_LONG"), "tests/long.sh sql runs it")
    def test_on_a_store(self):
        with Stores(1) as kvd:
            self.check(kvd, 1_500_000)
