"""Column types are inferred at import, and stay correct wherever the rows go."""
import re
import subprocess
import unittest

from stores import SOURCE, Cluster, run, until

INTEGERS = "id,v\n1,10\n2,20\n"
DECIMALS = "id,v\n3,0.5\n"
WORDS = "id,v\n4,x\n"
# More than a pipe holds, and more than the part from which the format is guessed.
LARGE = "id,v,pad\n" + "".join(f"{n},{n},{'x' * 2000}\n" for n in range(1000))
MODES = {"atomic": [], "batches": ["--no-atomic"]}


class Types(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1, "--cores", 2, tls=True))
        cls.ctl = cls.cluster.ctl
        cls.ctl("auth", "enable")

    def load(self, prefix, name, text, *flags, code=0, user=None):
        """Returns standard error."""
        words = [*self.cluster.kvctl(user), "import", "-", "--prefix", prefix, "--name", name,
                 *([] if text[0] in "{[" else ["--format", "csv", "--header", "yes"]), *flags]
        done = subprocess.run(list(map(str, words)), input=text, capture_output=True, text=True,
                              check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr

    def stream(self, prefix, *flags):
        """An import that has read most of LARGE, and waits for more."""
        client = self.cluster.spawn(*self.cluster.kvctl(), "import", "-", "--prefix", prefix,
                                    "--format", "csv", "--name", "stream", *flags, text=True,
                                    stdin=subprocess.PIPE, stderr=subprocess.PIPE)
        client.stdin.write(LARGE)
        client.stdin.flush()
        return client

    def columns(self, name, **options):
        shown = self.cluster.json("table", "show", name, **options)[0]
        return {column["name"]: f"{column['type']} {column['origin']}"
                for column in shown["columns"]}

    def assert_v(self, name, expected):
        self.assertEqual(self.columns(name)["v"], expected)

    def rows(self, query):
        return self.ctl("sql", "--format", "csv", query).split()[1:]

    def test_an_import_infers_and_prints_the_types(self):
        told = self.load("all/", "f", "b,i,n,d,day,at,utc,zip,none,few\n"
                         "true,1,1.50,NaN,2024-01-31,2024-01-31 10:00,2024-01-31T10:00Z,01234,,1\n"
                         "false,,2,1,,,,99999,,n/a\nTRUE,3,,,,,,x,,3\n")
        self.assertIn("types: b boolean, i bigint, n numeric, d double precision, day date, "
                      "at timestamp, utc timestamptz, zip text, none text, few text\n", told)
        self.assertIn('"n/a" at -:3; --type "few=bigint"', told)
        self.assertEqual(self.columns('"all"')["none"], "text empty")
        self.assertEqual(self.rows('SELECT sum(i), sum(n), max(day) + 1 FROM "all" WHERE b'),
                         ["4,1.50,2024-02-01"])
        self.assertRegex(self.ctl("table", "list", "all"), r'"all" +all/ +csv +10 +typed\n$')
        self.assertIn("is not a table", self.ctl("table", "show", "missing", code=1))

    def test_further_files_widen_the_types_and_a_replacement_narrows_them(self):
        for table, flags in MODES.items():
            prefix = f"wide/{table}/"
            self.load(prefix, "a", INTEGERS, *flags)
            self.assertIn('changes from bigint to numeric because of "0.5" at -:2',
                          self.load(prefix, "b", DECIMALS, *flags))
            self.load(prefix, "a", INTEGERS, "--replace", *flags)
            self.assertEqual(self.rows(f"SELECT sum(v) FROM wide.{table}"), ["30.5"])
            self.load(prefix, "c", WORDS, *flags)
            self.assert_v(f"wide.{table}", "text inferred")
            self.load(prefix, "a", INTEGERS, "--key", "id", "--replace", *flags)
            self.assert_v(prefix, "bigint inferred")

    def test_a_replacement_of_all_files_starts_again(self):
        folder = self.cluster.home / "folder"
        folder.mkdir()
        (folder / "a.csv").write_text(INTEGERS)
        (folder / "b.csv").write_text(INTEGERS + "3,x\n")
        self.ctl("import", folder, "--prefix", "folder/")
        self.assert_v("folder", "text inferred")
        (folder / "b.csv").write_text(DECIMALS)
        self.ctl("import", "--type", "id=text", folder, "--prefix", "folder/", "--replace")
        self.assertEqual(self.columns("folder"), {"id": "text declared", "v": "numeric inferred"})

    def test_a_declared_type_rejects_records(self):
        for table, flags in MODES.items():
            prefix = f"declared/{table}/"
            self.load(prefix, "a", "id,v\n", "--type", "V=int", *flags)
            self.assertIn('-:4: rejected: column "v" is declared as bigint',
                          self.load(prefix, "a", INTEGERS + "3,x\n", *flags, code=1))
            self.load(prefix, "a", DECIMALS + "4,007\n", "--replace", *flags, code=1)
            self.assertEqual(self.rows(f"SELECT v FROM declared.{table}"), ["7"])
            self.assertIn("table set-type",
                          self.load(prefix, "b", INTEGERS, "--type", "v=date", *flags, code=5))
            self.load(prefix, "b", DECIMALS, "--type", "v=decimal", *flags)
            self.assert_v(prefix, "numeric declared")
        self.assertIn("is not a column", self.load("typo/", "a", WORDS, "--type", "w=int", code=2))
        self.assertIn("not a valid type", self.load("typo/", "a", WORDS, "--type", "v=x", code=2))

    def test_rows_widen_the_table_that_has_their_key(self):
        for table, flags in MODES.items():
            prefix = f"nest/{table}/"
            self.load(prefix, "old/a", INTEGERS, *flags)
            self.load(prefix + "new/", "a", INTEGERS, *flags)
            self.load(prefix, "new/b", DECIMALS, *flags)
            self.assert_v(prefix, "bigint inferred")
            self.assert_v(prefix + "new/", "numeric inferred")
            self.load(prefix + "old/", "b", WORDS, *flags)
            self.assert_v(prefix, "text inferred")
            self.assertEqual(self.rows(f"SELECT sum(id) FROM \"{prefix}old/\""), ["7"])

    def test_json_fields_are_columns(self):
        for table, flags in MODES.items():
            prefix = f"json/{table}/"
            self.load(prefix, "a", '{"id": 1, "zip": "123", "tags": [1]}\n', *flags)
            self.load(prefix, "b", '{"on": "2024-01-01", "id": 1.5}\n', *flags)
            self.assertEqual(list(self.columns(prefix).items()),
                             [("id", "numeric inferred"), ("zip", "text inferred"),
                              ("tags", "jsonb inferred"), ("on", "date inferred")])
            self.assertIn("is not an object", self.load(prefix, "c", "[1, {}]", *flags))
            self.load(prefix, "d", '{"id": 2}\n', *flags)
            self.assertEqual(self.columns(prefix), {"value": "jsonb default"})

    def test_concurrent_imports_combine_their_types(self):
        for table, flags in MODES.items():
            client = self.stream(f"both/{table}/", "--key", "id", *flags)
            self.load(f"both/{table}/", "b", "id,v,pad\n-1,0.5,x\n", *flags)
            told = client.communicate("1,1,y\n")[1]
            self.assertEqual(client.returncode, 0, told)
            self.assertIn("1 records repeat a key", told)
            self.assert_v(f"both.{table}", "numeric inferred")

    def test_imports_that_commit_together_lose_no_field(self):
        self.load("many/", "first", '{"id": 0}\n')
        clients = [self.cluster.spawn(*self.cluster.kvctl(), "import", "-", "--prefix", "many/",
                                      "--name", n, stdin=subprocess.PIPE, stderr=subprocess.PIPE,
                                      text=True) for n in range(4)]
        for n, client in enumerate(clients):
            client.stdin.write(f'{{"id": 1, "f{n}": true}}\n')
        for client in clients:
            client.stdin.close()
        for client in clients:
            told = client.stderr.read()
            self.assertEqual(client.wait(), 0, told)
            self.assertNotIn("repeat a key", told)
        self.assertEqual(sorted(self.columns("many")), ["f0", "f1", "f2", "f3", "id"])
        self.assertEqual(self.ctl("scan", "many/", "--count"), "5\n")

    def test_a_stream_widens_the_types_before_it_ends(self):
        self.load("live/", "a", "id,v,pad\n1,1,1\n")
        client = self.stream("live/", "--no-atomic")
        until(lambda: self.columns("live")["pad"] == "text inferred")
        client.kill()

    def test_set_type_and_infer_read_the_rows(self):
        self.load("set/", "a", INTEGERS + "3,x\n")
        self.assertIn('1 of 3 rows do not fit, first key "set/a/0000000004"',
                      self.ctl("table", "set-type", "set", "v=bigint", code=5))
        self.ctl("table", "set-type", "set", "v=bigint", "--force")
        self.ctl("table", "set-type", "set", "v=bigint", "id=text", "--force")
        self.ctl("put", "set/a/0000000004", "3,0.5")
        self.ctl("table", "infer", "set")
        self.assertEqual(self.columns("set"), {"id": "text declared", "v": "bigint declared"})
        self.ctl("table", "infer", "set", "--reset")
        self.assertEqual(self.columns("set"), {"id": "bigint inferred", "v": "numeric inferred"})
        self.assertIn("is a part of the table", self.ctl("table", "infer", "set/a/", code=5))

    def test_infer_makes_a_table_of_json_objects(self):
        self.ctl("put", "user:1", '{"name": "Ada", "age": 36}')
        self.ctl("put", "user:2", "36")
        self.assertIn("not all JSON objects", self.ctl("table", "infer", "user:", code=5))
        self.ctl("delete", "user:2")
        self.ctl("table", "infer", "user:")
        self.assertEqual(self.rows('SELECT name, age + 1 FROM "user:"'), ["Ada,37"])

    def test_undo_and_restore_bring_back_the_types(self):
        self.load("back/", "a", DECIMALS)
        backup = self.cluster.home / "backup"
        self.ctl("backup", "create", backup)
        told = self.load("back/", "b", WORDS)
        self.assertIn("table descriptors: 1",
                      self.ctl("undo", "back/", "--to", re.search(r"--to (\d+)", told)[1]))
        self.assert_v("back", "numeric inferred")
        for flags in MODES.values():
            self.load("back/", "b", INTEGERS, "--key", "id", "--replace")
            self.ctl("restore", backup, "--prefix", "back/a/", *flags)
            self.assertEqual(self.rows("SELECT sum(v) FROM back"), ["30.5"])
            self.load("back/", "b", WORDS)
            self.ctl("restore", backup, "--prefix", "back/", "--replace", *flags)
            self.assert_v("back", "numeric inferred")
        with Cluster(1) as other:
            other.ctl("restore", backup)
            self.assertEqual(other.ctl("table", "show", "back"), self.ctl("table", "show", "back"))

    def test_an_export_carries_the_types(self):
        self.load("out/", "a", DECIMALS, "--type", "id=text")
        exported = self.ctl("export", "-", "--prefix", "out/")
        for table, flags in MODES.items():
            self.ctl("import", "-", "--prefix", f"{table}/", *flags, text=exported)
            self.assertEqual(self.columns(f"{table}.out"), self.columns("out"))
            self.load(f"more/{table}/out/", "b", INTEGERS)
            self.ctl("import", "-", "--prefix", f"more/{table}/", *flags, text=exported)
            self.assert_v(f"more/{table}/out/", "numeric inferred")

    def test_a_job_replaces_the_types_of_its_output(self):
        self.load("source/", "a", DECIMALS)
        self.load("copy/source/", "b", INTEGERS)
        copy = ("job", "run", "copy", "--input", "prefix:source/", "--output", "prefix:copy/")
        self.ctl(*copy, "--merge")
        self.assertEqual(self.rows("SELECT sum(v) FROM copy.source"), ["30.5"])
        self.load("copy/source/", "c", WORDS)
        self.ctl(*copy, "--replace")
        self.assertEqual(self.columns("copy.source"), self.columns("source"))
        self.ctl("sql", "CREATE TABLE made AS SELECT v > 0 AS v FROM source")
        self.assert_v("made", "boolean declared")
        self.ctl("job", "run", "query", "--input", "prefix:source/", "--select", "v",
                 "--output", "prefix:made/", "--replace")
        self.assertEqual(self.rows("SELECT v FROM made"), ["0.5"])

    def test_sql_accepts_the_listed_names_of_long_prefixes(self):
        for size in 59, 60, 63, 64:
            for prefix, short in (("w" * size + "/", "w" * size),
                                  ("long/" + "p" * size + "/", "long." + "p" * size),
                                  ("q" * (size - 1) + ":", f'"{"q" * (size - 1)}:"')):
                self.load(prefix, "a", INTEGERS)
                table, = self.cluster.json("table", "list", prefix)[0]["tables"]
                self.assertEqual(self.rows(f"SELECT sum(v) FROM {table['name']}"), ["30"])
                self.assertEqual(table["name"], short if size == 59 else f"table_at('{prefix}')")

    def test_the_types_have_the_permissions_of_the_descriptor(self):
        self.load("acl/", "part/a", INTEGERS)
        self.cluster.issue("--users", "ann,bob")
        for user, prefix in (("ann", "acl/part/"), ("bob", "acl/")):
            self.ctl("role", "grant", user, "read,write", prefix)
            self.ctl("user", "add", user, "--roles", user)
        self.assertEqual(self.columns("acl/part/", user="ann")["v"], "bigint inferred")
        listed = self.cluster.json("table", "list", user="ann")[0]["tables"]
        self.assertEqual([table["prefix"] for table in listed], ["acl/"])
        self.assertIn("no read permission", self.ctl("table", "list", "z", user="ann", code=8))
        self.load("acl/part/", "b", INTEGERS, user="ann")
        for flags in MODES.values():
            self.load("acl/part/", "c", WORDS, *flags, user="ann", code=8)
        self.assertEqual(self.rows("SELECT sum(v) FROM acl"), ["60"])
        self.load("acl/", "c", DECIMALS, user="bob")
        self.ctl("table", "set-type", "acl", "id=text", user="bob")

    def test_the_released_kvctl_shares_tables_with_this_one(self):
        folder = self.cluster.home / "released"
        folder.mkdir()
        unpacked = subprocess.run([SOURCE / "tests/released/programs.sh", "7f2fab7", folder],
                                  check=False, capture_output=True, text=True)
        if unpacked.returncode == 77:
            self.skipTest(unpacked.stdout)

        def old(*words, **options):
            return run(folder / "kvctl", *self.cluster.kvctl()[1:], *words, **options)

        def old_load(name, text):
            old("import", "-", "--prefix", "shared/", "--format", "csv", "--name", name, text=text)

        self.load("shared/", "a", INTEGERS)
        old_load("b", "id,v\n3,30\n")
        self.assertEqual(old("export", "-", "--prefix", "shared/a/", "--format", "csv"), INTEGERS)
        self.assertIn("60", old("job", "run", "query", "--input", "prefix:shared/",
                                "--select", "sum(v)"))
        self.assert_v("shared", "bigint inferred")
        old("delete", "--prefix", "shared/")
        old_load("a", "v,id\n0.5,1\n")
        self.assertIn("has no column types", self.load("shared/", "b", "v,id\n1,2\n"))
        self.assert_v("shared", "text default")
        self.ctl("table", "infer", "shared")
        self.assertEqual(self.rows("SELECT sum(v) FROM shared"), ["1.5"])


if __name__ == "__main__":
    unittest.main()
