"""DROP removes exactly the object that it names, and can be undone."""
import concurrent.futures
import re
import unittest

from outputs import Store
from stores import until


class Drop(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(Store(1, "--cores", 8, tls=True))
        cls.store.spread("m")
        cls.store.ctl("auth", "enable")

    def refusal(self, statement, **options):
        before = self.store.ctl("scan")
        printed = self.store.ctl("sql", statement, code=None, **options)
        self.assertEqual(self.store.ctl("scan"), before, statement)
        return printed

    def test_a_table_is_dropped_with_its_types_and_undone(self):
        store = self.store
        store.load("parts", "zip\n0123\n", "--type", "zip=bigint")
        store.load("parts2", "n\n1\n")
        self.assertIn("1 ", store.ctl("sql", "DROP TABLE parts", "--dry-run") + " ")
        printed = store.sql("DROP TABLE parts")[1]
        self.assertNotRegex(store.ctl("scan"), "parts/")
        self.assertEqual(store.sql("SELECT * FROM parts2")[0], "1")
        self.assertIn("does not exist", self.refusal("DROP TABLE parts"))
        store.sql("DROP TABLE IF EXISTS parts")
        store.undo(printed)
        self.assertEqual(store.sql("SELECT zip + 1 FROM parts")[0], "124")

    def test_other_objects_are_not_dropped(self):
        store = self.store
        store.ctl("put", "plain/key", "value")
        store.ctl("collection", "put", "members", "ann", '{"n": 1}')
        store.ctl("table", "infer", "members")
        store.load("shop/orders", "n\n1\n")
        for statement, cause in {
            "DROP TABLE plain": "are not a table",
            "DROP TABLE IF EXISTS plain": "are not a table",
            "DROP TABLE members": "are not a table",
            "DROP TABLE members.r": 'the collection "members/"',
            "DROP TABLE shop": 'contains the table "shop/orders/"',
            "DROP TABLE shop.orders.f": "are not a table",
            "DROP MATERIALIZED VIEW shop.orders": "is not a materialized view",
            "DROP MATERIALIZED VIEW IF EXISTS shop.orders": "is not a materialized view",
        }.items():
            self.assertIn(cause, self.refusal(statement), statement)
        store.sql("DROP MATERIALIZED VIEW IF EXISTS absent")
        store.issue("--users", "ann")
        store.ctl("role", "grant", "reader", "read,job", "shop/")
        store.ctl("user", "add", "ann", "--roles", "reader")
        self.assertIn("permission", self.refusal("DROP TABLE shop.orders", user="ann"))

    def test_a_resumed_view_whose_first_run_fails_warns_its_readers(self):
        store = self.store
        store.load("source", "n\n1\n")
        store.sql("CREATE MATERIALIZED VIEW frozen AS SELECT sum(n) FROM source")
        printed = store.sql("DROP MATERIALIZED VIEW frozen")[1]
        store.ctl("put", "source/bad", "x")
        job = re.search(r"job (\d+) maintains", store.undo(printed))[1]
        self.addCleanup(store.ctl, "job", "cancel", job)
        until(lambda: "has failed permanently" in store.sql("SELECT * FROM frozen")[1])

    def test_the_undo_of_a_dropped_view_resumes_its_job(self):
        store = self.store
        store.load("base", "n\n1\n")
        store.sql("CREATE MATERIALIZED VIEW total AS SELECT sum(n) FROM base WHERE n < $1",
                  "--param", 100)
        self.assertIn("use DROP MATERIALIZED VIEW", self.refusal("DROP TABLE total"))
        self.assertIn('the materialized view "total/" reads it', self.refusal("DROP TABLE base"))
        printed = store.sql("DROP MATERIALIZED VIEW total")[1]
        store.ctl("txn", text="put base/a 2\nput base/b 200\n")
        self.assertEqual(store.json("job", "list", "--open")[0].get("jobs", []), [])
        self.assertNotIn("total/", store.ctl("scan"))
        # Neither a short history nor a restart loses the definition.
        store.ctl("job", "setting", "set", "job-history", 1)
        self.addCleanup(store.ctl, "job", "setting", "set", "job-history", 100)
        store.sql("SELECT 1")
        store.kill(1)
        store.start(1)
        self.assertIn("maintains the view total/ again", store.undo(printed))
        until(lambda: store.sql("SELECT * FROM total")[0] == "3")
        store.sql("DROP MATERIALIZED VIEW total")
        store.sql("DROP TABLE base")

    def test_a_view_is_dropped_while_it_is_updated(self):
        store, ended = self.store, []

        def write():
            while not ended:
                store.ctl("put", "busy/k", "2")
        store.load("busy", "n\n1\n")
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            writer = pool.submit(write)
            try:
                for runs in (1, 2):
                    job = store.json("sql", "CREATE MATERIALIZED VIEW spinning AS"
                                     " SELECT sum(n) FROM busy")[0]["job_id"]
                    until(lambda: runs <= int(
                        store.json("job", "show", job)[0]["standing"]["runs"]))
                    store.sql("DROP MATERIALIZED VIEW spinning")
                    self.assertEqual(store.ctl("scan", "spinning/"), "")
            finally:
                ended.append(True)
        writer.result()


if __name__ == "__main__":
    unittest.main()
