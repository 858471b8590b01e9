"""Jobs and table exports read only the records of a collection."""
import json
import unittest

from outputs import Store

RECORDS = {"ann": {"city": "Oslo"}, "bob": {"city": "Rome"}}
ALL_KEYS = 5  # with the definition and two index entries


class CollectionInput(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(Store(1))
        cls.ctl = cls.store.ctl
        for name in ("users", "inferred"):
            for id_, record in RECORDS.items():
                cls.ctl("collection", "put", name, id_, json.dumps(record))
            cls.ctl("collection", "create-index", name, "city", "city")
        cls.ctl("table", "infer", "inferred")

    def job(self, *words):
        return self.ctl("job", "run", *words).splitlines()

    def script(self, source):
        path = self.store.home / "map.lua"
        path.write_text(source)
        return f"lua:{path}"

    def test_jobs_that_interpret_values_read_the_records(self):
        self.assertEqual(self.job("query", "--input", "prefix:users/", "--select", "count()")[-1],
                         "2")
        self.assertEqual(self.job("grep", "--input", "prefix:users/", "-p", "pattern=fields"), [])
        by_row = self.script("function map_row(key, row) emit(row.city, 1) end")
        self.assertCountEqual(self.job("--map", by_row, "--input", "prefix:inferred/"),
                              ["Oslo\t1", "Rome\t1"])

    def test_copies_scripts_and_ranges_read_all_keys(self):
        self.job("copy", "--input", "prefix:users/", "--output", "prefix:copy/")
        self.assertEqual(int(self.ctl("scan", "copy/", "--count")), ALL_KEYS)
        by_key = self.script("function map(key, value) emit(1, 1) end")
        self.assertEqual(len(self.job("--map", by_key, "--input", "prefix:users/")), ALL_KEYS)
        self.assertEqual(
            self.job("query", "--input", "range:users/..users0", "--select", "count()")[-1],
            str(ALL_KEYS))

    def test_only_a_dump_has_the_definition_and_the_entries(self):
        for prefix in ("users/", "inferred/"):
            for words in (["export", "-", "--prefix", prefix, "--format", "jsonl"],
                          ["export", "-", "--prefix", prefix, "--format", "text"],
                          ["-o", "json", "scan", prefix, "--table"]):
                self.assertEqual([json.loads(line) for line in self.ctl(*words).splitlines()],
                                 list(RECORDS.values()))
        self.assertEqual(len(self.ctl("export", "-", "--prefix", "users/").splitlines()), ALL_KEYS)

    def test_a_table_that_is_also_a_collection_is_refused(self):
        self.store.load("both", "n\n1\n")
        self.ctl("collection", "put", "both", "ann", "{}")
        for words in (["job", "run", "query", "--input", "prefix:both/", "--select", "count()"],
                      ["export", "-", "--prefix", "both/", "--format", "csv"]):
            self.assertIn("both a table and a collection", self.ctl(*words, code=None))


if __name__ == "__main__":
    unittest.main()
