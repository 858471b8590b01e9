"""Questions about imported files. SQLite and Python give the answers to compare with."""
import collections
import json
import random
import sqlite3
import statistics
import unittest

from stores import Cluster

CHANCE = random.Random(7)
SALES = [(n, f"c{CHANCE.randrange(40)}", CHANCE.choice(["Köln", "Rome, IT", "Oslo"]),
          f"2030-{CHANCE.randint(1, 12):02}-{CHANCE.randint(1, 28):02}",
          None if n % 17 == 0 else CHANCE.randint(-400, 900_000) / 4) for n in range(3000)]
PEOPLE = [(f"c{n}", CHANCE.choice("ABC")) for n in range(5, 50)]
HITS = [(f"10.0.0.{CHANCE.randrange(9)}", n * 20, CHANCE.choice([200, 404, 500, 503]))
        for n in range(2000)]
GERMAN = {"numbers": "comma", "dates": "%d.%m.%Y", "null": "n/a"}


def sales_file():
    """As a German spreadsheet saves it."""
    yield "id;customer;shop;date;net amount"
    for n, customer, shop, date, amount in SALES:
        money = "n/a" if amount is None else f"{amount:,.2f} €".translate({44: 46, 46: 44})
        yield f"{n};{customer};{shop};{'.'.join(reversed(date.split('-')))};{money}"


def comparable(rows):
    def cell(value):
        try:
            return f"{float(value):.13g}"
        except (TypeError, ValueError):
            return value or ""
    return sorted(tuple(map(cell, row)) for row in rows)


class Questions(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.sql = sqlite3.connect(":memory:").execute
        for table, rows in (("sales(id, customer, shop, date, amount)", SALES),
                            ("people(name, class)", PEOPLE), ("hits(ip, at, status)", HITS)):
            cls.sql("create table " + table)
            for row in rows:
                cls.sql(f"insert into {table} values ({','.join('?' * len(row))})", row)
        people = (json.dumps({"name": name, "is": {"class": kind}}) for name, kind in PEOPLE)
        hits = (f"{ip} [{at}] GET {status}" for ip, at, status in HITS)
        for prefix, lines in (("sales/", sales_file()), ("people/", people), ("hits/", hits)):
            cls.cluster.ctl("import", "-", "--prefix", prefix, text="\n".join(lines))

    def job(self, *words, over="sales/", code=0, **parameters):
        words += tuple(f"-p{name}={value}" for name, value in parameters.items())
        words += tuple(f"--input=prefix:{prefix}" for prefix in over.split())
        told = self.cluster.ctl("job", "run", *words, code=code)
        return told if code else [line.split("\t") for line in told.splitlines()]

    def test_a_job_with_an_aggregator_has_fewer_slices(self):
        self.cluster.ctl("import", "-", "--prefix", "wide/", "--format", "text",
                         text="".join(f"{n % 2},1,{n:0400}\n" for n in range(120_000)))

        def slices(*words):
            run = self.cluster.json("job", "run", *words, "--input=prefix:wide/", "--output=csv")
            return next(one["tasks"] for one in run[0]["job"]["phases"] if one["name"] == "MAP")
        self.assertLess(slices("group-by", "-pkey=1", "-pvalue=2", "-pdelimiter=,"), slices("copy"))

    def test_subtotals_of_many_slices_and_spills_add_up(self):
        rows = [(n % 7, "" if n % 7 == 3 else (n % 11 - 5) * (n % 7)) for n in range(120_000)]
        self.cluster.ctl("import", "-", "--prefix", "many/", "--columns", "g,x",
                         text="".join(f"{g},{x}\n" for g, x in rows))
        self.sql("create table many(g, x)").executemany(
            "insert into many values (?, nullif(?, ''))", rows)
        select = "g, count(), count(x), sum(x), avg(x), min(x), max(x)"
        answer = self.job("query", "--memory-mb=1", "--split-mb=2", over="many/", select=select)
        self.assertEqual(comparable(answer[1:]),
                         comparable(self.sql(f"select {select} from many group by g")))

    def file(self, text):
        (self.cluster.home / "code").write_text(text)
        return self.cluster.home / "code"

    def check(self, rows, answer):
        answer = self.sql(answer) if isinstance(answer, str) else answer
        self.assertEqual(comparable(rows), comparable(answer))

    def test_totals_by_any_keys(self):
        for select, where, rest in (
                ("count(*), count(X), sum(X), avg(X), min(X), max(X)", "id >= 0", ""),
                ("count(*), sum(X)", "id < 0", ""),
                ("shop, count(distinct customer)", "X > 220000 or X is null", "group by 1"),
                ("sum(X), shop, month(date)", "not (X <= 1000 and shop != 'Oslo')", "group by 2,3"),
                ("customer, min(day(date)), max(text(shop))", "day(date)>='2030-06'",
                 "group by 1"),
                ("id, shop", "X < 3000", "")):
            sql = f"select {select} from sales where {where} {rest}".replace("X", "amount")
            sql = sql.replace("month(date)", "substr(date, 1, 7)")
            rows = self.job("query", "--select", select.replace("X", '"net amount"'),
                            "--where", where.replace("X", "$5"), "--reducers", 2, **GERMAN)
            self.check(rows[1:], sql.replace("day(", "(").replace("text(", "("))

    def test_group_by_knows_columns_by_name(self):
        self.check(self.job("group-by", key="Shop", value="id"),
                   "select shop, sum(id) from sales group by 1")
        self.check(self.job("group-by", key="shop", value="net amount", where="id > 99", **GERMAN),
                   "select shop, sum(amount) from sales where id > 99 group by 1")

    def test_percentiles_and_the_greatest(self):
        amounts = [row[4] for row in SALES if row[4] is not None]
        cuts = statistics.quantiles(amounts, n=100, method="inclusive")
        self.check(self.job("query", select="median($5), percentile($5, 99)", **GERMAN)[1:],
                   [(cuts[49], cuts[98])])
        header, *rows = self.job("query", select="shop, top(3, $5 as net, customer)", **GERMAN)
        self.assertEqual(header, ["shop", "net", "customer"])
        self.check(rows, "select shop, amount, customer from (select *, rank() over (partition by "
                   "shop order by amount desc) as place from sales) where place <= 3")

    def test_a_chain_joins_csv_with_json_and_groups_the_result(self):
        join = {"left-on": "customer", "right-on": "name", "kind": "left",
                "right-select": '"/is/class" as class, name'}
        chain = [{"recipe": "join-tables", "parameters": join,
                  "output": {"kind": "REPLACE", "prefix": "joined/"}},
                 {"recipe": "query", "parameters": {"select": "class, shop, count()"}}]
        file = self.file("\n---\n".join(map(json.dumps, chain)))
        self.check(self.job("--file", file, over="sales/ people/")[1:], "select class, shop, "
                   "count(*) from sales left join people on customer = name group by 1, 2")
        pairs = self.job("join", "-pleft-on=customer", "-pright-on=name", over="sales/ people/")
        self.check([row[:1] for row in pairs], "select name from sales, people on customer = name")

    def test_errors_and_words_of_a_log(self):
        rows = self.job("query", select=r"match(line, '^\S+'), count()", over="hits/",
                        where=r"match(line, 'GET (\d+)') >= 500")
        self.check(rows[1:], "select ip, count(*) from hits where status >= 500 group by 1")
        self.assertIn(["GET", "2000"], self.job("word-count", over="hits/"))
        index = dict(self.job("inverted-index", over="hits/", separator=","))
        self.assertEqual([int(key[-10:]) for key in index["404"].split(",")],
                         [n for n, hit in enumerate(HITS, 1) if hit[2] == 404])

    def test_scripts_parse_rows_and_find_sessions(self):
        code = "lua:%s" % self.file("""
            function map(_, line) local row = csv.decode(line, " ") emit(row[1], row[2]) end
            function reduce(ip, times)
              local sessions, last = 0, -math.huge
              for text in times do
                local at = json.decode(text)[1]
                sessions, last = sessions + (at - last > 300 and 1 or 0), at
              end
              emit(csv.encode({ip, json.decode('{"a": {"b": ","}}').a.b}), sessions)
            end""")
        gaps = self.sql("select ip, at - lag(at, 1, -999) over (partition by ip) from hits")
        self.check(self.job("--map", code, "--reduce", code, over="hits/"),
                   collections.Counter(ip + ',","' for ip, gap in gaps if gap > 300).items())

    def test_a_query_prints_a_summary_unless_it_is_verbose(self):
        query = ["job", "run", "query", "--select", "count()", "--input", "prefix:sales/"]
        brief = self.cluster.ctl(*query, code=None)
        self.assertRegex(brief, r"(?m)^job \d+ query: done, 3000 records in, 1 out, [\d.]+ ?s")
        self.assertNotIn("COUNTER", brief)
        self.assertIn("COUNTER", self.cluster.ctl(*query, "--verbose", code=None))
        query[4] = "sum($5)"
        self.assertRegex(self.cluster.ctl(*query, code=1).splitlines()[-1],
                         r"^job \d+ query: failed: .* is not a valid number")

    def test_results_have_a_header(self):
        job = self.cluster.json("job", "run", "query", "--select", "shop, count() as n", "--where",
                                "id = 1", "--input", "prefix:sales/", "--output", "csv")[0]["job"]
        result = ["job", "result", job["job_id"]]
        self.assertEqual(self.cluster.json(*result), [{"shop": SALES[1][2], "n": "1"}])
        self.cluster.ctl(*result, "--to", self.cluster.home)
        self.assertRegex((self.cluster.home / "part-00000.csv").read_text(), "^shop,n\n.*,1\n$")

    def test_mistakes_are_named(self):
        for select, code, told in (("sum(amount)", 2, "net amount"), ("net amount", 2, "quotes"),
                                   ("mean(id)", 2, "avg"), ("percentile(id, 0.9)", 2, "1 to 100"),
                                   ("sum($5)", 1, "-p numbers"), ("year(date)", 1, "-p dates")):
            self.assertIn(told, self.job("query", select=select, code=code))
        for where, told in (('shop = "Oslo"', "single quotes"), ("id in (1, 2)", "X = 'a' or"),
                            ("shop like 'O%'", "X ~ 'REGEX'")):
            self.assertIn(told, self.job("query", select="count()", where=where, code=2))
        self.assertIn(' €" is not a valid number; -p numbers=comma reads',
                      self.job("query", select="sum($5)", numbers="point", null="n/a", code=1))
        self.cluster.ctl("import", self.file(""), "--prefix", "empty/")
        self.assertIn("the input is empty", self.cluster.ctl(
            "job", "run", "query", "--select", "sum(amount)", "--input", "prefix:empty/", code=2))
        endless = self.file("function map() while true do end end")
        self.assertIn("endless loop", self.job("--map", f"lua:{endless}", "--attempts", 1, code=1))
