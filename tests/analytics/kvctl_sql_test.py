"""kvctl sql, its shell and the job commands, on a real store."""
import json
import os
import re
import signal
import subprocess
import unittest

from stores import Cluster, until

ITEMS = 'name,price,sold\n大阪,1.50,true\n=A1,20.00,false\n"a, ""b""",,true\n'
ALL = "SELECT * FROM items ORDER BY price"
TABLE = """\
name    price  sold
------  -----  -----
大阪     1.50  true
=A1     20.00  false
a, "b"   NULL  true
"""


class KvctlSql(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.ctl = cls.cluster.ctl
        (cls.cluster.home / "items.csv").write_text(ITEMS)
        cls.ctl("import", cls.cluster.home / "items.csv", "--prefix", "items/", "--header", "yes")

    def values(self, *words, **options):
        return [list(row.values()) for row in self.cluster.json("sql", *words, **options)]

    def test_formats(self):
        self.assertEqual(self.ctl("sql", ALL), TABLE)
        self.assertEqual(self.ctl("sql", ALL, "--format", "csv"), ITEMS.replace("=", "'="))
        self.assertEqual(self.ctl("sql", ALL, "--format", "csv", "--verbatim"), ITEMS)
        self.assertEqual(self.ctl("sql", ALL + " LIMIT 1", "--format", "json"),
                         '{"name": "大阪", "price": 1.50, "sold": true}\n')
        self.assertIn("items/", self.ctl("sql", "EXPLAIN " + ALL))
        self.assertIn("QUERY PLAN", self.cluster.json("sql", "EXPLAIN " + ALL)[0])

    def test_sources_and_parameters(self):
        text = "-- comment\r\nSELECT count(*)\r\nFROM items;\r\n"
        (self.cluster.home / "q.sql").write_bytes(b"\xef\xbb\xbf" + text.encode())
        self.assertEqual(self.values("-f", self.cluster.home / "q.sql"), [[3]])
        self.assertEqual(self.values(text=text), [[3]])
        self.assertEqual(self.values(text), [[3]])
        self.assertIn("no statement", self.ctl("sql", code=2))
        given = ["{}", "", "[1,2]", "-5", "%%", "\\N"]
        self.assertEqual(self.values("SELECT $1, $2, $3, $4, $5, $6",
                                     *(word for value in given for word in ("--param", value))),
                         [[*given[:-1], None]])
        self.assertEqual(self.values("SELECT '{}'::jsonb, timestamptz '2030-01-01 00:00Z'",
                                     "--time-zone", "Asia/Tokyo"), [[{}, "2030-01-01 09:00:00+09"]])

    def test_errors_show_their_position(self):
        self.assertIn("\n  SELECT )\n         ^\n", self.ctl("sql", "SELECT )", code=2))
        self.assertIn("\n    '大', cost FROM items\n          ^\n",
                      self.ctl("sql", "SELECT\n  '大', cost FROM items", code=2))
        error = json.loads(self.ctl("-o", "json", "sql", "SELECT )", code=2))
        self.assertRegex(error["error"], r"\(line 1, column 8\)$")

    def test_bad_records_and_timestamps(self):
        self.ctl("sql", "CREATE TABLE n AS SELECT 0 AS x")
        version = self.cluster.json("put", "n/a", "1")[0]["version"]
        self.ctl("put", "n/b", "two")
        total = "SELECT sum(x) FROM n"
        self.assertEqual(self.values(total, "--timestamp", version), [[1]])
        self.assertIn("two", self.ctl("sql", total, code=1))
        self.assertRegex(self.ctl("sql", total, "--bad-records", 1, code=None),
                         r"skipped 1 bad record .*n/b.*\njob \d+: 1 row, ")

    def test_tables_and_views(self):
        create = "CREATE TABLE copy AS SELECT * FROM items"
        self.assertEqual(self.ctl("sql", create), "OK 3 rows in copy/\n")
        self.assertIn("copy/", self.ctl("sql", create, code=1))
        self.assertEqual(self.cluster.json("sql", create, "--replace")[0]["rows"], 3)
        self.assertIn("replace", self.ctl("sql", ALL, "--replace", code=2))
        output = self.ctl("sql", "CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM copy",
                          code=None)
        self.assertEqual(self.values("SELECT * FROM v"), [[3]])
        self.ctl("job", "cancel", re.search(r"kvctl job cancel (\d+)", output)[1])

    def test_the_shell_refuses_an_option_after_the_statement(self):
        self.assertIn("--timestamp would be an SQL comment",
                      self.ctl("shell", text="select 1 --timestamp 1h\n", code=2))
        self.assertIn("--format", self.ctl("shell", text="select '--format' -- a comment\n"))

    def test_a_null_row_of_one_column_is_exported(self):
        self.ctl("sql", "CREATE TABLE blank AS SELECT NULL::text AS c")
        self.assertIn("null", self.ctl("-o", "json", "scan", "blank/", "--table"))
        self.assertIn("would become a part of table",
                      self.ctl("sql", "CREATE TABLE blank.part AS SELECT 1", code=1))

    def test_the_shell_keeps_quotes(self):
        output = self.ctl("-o", "json", "shell", text="""\
select price AS "P" FROM items WHERE name = '=A1';
sql --param 'x y' SELECT $1 || '  \\' AS "P"
sql "SELECT 'quoted' AS \\"P\\""
explain select 1
explain shard 1
""")
        lines = [json.loads(line) for line in output.splitlines()]
        self.assertEqual(lines[:3], [{"P": 20}, {"P": "x y  \\"}, {"P": "quoted"}])
        self.assertEqual(["QUERY PLAN" in line for line in (lines[3], lines[-1])], [True, False])

    def test_job_commands_present_a_detached_query(self):
        job = self.ctl("sql", ALL, "--detach").strip()
        report = self.ctl("job", "watch", job)
        self.assertRegex(report, rf"\nsql +{re.escape(ALL)}\n")
        self.assertRegex(report, r"\ncolumns +name text, price numeric, sold boolean\n")
        self.assertIn(ALL[:19], self.ctl("job", "list"))
        self.assertEqual(self.ctl("job", "result", job), TABLE)
        self.ctl("job", "result", job, "--to", self.cluster.home / "out", "--format", "csv",
                 "--verbatim")
        self.assertEqual((self.cluster.home / "out/part-00000.csv").read_text(), ITEMS)

    def test_ctrl_c_cancels_the_job_only_on_a_terminal(self):
        self.ctl("sql", "CREATE TABLE many AS SELECT 1 AS n FROM items a, items b, items c, "
                 "items d, items e, items f, items g, items h")
        endless = "SELECT sum(a.n + b.n + c.n) FROM many a, many b, many c"
        process = self.cluster.spawn(*self.cluster.kvctl(), "sql", endless, text=True,
                                     stderr=subprocess.PIPE)
        job = re.match(r"job (\d+)", process.stderr.readline())[1]
        process.send_signal(signal.SIGINT)
        self.assertIn(f"kvctl job cancel {job}", process.stderr.read())
        self.assertEqual(process.wait(), 130)
        self.ctl("job", "cancel", job)
        until(lambda: "cancelled" in self.ctl("job", "show", job))

        keyboard, terminal = os.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        process = self.cluster.spawn("setsid", "--ctty", *self.cluster.kvctl(), "sql", endless,
                                     text=True, stdin=terminal, stderr=subprocess.PIPE)
        job = re.match(r"job (\d+)", process.stderr.readline())[1]
        os.write(keyboard, b"\x03")
        self.assertIn(f"job {job} was cancelled", process.stderr.read())
        self.assertEqual(process.wait(), 130)
        self.assertIn("Ctrl-C", self.ctl("job", "show", job))


if __name__ == "__main__":
    unittest.main()
