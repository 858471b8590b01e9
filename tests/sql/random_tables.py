"""Random values and tables.

A kind is a type with a set of values. Arithmetic on `bigint` and `double` rarely overflows; `huge`
and `wild` are the same types with their extreme values. `integer` is PostgreSQL's 32-bit type.
"""
import json

from engines import Table

TYPES = {"integer": "bigint", "huge": "bigint", "double": "double precision",
         "wild": "double precision"}
COLUMNS = {"id": "bigint", "a": "bigint", "b": "bigint", "h": "huge", "n": "numeric",
           "m": "numeric", "f": "double", "w": "wild", "s": "text", "u": "text", "p": "boolean",
           "d": "date", "ts": "timestamp", "tz": "timestamptz", "i": "interval", "j": "jsonb"}
ZONES = ["UTC", "Europe/Oslo", "America/New_York", "Asia/Kathmandu", "Australia/Lord_Howe",
         "America/Sao_Paulo"]
TEXTS = ["", " ", "a", "A", "ab", "abc", "Abc", "b", "a b", " a ", "a,b,c", "a%", "a_c", "it's",
         'say "hi"', "x\\y", "two\nlines", "tab\t", "é", "Éa", "zoë", "straße", "Ωμέγα", "привет",
         "日本語", "😀", "a😀b", "10", "9", "-3", "1.50", "null", "NULL", "true", "2021-03-28",
         "hello world", "aaa", "abab", "the quick brown fox jumps over the lazy dog"]
# Changes of daylight saving time in ZONES, ends of months and years, and leap days.
DATES = ["2021-03-28", "2021-03-27", "2021-10-31", "2021-03-14", "2021-11-07", "2021-04-04",
         "2021-10-03", "2018-11-04", "2018-02-17", "2020-02-29", "2021-01-31", "2020-12-31",
         "2021-01-03", "2024-12-30", "2000-01-01", "1999-12-31", "1970-01-01", "1969-12-31",
         "1900-03-01", "2100-02-28"]
TIMES = ["00:00:00", "00:30:00", "01:00:00", "01:30:00", "01:59:59.999999", "02:00:00", "02:15:00",
         "02:30:00", "03:00:00", "06:30:00", "12:00:00", "15:45:10.5", "23:59:59", "23:30:00.123"]
INTERVALS = ["0", "1 day", "24 hours", "-1 day", "1 mon", "30 days", "1 year", "-13 mons",
             "90 minutes", "1.5 seconds", "1 year 2 mons 3 days 04:05:06.789", "1 mon -1 day",
             "-00:00:00.000001", "2 weeks", "1 day -01:00:00", "100 hours", "1.5 days"]
HUGE = [0, 1, -1, 2, 10, 2**31 - 1, 2**31, -2**31, 2**32, 2**53, 2**53 + 1, 10**18, -10**18,
        2**62, 2**63 - 1, 2**63 - 2, -2**63, -2**63 + 1, 3037000500]
NUMERICS = ["0", "0.00", "1", "1.0", "1.00", "-1", "2", "0.5", "-0.5", "1.5", "2.50", "-2.5", "0.1",
            "3", "10", "100.000", "9999.9999", "10000", "0.0001", "0.000000000000000000001",
            "9223372036854775807", "9223372036854775808", "-9223372036854775808",
            "92233720368547758.07", "999999999999999999", "0.999999999999999999",
            "123456789012345678901234567890.123456789", "-99999999999999999999999999999999999999"]
WILD = ["0", "-0", "1", "-1", "0.1", "0.5", "2.5", "NaN", "Infinity", "-Infinity", "1e308",
        "-1e308", "1e-300", "1e15", "123456789012345.6", "1e-5", "9007199254740992", "9.3e18"]


def type_of(kind):
    return TYPES.get(kind, kind)


def draw_json(chance, depth=2):
    shape = chance.random() if depth else 1
    if shape < 0.45:
        names = chance.choices(["a", "b", "k", "list", "é", "aa"], k=chance.randint(0, 4))
        return "{" + ",".join(f'"{name}":{draw_json(chance, depth - 1)}' for name in names) + "}"
    if shape < 0.7:
        elements = (draw_json(chance, depth - 1) for _ in range(chance.randint(0, 3)))
        return f"[{', '.join(elements)}]"
    return chance.choice(["null", "true", "false", "1", "2", "1.0", "-2.50", "1e3", '"a"',
                          "12345678901234567890123", json.dumps(chance.choice(TEXTS))])


def draw_numeric(chance):
    if chance.random() < 0.6:
        return chance.choice(NUMERICS)
    digits = chance.choice([1, 2, 2, 4, 9, 17])
    fraction = "".join(chance.choices("0123456789", k=chance.choice([1, 2, 2, 3, 6])))
    return f"{chance.randint(-10**digits, 10**digits)}.{fraction}"


def draw_timestamp(chance):
    return f"{chance.choice(DATES)} {chance.choice(TIMES)}"


VALUES = {
    "boolean": lambda c: c.choice(["true", "false"]),
    "integer": lambda c: c.randint(-2, 6),
    "bigint": lambda c: c.randint(-2, 5) if c.random() < 0.85 else c.randint(-300, 300),
    "huge": lambda c: c.choice(HUGE) if c.random() < 0.8 else c.randint(-2**63, 2**63 - 1),
    "numeric": draw_numeric,
    "double": lambda c: c.choice([c.randint(-4, 8) / 2, round(c.uniform(-100, 100), 3)]),
    "wild": lambda c: c.choice(WILD),
    "text": lambda c: c.choice(TEXTS[:8] if c.random() < 0.3 else TEXTS),
    "date": lambda c: c.choice(DATES),
    "timestamp": draw_timestamp,
    "timestamptz": lambda c: draw_timestamp(c) + c.choice(["+00", "+00", "+02", "-05", "+05:45"]),
    "interval": lambda c: c.choice(INTERVALS),
    "jsonb": draw_json,
}


def draw_value(chance, kind):
    return str(VALUES[kind](chance))


def draw_table(chance, name, size, format="csv"):
    """`id` is unique and never NULL; other columns may be entirely NULL, or have few values."""
    columns = [[str(n) for n in chance.sample(range(size), size)]]
    for kind in list(COLUMNS.values())[1:]:
        nulls = chance.choices([0, 0.1, 0.3, 1], [8, 12, 6, 1])[0]
        pool = [draw_value(chance, kind) for _ in range(chance.choice([4, size, size]))]
        if format == "json" and kind == "jsonb":  # a field that is JSON's null is SQL's NULL
            pool = [None if value == "null" else value for value in pool]
        columns.append([None if chance.random() < nulls else chance.choice(pool)
                        for _ in range(size)])
    types = {column: type_of(kind) for column, kind in COLUMNS.items()}
    return Table(name, types, list(zip(*columns)), format)


def draw_tables(chance):
    """`large` has more rows than a batch, and more bytes than the smallest memory limit."""
    return [draw_table(chance, "t1", chance.randint(10, 30)),
            draw_table(chance, "t2", chance.randint(5, 15)),
            draw_table(chance, "t3", chance.randint(1, 6)),
            draw_table(chance, "docs", chance.randint(5, 15), "json"),
            draw_table(chance, "empty", 0),
            draw_table(chance, "large", chance.randint(1000, 2500))]
