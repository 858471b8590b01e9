"""Values that do not fit an earlier inference, or are not JSON, never change a result silently."""
import os
import shutil
import unittest
import unittest.mock

from outputs import Store
from stores import until


class Drift(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(Store(1))

    def put(self, **rows):
        for key, value in rows.items():
            self.store.ctl("put", key.replace("_", "/"), value)

    def test_later_json_values_are_reported_until_the_types_are_inferred_again(self):
        store = self.store
        self.put(e_1='{"id":1,"due":"2024-01-01","at":"2024-01-01T10:00:00","score":null}')
        store.ctl("table", "infer", "e")
        self.put(e_0='{"id":0,"due":"2024-01-02T00:00:00","at":"2024-01-03","score":"good"}')
        self.assertNotIn("warning", store.sql("SELECT * FROM e")[1])
        store.ctl("delete", "e/0")
        self.put(e_2='{"id":2,"due":"2024-01-01T23:30:00","at":"2024-01-01T10:00:00+09:00",'
                     '"score":9,"coupon":"X1"}', e_3='{"id":3,"score":10}')
        cases = {"SELECT max(score) FROM e": ('column "score": .* 2 values', "10"),
                 "SELECT max(due) FROM e": ('column "due": .*time of day', "2024-01-01 23:30:00"),
                 "SELECT at FROM e WHERE id = 2": ('column "at": .*UTC offset', "+09:00"),
                 "SELECT * FROM e WHERE id = 2": ('omits .*"coupon"', "X1")}
        for statement, (warning, _) in cases.items():
            self.assertRegex(store.sql(statement)[1], f"warning: .*{warning}.*kvctl table infer")
        for statement in ("SELECT sum(id) FROM e", "SELECT count(*) FROM (SELECT * FROM e) t"):
            self.assertNotIn("warning", store.sql(statement)[1])
        store.ctl("table", "infer", "e")
        for statement, (_, part) in cases.items():
            rows, err = store.sql(statement)
            self.assertIn(part, rows)
            self.assertNotIn("warning", err)

    def test_csv_cells_are_checked_unless_their_type_is_declared(self):
        self.store.load("c", "day,declared,later\n2024-01-01,2024-01-01,\n",
                        "--type", "declared=date")
        self.put(c_x="2024-01-01 08:00,2024-01-01 08:00,9")
        err = self.store.sql("SELECT * FROM c")[1]
        self.assertEqual([line.split('"')[1] for line in err.splitlines() if "warning" in line],
                         ["day", "later"])

    def test_invalid_json_is_named_or_skipped(self):
        store = self.store
        self.put(o_1='{"total":10,"tags":[1,2]}', o_2="", o_3='{"total":5,"tags":[3]}', o_4="{x")
        total = "SELECT sum((value::jsonb ->> 'total')::numeric) FROM kv('o/')"
        self.assertIn('(key "o/2")', store.sql(total, code=1)[1])
        self.assertIn("o/4", store.sql(total, "--bad-records", 1, code=1)[1])
        rows, err = store.sql(total, "--bad-records", 2)
        self.assertEqual(rows, "15")
        self.assertIn("skipped 2 bad records", err)
        for statement, expected in {
            "SELECT sum(t::int) FROM kv('o/'), jsonb_array_elements_text(value::jsonb -> 'tags') t":
                "6",
            "SELECT count(*) FROM kv('o/') JOIN (VALUES (5), (5), (10)) v (n)"
            " ON (value::jsonb ->> 'total')::int <= n": "4",
        }.items():
            self.assertEqual(store.sql(statement, "--bad-records", 2)[0], expected)
        # A guarded cast has no bad records, and other errors are never skipped.
        rows, err = store.sql("SELECT count(CASE WHEN value LIKE '%}' THEN value::jsonb END),"
                              " count(*) AS n FROM kv('o/')", "--bad-records", 2)
        self.assertEqual((rows, "skipped" in err), ("2,4", False))
        self.assertIn('division by zero (key "o/3")', store.sql(
            "SELECT 1 / ((value::jsonb ->> 'total')::int - 5) FROM kv('o/')", "--bad-records", 2,
            code=1)[1])

    def test_different_time_zone_rules_are_reported(self):
        """A view is compiled with one database of zones, and then runs with another."""
        with Store(1) as store:
            store.load("t", "at\n2024-07-01 12:00:00Z\n")
            job = store.json("sql", "CREATE MATERIALIZED VIEW v AS SELECT at::text FROM t",
                             "--time-zone", "Europe/Oslo")[0]["job_id"]
            self.assertNotIn("warning", store.ctl("job", "show", job))
            (store.home / "zones/Europe").mkdir(parents=True)
            shutil.copy("/usr/share/zoneinfo/Europe/Lisbon", store.home / "zones/Europe/Oslo")
            store.stop(1)
            with unittest.mock.patch.dict(os.environ, TZDIR=str(store.home / "zones")):
                store.start(1)
            store.ctl("put", "t/new", "2024-08-01 12:00:00Z")
            until(lambda: "different rules for the time zone Europe/Oslo"
                  in store.ctl("job", "show", job))


if __name__ == "__main__":
    unittest.main()
