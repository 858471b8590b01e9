"""A column keeps its meaning from file to file, or its users are warned."""
import json
import re
import shlex
import subprocess
import unittest

from stores import Cluster, until

# Cells that the inference leaves as text, and their maximum after the import's advice.
FORMS = {
    ("+1.5", "-2.5", "+10.25"): "10.25",
    ("9", "k.A.", "100", "n'existe pas", "20"): "100",
    ("9", *["offen"] * 1500, "100"): "100",
    ("9", "100", "entfällt"): "100",
    ("007", "10", "9"): "10",
    ("2024-03-01 23:30:00 -0500", "2024-03-02 01:00:00 +0100"): "2024-03-02 04:30:00+00",
    ("2024-03-01 23:30:00 Europe/Oslo", "2024-03-01 23:00:00 UTC"): "2024-03-01 23:00:00+00",
    ("25.12.2023", "TBD", "03.01.2024"): "2024-01-03",
    ("1.234,5", "99"): "1234.5",
    ("+1,5", "-2,25"): "1.5",
    ("9:30", "10:15"): "10:15:00",
}
FIGURES = ["$1,200", "12 kg", "<5", "(3.50)", "45%", "EUR 7", "Mar 2024", "05JAN2024",
           "3 März 2024", "Tue, 05 Mar 2024 10:00:00 GMT"]
TEXTS = ["Film 12", "A1", "SKU-001", "221 Baker Street", "1.2.10", "192.168.100.200", "01234"]


class Meaning(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))

    def kvctl(self, *words, code=0):
        done = subprocess.run(list(map(str, [*self.cluster.kvctl(), *words])), capture_output=True,
                              text=True, check=False, cwd=self.cluster.home)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def load(self, table, files, *flags, code=0):
        """Returns standard error."""
        for name, text in files.items():
            (self.cluster.home / name).write_bytes(text.encode() if isinstance(text, str) else text)
        return self.kvctl("import", *files, "--prefix", f"{table}/", *flags, code=code).stderr

    def query(self, sql):
        """Returns the rows, and whether there was a warning."""
        done = self.kvctl("sql", "--format=csv", "--verbatim", sql)
        return done.stdout.splitlines()[1:], "warning" in done.stderr

    def test_the_advice_gives_csv_and_json_strings_their_type(self):
        for number, (cells, largest) in enumerate(FORMS.items()):
            for name, text in {
                "f.csv": "id;v\n" + "".join(f"1;{cell}\n" for cell in cells),
                "f.jsonl": "".join(json.dumps({"a": [1, "}"], "v": cell}) + "\n" for cell in cells),
            }.items():
                with self.subTest(cells=cells[:3], file=name):
                    table = f"{name[2:]}{number}"
                    advice = re.findall(r"warning: .*?: import with (.*?)(?: if | or |$)",
                                        self.load(table, {name: text}, "--dry-run"), re.M)
                    told = self.load(table, {name: text}, *shlex.split(" ".join(advice)))
                    self.assertNotIn("warning", told)
                    self.assertEqual(self.query(f"SELECT max(v) FROM {table}"), ([largest], False))

    def test_the_import_and_the_query_warn_of_figures_only(self):
        names = [f"c{n}" for n in range(len(FIGURES + TEXTS))]
        row = "\t".join(FIGURES + TEXTS) + "\n"
        told = self.load("figures", {"f.tsv": "\t".join(names) + "\n" + row * 2}, "--header=yes")
        self.assertEqual(re.findall(r'warning: column "(\w+)"', told), names[:len(FIGURES)])
        for some in (names[:5], names[5:]):
            told = self.kvctl("sql", f"SELECT 1 FROM figures ORDER BY {', '.join(some)}").stderr
            self.assertEqual(
                re.findall(r'column "(\w+)"', told),
                [one for one in some if one in names[: len(FIGURES)]],
            )

    def test_readers_are_warned_until_the_type_recovers(self):
        self.load("sales", {"jan.csv": "id,v\n1,9\n2,100\n"})
        self.kvctl("sql", "CREATE MATERIALIZED VIEW best AS SELECT max(v), count(*) FROM sales")
        self.assertIn('warning: column "v" changes', self.load("sales", {"feb.csv": "id,v\n3,?\n"}))
        until(lambda: self.query("SELECT * FROM best") == (["?,3"], True))
        for sql, warns in {"SELECT id FROM sales WHERE v > '5'": True,
                           "SELECT greatest(v, '1') FROM sales": True,
                           "SELECT max(nullif(trim(v), '?')) FROM sales": True,
                           "SELECT * FROM (SELECT v FROM sales GROUP BY v) g ORDER BY 1": True,
                           "SELECT rank() OVER (ORDER BY v) FROM sales": True,
                           "CREATE TABLE copy AS SELECT * FROM sales": True,
                           "SELECT max(v::text), count(DISTINCT v) FROM sales": False,
                           "SELECT max(nullif(v, '?')::numeric) FROM sales": False}.items():
            self.assertEqual(self.query(sql)[1], warns, sql)
        self.assertIn(
            "kvctl table infer", self.load("sales", {"feb.csv": "id,v\n3,20\n"}, "--replace")
        )
        self.kvctl("table", "infer", "sales")
        until(lambda: self.query("SELECT * FROM best") == (["100,3"], False))

    def test_templates_warn_as_sql_does_and_periods_need_no_warning(self):
        self.load("marked", {"m.csv": "month,v\n2024-09,9\n2024-10,100\n2024-11,N/A\n"})
        for where, warns in {"v > '50'": True, "text(v) > '50'": False, "v = '9'": False}.items():
            done = self.kvctl("job", "run", "group-by", "--input=prefix:marked/", "-pkey=month",
                              f"--where={where}")
            self.assertEqual('column "v" is text' in done.stderr, warns, done.stderr)
        self.assertEqual(self.query("SELECT max(month) FROM marked"), (["2024-11"], False))

    def test_an_option_leaves_the_forms_of_a_declared_type_valid(self):
        files = {"t.csv": "p;t;d\n+1,5;2024-03-10 08:00:00 UTC;13/01/2024\n"}
        self.load("forms", files, "--header=yes", "--type=p=numeric", "--type=t=timestamptz",
                  "--decimal-mark=,", "--date-format=%d/%m/%Y")
        self.assertEqual(self.query("SELECT * FROM forms")[0],
                         ["1.5,2024-03-10 08:00:00+00,2024-01-13"])

    def test_a_file_with_other_columns_names_the_options_that_it_loses(self):
        self.load("lost", {"a.csv": "id,t\n1,-999\n"}, "--null=-999")
        told = self.load("lost", {"a.csv": "id,t,u\n1,-999,2\n"}, "--replace")
        self.assertIn('options --null "-999" no longer apply', told)

    def test_a_null_marker_applies_where_it_is_meant(self):
        files = {"gdp.csv": "code,gdp\nNA,12\nNP,NA\n"}
        for table, flags, code, note in [
                ("one", ["--null-in=GDP=NA"], "NA", "gdp bigint"),
                ("declared", ["--null=NA", "--type=code=text"], "NA", 'so it keeps "NA"'),
                ("every", ["--null=NA"], "", "has erased 1 cell")]:
            self.assertIn(note, self.load(table, files, "--header=yes", *flags))
            self.assertEqual(
                self.query(f"SELECT code, gdp FROM {table} WHERE gdp > 1")[0], [f"{code},12"]
            )
        self.load("one", {"more.csv": "code,gdp\nNA,NA\nNE,1\n"})
        self.assertEqual(self.query("SELECT count(code), sum(gdp) FROM one")[0], ["4,13"])
        self.assertIn("is not COLUMN=TEXT", self.load("slip", files, "--null-in=gpd=NA", code=2))

    def test_a_table_keeps_its_key_and_its_reader_options(self):
        first = {"a.csv": "id,name\n1, Пётр\n2, Иван\n".encode("cp1251")}
        self.load("keyed", first, "--key=ID", "--encoding=cp1251", "--trim=yes")
        self.load("keyed", {"b.csv": "id,name\n2,Анна \n3,Олег\n".encode("cp1251")})
        self.load("keyed", {"c.csv": "id,name\n3,Юлия\n"})
        self.assertEqual(
            self.query("SELECT name FROM keyed ORDER BY id")[0], ["Пётр", "Анна", "Юлия"]
        )
        self.assertIn(
            "a second time: import with --key", self.load("keyed", first, "--key=name", "--dry-run")
        )
        self.assertIn(
            "--replace finds no earlier file", self.load("keyed", first, "--replace", code=5)
        )
        documents = {"d.jsonl": '{"id": 1, "v": "-"}\n{"id": 2, "v": 5}\n'}
        self.load("docs", documents, "--key=id", "--null=-")
        self.load("docs", documents)
        self.assertEqual(self.query("SELECT count(*), sum(v) FROM docs")[0], ["2,5"])
        self.load("plain", documents)
        self.assertIn("a second time", self.load("plain", documents, "--key=id", "--dry-run"))

    def test_an_append_that_may_double_rows_says_so(self):
        self.load("spelled", {"a.csv": "id,v\n1,5\n2,6\n"}, "--key=id")
        self.assertNotIn("warning", self.load("spelled", {"b.csv": "id,v\n1,5.5\n"}))
        self.assertIn('key column "id"', self.load("spelled", {"c.csv": "id,v\n2.0,7\n"}))
        text = "id,v\n1,5\n"
        self.load("copied", {"feb.csv": text})
        self.assertNotIn("no earlier file", self.load("copied", {"feb.csv": text}, "--replace"))
        self.assertIn("no earlier file", self.load("copied", {"feb2.csv": text}, "--replace"))

    def test_advice_keeps_the_offsets_of_times(self):
        files = {"z.csv": "id,t\n1,2024-03-10T08:00+01:00\n2,2024-03-10T07:30\n3,2024-03-11\n"}
        self.assertIn('--type "t=timestamptz"', self.load("zones", files, "--dry-run"))

    def test_each_file_needs_its_own_evidence_for_a_decimal_mark(self):
        told = self.load("marks", {"a.csv": "id,v\n1,2.5\n", "b.csv": "id;v\n2;1.200\n"})
        self.assertIn('reads "1.200" at b.csv:2 as a fraction', told)
        self.load("german", {"a.csv": "id;v\n1;2,5\n"}, "--decimal-mark=,")
        told = self.load("german", {"b.csv": "id;v\n2;3,5\n", "c.csv": "id;v\n3;1.250\n"})
        self.assertIn("--decimal-mark . if it has decimals (in c.csv)", told)

    def test_names_may_be_periods_and_in_any_case(self):
        for header in (
            "2024-01-31,2024-02-29,2024-03-31",
            "Jan 2024,Feb 2024,Mar 2024",
            "2021,2022,2023",
            "2024Q1,2024Q2,2024Q3",
            "202401,202402,202403",
            "202310,202401,202404",
            "20240131,20240229,20240331",
            "31.01.2024,29.02.2024,31.03.2024",
        ):
            told = self.load(
                "wide", {"w.csv": f"{header}\n1900,2050,1999\n2100,1850,2001\n"}, "--dry-run"
            )
            self.assertRegex(told, f", header: {header}\n(?s:.*)types: .* bigint")
        for text in ("2024-01-31,5\n2024-02-29,7\n", "1,Ann,\\N\n2,Bob,150\n3,Cy,30\n",
                     "a,20240101,20240105\nb,20240201,20240203\n",
                     "a,201001,201105\nb,17,5300\nc,950,44\n"):
            self.assertIn("no header", self.load("wide", {"w.csv": text}, "--dry-run"))
        self.assertIn('"Größe" bigint', self.load("books", {"a.csv": "Größe,Übertrag\n1,5\n"}))
        self.load(
            "books", {"b.csv": "übertrag,größe\n7,2\n"}, "--add-columns", "--type=GRÖßE=numeric"
        )
        self.assertEqual(self.query("SELECT sum(übertrag), sum(GRÖßE) FROM books")[0], ["12,3"])

    def test_the_advice_for_a_mixed_json_field_finds_its_rows(self):
        told = self.load("films", {"f.jsonl": '{"t": "Up"}\n{"t": 1984}\n{"t": "Us"}\n'})
        self.assertIn('--type "t=text"', told)
        for test in ("t LIKE 'U%'", "t = 'Up'", "lower(t) = 'up'"):
            self.assertIn(
                "x #>> '{}'", self.kvctl("sql", f"SELECT 1 FROM films WHERE {test}", code=2).stderr
            )
        self.assertEqual(
            self.query("SELECT count(*) FROM films WHERE t #>> '{}' LIKE 'U%'")[0], ["2"]
        )
