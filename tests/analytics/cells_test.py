"""A cell is read as its author meant it, or the import names the option that does so."""
import re
import shlex
import subprocess
import unittest

from stores import Cluster

GERMAN = ("id;day;amount;qty\n1;01.03.2024;1.234,50;9\n2;13.11.2024;99,25;10\n"
          "3;25.12.2023;5,75;1.200\n")
# The cells of a column, and its minimum and maximum.
FORMS = {
    ("9.5", "N/A", "100.25", "-"): "9.5,100.25",
    ('"1,234.50"', "99.25", "5"): "5,1234.50",
    ('"1\u00a0234,5"', '"\u22127,25"', "80"): "-7.25,1234.5",
    ("1'200", "90", "n/a"): "90,1200",
    ('"12,34,567.00"', "99"): "99,1234567.00",
    ("Sep 1 2009", "Apr 12 2010", "NULL"): "2009-09-01,2010-04-12",
    ("12/31/2023 11:05 PM", "1/2/2024 9:00 AM"): "2023-12-31 23:05:00,2024-01-02 09:00:00",
    ("31/12/23", "01/02/24", "2022-05-06"): "2022-05-06,2024-02-01",
    ("2024-01-31", "\\N", "2023-12-01"): "2023-12-01,2024-01-31",
    ("12E3", "450", "13"): "12E3,450",
    ("b", "NULL", "a"): "a,b"}
CLEAN = ('id,price,rate,day,zip,version,address,size,note,large\n'
         '1,9.50,1.200,2024-01-31,01234,1.2.10,10.0.0.1,N/A,"a, b",1e+20\n'
         '2,12,3.125,2024-02-01,99999,1.10.2,192.168.100.200,large,,2e-3\n')


class Cells(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))

    def load(self, table, text, *flags, code=0, name="f"):
        """Returns standard error."""
        words = [*self.cluster.kvctl(), "import", "-", "--prefix", f"{table}/", "--name", name,
                 "--format", "csv", "--header", "yes", *flags]
        done = subprocess.run(list(map(str, words)), input=text, capture_output=True, text=True,
                              check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr

    def row(self, query):
        return self.cluster.ctl("sql", "--format", "csv", query).splitlines()[1]

    def follow_advice(self, table, text):
        """Imports the text again, with the first option that each warning names."""
        advice = re.findall(r"warning: .*?: import with (.*?)(?: if | or | to |$)",
                            self.load(table, text), re.M)
        self.assertTrue(advice)
        told = self.load(table, text, "--replace", *shlex.split(" ".join(dict.fromkeys(advice))))
        self.assertNotIn("warning", told)
        return told

    def test_the_advice_leads_to_the_right_values(self):
        for number, (cells, extremes) in enumerate(FORMS.items()):
            with self.subTest(cells):
                self.follow_advice(f"form{number}", "id,v\n" + "".join(f"1,{v}\n" for v in cells))
                self.assertEqual(self.row(f"SELECT min(v), max(v) FROM form{number}"), extremes)

    def test_a_german_spreadsheet(self):
        told = self.follow_advice("german", GERMAN)
        self.assertIn('column "qty" is converted: "1.200" is 1200', told)
        self.assertEqual(self.row("SELECT sum(qty), max(amount), max(day) FROM german"),
                         "1219,1234.50,2024-11-13")
        told = self.load("german", "id;day;amount;qty\n4;;;2.500\n", name="more")
        self.assertIn('"qty" is converted: "2.500" is 2500', told)

    def test_an_append_keeps_the_options_of_its_table(self):
        first = ["--decimal-mark", ",", "--null", "-999", "--date-format", "%Y-%d-%m"]
        more = "n\tt\td\n1.200\t-999\t2024-02-03\n"
        for table, flags in (("kept", []), ("kept_in_steps", ["--no-atomic"])):
            self.load(table, "n\tt\td\n0,5\t5\t2024-13-01\n", *first, *flags)
            self.assertIn('first import: --null "-999" --decimal-mark ","',
                          self.load(table, more, *flags, name="second"))
            self.load(table, more, "--decimal-mark", ".", *flags, name="third")
            self.load(table, more, *flags, name="fourth")
            self.assertEqual(self.row(f"SELECT sum(n), avg(t)::int, max(d) FROM {table}"),
                             "2401.700,5,2024-03-02")
        self.assertNotIn("rules", self.cluster.ctl("table", "list"))

    def test_the_options_of_a_table_end_and_return_with_its_columns(self):
        def options():
            return self.cluster.json("table", "show", "ruled")[0].get("import_options")
        self.load("ruled", "a,b\n1,?\n", "--null", "?")
        self.cluster.ctl("table", "infer", "ruled")
        self.load("ruled", "a,c\n2,?\n", "--add-columns", name="wider")
        self.assertEqual(options(), '--null "?"')
        before = self.cluster.ctl("put", "mark", "").split()[-1]
        self.cluster.ctl("sql", "--replace", "CREATE TABLE ruled AS SELECT 1 AS a, 2 AS b")
        self.assertIsNone(options())
        self.cluster.ctl("undo", "ruled/", "--to", before)
        self.assertEqual(options(), '--null "?"')
        self.load("ruled", "a,b,c\n1,?,?\n", "--key", "a", "--replace", "--quoted-nulls", "no")
        self.assertEqual(options(), '--null "?" --quoted-nulls "no" --key "a"')
        self.load("ruled", "a,b\n1,?\n", "--key", "a", "--replace")
        self.assertEqual(options(), '--key "a"')
        self.assertEqual(self.row("SELECT b FROM ruled"), "?")

    def test_a_table_without_rows_keeps_its_options(self):
        self.load("emptied", "id,t\n1,-999\n", "--null", "-999")
        self.cluster.ctl("delete", "--prefix", "emptied/f/")
        self.load("emptied", "id,t\n2,-999\n3,5\n", name="more")
        self.assertEqual(self.row("SELECT sum(t) FROM emptied"), "5")

    def test_an_export_is_not_read_with_the_decimal_comma_of_its_table(self):
        self.load("again", "id;w\n1;1,250\n", "--decimal-mark", ",", "--key", "id")
        export = self.cluster.ctl("export", "-", "--prefix", "again/", "--format", "csv")
        for flags in ([], ["--replace"], ["--replace", "--no-atomic"]):
            told = self.load("again", export, "--key", "id", *flags, code=5)
            self.assertIn("--decimal-mark .", told)
            self.assertEqual(self.row("SELECT w FROM again"), "1.250")
        self.load("again", export, "--key", "id", "--decimal-mark", ".")
        self.assertEqual(self.row("SELECT w FROM again"), "1.250")

    def test_an_inherited_decimal_mark_that_no_number_confirms_is_reported(self):
        for n, (mark, other) in enumerate([",.", ".,"]):
            table, doubtful = f"unconfirmed{n}", f"id;w\n2;7\n3;1{other}250\n"
            self.load(table, f"id;w\n1;1{mark}5\n", "--decimal-mark", mark)
            self.assertIn(f"import with --decimal-mark {other} if",
                          self.load(table, doubtful, name="doubtful"))
            for name, (row, *flags) in {"mark": [f"4;2{mark}5\n"],
                                        "groups": [f"4;2{other}000{other}000\n"],
                                        "stated": ["", "--decimal-mark", mark]}.items():
                self.assertNotIn("warning", self.load(table, doubtful + row, *flags, name=name))

    def test_a_later_file_does_not_inherit_the_decimal_comma_either(self):
        self.load("later", "id;w\n1;1,250\n", "--decimal-mark", ",")
        files = [self.cluster.home / "semicolons.csv", self.cluster.home / "commas.csv"]
        files[0].write_text("id;w\n2;2,5\n")
        files[1].write_text("id,w\n3,1.250\n")
        self.assertIn("--decimal-mark .",
                      self.cluster.ctl("import", *files, "--prefix", "later/", code=5))
        self.assertEqual(self.row("SELECT max(w) < 3 FROM later"), "true")

    def test_replaced_null_markers_are_reported(self):
        self.load("markers", "id,t\n1,-999\n", "--null", "-999")
        self.assertIn('add --null "-999"', self.load("markers", "id,t\n2,NA\n", "--null", "NA",
                                                     name="other"))
        for name, flags in {"both": ["--null", "NA", "--null", "-999"],
                            "none": ["--null", ""]}.items():
            self.assertNotIn("warning", self.load("markers", "id,t\n3,5\n", *flags, name=name))

    def test_a_single_column_is_not_split_at_its_decimal_commas(self):
        for table, text in {"bare": "1,5\r\n2\r\n1.000,25\r\n", "named": "v\n1,5\n2\n1.000,25\n",
                            "quoted_one": 'v\n"1,5"\n2\n"1.000,25"\n'}.items():
            self.cluster.ctl("import", "-", "--prefix", f"{table}/", "--format", "csv",
                             "--columns", "v", "--decimal-mark", ",", text=text)
            self.assertEqual(self.row(f"SELECT count(*), sum(v) FROM {table}"), "3,1003.75")
        self.load("two", "a,b\n1,5\n", "--decimal-mark", ",")
        self.assertEqual(self.row("SELECT a + b FROM two"), "6")

    def test_only_regular_groups_of_digits_are_numbers(self):
        for number, (mark, cell) in enumerate([(",", "1.23.456,7"), (",", "10.20.30.100"),
                                               (".", "1,234,56,789"), (".", "123,45,678")]):
            self.load(f"groups{number}", f"id;v\n1;{cell}\n", "--decimal-mark", mark)
            self.assertEqual(self.row(f"SELECT v FROM groups{number}").strip('"'), cell)
        text = "ip;n\n192.168.100.200;1.200.100.100\n10.100.100.100;2.500\n"
        self.assertEqual(re.findall(r'"(\w+)" may hold IP addresses',
                                    self.load("hosts", text, "--decimal-mark", ",")), ["ip"])

    def test_a_header_that_looks_like_a_row_is_named(self):
        for table, cell, flags in (("h1", "N/A", ["--null", "N/A"]),
                                   ("h2", "Sep 1 2009", ["--date-format", "%b %d %Y"])):
            self.assertIn("--header no", self.load(table, f"7,{cell}\n8,{cell}\n", *flags))

    def test_an_ambiguous_date_is_not_guessed(self):
        self.assertIn("--date-format '%d/%m/%Y' or --date-format '%m/%d/%Y'",
                      self.load("ambiguous", "id,day\n1,01/02/2024\n"))

    def test_amounts_are_reported(self):
        self.assertIn('amounts such as "$9.50"', self.load("money", "id,v\n1,$9.50\n2,$10\n"))

    def test_the_day_numbers_of_a_spreadsheet_are_reported(self):
        text = "id,orderDate,salary\n1,45322,45000\n2,,46000\n3,45323.5,47000\n"
        self.assertEqual(re.findall(r'column "(\w+)" reads "45', self.load("serial", text)),
                         ["orderDate"])
        self.assertNotIn("warning", self.load("serial2", text, "--type", "orderDate=numeric"))
        self.assertNotIn("warning", self.load("serial3", "day,time\n45322,45322\n7,60000\n"))

    def test_an_option_without_effect_is_reported(self):
        self.assertIn('but the earlier cell "0.125" does not',
                      self.load("blocked", "id;v\n1;0.125\n2;1,5\n", "--decimal-mark", ","))
        self.assertIn("but the table stores it as text",
                      self.load("blocked", "id;v\n3;2,5\n", "--decimal-mark", ",", name="more"))

    def test_an_early_decimal_point_is_reported_in_a_long_column(self):
        text = "id;v\n0;0.5\n" + "1;2\n" * 5000 + "3;1.234\n"
        self.assertIn('"1.234" fits the option, but the earlier cell "0.5"',
                      self.load("early", text, "--decimal-mark", ","))

    def test_a_further_field_of_a_key_and_value_is_reported(self):
        words = [*map(str, self.cluster.kvctl()), "import", "-", "--prefix", "pairs/"]
        lines = '{"key":"a","value":"x"}\n{"key":"b","value":"y","unit":"g"}\n'
        done = subprocess.run(words, input=lines, capture_output=True, text=True, check=True)
        self.assertIn("-:2: the field unit is not stored", done.stderr)

    def test_a_clean_file_has_no_warning(self):
        self.assertNotIn("warning", self.load("clean", CLEAN))
        self.assertNotIn("warning", self.load("points", "a;b\n1.200;0.5\n"))
        self.assertNotIn("warning", self.load("quoted", '"a","b"\n"x",""\n"y","z"\n'))

    def test_the_empty_text_survives_an_import_and_an_export(self):
        text = 'id,url,code\n1,"",NA\n2,,"NA"\n3,a,""\n'
        counts = "SELECT count(url), count(*) FILTER (WHERE url = ''), count(code) FROM empty"
        self.assertIn("--quoted-nulls no", self.load("empty", text))
        self.assertEqual(self.row(counts), "1,0,2")
        self.load("empty", text, "--replace", "--quoted-nulls", "no", "--null", "NA")
        self.assertEqual(self.row(counts), "2,1,2")
        export = self.cluster.ctl("export", "-", "--prefix", "empty/", "--format", "csv")
        self.assertEqual(export, 'id,url,code\n1,"",\n2,,"NA"\n3,a,""\n')
        self.load("empty", export, "--replace")
        self.assertEqual(self.row(counts), "2,1,2")
        self.assertIn('"url": "", "code": null',
                      self.cluster.ctl("export", "-", "--prefix", "empty/", "--format", "jsonl"))

    def test_a_marker_in_the_only_column_is_null(self):
        self.load("single", "v\na\nN/A\n", "--null", "N/A")
        self.assertEqual(self.row("SELECT count(*), count(v) FROM single"), "2,1")

    def test_a_column_never_mixes_two_readings(self):
        text = "id;version;name\n1;1.200;x\n2;1.5;1.300\n"
        told = self.load("mixed", text, "--decimal-mark", ",", code=1)
        self.assertIn('-:3: rejected: column "version" has numbers, but "1.5" does not fit', told)
        self.load("mixed", text, "--decimal-mark", ",", "--replace", "--type", "version=text")
        self.load("mixed", "id;version;name\n3;2.000;2.000\n", "--decimal-mark", ",", name="more")
        self.assertEqual(self.row("SELECT string_agg(version || '/' || name, ' ') FROM mixed"),
                         "1.200/x 1.5/1.300 2.000/2.000")

    def test_a_converted_column_can_be_the_key(self):
        self.load("keyed", "at,v\n31.12.2023 23:30 +01:00,1\n", "--key", "at",
                  "--date-format", "%d.%m.%Y %H:%M %z")
        self.assertEqual(self.row("SELECT _key FROM keyed"), "keyed/2023-12-31 22:30:00Z")

    def test_wrong_options_are_refused(self):
        for flags, message in {("--date-format", "DD.MM.YYYY"): "needs a year, a month and a day",
                               ("--date-format", "%d.%m.%Y %Z"): 'has the field "%Z"',
                               ("--date-format", "%d.%m.%Y%"): 'has the field "%"',
                               ("--date-format", "%d.%m.%Y %H:%m"): "repeats the field %m",
                               ("--date-format", "%d.%m.%Y %H:%M %p"): "both %I and %p",
                               ("--decimal-mark", "comma"): "--decimal-mark"}.items():
            self.assertIn(message, self.load("refused", GERMAN, *flags, code=2))
        self.assertIn("apply only to CSV", self.cluster.ctl(
            "import", "-", "--prefix", "refused/", "--null", "x", text="a line\n", code=2))
