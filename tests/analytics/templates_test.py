"""Random calls of the templates have the results of the equivalent SQL."""
import collections
import csv
import decimal
import json
import os
import random
import subprocess
import unittest

from stores import Cluster

CALLS = int(os.environ.get("KVD_TEMPLATE_CALLS", 24))
# Values as files have them, and literals as people type them.
VALUES = {"n": ["1", "2", "9", "10", "-3"], "x": ["0.5", "1.25", "2", "10.75"],
          "s": ["a", "b", "B", "ab", "é"], "d": ["2024-01-05", "2024-02-01", "2024-12-31"],
          "t": ["2024-01-05 00:00:00", "2024-02-01T10:30:00", "2024-02-01 09:00:00"],
          "b": ["true", "FALSE", "TRUE"]}
LITERALS = {"n": ["2", "'9'", "'10'"], "x": ["1.25", "'2.0'", "'10'"], "s": ["'ab'", "'b'"],
            "d": ["'2024-02-01'", "'2024-2-1'"], "t": ["'2024-02-01'", "'2024-02-01 10:00'"],
            "b": ["'true'", "'f'"]}
PAIRS = [("n", "x"), ("d", "t"), ("x", "n")]
SIGNS = ["=", "!=", "<", "<=", ">", ">="]


def draw_rows(chance, columns, count):
    return [
        {name: chance.choice(VALUES[name]) for name in columns if not row or chance.random() < 0.8}
        for row in range(count)
    ]


def condition(chance, depth=2):
    """It has the same text in both languages."""
    shape, name = chance.random(), chance.choice(list(VALUES))
    if depth and shape < 0.4:
        operands = condition(chance, depth - 1), condition(chance, depth - 1)
        return f"{'not ' * (shape < 0.1)}({chance.choice([' and ', ' or ']).join(operands)})"
    if shape < 0.5:
        return f"{name} is {chance.choice(['', 'not '])}null"
    sides = chance.choice(PAIRS) if shape < 0.65 else (name, chance.choice(LITERALS[name]))
    return f" {chance.choice(SIGNS)} ".join(chance.sample(sides, 2))


def as_value(text):
    try:
        return decimal.Decimal(text)
    except decimal.InvalidOperation:
        return text


class Templates(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        """`grown` has gained columns after its first rows, and `docs` lacks fields."""
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.chance = chance = random.Random(int(os.environ.get("KVD_SEED", 1)))
        for table, name, columns in [("grown", "a.csv", "nb"), ("grown", "b.csv", "nbxsdt"),
                                     ("small", "c.csv", "nxsdt"), ("docs", "d.jsonl", "nxsdtb")]:
            rows, file = draw_rows(chance, columns, 12), cls.cluster.home / name
            if name.endswith(".csv"):
                lines = [columns, *([row.get(column, "") for column in columns] for row in rows)]
                file.write_text(
                    "".join(f"{n or 'id'},{','.join(line)}\n" for n, line in enumerate(lines))
                )
            else:
                file.write_text("".join(json.dumps({"id": n} | {
                    column: json.loads(text.lower()) if column in "nxb" else text
                    for column, text in row.items()}) + "\n" for n, row in enumerate(rows, 1)))
            cls.cluster.ctl("import", file, "--prefix", f"{table}/", "--add-columns")

    def run_kvctl(self, *words, code=0):
        done = subprocess.run(list(map(str, [*self.cluster.kvctl(), *words])), capture_output=True,
                              text=True, check=False)
        self.assertEqual(done.returncode, code, done.stderr)
        return done

    def check(self, template, tables, parameters, sql, cells=lambda line: line.split("\t")):
        found = self.run_kvctl(
            "job",
            "run",
            template,
            *(f"--input=prefix:{one}/" for one in tables),
            *(f"-p{name}={value}" for name, value in parameters.items()),
        )
        lines = found.stdout.splitlines()[template in ("query", "join-tables"):]
        _, *expected = csv.reader(
            self.run_kvctl("sql", "--format=csv", "--verbatim", sql).stdout.splitlines()
        )
        self.assertEqual(*(collections.Counter(tuple(map(as_value, row)) for row in rows)
                           for rows in (map(cells, lines), expected)), (template, parameters))

    def test_groups(self):
        chance = self.chance
        for _ in range(CALLS):
            table, key, where = (
                chance.choice(["grown", "docs"]),
                chance.choice("nxsd"),
                condition(chance),
            )
            filters = {"where": where} if chance.random() < 0.8 else {}
            rest = f"FROM {table} {f'WHERE {where}' * bool(filters)} GROUP BY 1"
            template, parameters, sql = chance.choice(
                [
                    ("group-by", {"key": key}, f"SELECT {key}, count(*) {rest}"),
                    ("group-by", {"key": key, "value": "id"}, f"SELECT {key}, sum(id) {rest}"),
                    (
                        "group-by",
                        {"key": key, "value": "x"},
                        f"SELECT {key}, sum(x) {rest} HAVING count(x) > 0",
                    ),
                    (
                        "query",
                        {"select": f"{key}, count(), sum(x), max(n), count(distinct s)"},
                        f"SELECT {key}, count(*), sum(x), max(n), count(DISTINCT s) {rest}",
                    ),
                ]
            )
            self.check(template, [table], parameters | filters, sql)

    def test_joins(self):
        chance = self.chance

        def row_ids(line):
            return [side and (json.loads(side)["id"] if side[0] == "{" else side.split(",")[0])
                    for side in line.split("\t")[1].split("|")]
        for _ in range(CALLS // 2):
            left, right = chance.sample(["grown", "small", "docs"], 2)
            a, b = chance.choice([*PAIRS, ("t", "d"), *zip("nxsd", "nxsd")])
            kind = chance.choice(["inner", "left"])
            parameters = {
                "left": f"{left}/",
                "right": f"{right}/",
                "left-on": a,
                "right-on": b,
                "kind": kind,
            }
            sql = f"SELECT l.id, r.id FROM {left} l {kind} JOIN {right} r ON l.{a} = r.{b}"
            if chance.random() < 0.5:
                self.check("join", [left, right], parameters | {"separator": "|"}, sql, row_ids)
            else:
                self.check("join-tables", [left, right],
                           parameters | {"left-select": "id", "right-select": "id"}, sql)

    def test_a_literal_of_another_type_is_refused(self):
        for where in (
            "d >= '2024/02/01'",
            "t = 'Feb 1 2024'",
            "'2024-13-01' < d",
            "n > 'ten'",
            "b = 'maybe'",
        ):
            done = self.run_kvctl(
                "job",
                "run",
                "query",
                "--input=prefix:grown/",
                "--select=count()",
                f"--where={where}",
                code=2,
            )
            self.assertRegex(done.stderr, "not a valid|invalid input")

    def load(self, table, kind, cells):
        rows = "".join(f"{n},{cell}\n" for n, cell in enumerate(cells, 1))
        (file := self.cluster.home / "k.csv").write_text("id,k\n" + rows)
        self.cluster.ctl("import", file, "--prefix", f"{table}/", f"--type=k={kind}")

    def test_each_type_is_compared_as_in_sql(self):
        for table, kind, cells, where in [
            ("spans", "interval", ["9:05", "100:00", "5 days", "0:45"], "k > '10:00'"),
            ("floats", "float8", ["NaN", "1e3", "2", "-Infinity"], "k > 5"),
            ("zoned", "timestamptz", ["2024-03-10 08:00:00 EST", "2024-03-10 12:00:00 UTC"],
             "k > '2024-03-10 12:30'"),
            ("local", "timestamp", ["2024-03-10T08:00:00+01:00", "2024-03-10T07:30:00"],
             "k >= '2024-03-10 07:45'"),
            ("days", "date", ["2024-01-01 10:00", "2024-01-01", "2024-01-02"], "k = '2024-01-01'"),
            ("codes", "bigint", ["007", "7", "+7", "8"], "k = 7"),
            ("rates", "numeric", ["0.1", "0.10", "2"], "k > 0"),
        ]:
            self.load(table, kind, cells)
            self.check("query", [table], {"select": "sum(id), distinct(k)", "where": where},
                       f"SELECT sum(id), count(DISTINCT k) FROM {table} WHERE {where}")
        self.check("query", ["zoned"], {"select": "id", "where": "k >= '2024-3'"},
                   "SELECT id FROM zoned")
        self.load("seven", "bigint", ["7"])
        self.check("join-tables", ["codes", "seven"],
                   {"left": "codes/", "right": "seven/", "left-on": "k", "right-on": "k",
                    "left-select": "id", "right-select": "id"},
                   "SELECT l.id, r.id FROM codes l JOIN seven r USING (k)")

    def test_equal_keys_in_different_forms_cause_a_warning(self):
        for number, (kind, cells, warns) in enumerate([
            ("numeric", "1.50,2.25", False), ("numeric", "1.5,2.25", False),
            ("numeric", "1.5,1.50", True), ("bigint", "0,7,123", False),
            ("bigint", "007,123", False), ("bigint", "007,7", True),
            ("boolean", "true,false", False), ("boolean", "Yes,No", False),
            ("boolean", "true,TRUE", True), ("boolean", "true,t", True),
            ("timestamp", "2024-01-05 10:00:00,2024-01-05 11:00:00.5", False),
            ("timestamp", "2024-01-05 10:00:00,2024-01-05T10:00:00", True),
        ]):
            self.load(f"keys{number}", kind, cells.split(","))
            done = self.run_kvctl("job", "run", "group-by", f"--input=prefix:keys{number}/",
                                  "-pkey=k")
            self.assertEqual("different forms" in done.stderr, warns, (cells, done.stderr))
            self.assertNotIn("scale", done.stderr)
