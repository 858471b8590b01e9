"""SQL statements on a real store: tables, views, bad records, clients and permissions."""
import concurrent.futures
import unittest

from engines import Stores, Table
from stores import until

SALES = Table("sales", {"shop": "text", "qty": "bigint", "price": "numeric", "day": "date"},
              [("Oslo", "2", "1.50", "2024-02-29"), ("", "3", "10.25", "2024-03-01"),
               (None, "5", None, None), ("Oslo", "1", "2.00", "2024-03-01")])
# A cross join with a condition that no row meets: it takes hours.
ENDLESS = ("SELECT count(*) FROM numbers a, numbers b, numbers c"
           " WHERE md5(a.n::text || b.n || c.n) = ''")
REFUSED, FAILED, DENIED = 2, 1, 8  # exit codes of kvctl


class Statements(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.stores = cls.enterClassContext(Stores(1, tls=True))
        cls.ctl = cls.stores.ctl
        cls.ctl("auth", "enable")
        cls.stores.load(SALES, infer=True)
        cls.stores.load(Table("numbers", {"n": "bigint"}, [[str(n)] for n in range(5000)]))

    def rows(self, sql, *options, **arguments):
        return [list(row.values()) for row in self.stores.json("sql", sql, *options, **arguments)]

    def await_state(self, job, state):
        until(lambda: self.stores.job(job)["state"] == state)

    def test_a_created_table_keeps_types_and_values(self):
        select = ("SELECT *, qty > 2 AS many, qty / 4::float8 AS share, day::timestamptz AS at,"
                  " qty * interval '1 day' AS span, ('[0, ' || qty || ']')::jsonb AS doc,"
                  " qty::text AS digits FROM sales")
        self.ctl("sql", f"CREATE TABLE copy AS {select}")
        copied = self.stores.query("SELECT * FROM copy ORDER BY qty")
        self.assertEqual(copied, self.stores.query(f"{select} ORDER BY qty"))
        self.assertEqual([row[0] for row in copied.rows], ["Oslo", "Oslo", "", None])
        columns = self.stores.json("table", "show", "copy")[0]["columns"]
        self.assertEqual([column["type"] for column in columns],
                         ["text", "bigint", "numeric", "date", "boolean", "double precision",
                          "timestamptz", "interval", "jsonb", "text"])

    def test_a_created_table_keeps_equal_rows_and_may_be_empty(self):
        self.ctl("sql", "CREATE TABLE nulls AS SELECT NULL::text AS nothing FROM sales")
        self.assertEqual(self.rows("SELECT count(*), count(nothing) AS known FROM nulls"), [[4, 0]])
        self.ctl("sql", "CREATE TABLE unsold AS SELECT qty FROM sales WHERE qty < 0")
        self.assertEqual(self.rows("SELECT count(*), sum(qty) FROM unsold"), [[0, None]])

    def test_csv_and_json_share_a_column_in_any_case_and_order(self):
        for name, formats in (("first", ("csv", "json")), ("last", ("json", "csv"))):
            for part, kind in enumerate(formats):
                file = self.stores.home / f"{name}.{'csv' if kind == 'csv' else 'jsonl'}"
                file.write_text("Id,Amt\n1,10\n" if kind == "csv" else '{"ID": 2, "amt": 5}\n')
                self.ctl("import", file, "--prefix", f"{name}/{part}/")
            self.assertEqual(self.rows(f"SELECT sum(id) AS ids, sum(amt) FROM {name}"), [[3, 15]])
        self.assertEqual(self.rows('SELECT sum("Amt") FROM first'), [[15]])

    def test_only_replace_overwrites_a_table(self):
        self.ctl("sql", "CREATE TABLE kept AS SELECT qty FROM sales")
        second = "CREATE TABLE kept AS SELECT DISTINCT day FROM sales WHERE shop = 'Oslo'"
        self.assertIn("exists", self.ctl("sql", second, code=None))
        self.assertIn("division by zero", self.ctl(
            "sql", "CREATE TABLE kept AS SELECT 1 / (n - 4999) AS n FROM numbers", "--replace",
            code=FAILED))
        self.assertEqual(self.rows("SELECT * FROM kept ORDER BY 1"), [[1], [2], [3], [5]])
        self.ctl("sql", second, "--replace")
        self.assertEqual(self.rows("SELECT * FROM kept ORDER BY 1"),
                         [["2024-02-29"], ["2024-03-01"]])

    def test_a_table_is_replaced_atomically(self):
        def replace(version):
            self.ctl("sql", f"CREATE TABLE swapped AS SELECT n, {version} AS v{version}"
                     f" FROM numbers WHERE n < {version}000", "--replace")
        replace(1)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            writes = [pool.submit(replace, version) for version in (5, 2, 4, 3)]
            while True:
                last = writes[-1].done()
                rows = self.stores.json("sql", "SELECT * FROM swapped")
                (name, version), = {list(row.items())[1] for row in rows}
                self.assertEqual((name, len(rows)), (f"v{version}", 1000 * version))
                if last:
                    break
        self.assertEqual([write.exception() for write in writes], [None] * 4)
        self.assertEqual(version, 3)

    def test_a_materialized_view_follows_changes(self):
        def await_view(expected):
            until(lambda: self.rows("SELECT * FROM totals ORDER BY shop") == expected)
        self.stores.load(Table("live", {"shop": "text", "qty": "bigint"}, [("a", "1"), ("b", "2")]))
        job = self.stores.json("sql", "CREATE MATERIALIZED VIEW totals AS SELECT shop, sum(qty)"
                               " FROM live WHERE qty > 0 GROUP BY shop")[0]["job_id"]
        self.addCleanup(self.ctl, "job", "cancel", job)
        await_view([["a", 1], ["b", 2]])
        self.ctl("txn", text="put live/x a,10\nput live/y c,5\nput live/z b,-1\n")
        await_view([["a", 11], ["b", 2], ["c", 5]])
        self.ctl("delete", "live/y")
        await_view([["a", 11], ["b", 2]])

    def test_a_cell_that_does_not_fit_is_a_bad_record(self):
        self.stores.load(Table("dirty", {"k": "text", "n": "bigint"}, [("a", "1"), ("b", "2")]))
        self.ctl("put", "dirty/wrong", "c,three")
        statement = "SELECT count(*), sum(n) FROM dirty"
        error = self.ctl("sql", statement, code=FAILED)
        for part in ("dirty/wrong", "three", "bigint"):
            self.assertIn(part, error)
        self.assertEqual(self.rows(statement, "--bad-records", 1), [[2, 3]])
        self.assertIn("skipped", self.ctl("sql", statement, "--bad-records", 1, code=None))

    def test_parameters_and_an_earlier_timestamp(self):
        before = self.stores.json("put", "pairs/a", "old")[0]["version"]
        self.ctl("txn", text="put pairs/a new\nput pairs/b other\n")
        statement = "SELECT value, $2::bigint + 1 AS n FROM kv('pairs/') WHERE key <= $1"
        parameters = ["--param", "pairs/a", "--param", "41"]
        self.assertEqual(self.rows(statement, *parameters), [["new", 42]])
        self.assertEqual(self.rows(statement, *parameters, "--timestamp", before), [["old", 42]])

    def test_a_query_survives_its_client_and_can_be_cancelled(self):
        """The endless query holds the only slot, so the other one starts after its client exits."""
        limit = ["job", "setting", "set", "jobs-at-once"]
        self.ctl(*limit, 1)
        self.addCleanup(self.ctl, *limit, 4)
        endless = self.stores.submit(f"CREATE TABLE never AS {ENDLESS}")
        self.await_state(endless, "RUNNING")
        client = self.stores.spawn(*self.stores.kvctl(), "sql",
                                   "CREATE TABLE orphan AS SELECT sum(qty) FROM sales")
        orphan = int(endless) + 1
        until(lambda: "PENDING" in self.ctl("-o", "json", "job", "show", orphan, code=None))
        client.kill()
        client.wait()
        self.ctl("job", "cancel", endless)
        self.await_state(endless, "CANCELLED")
        self.await_state(orphan, "DONE")
        self.assertEqual(self.rows("SELECT * FROM orphan"), [[11]])
        self.assertIn("does not exist", self.ctl("sql", "SELECT * FROM never", code=None))

    def test_the_deadline_ends_a_query(self):
        self.assertIn("deadline", self.ctl("sql", ENDLESS, "--deadline-s", 1, code=FAILED))

    def test_permissions(self):
        self.stores.issue("--users", "ann")
        self.ctl("role", "grant", "analyst", "read,job", "sales/")
        self.ctl("role", "grant", "analyst", "read,write,job", "ann/")
        self.ctl("user", "add", "ann", "--roles", "analyst")
        self.assertEqual(self.rows("SELECT sum(qty) FROM sales", user="ann"), [[11]])
        self.ctl("sql", "CREATE TABLE ann.shops AS SELECT shop FROM sales", user="ann")
        for statement in ("SELECT * FROM numbers", "EXPLAIN SELECT * FROM numbers",
                          "SELECT missing FROM numbers", "SELECT * FROM kv('')",
                          "SELECT * FROM sales WHERE qty IN (SELECT n FROM numbers)",
                          "WITH sales AS (SELECT * FROM numbers) SELECT * FROM sales",
                          "WITH numbers AS (SELECT * FROM numbers) SELECT * FROM numbers",
                          "CREATE TABLE stolen AS SELECT * FROM sales"):
            self.assertIn("permission", self.ctl("sql", statement, user="ann", code=DENIED))
        job = self.stores.submit("SELECT max(n) FROM numbers")
        self.await_state(job, "DONE")
        self.assertNotIn("4999", self.ctl("job", "result", job, user="ann", code=DENIED))

    def test_a_refusal_marks_its_position(self):
        error = self.ctl("sql", "SELECT shop\nFROM sales NATURAL JOIN numbers", code=REFUSED)
        self.assertIn("NATURAL JOIN is not supported", error)
        self.assertIn("line 2", error)
