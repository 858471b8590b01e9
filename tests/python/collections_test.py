"""Collections beside concurrent writers, interruptions, undo, restore and SQL."""
import asyncio
import concurrent.futures
import contextlib
import itertools
import json
import math
import random
import threading

import pytest

import kvd
from kvd._core.collections import index_change
from stores import Cluster


def fill(db, values, name="c"):
    records = db.collection(name)
    db.batch(kvd.Operation.put(f"{name}/r/{id:04}", json.dumps({"n": n}))
             for id, n in enumerate(values))
    return records


def numbers(records, *values, **options):
    return [row.value["n"] for row in records.find("n", *values, limit=1000, **options).rows]


@contextlib.contextmanager
def running(*writers):
    def repeat(write):
        for n in itertools.takewhile(lambda _: not stop.wait(0.002), itertools.count()):
            write(n)

    stop = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        results = pool.map(repeat, writers)
        try:
            yield
        finally:
            stop.set()
        list(results)


def test_numbers_sort_by_their_exact_values(db):
    values = [kind(sign * (2**bits + offset)) for bits in (0, 8, 52, 53, 54, 62)
              for offset in (-1, 0, 0.5, 1, 3) for sign in (1, -1) for kind in (int, float)]
    values += [2**64 - 1, 2.0**64, -2**63, 5e-324, -1.7e308, -0.0]
    random.Random(1).shuffle(values)
    records = fill(db, values)
    records.create_index("n")
    assert numbers(records) == sorted(values)
    for value in values[:20]:
        assert numbers(records, value) == [n for n in values if n == value]


@pytest.fixture(scope="module")
def split():
    """A store on which the records of "c" are in another group than its indexes."""
    with Cluster(1, "--cores", 8) as cluster:
        cluster.spread("c/j")
        yield cluster


def test_a_query_sees_the_latest_write_of_each_group(split):
    with kvd.connect(split.address(), timeout=60) as db:
        records = fill(db, [0])
        for n in range(10):
            records.put("0000", {"n": -1})
            fill(db, [n])
            assert records.scan(limit=1).rows == [("0000", {"n": n})]


def test_build_verify_and_drop_beside_writers_in_two_groups(split):
    with kvd.connect(split.address(), timeout=60) as db:
        records = fill(db, range(200))
        with running(lambda n: records.put(f"{n * 37 % 200:04}", {"n": -n - 1}),
                     lambda n: (records.put(f"new{n:06}", {"n": n + 0.5}),
                                records.delete(f"new{n - 9:06}"))):
            records.create_index("n")
            assert records.verify() and records.drop_index("n")
            records.create_index("n", unique=True)
            assert records.verify(repair=True) and len(numbers(records)) >= 200
            db.delete_range("c/i/")
            assert records.verify(repair=True).invalid == 0
        assert numbers(records) == sorted(row.value["n"] for row in records.scan(limit=999).rows)


def test_a_writer_that_began_before_the_index_maintains_it(db):
    def write(txn):
        records.put("late", {"n": 7}, txn=txn)
        records.create_index("n")

    records = fill(db, [1])
    db.transact(write)
    assert numbers(records) == [1, 7]


@pytest.fixture
def before_step(monkeypatch):
    """Calls a function before the nth transaction of the following builds and drops."""
    transact = index_change.transact

    def install(n, function):
        def counted(*arguments):
            if next(steps) == n:
                function()
            return transact(*arguments)
        steps = itertools.count(1)
        monkeypatch.setattr(index_change, "transact", counted)
    return install


def test_an_interrupted_build_and_drop_continue(db, before_step):
    records = fill(db, range(600))
    for change, state in ((records.create_index, "building"), (records.drop_index, "dropping")):
        before_step(3, lambda: 1 / 0)
        with pytest.raises(ZeroDivisionError):
            change("n")
        assert records.indexes()["n"].state == state and 0 < db.count("c/i/") < 600
        records.delete("0599" if state == "building" else "0598")
        assert records.verify()
        records.create_index("n")
        assert numbers(records) == list(range(db.count("c/r/")))


@pytest.mark.parametrize("error, interference", [
    (kvd.UniqueViolation, lambda records: records.put("0000", {"n": 99})),
    (kvd.Aborted, lambda records: records.drop_index("n"))])
def test_a_build_that_fails_midway_leaves_nothing(db, before_step, error, interference):
    records = fill(db, range(100))
    before_step(3, lambda: interference(records))
    with pytest.raises(error):
        records.create_index("n", unique=True)
    assert records.indexes() == {} and db.count(start="c/b", end="c/r") == 0


def test_deleting_a_duplicate_during_a_build_keeps_the_other_entry(db, before_step):
    records = fill(db, [*range(60), 0])
    before_step(3, lambda: records.delete("0060"))
    records.create_index("n", unique=True)
    assert numbers(records) == list(range(60))


def test_concurrent_tasks_of_one_transaction(db, kvd_store):
    async def main():
        async with kvd.aio.connect(kvd_store.address, timeout=60) as client:
            put = client.collection("c").put
            return await client.transact(lambda txn: asyncio.gather(
                *(put(id, {"n": n}, txn=txn) for id, n in zip("aabc", (1, 2, 3, 3))),
                return_exceptions=True))

    records = db.collection("c")
    records.create_index("n", unique=True)
    assert [error.index for error in asyncio.run(main()) if error] == ["n"]
    assert records.verify() and len(numbers(records)) == 2


def test_undo_restore_and_sql(db, kvctl, tmp_path):
    records = fill(db, [3, 1, 2], "shop/c")
    records.create_index("n", unique=True)
    before = db.put("shop/mark", "")
    kvctl("backup", "create", tmp_path)
    records.drop_index("n")
    records.put("twin", {"n": 1})
    records.create_index("other", "n")
    kvctl("undo", "shop/", "--to", before)
    kvctl("restore", tmp_path, "--prefix", "shop/", "--into", "copy/")
    for restored in (records, db.collection("copy/c")):
        assert restored.verify() and numbers(restored) == [1, 2, 3]
        with pytest.raises(kvd.UniqueViolation, match="record '0001' has n = 1"):
            restored.put("twin", {"n": 1})
    assert db.sql("SELECT id, value FROM copy.c ORDER BY id").all() == records.scan().rows


@pytest.mark.parametrize("slip, message", [
    (lambda c: c.put(7, {}), "ID must be a str"),
    (lambda c: c.put("x" * 513, {}), "is 513, it must be 1 to 512"),
    (lambda c: c.put("a", {"n": "x" * 3070}), "index 'n' has 3078 bytes, the limit is 3072"),
    (lambda c: c.put("a", {"text": "x" * 2**18}), "the limit is 262144"),
    (lambda c: c.put("a", {"x": math.nan}), "not valid JSON"),
    (lambda c: c.put("a", {"x": 10**400}), "not valid JSON"),
    (lambda c: c.put("a", {"x": "\ud800"}), "not valid JSON"),
    (lambda c: c.put("a", {"x": json.loads("[" * 100 + "]" * 100)}), "more than 100 levels"),
    (lambda c: c.find("n", math.nan), "finite"),
    (lambda c: c.find("n", start=2, end=1), "start 2 is above end 1"),
    (lambda c: c.find("n", limit=1001), "limit is 1001"),
    (lambda c: c.create_index("two words"), "index name"),
    (lambda c: c.create_index("x", "a..b"), "not a path")])
def test_a_slip_is_named(db, slip, message):
    db.collection("c").create_index("n")
    with pytest.raises((TypeError, kvd.InvalidArgument), match=message):
        slip(db.collection("c"))
    assert db.count("c/") == 1


def test_a_collection_does_not_hide_a_table(tmp_path):
    (tmp_path / "rows.csv").write_text("id,n\n1,2\n")
    with Cluster(1) as cluster, kvd.connect(cluster.address(), timeout=60) as db:
        cluster.ctl("import", tmp_path / "rows.csv", "--prefix", "t/")
        db.collection("t").create_index("n")
        with pytest.raises(kvd.InvalidArgument, match="both a table and a collection"):
            db.sql("SELECT count(*) FROM t").all()


def test_kvctl_lists_nested_collections(db, kvctl):
    names = ["a", "a-b", "a/j", "a/j/k", "a/s", "z"]
    for name in names:
        db.collection(name).create_index("n", ["n"])
        db.collection(name).put("x/.collection", {"n": 1})
    db.batch(kvd.Operation.put(f"a/k{n}", "") for n in range(5000))
    assert kvctl("collection", "list").split() == names
    assert json.loads(kvctl("-o", "json", "collection", "list", "a/j")) == {
        "collections": ["a/j", "a/j/k"]}
