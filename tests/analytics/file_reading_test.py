"""Import accounts for every line and byte, and queries read dates and JSON fields or refuse."""
import datetime
import gzip
import itertools
import json
import lzma
import random
import struct
import subprocess
import unittest

from stores import Cluster

CLUSTER, PREFIXES = None, (f"t{n}/" for n in itertools.count())
TIMES = ("ts,n\n2024-03-09T23:00:00Z,1\n2024-03-10T08:00:00Z,10\n2024-03-10T20:00:00Z,100\n"
         "2024-03-11T01:00:00Z,1000\n")
NESTED = '{"user":{"country":"NO"},"Amount":5}\n{"user":{"country":"SE"},"Amount":7}\n'


def setUpModule():
    global CLUSTER
    CLUSTER = unittest.enterModuleContext(Cluster(1))


def zstd(data, *flags):
    return subprocess.run(["zstd", *flags], input=data, capture_output=True, check=True).stdout


class Case(unittest.TestCase):
    def load(self, data, *flags, name="f.csv", code=0):
        """Imports under a new prefix. Returns kvctl's messages, and keeps its JSON summary."""
        self.prefix, path = next(PREFIXES), CLUSTER.home / name
        path.write_bytes(data if isinstance(data, bytes) else data.encode())
        words = [*CLUSTER.kvctl(), "-o", "json", "import", path, "--prefix", self.prefix, *flags]
        done = subprocess.run(list(map(str, words)), capture_output=True, text=True, timeout=300)
        self.assertEqual(done.returncode, code, done.stderr)
        self.summary = json.loads(done.stdout)
        return done.stderr + self.summary.get("error", "")

    def values(self):
        return CLUSTER.ctl("export", "-", "--prefix", self.prefix, "--format", "text").splitlines()

    def job(self, *words, code=0, **parameters):
        """The rows of the result, or after a failure the messages."""
        output = CLUSTER.ctl("job", "run", *words, "--input", "prefix:" + self.prefix,
                             *(f"-p{name}={value}" for name, value in parameters.items()),
                             code=code)
        return output if code else [line.split("\t") for line in output.splitlines()]

    def query(self, select, code=0, **parameters):
        result = self.job("query", select=select, code=code, **parameters)
        return result if code else result[1:]


class Dates(Case):
    def check_conditions(self, expected, **parameters):
        """`expected`: for each condition, a digit for each row: 1 if it holds."""
        rows = self.query(", ".join(expected), **parameters)
        self.assertEqual({condition: "".join(str(int(row[i] == "true")) for row in rows)
                          for i, condition in enumerate(expected)}, expected)

    def test_a_literal_beside_a_date_is_a_date(self):
        self.load(TIMES)
        self.assertEqual(self.query("sum(n)", where="time(ts) >= '2024-03-10T00:00:00Z'"),
                         [["1110"]])
        self.check_conditions({
            "'2024-03-10T09:00:00+01:00' = time(ts)": "0100", "day(ts) = '2024-3-10'": "0110",
            "hour(ts) <= '2024-03-10T08:00Z'": "1100", "month(ts) = '2024-03-01'": "1111",
            "week(ts) >= '2024-03-11'": "0001", "week(ts) = '2024-W10'": "1110",
            "year(ts) = 2024": "1111", "year(ts) >= '2024-01-01'": "1111",
            "hour(ts) = time(ts)": "1111", "time(ts) = ts": "1111",
            "ts >= '2024-03-10 20:00'": "0011", "ts < '2024-03-10T09:00:00+02:00'": "1000",
            "text(ts) >= '2024-03-10 20:00'": "0111"})
        self.assertIn('"yesterday" is not a date',
                      self.query("n", where="day(ts) > 'yesterday'", code=2))

    def test_a_literal_may_have_the_format_of_the_cells(self):
        self.load("d,n\n15/01/2024,1\n03/02/2024,2\n20/12/2023,4\n")
        self.assertEqual(self.query("sum(n)", where="day(d) >= '01/02/2024'", dates="%d/%m/%Y"),
                         [["2"]])
        self.check_conditions({
            "d >= '01/02/2024'": "010", "d >= '2024-01-01'": "110", "d = '2024-02-03'": "010",
            "month(day(d)) = '2024-01'": "100", "day(d) < day('2024-01-15')": "001",
        }, dates="%d/%m/%Y")
        self.assertIn("-p dates", self.query("n", where="d >= '01/02/2024'", code=2))
        self.assertIn("-p dates", self.query("n", where="d >= '2024-02-01'", code=1))
        self.assertIn("ambiguous",
                      self.query("n", where="day(d) > '2024-01-02'", dates="%Y-%d-%m", code=2))

    def test_a_period_beside_a_column_of_dates_is_a_date(self):
        self.load("d,code\n15/01/2023,A\n03/06/2024,1x\n25/12/2022,3x\n")
        self.check_conditions({"d >= '2024-01'": "010", "'2024' <= d": "010",
                               "d < '2023-W10'": "101", "code >= '2024'": "101"}, dates="%d/%m/%Y")
        self.assertIn("-p dates", self.query("d", where="d >= '2024-01'", code=1))

    def test_a_stored_period_is_read_back(self):
        self.load("y,m,w\n2024,2024-03,2024-W10\n", "--header", "yes")
        self.assertEqual(self.query("year(y), year(m), month(m), week(w)"),
                         [["2024", "2024", "2024-03", "2024-W10"]])
        self.assertIn("is not a date", self.query("day(m)", code=1))

    def test_directives_agree_with_python(self):
        chance, zone = random.Random(1), datetime.timezone(datetime.timedelta(hours=-9.5))
        days = [datetime.datetime(year, 12, 28, tzinfo=zone) + datetime.timedelta(days=day)
                for year in range(2019, 2027) for day in range(9)]
        times = [day + datetime.timedelta(seconds=chance.randrange(86400)) for day in days]
        times += [days[0], days[0].replace(hour=12), days[0].replace(2024, 2, 29)]
        expected = [[f"{time.astimezone(datetime.UTC):%F %T}"] for time in times]
        for form in ("%Y%j %T%z", "%G-W%V-%u %r %z", "%Y %U %a %X.%f %z", "%Y %W %w %T %z",
                     "%A, %e %B %C%y %l:%M:%S %p %z", "%Y%m%d%H%M%S%z"):
            with self.subTest(form):
                self.load("".join(f"{time:{form}}\n" for time in times), "--format", "text")
                self.assertEqual(self.query("time(line)", dates=form), expected)

    def test_directives_that_cannot_take_effect_are_refused(self):
        self.load("a;b;c\nSun 10 Mar 2024 08:00 GMT;Sun 10 Mar 2024 08:00 PST;Mon 10 Mar 2024 "
                  "08:00 UTC\n", "--header", "yes")
        form = "%a %d %b %Y %R %Z"
        self.assertEqual(self.query("hour(a)", dates=form), [["2024-03-10 08:00"]])
        self.assertIn("zone name PST", self.query("hour(b)", dates=form, code=1))
        self.assertIn("weekday", self.query("hour(c)", dates=form, code=1))
        for form, reason in (("%Y-%M-%d", "needs a month"), ("%F %H:%m", "%m twice"),
                             ("%F %I:%M", "%p"), ("%F %H %p", "%I"), ("%Y-W%V", "%G"),
                             ("%F %q", '"%q" is not supported'), ("%s %z", "complete time"),
                             ("dd/mm/yyyy", "%d/%m/%Y"), ("%b %d %T", "-p year")):
            self.assertIn(reason, self.query("day(a)", dates=form, code=2), form)
        self.load("Feb 29 08:00:01\n", "--format", "text")
        self.assertEqual(self.query("day(line)", dates="%b %d %T", year=2024), [["2024-02-29"]])

    def test_an_epoch_in_the_wrong_unit_is_refused(self):
        self.load("ms,s,iso\n1710000000123,1710000000,56157-01-01\n")
        self.assertRegex(self.query("day(ms)", dates="%s", code=1), "56157.*epoch-ms")
        self.assertEqual(self.query("day(ms), time(ms)", dates="epoch-ms",
                                    where="time(ms) > 1710000000122"),
                         [["2024-03-09", "2024-03-09 16:00:00.123"]])
        self.assertIn("1970-01-20", self.query("day(s)", dates="epoch-ms", code=1))
        self.assertEqual(self.query("day(s)", dates="%s"), [["2024-03-09"]])
        self.assertIn("is not a date", self.query("day(iso)", code=1))


class Columns(Case):
    def test_a_number_that_names_a_column_is_refused(self):
        self.load("country,2022,2023\nNO,5,7\nSE,6,8\n")
        self.assertIn('write "2023"', self.query("sum(2023)", code=2))
        self.assertIn('write "2023"', self.query("country", where="2023 > 7", code=2))
        self.assertEqual(self.query("""sum("2023"), sum($2023), sum('2022')""",
                                    where="$2 < 2022"), [["15", "15", "4044"]])

    def test_a_dollar_sign_marks_a_position(self):
        self.load("shop,1,2\na,10,200\n", "--header", "yes")
        self.assertEqual(self.query('sum($2), sum("2"), count(1)'), [["10", "200", "1"]])


class Lines(Case):
    def check(self, text, values, *flags, name="f.csv", refused=0, **other_lines):
        messages = self.load(text, *flags, name=name, code=int(refused > 0))
        self.assertEqual(self.values(), values, messages)
        self.assertEqual((self.summary["refused"], self.summary["other_lines"]),
                         (refused, other_lines), messages)
        self.assertEqual(self.summary["imported"] + refused + sum(other_lines.values()),
                         text.count("\n"))
        return messages

    def test_a_row_may_begin_with_the_comment_mark(self):
        orders = "# exported 2024-03-01\norder,amount\n#1001,10\n#1002,20\nR-7,5\n"
        rows = ["#1001,10", "#1002,20", "R-7,5"]
        self.assertRegex(self.check(orders, rows, comment=1, header=1),
                         r"left out 1 comment line \(.*f.csv:1\)")
        self.assertEqual(self.query("count(), sum(amount)"), [["3", "35"]])
        self.check(orders + "# end, really\n#end\n", rows, comment=3, header=1)
        self.check(orders, rows[2:], "--comments", "yes", comment=3, header=1)
        self.check(orders.replace("R-7,5\n", ""), rows[:2], comment=1, header=1)
        self.check("# by Ann, 2024\n" + orders, rows, comment=2, header=1)
        self.check("# note\n#1001,10\n#1002,20\nR-7,5\n", rows, comment=1)
        self.check("# note\n#1001;10\n#1002;20\n", ["#1001;10", "#1002;20"], comment=1)

    def test_the_rows_of_one_column_are_not_a_title(self):
        one_column = "comment\ngreat\nfine\nslow, but ok\n"
        self.assertIn(":4: rejected",
                      self.check(one_column, ["great", "fine"], refused=1, header=1))
        self.check(one_column + "bad, really\n", ["great", "fine"], refused=2, header=1)
        self.check("Sales\nMarch\n\na,b\n1,2\n", ["1,2"], skipped=3, header=1)

    def test_rows_without_values_are_counted_or_stored(self):
        text = "x,y\n1,2\n,\n\nx,y\n3,4\n"
        self.assertIn("--empty-rows", self.check(text, ["1,2", "3,4"], header=1, empty_row=1,
                                                 blank=1, repeated_header=1))
        self.check(text, ["1,2", ",", "3,4"], "--empty-rows", header=1, blank=1, repeated_header=1)
        self.assertEqual(self.query("count()"), [["3"]])
        self.check("x\n1\n\n2\n", ["1", '""', "2"], "--empty-rows", header=1)
        self.check('{"a":1}\n\n{"a":2}\n', ['{"a":1}', '{"a":2}'], name="f.jsonl", blank=1)

    def test_stray_quotes(self):
        text = ('id\ttitle\tyear\n1\t"Odd start\t1999\n2\tPlain\t2000\n3\tSize 12"\t2001\n'
                '4\tLast\t2002\n')
        self.load(text, name="f.tsv")
        self.assertEqual(self.query("count()"), [["4"]])
        self.assertIn(":2: warning: a quote joins", self.load(text.replace("\t", ",")))
        self.assertEqual(self.summary["other_lines"], {"header": 1, "continued": 2})
        self.check('a\tb\n1\t"x\ny"\n', ['1\t"x', 'y"'], name="f.tsv", header=1, continued=1)

    def test_backslash_escapes(self):
        self.check('id,text\n1,"say \\"hi\\", ok"\n2,plain\n', ['1,"say ""hi"", ok"', "2,plain"],
                   header=1)
        self.check('id;text\n1;"5\\""\n2;"a\\\\b\\n"\n', ['1;"5"""', "2;a\\b\\n"], header=1)
        self.check('id,path\n1,"C:\\"\n2,"\\\\host\\"\n', ["1,C:\\", "2,\\\\host\\"], header=1)
        late = "id,text\n" + "1,a\n" * 2500 + '2,"\\"b\\""\n'
        self.assertIn("--backslashes yes", self.load(late, code=1))
        self.load(late, "--backslashes", "yes")
        self.assertEqual(self.values()[-1], '2,"""b"""')


class Bytes(Case):
    def test_all_that_the_compressors_accept_is_read(self):
        a, b = b"n\n1\n", b"2\n"

        def skippable(kind, size):
            return struct.pack("<II", 0x184D2A50 + kind, size) + bytes(size)
        for tool, data in (
                ("gzip", gzip.compress(a + b) + bytes(70_000)),
                ("gzip", gzip.compress(b"") + gzip.compress(a) + gzip.compress(b"") * 4000
                 + gzip.compress(b) + bytes(1)),
                ("zstd", skippable(14, 3) + zstd(a) + skippable(0, 70_000) + zstd(b"") + zstd(b)),
                ("zstd", skippable(1, 65_526) + zstd(a) + zstd(b) + skippable(15, 0)),
                ("zstd", zstd(a + b, "--long=30")),
                ("zstd", zstd(a) + gzip.compress(b)),
                ("xz", lzma.compress(a) + bytes(8) + lzma.compress(b"") + lzma.compress(b)
                 + bytes(4))):
            with self.subTest(tool=tool, data=data[:20]):
                subprocess.run([tool, "-tq", *["--long=31"] * (tool == "zstd")], input=data,
                               check=True)
                self.load(data)
                self.assertEqual(self.values(), ["1", "2"])
        self.assertIn("other bytes follow", self.load(gzip.compress(a) + b"\0\0more", code=2))
        self.assertIn("compress (.Z)", self.load(b"\x1f\x9d\x90n\x14\xc4P\0", code=2))

    def test_output_may_end_at_the_end_of_a_buffer(self):
        data = (b"x" * 4095 + b"\n") * 64
        for pack in (gzip.compress, zstd, lzma.compress):
            self.load(pack(data) * 2, "--format", "text")
            self.assertEqual(self.values(), data.decode().splitlines() * 2)

    def test_every_byte_is_decoded(self):
        # This converter holds a letter back until it has seen whether an accent follows.
        self.load("name\nAn".encode("cp1258"), "--encoding", "CP1258")
        self.assertEqual(self.values(), ["An"])
        # A whole buffer of escape sequences yields no output.
        self.load(b"n\n1\n" + b"\x1b(B" * 50_000 + b"2\n", "--encoding", "ISO-2022-JP")
        self.assertEqual(self.values(), ["1", "2"])
        self.load("\ufeffn\n1\n".encode("utf-32-be"))
        self.assertEqual(self.values(), ["1"])

    def test_a_guessed_encoding_is_shown(self):
        data = "city,n\nŁódź,1\nPlzeň,2\n".encode("cp1250")
        self.assertRegex(self.load(data), "Windows-1252 is a guess.*£ódŸ Plzeò.*Windows-1250")
        self.assertNotIn("guess", self.load(data, "--encoding", "Windows-1250"))
        self.assertEqual(self.values(), ["Łódź,1", "Plzeň,2"])


class Json(Case):
    def test_a_field_that_no_row_has_fails_the_job(self):
        self.load(NESTED + '{"note":null}\n', name="f.jsonl")
        absent = 'no row has the JSON field "amount"'
        self.assertIn(absent, self.query("user.country, sum(amount)", code=1))
        self.assertIn(absent, self.query("count()", where="amount > 0", code=1))
        self.assertIn(absent, self.job("group-by", key="user.country", value="amount", code=1))
        self.assertEqual(self.query("count(), count(note), sum(amount)", optional="amount"),
                         [["3", "0", ""]])
        self.assertEqual(self.query("count()"), [["3"]])
        other = "--input=prefix:" + self.prefix
        self.load("name,n\nNO,1\n")
        for recipe, more in (("join", {}), ("join-tables", {"left-select": "Amount"})):
            self.assertIn('no row has the JSON field "left:land"', self.job(
                recipe, other, code=1, **{"left-on": "land", "right-on": "name"}, **more))

    def test_one_row_of_one_task_with_the_field_is_enough(self):
        self.load(f'{{"pad":"{"x" * 9000}"}}\n' * 500 + '{"rare":4}\n', name="f.jsonl")
        CLUSTER.ctl("shard", "split", self.prefix + "f.jsonl/0000000250")
        self.assertEqual(self.job("query", "--slice-mb=1", select="sum(rare)")[1:], [["4"]])

    def test_nested_fields(self):
        self.load(NESTED + '{"user.country":"DK","user":{"country":"?"},"Amount":1}\n',
                  "--key", "user.country", name="f.jsonl")
        self.assertEqual(CLUSTER.ctl("scan", self.prefix, "--keys-only").split(),
                         [self.prefix + key for key in ("DK", "NO", "SE")])
        self.assertEqual(self.query("user.country, sum(Amount)"),
                         [["DK", "1"], ["NO", "5"], ["SE", "7"]])

    def test_a_wrapped_array(self):
        wrapped = '{"data":[{"a":1},{"a":2}],"next":null}\n'
        self.assertIn("--records data", self.load(wrapped, name="f.json"))
        self.assertIn("no row has", self.query("count(), sum(a)", code=1))
        self.load(wrapped, "--records", "data", name="f.json")
        self.assertEqual(self.summary["other_lines"], {"json_member": 1})
        self.assertEqual(self.query("count(), sum(a)"), [["2", "3"]])
        pages = [{"n": "]", "r": {"x": [{}], "é": rows, "y": 1}} for rows in ([1, "b"], [], [[3]])]
        for path, indent in (("r.é", None), ("/r/é", 1)):
            self.load("".join(json.dumps(page, indent=indent) for page in pages), "--records", path)
            self.assertEqual(self.values(), ["1", '"b"', "[3]"])
        self.assertIn('no field "rows", only "data", "next"',
                      self.load(wrapped, "--records", "rows", code=2))
        self.assertIn("not an array", self.load(wrapped, "--records", "next", code=2))
        self.load(wrapped[:-3], "--records", "data", code=2)

    def test_a_value_may_be_longer_than_the_part_that_is_guessed_from(self):
        rows = [json.dumps({"a": n, "pad": "x" * 4000}) for n in range(300)]
        document = '{"type": "all", "features": [\n' + ",\n".join(rows) + "\n]}\n"
        self.assertIn("--records features", self.load(document, name="f.json"))
        self.assertEqual(list(map(json.loads, self.values())), [json.loads(document)])
        self.load(document, "--records", "features", name="f.json")
        self.assertEqual(self.values(), rows)
        self.load(json.dumps({"key": "k", "value": "v" * 1_100_000}) + "\n", name="f.jsonl")
        self.assertEqual(CLUSTER.ctl("scan", self.prefix, "--keys-only"), self.prefix + "k\n")

    def test_lua_keeps_the_digits_of_big_integers(self):
        ids = [12345678901234567890, 12345678901234567891, 2**63 - 1, -2**63, -2**63 - 1, 10**30]
        self.load("".join(json.dumps({"id": n, "a": [[1.5], {"b": 2}]}) + "\n" for n in ids),
                  name="f.jsonl")
        script = CLUSTER.home / "ids.lua"
        script.write_text("function map(k, v) local row = json.decode(v) "
                          "emit(row.id, row.a[1][1] + row.a[2].b) end")
        self.assertCountEqual(self.job("--map", f"lua:{script}", "--aggregator", "sum"),
                              [[str(n), "3.5"] for n in ids])
