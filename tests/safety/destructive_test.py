"""A destructive request does only what it names, can be tried first, and can be undone."""
import re
import shlex
import subprocess
import time
import unittest

from rpc import Caller
from stores import Cluster, until


class Destructive(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1, "--cores", 8, "--loops", 2))
        cls.cluster.spread("shop/orders/2")
        cls.ctl, cls.caller = cls.cluster.ctl, Caller(cls.cluster.address())

    def setUp(self):
        self.ctl("delete", "--all")

    def both(self, *words, **options):
        """Standard output and standard error."""
        return self.ctl(*words, **{"code": None, **options})

    def run_undo(self, output):
        self.ctl(*shlex.split(re.search(r"kvctl .*?(undo .*--to \d+( --until \d+)?)", output)[1]))

    def import_rows(self, prefix, text, *flags, **options):
        return self.both("import", "-", "--format", "csv", "--header", "yes", "--prefix", prefix,
                         "--key", "id", *flags, text="id,amount\n" + text, **options)

    def value_of(self, query):
        return self.ctl("sql", "--format", "csv", query).splitlines()[1]

    def test_a_range_delete_without_a_range_can_be_undone_or_refused(self):
        # The clock of one group is ahead of those of the controller and of the other group.
        self.ctl("put", "z", 1)
        ahead = int(time.time() * 1000 + 450) << 18
        self.caller.call("Kv.Get", key=b"a", read={"consistency": "SNAPSHOT", "timestamp": ahead})
        self.caller.call("Kv.Put", key=b"a", value=b"1")
        first = self.caller.call("Kv.DeleteRange")
        if first.more:
            self.caller.call("Kv.DeleteRange", range={"start": first.resume_key})
        self.assertEqual(self.ctl("scan", "--keys-only"), "")
        self.run_undo(until(lambda: re.search("without a range.*", self.cluster.log(1)))[0])
        self.ctl("setting", "set", "require-delete-range", 1)
        self.addCleanup(self.ctl, "setting", "set", "require-delete-range", 0)
        for method, fields in [
                ("Kv.DeleteRange", {}), ("Kv.DeleteRange", {"atomic": True}),
                ("Kv.Pipeline", {"items": [{"id": 1, "delete_range": {}}]}),
                ("Bulk.BeginChange", {"request_id": 1, "ranges": [{"replace": True}]})]:
            self.assertEqual(self.caller.code(method, **fields), "INVALID_ARGUMENT", method)
        self.assertEqual(self.ctl("scan", "--keys-only").split(), ["a", "z"])
        self.assertGreater(self.caller.call("Kv.DeleteRange", range={}).deleted, 0)

    def test_a_replaced_table_is_named_and_comes_back(self):
        self.import_rows("shop/orders/", "1,10\n2,20\n3,30\n")
        output = self.both("sql", "CREATE TABLE shop AS SELECT 1 AS x", "--replace")
        self.assertIn("affected tables: shop/orders/", output)
        self.assertEqual(self.value_of("SELECT sum(x) FROM shop"), "1")
        self.assertIn("job-output", self.ctl("op", "list", "--all"))
        self.run_undo(output)
        self.assertEqual(self.value_of("SELECT sum(amount) FROM shop.orders"), "60")

    def test_the_undo_of_a_table_with_the_same_columns_keeps_later_rows(self):
        self.import_rows("t/", "1,10\n")
        self.import_rows("u/", "1,20\n")
        output = self.both("sql", "CREATE TABLE t AS SELECT * FROM u", "--replace")
        self.ctl("put", "t/9", "9,5")
        self.run_undo(output)
        self.assertEqual(self.value_of("SELECT sum(amount) FROM t"), "15")

    def test_dry_runs_change_nothing(self):
        self.import_rows("shop/orders/", "1,10\n2,20\n")
        self.ctl("put", "in/a", "word")
        lease, backups = self.ctl("lease", "grant", "--ttl-ms", 600_000).strip(), "backups"
        self.ctl("put", "leased", 1, "--lease", lease)
        self.ctl("role", "grant", "reader", "read", "in/")
        self.ctl("user", "add", "ann", "--roles", "reader")
        for _ in range(2):
            self.ctl("backup", "create", self.cluster.home / backups, "--full")

        def state():
            return [self.ctl(*words) for words in (
                ["-o", "json", "scan"], ["user", "list"], ["job", "list"],
                ["backup", "list", self.cluster.home / backups])]
        before = state()
        job = ["word-count", "--input", "prefix:in/", "--output", "prefix:shop/", "--replace"]
        for words, expected in [
                (["sql", "CREATE TABLE shop AS SELECT 1", "--replace"], "2 keys to replace"),
                (["job", "run", *job], "2 keys to replace"),
                (["job", "submit", *job], "affected tables: shop/orders/"),
                (["lease", "revoke", lease], "1 deleted"),
                (["backup", "prune", self.cluster.home / backups, "--keep", 1], "1 removed"),
                (["store", "remove", 1, "--lost"], "would lose their majority: 1, 2"),
                (["user", "remove", "ann"], "0 jobs to cancel"),
                (["role", "remove", "reader"], "1 users with the role")]:
            self.assertIn(expected, self.both(*words, "--dry-run"))
        self.assertIn("1 imported, 0 refused, 2 deleted",
                      self.import_rows("shop/", "7,70\n", "--replace", "--dry-run"))
        self.assertIn("already exists",
                      self.ctl("sql", "CREATE TABLE shop AS SELECT 1", "--dry-run", code=5))
        self.assertIn("still has replicas", self.ctl("store", "remove", 1, "--dry-run", code=5))
        self.assertEqual(state(), before)

    def test_rows_that_a_view_would_delete_are_refused(self):
        self.import_rows("base/", "1,10\n")
        self.import_rows("view/", "5,50\n")
        output = self.both("sql", "CREATE MATERIALIZED VIEW view AS SELECT id, amount FROM base",
                           "--replace")
        job = re.search(r"job cancel (\d+)", output)[1]
        self.assertIn(f"continuous job {job}", self.import_rows("view/", "9,90\n", code=5))
        self.assertIn(f"continuous job {job}", self.ctl(
            "undo", "view/", "--to", re.search(r"--to (\d+)", output)[1], code=5))
        self.ctl("job", "cancel", job)
        until(lambda: "cancelled" in self.ctl("job", "show", job).lower())
        self.run_undo(output)
        self.assertEqual(self.value_of("SELECT sum(amount) FROM view"), "50")

    def test_writes_wait_for_an_output_instead_of_failing(self):
        self.import_rows("base/", "".join(f"{n},{n}\n" for n in range(20_000)))
        job = self.cluster.spawn(*self.cluster.kvctl(), "sql", "--replace",
                                 "CREATE TABLE copy AS SELECT * FROM base",
                                 stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        codes = set()
        while job.poll() is None:
            codes.add(self.caller.code("Kv.Delete", key=b"copy/other"))
        self.assertEqual(job.returncode, 0)
        self.assertLessEqual(codes, {"OK", "RESOURCE_EXHAUSTED"})
        self.assertEqual(self.value_of("SELECT count(*) FROM copy"), "20000")

    def test_a_restored_row_changes_a_type_only_if_it_must(self):
        backups = self.cluster.home / "rows"
        self.import_rows("n/", "1,9\n2,100\n3,20\n4,oops\n")
        self.ctl("backup", "create", backups)
        self.ctl("delete", "--range", "n/3", "n/5")
        self.ctl("table", "infer", "n")
        self.assertNotIn("changes from", self.both("restore", backups, "--prefix", "n/3"))
        self.assertEqual(self.value_of("SELECT max(amount), count(*) FROM n"), "100,3")
        self.assertIn("changes from bigint to text",
                      self.both("restore", backups, "--prefix", "n/4"))
