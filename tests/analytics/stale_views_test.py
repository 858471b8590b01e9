"""A materialized view is current, or its readers are warned; it recovers with its input."""
import unittest

from outputs import Store
from stores import until


class StaleViews(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(Store(1, tls=True))
        cls.store.ctl("auth", "enable")

    def create(self, name, select, *flags):
        statement = f"CREATE MATERIALIZED VIEW {name} AS {select}"
        job = self.store.json("sql", statement, *flags)[0]["job_id"]
        self.addCleanup(self.store.ctl, "job", "cancel", job)
        return job

    def await_rows(self, view, rows, warning=None):
        def seen():
            found, err = self.store.sql(f"SELECT * FROM {view} ORDER BY 1")
            return found == rows and (warning in err if warning else "warning" not in err)
        until(seen)

    def test_a_view_recovers_after_the_undo_of_a_bad_import(self):
        store = self.store
        store.load("s", "id,amount\n1,10\n2,20\n")
        job = self.create("v", "SELECT sum(amount) FROM s")
        self.create("doubled", "SELECT sum * 2 AS twice FROM v")
        printed = store.load("s", "id,amount\n3,oops\n", name="bad")
        self.await_rows("v", "30", 'the view "v/" is stale')
        self.await_rows("doubled", "60", f"it reads the stale output of job {job}")
        for words in (["table", "show", "v"], ["scan", "v/", "--table"],
                      ["export", "-", "--prefix", "v/"],
                      ["job", "run", "copy", "--input", "prefix:v/"]):
            self.assertIn("its last update failed", store.both(*words)[1], words)
        self.assertRegex(store.ctl("job", "show", job), r"(?s)retrying.*sum\(text\)")
        detached = store.ctl("sql", "--detach", "SELECT * FROM v").strip()
        store.ctl("job", "watch", detached)

        store.kill(1)
        store.start(1)
        store.undo(printed)
        store.ctl("put", "s/new", "9,1000")
        self.await_rows("v", "1030")
        self.await_rows("doubled", "2060")
        self.assertIn("is stale", store.both("job", "result", detached)[1])
        view = store.json("table", "show", "v")[0]["view"]
        self.assertEqual((view["job_id"], view["warning"]), (job, ""))
        self.assertRegex(store.ctl("table", "show", "v"), r"\nage +[\d.]+ s\n")

    def test_a_failing_job_is_replaced_by_its_next_submission(self):
        store = self.store
        store.load("m", "n\n1\n")
        words = ["job", "submit", "query", "--input", "prefix:m/", "--select", "sum(n)",
                 "--output", "prefix:again/", "--continuous"]
        first = store.ctl(*words).strip()
        store.ctl("job", "watch", first)
        self.assertIn("in use", store.ctl(*words, code=5))
        store.ctl("put", "m/x", "oops")
        until(lambda: "its last update failed" in store.both("table", "show", "again")[1])
        self.assertIn("in use", store.ctl("sql", "CREATE TABLE again AS SELECT 1", code=5))
        store.ctl("job", "watch", store.ctl(*words).strip(), code=None)
        self.assertIn("failed permanently", store.both("table", "show", "again")[1])
        second = store.ctl(*words, "--bad-records", 1).strip()
        self.addCleanup(store.ctl, "job", "cancel", second)
        self.assertRegex(store.ctl("job", "show", first, code=None), r"(?s)state +failed.*oops")
        until(lambda: "omits bad records" in store.both("table", "show", "again")[1])

    def test_a_reader_is_warned_without_seeing_the_rows_of_the_input(self):
        store = self.store
        store.issue("--users", "ann")
        store.ctl("role", "grant", "reader", "read,job", "shown/")
        store.ctl("user", "add", "ann", "--roles", "reader")
        store.load("hidden", "n\n1\n")
        self.create("shown", "SELECT sum(n) FROM hidden")
        store.ctl("put", "hidden/x", "secret")
        self.await_rows("shown", "1", "is stale")
        for words in (["sql", "SELECT * FROM shown"], ["table", "show", "shown"]):
            printed = "".join(store.both(*words, user="ann"))
            self.assertIn("is stale", printed)
            self.assertNotRegex(printed, "secret|hidden")
        store.ctl("delete", "hidden/x")
        self.await_rows("shown", "1")

    def test_a_view_that_waits_for_an_incomplete_table_lags(self):
        self.store.load("slow", "n\n1\n")
        self.create("late", "SELECT sum(n) FROM slow")
        complete = self.store.ctl("get", ".kvd/tables/slow/")
        quoted = complete.replace('"', '""')
        self.store.ctl("put", ".kvd/tables/slow/", f'incomplete,",","{quoted}",import of x')
        self.await_rows("late", "1", "its update is delayed")
        self.store.ctl("put", ".kvd/tables/slow/", complete)
        self.await_rows("late", "1")

    def test_a_row_has_the_key_of_its_group(self):
        store, long = self.store, "x" * 5000
        store.load("g", f'a,b,n\nx/y,p/q,1\nx,y/p/q,2\n,50%,3\n"",,4\n{long}1,b,5\n{long}2,b,6\n',
                   "--quoted-nulls", "no")
        self.create("by_ab", "SELECT sum(n), b, a FROM g GROUP BY a, b")
        for key, total in {"x%2Fy/p/q": 1, "x/y/p/q": 2, "%null/50%25": 3, "/%null": 4}.items():
            self.assertEqual(store.ctl("get", f"by_ab/{key}").split(",")[0], str(total))
        self.assertEqual(store.sql("SELECT count(*), sum(sum) FROM by_ab")[0], "6,21")
        store.ctl("put", "g/new", "x,y/p/q,40")
        until(lambda: store.ctl("get", "by_ab/x/y/p/q") == "42,y/p/q,x")
        # A scan of an ordered view returns that order.
        self.create("ranked", "SELECT n, count(*) FROM g GROUP BY n ORDER BY n DESC")
        self.assertEqual([row["value"] for row in store.json("scan", "ranked/")][:2],
                         ["40,1", "6,1"])

    def test_equal_numbers_have_one_key(self):
        self.store.load("p", "p\n2.50\n100.0\n")
        self.create("by_p", "SELECT count(*), p FROM p GROUP BY p")
        self.store.ctl("put", "p/0", "2.500")
        until(lambda: self.store.ctl("get", "by_p/2.5").startswith("2,"))
        self.assertEqual(self.store.ctl("get", "by_p/100"), "1,100.0")

    def test_readers_are_warned_of_skipped_records_and_outdated_types(self):
        store = self.store
        store.ctl("put", "j/1", '{"day": "2024-01-01", "n": 1}')
        store.ctl("table", "infer", "j")
        self.create("partial", "SELECT sum(n), max(day) FROM j", "--bad-records", 5)
        store.ctl("put", "j/2", '{"day": "2024-01-01", "n": 1.5}')
        self.await_rows("partial", "1,2024-01-01", "omits bad records")
        store.ctl("put", "j/2", '{"day": "2024-01-02 10:00", "n": 2}')
        self.await_rows("partial", "3,2024-01-02", "inferred types are outdated")
        store.ctl("delete", "j/2")
        self.await_rows("partial", "1,2024-01-01")

    def test_views_with_windows_and_grouping_sets_follow_their_table(self):
        selects = {"windowed": "SELECT n, sum(n) OVER (ORDER BY n) FROM w",
                   "rolled": "SELECT sum(n), k FROM w GROUP BY ROLLUP (k)",
                   "firsts": "SELECT DISTINCT ON (k) k, n FROM w ORDER BY k, n DESC"}
        self.store.load("w", "k,n\na,1\nb,2\n")
        for name, select in selects.items():
            self.create(name, select)
        self.store.ctl("put", "w/new", "a,7")
        for name, select in selects.items():
            self.await_rows(name, self.store.sql(f"SELECT * FROM ({select}) q ORDER BY 1")[0])

    def test_a_continuous_job_keeps_the_types_of_its_output(self):
        store = self.store
        store.load("q", "shop,qty\na,9\nb,10\n")
        job = store.ctl("job", "submit", "query", "--input", "prefix:q/", "--continuous",
                        "--select", "shop, sum(qty) as total",
                        "--output", "prefix:totals/").strip()
        self.addCleanup(store.ctl, "job", "cancel", job)
        store.ctl("job", "watch", job)
        store.ctl("table", "infer", "totals")
        store.ctl("put", "q/new", "a,91")
        until(lambda: store.ctl("get", "totals/a") == "a,100")
        self.assertEqual(store.sql("SELECT max(total), min(total) FROM totals")[0], "100,10")


if __name__ == "__main__":
    unittest.main()
