"""SQL returns the same rows from an indexed collection as from one without indexes."""
import json
import random

import pytest

import kvd
from stores import Cluster

pytestmark = pytest.mark.filterwarnings("ignore::kvd.ResultWarning")

RECORDS = 400
BIG = [2**53 - 1, 2**53, 2**53 + 1, -2**53 - 1, 2**63 - 1, -2**63]
INTEGERS = [*map(str, [*range(-3, 40), *BIG]), '"31"', '" 7"', "null"]
NUMBERS = [*INTEGERS, "31.0", "3.1e1", "30.5", "31.49", "-0.0", "-2.5", "0.1", "1e-30",
           "31.000000000000000000001", "9007199254740992.5", "9007199254740993.0", '"3.10e1"']
TEXTS = ["", "a", "a b", "ab", "b", "B", "é", "\U0001f600", "\uffff", '"', "31", "31.0", "true",
         "null"]
# The JSON texts of each field. Every value can be converted as OPERANDS does it.
FIELDS = {
    "i": INTEGERS,
    "n": NUMBERS,
    "j": [text for text in NUMBERS if text[0] not in '"n'],
    "t": [*map(json.dumps, TEXTS), '"\\u0061"', "31", "31.0", "3.1e1", "1e300", "true", "false",
          "null"],
    "b": ["true", "false", '"yes"', '"off"', "1", "0", "null"],
    "o": ['{"c": "a"}', '{"c": "b", "c": 31}', '{"c": null}', "{}", '"a"', "null"],
    "o.c": ['"a"', '"b"'],
}
INDEXES = [["i"], ["n"], ["j"], ["t", "i"], ["b", "j", "t"], ["o.c", "n"]]
NUMBER_CONSTANTS = [text for text in NUMBERS if '"' not in text] + ["18446744073709551616", "1e300"]
TEXT_CONSTANTS = [f"'{text}'" for text in TEXTS]
JSON_CONSTANTS = [f"'{text}'" for text in [*FIELDS["t"], "[31]"]]
OPERANDS = [
    *[(operand, NUMBER_CONSTANTS) for operand in (
        "(value->>'i')::bigint", "(value->>'n')::numeric", "(value->>'n')::float8",
        "(value->'j')::bigint", "(value->'j')::numeric", "(value->'j')::bigint::float8",
        "(value->>'n')::numeric::bigint")],
    *[(operand, TEXT_CONSTANTS) for operand in (
        "value->>'t'", "value->>'n'", "value->'o'->>'c'", "value#>>'{o,c}'", "value->>'o.c'")],
    ("value->'t'", JSON_CONSTANTS), ("(value->>'b')::boolean", ["true", "false"])]
TYPES = ["i=bigint", "n=numeric", "j=double precision", "t=text", "b=boolean"]
COLUMNS = [("i", NUMBER_CONSTANTS), ("n", NUMBER_CONSTANTS), ("j", NUMBER_CONSTANTS),
           ("t", TEXT_CONSTANTS), ("b", ["true", "false"]), ('"o.c"', TEXT_CONSTANTS)]


@pytest.fixture(scope="module")
def cluster():
    """The entries and the first records of "indexed" are in another group than its other ones."""
    with Cluster(1, "--cores", 8) as started:
        started.spread("indexed/r/200")
        yield started


@pytest.fixture
def db(cluster):
    with kvd.connect(cluster.address(), timeout=60) as client:
        yield client


def write(db, rng, ids):
    """Writes the same random records to both collections, and returns the last timestamp."""
    for first in range(0, len(ids), 50):
        records = {n: ", ".join([f'"u": {n}', *(f'"{name}": {rng.choice(texts)}'
                                                for name, texts in FIELDS.items()
                                                if rng.random() < 0.9)])
                   for n in ids[first:first + 50]}
        for name in ("indexed", "plain"):
            db.batch(kvd.Operation.put(f"{name}/r/{n:03}", f"{{{members}}}")
                     for n, members in records.items())
    return max(db.put(key, "") for key in ("a", "z"))


def condition(rng, operands):
    operand, constants = rng.choice(operands)
    a, b, c = rng.choices(constants, k=3)
    forms = [f"{operand} = {a}", f"{a} = {operand}", f"{operand} IN ({a}, {b}, {c})"] * 2
    forms += [f"{operand} IS NULL", f"{operand} <> {a}", f"({operand} = {a} OR {operand} IS NULL)"]
    if constants is not JSON_CONSTANTS:
        order = rng.choice(["<", "<=", ">", ">="])
        forms += [f"{operand} {order} {a}", f"{a} {order} {operand}",
                  f"{operand} BETWEEN {a} AND {b}"] * 2
    return rng.choice(forms + ([operand, f"NOT {operand}"] * 4 if "true" in constants else []))


def run(db, statement, **options):
    """The rows, and the number of records that were read."""
    result = db.sql(statement, **options)
    return result.all(), result.job.status().counters.get("kvd.map_records", 0)


def compare(db, statement, **options):
    """Compares also the order. Returns the numbers of rows, and of records read by the index."""
    rows, read = run(db, statement.replace("TABLE", "indexed"), **options)
    assert rows == db.sql(statement.replace("TABLE", "plain"), **options).all(), statement
    return len(rows), read


def plan(db, statement, **options):
    return "\n".join(line for line, in db.sql("EXPLAIN " + statement, **options))


def test_random_conditions(db, cluster):
    rng = random.Random(1)
    for name in ("indexed", "plain"):
        db.collection(name).put("000", {})
    for fields in INDEXES:
        db.collection("indexed").create_index("-".join(fields), fields)
    db.collection("indexed").create_index("u", unique=True)
    past = write(db, rng, range(RECORDS))
    write(db, rng, range(0, RECORDS, 3))
    for name in ("indexed", "plain"):
        db.batch(kvd.Operation.delete(f"{name}/r/{n:03}") for n in range(0, RECORDS, 40))

    def draw(count, operands, timestamps):
        results = []
        for _ in range(count):
            where = " AND ".join(condition(rng, operands) for _ in range(rng.choice([1, 1, 2, 3])))
            results.append(compare(db, f"SELECT id FROM TABLE WHERE {where}",
                                   at=rng.choice(timestamps)))
        assert sum(rows > 0 and read < RECORDS / 4 for rows, read in results) > count / 5
    draw(100, OPERANDS, [None, past])

    select = "SELECT id FROM TABLE WHERE "
    for where, read_max in {
            "value->>'u' = '7'": 1, "(value->>'u')::int IN (7, 301, 7, 999)": 2,
            "(value->>'u')::int BETWEEN 195 AND 205 AND id > '201'": 4,
            "value->>'t' = 'b' AND (value->>'i')::bigint > 20": 15,
            "value->'b' = 'true' AND value->'j' = '31.00'": 8}.items():
        rows, read = compare(db, select + where)
        assert 0 < rows <= read <= read_max, where
    assert compare(db, select + "value->>'u' = '40'", at=past) == (1, 1)
    assert compare(db, select + "value->>'u' = '40'") == (0, 0)
    assert compare(db, "SELECT a.id, b.id FROM TABLE a, TABLE b WHERE a.value->>'u' = '1' AND "
                   "b.value->>'u' IN ('2', '333')") == (2, 3)

    for name in ("indexed", "plain"):
        cluster.ctl("table", "infer", name)
        cluster.ctl("table", "set-type", f"{name}/r/", *TYPES)
    assert compare(db, select + "u = 7") == compare(db, select + "value->>'u' = '7'") == (1, 1)
    draw(60, COLUMNS * 3 + OPERANDS, [None])


def numbered(db, name, count=20):
    records = db.collection(name)
    records.put("0000", {"n": 0})
    db.batch(kvd.Operation.put(f"{name}/r/{n:04}", json.dumps({"n": n})) for n in range(count))
    records.create_index("n")
    return records, f"SELECT id FROM {name} WHERE value->>'n' = '7'"


@pytest.mark.filterwarnings("ignore::kvd.RepairWarning")
def test_a_marked_collection_is_scanned(db):
    records, seven = numbered(db, "marked")
    assert 'Use index "n": 1 entry' in plan(db, seven)
    before = db.put("marked/r/0020", "{}")
    marked = db.put("marked/r/array", '{"n": [7]}')
    db.append("marked/r/late", '{"n": 7}')
    assert "the collection needs a repair" in plan(db, seven)
    assert run(db, seven) == ([("0007",), ("late",)], 23)
    records.delete("array")
    records.verify(repair=True)
    assert run(db, seven) == ([("0007",), ("late",)], 2)
    assert run(db, seven, at=before) == ([("0007",)], 1)
    assert run(db, seven, at=marked) == ([("0007",)], 22)


def test_an_index_of_an_earlier_version_is_used_after_a_repair(db):
    records, seven = numbered(db, "old")
    index = {"fields": ["n"], "unique": False, "state": "ready"}

    def write_unmarked(txn):
        txn.get("old/.collection")
        txn.put("old/.collection", json.dumps({"format": 1, "indexes": {"n": index}}))
        txn.put("old/r/unindexed", '{"n": 7}')
    db.transact(write_unmarked)
    db.delete("old/.needs-repair")
    assert not records.describe().needs_repair
    records.verify()
    assert "run kvctl collection repair" in plan(db, seven)
    assert run(db, seven) == ([("0007",), ("unindexed",)], 21)
    records.verify(repair=True)
    assert run(db, seven) == ([("0007",), ("unindexed",)], 2)


def test_queries_that_read_every_record(db):
    _, seven = numbered(db, "wide", 1_200)
    most = "SELECT count(*) FROM wide WHERE (value->>'n')::int >= 100"
    assert "more than 1000 entries match" in plan(db, most)
    assert run(db, most) == ([(1_100,)], 1_200)
    assert run(db, most + " AND (value->>'n')::int <= 999") == ([(900,)], 900)
    assert run(db, seven, limits={"bad_records": 1}) == ([("0007",)], 1_200)
    assert "index" not in plan(db, "CREATE MATERIALIZED VIEW sevens AS " + seven)
    many = ", ".join(f"'{n}'" for n in range(300))
    assert len(db.sql(f"SELECT id FROM wide WHERE value->>'n' IN ({many})").all()) == 300
    assert db.sql(f"SELECT id FROM wide WHERE value->>'n' = '{'x' * 5_000}'").all() == []


def test_a_value_of_another_type_still_fails_a_cast(db):
    records, _ = numbered(db, "mixed")
    records.put("word", {"n": "seven"})
    with pytest.raises(kvd.JobFailed, match="seven"):
        db.sql("SELECT id FROM mixed WHERE (value->>'n')::int = 7")


def test_records_that_exceed_one_response(db):
    records = db.collection("large")
    records.create_index("n")
    for n in range(80):
        records.put(str(n), {"n": n // 79, "text": "x" * 250_000})
    assert run(db, "SELECT count(*) FROM large WHERE value->>'n' = '0'") == ([(79,)], 79)
