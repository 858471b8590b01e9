"""Collections beside concurrent writers, in transactions, and with undo, restore and SQL."""
import asyncio
import concurrent.futures
import contextlib
import datetime
import itertools
import json
import math
import random
import threading

import pytest

import kvd
from stores import Cluster, until

# Some tests write the keys of a collection directly.
pytestmark = pytest.mark.filterwarnings("ignore::kvd.RepairWarning")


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


def test_a_build_that_fails_names_the_records_and_leaves_nothing(db):
    records = fill(db, [*range(100), 0])
    with pytest.raises(kvd.UniqueViolation) as caught:
        records.create_index("n", unique=True)
    assert caught.value.index == "n" and caught.value.id in ("0000", "0100")
    assert records.indexes() == {} and db.count(start="c/b", end="c/r") == 0


@pytest.fixture(params=["alone", "in a transaction"])
def call(db, request):
    def in_transaction(method, *arguments, **options):
        return db.transact(lambda txn: method(*arguments, **options, txn=txn))

    def alone(method, *arguments, **options):
        return method(*arguments, **options)
    return alone if request.param == "alone" else in_transaction


def test_a_patch_changes_fields_and_their_entries(db, call):
    records = db.collection("c")
    records.create_index("n", unique=True)
    call(records.put, "a", {"n": 1, "old": 0, "of": {"x": 1}})
    patched = {"n": 2, "of": {"x": 1, "y": 2**64 - 1}}
    assert call(records.patch, "a", {"n": 2, "old": None, "of": {"y": 2**64 - 1}}) == patched
    assert records.find("n", 2.0).rows == [("a", patched)] and not records.find("n", 1).rows
    assert call(records.patch, "missing", {"n": 3}) is None and records.verify().records == 1


def test_a_record_keeps_its_ttl_through_a_patch_and_expires_with_its_entries(db, call):
    records = db.collection("c")
    records.create_index("n", unique=True)
    call(records.put, "a", {"n": 1}, ttl=3600)
    call(records.patch, "a", {"n": 2})
    db.transact(lambda txn: (records.put("b", {}, ttl=3600, txn=txn),
                             records.patch("b", {"n": 3}, txn=txn)))
    for id in "ab":
        assert 0 < db.ttl(f"c/r/{id}") <= 3600
        call(records.patch, id, {}, ttl=0.001)
    until(lambda: not db.count("c/i/"))
    assert records.get("a") is None and not records.describe().needs_repair


def test_a_transaction_reads_its_own_records_and_continues_after_a_violation(db):
    def write(txn):
        records.put("b", {"n": 2}, txn=txn)
        assert records.patch("b", {"n": 3}, txn=txn) == {"n": 3}
        with pytest.raises(kvd.UniqueViolation) as caught:
            records.put("c", {"n": 3}, txn=txn)
        assert (caught.value.index, caught.value.id) == ("n", "b") and records.delete("a", txn=txn)
        assert records.find("n", txn=txn).rows == records.scan(txn=txn).rows == [("b", {"n": 3})]

    records = db.collection("c")
    records.create_index("n", unique=True)
    records.put("a", {"n": 1})
    db.transact(write)
    assert records.verify() and numbers(records) == [3]


def test_a_page_is_full_although_it_exceeds_one_response(db):
    records = db.collection("c")
    records.create_index("n")
    for n in range(25):
        records.put(f"{n:02}", {"n": n, "text": "x" * 250_000})
    for page in (records.find("n", limit=24), db.transact(
            lambda txn: records.find("n", limit=24, txn=txn))):
        assert [row.value["n"] for row in page.rows] == list(range(24))
        assert numbers(records, page_token=page.next_token) == [24]


def test_an_emptied_collection_keeps_its_unique_index(db):
    records = fill(db, range(1200))
    records.create_index("n", unique=True)
    assert records.clear() == 1200 and numbers(records) == []
    assert records.describe() == kvd.CollectionInfo({"n": kvd.Index(("n",), True, "ready")}, False)
    db.delete_range("c/")
    records.put("a", {"n": 1})
    with pytest.raises(kvd.UniqueViolation):
        records.put("b", {"n": 1})


def test_a_query_fails_if_its_index_now_has_other_fields(db):
    records, later = db.collection("c"), db.collection("c")
    records.create_index("owner", "user")
    later.drop_index("owner")
    later.create_index("owner", ["team", "user"])
    with pytest.raises(kvd.FailedPrecondition, match="owner"):
        records.find("owner", 7)
    with pytest.raises(kvd.NotFound):
        records.find("")
    assert later.find("owner", 7).rows == []


def test_a_write_that_bypasses_the_indexes_causes_a_warning(db):
    records = fill(db, [1])
    records.create_index("n")
    db.delete_range("c/i/")
    with pytest.warns(kvd.RepairWarning, match="repair"):
        assert records.find("n").needs_repair and records.describe().needs_repair
    assert records.verify(repair=True).missing == 1
    assert records.find("n") == kvd.Page([("0000", {"n": 1})], None, needs_repair=False)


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
        with pytest.raises(kvd.UniqueViolation, match="record .0001. has the same n"):
            restored.put("twin", {"n": 1})
    assert db.sql("SELECT id, value FROM copy.c ORDER BY id").all() == records.scan().rows


@pytest.mark.parametrize("slip, message", [
    (lambda c: c.put(7, {}), "ID must be a str"),
    (lambda c: c.put("x" * 513, {}), "is 513, it must be 1 to 512"),
    (lambda c: c.put("a", {"n": "x" * 3070}), "index .n. has 3078 bytes, the limit is 3072"),
    (lambda c: c.put("a", {"text": "x" * 2**18}), "the limit is 262144"),
    (lambda c: c.put("a", {"x": math.nan}), "not valid JSON"),
    (lambda c: c.put("a", {"x": 10**400}), "number overflow"),
    (lambda c: c.put("a", {"x": "\ud800"}), "not valid JSON"),
    (lambda c: c.put("a", {"x": json.loads("[" * 100 + "]" * 100)}), "more than 100 levels"),
    (lambda c: c.put("a", {"x": datetime.date.min}), "not JSON serializable"),
    (lambda c: c.patch("a", {"x": math.inf}), "not valid JSON"),
    (lambda c: c.put("\ud800", {}), "not valid UTF-8"),
    (lambda c: c.find("n", math.nan), "finite"),
    (lambda c: c.find("n", 10**400), "finite"),
    (lambda c: c.find("n", end="\udcff"), "not valid UTF-8"),
    (lambda c: c.find("n", start=datetime.datetime.min), "only strings"),
    (lambda c: c.find("n", start=2, end=1), "end is below its start"),
    (lambda c: c.find("n", limit=1001), "limit is 1001"),
    (lambda c: c.create_index("two words"), "index name"),
    (lambda c: c.create_index("x", "a..b"), "separated by dots")])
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
