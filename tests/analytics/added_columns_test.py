"""import --add-columns matches the columns of CSV files by name."""
import unittest

from outputs import Store


class AddedColumns(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(Store(1))

    def test_a_file_adds_reorders_and_omits_columns(self):
        store = self.store
        for table, flags in (("atomic", []), ("batched", ["--no-atomic"])):
            store.load(table, "id,name,qty\n1,a,9\n")
            further = 'QTY;city;id\n10,5;"";2\n'
            flags += ["--decimal-mark", ",", "--quoted-nulls", "no", "--delimiter", ";"]
            self.assertIn("--add-columns", store.load(table, further, *flags, name="g", code=2))
            printed = store.load(table, further, "--add-columns", *flags, name="g")
            self.assertIn('lacks the columns "name"', printed)
            self.assertIn("types: id bigint, name text, qty numeric, city text", printed)
            self.assertEqual(store.sql(f"SELECT * FROM {table} ORDER BY id")[0],
                             '1,a,9, 2,,10.5,""')
            self.assertEqual(store.ctl("export", "-", "--prefix", f"{table}/", "--format", "csv"),
                             'id,name,qty,city\n1,a,9,\n2,,10.5,""\n')
            self.assertNotIn("warning", store.both("table", "infer", table)[1])
            self.assertIn("19.5\t0", store.ctl("job", "run", "query", "--input", f"prefix:{table}/",
                                               "--select", "sum(qty), count(city)"))

    def test_a_failure_and_an_undo_leave_the_old_columns(self):
        store = self.store
        store.load("t", "id\n1\n", "--key", "id")
        before = store.ctl("scan")
        flags = ["--add-columns", "--key", "id"]
        store.load("t", "n,id\n5,2\n", *flags, "--dry-run")
        store.load("t", "n,id\n5,2\n6,3,too many\n", *flags, "--bad-records", 0, code=2)
        self.assertEqual(store.ctl("scan"), before)
        printed = store.load("t", "n,id\n5,2\n", *flags)
        self.assertEqual(store.ctl("scan", "t/"), "t/1\t1\nt/2\t2,5\n")
        store.undo(printed)
        self.assertEqual(store.ctl("scan"), before)

    def test_the_files_of_one_import_may_differ(self):
        folder = self.store.home / "months"
        folder.mkdir()
        for name, text in {"1": "id,a\n1,10\n", "2": "id,a,b\n2,20,7\n",
                           "3": "c,id\n2024-01-01,3\n"}.items():
            (folder / f"{name}.csv").write_text(text)
        self.store.ctl("import", folder, "--prefix", "months/", "--add-columns")
        self.assertEqual(self.store.sql("SELECT sum(id), sum(a) AS a, max(b), min(c + 1)"
                                        " FROM months")[0], "6,30,7,2024-01-02")


if __name__ == "__main__":
    unittest.main()
