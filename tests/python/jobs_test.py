"""Jobs in Python, on a store and in the local runner."""
import collections
import json
import random
import textwrap

import pytest

import kvd
import kvd.local
from kvd.testing import Store
from stores import SOURCE, until

EXAMPLES = SOURCE / "mapreduce/examples/python"


@pytest.fixture
def script(tmp_path):
    def write(text):
        (tmp_path / "job.py").write_text(textwrap.dedent(text))
        return tmp_path / "job.py"
    return write


@pytest.fixture
def both(db):
    """Runs a file on the store and locally, and returns their common result."""
    def run(file, records, params=None, **options):
        db.batch(kvd.Operation.put(*record) for record in records.items())
        job = db.jobs.run(file, input="in/", params=params, **options)
        local = kvd.local.run(file, records, params=params)
        assert sorted(job) == sorted(local)
        assert local.counters.items() <= job.status().counters.items()
        return dict(job)
    return run


@pytest.fixture
def tables(db, kvctl, tmp_path):
    files = {"a.csv": 'shop,qty\n"Lima, ""N""\nPeru",1\n007,2\n', "b.csv": "qty;shop\n4;007\n",
             "c.jsonl": '{"shop": "007", "qty": 9007199254740993}\n'}
    for name, text in files.items():
        (tmp_path / name).write_text(text)
        kvctl("import", tmp_path / name, "--prefix", f"in/{name}/")
    return {b'Lima, "N"\nPeru': b"1", b"007": b"9007199254740999"}


def test_word_count_over_several_tasks(db, both):
    chance = random.Random(1)
    words = ["the"] * 30_000 + [f"w{n}" for n in range(30_000)]
    text = {f"in/{n}": " ".join(chance.choices(words, k=200)) for n in range(2500)}
    counts = collections.Counter(" ".join(text.values()).encode().split())
    expected = {word: b"%d" % count for word, count in counts.items()}
    small = {"split_bytes": 1 << 20, "reducers": 3, "limits": {"memory_bytes": 8 << 20}}
    assert both(EXAMPLES / "word_count.py", text, **small) == expected
    code = kvd.Code("python", (EXAMPLES / "word_count.py").read_text())
    assert dict(db.jobs.run(map=code, aggregator="sum", input="in/", **small)) == expected


def test_inverted_index(both):
    assert both(EXAMPLES / "inverted_index.py", {"in/1": "Zoë is", "in/2": "zoë!"},
                {"min-length": 3}, output="out/") == {"zoë".encode(): b'["in/1","in/2"]'}


def test_page_rank(db, python):
    for page, links in {"a": "bc", "b": "c", "c": "a"}.items():
        db.put(f"ranks0/{page}", json.dumps({"rank": 1, "links": list(links)}))
    ranks = list(map(float, python(EXAMPLES / "page_rank.py").split()[1::2]))
    assert ranks == pytest.approx([1.163, 0.644, 1.192], abs=0.02)


@pytest.mark.parametrize("binary", [True, False])
def test_any_bytes_pass(both, script, binary):
    records = {b"in/\xff\n\t": bytes(range(256)) * 9000, b"in/\0": b""}
    assert both(script(f"""
        BINARY = {binary}
        def map(key, value):
            assert isinstance(value, bytes) == BINARY
            return [(key, value)]
        def reduce(key, values):
            yield key, next(values)"""), records) == records


def test_values_keep_their_types_through_combine(db, both, script):
    file = script("""
        from decimal import Decimal
        def map(key, value):
            reused = []
            for one in (2**70, Decimal("0.10"), None, True, "1", b"1", 1.5, (1, {2})):
                reused[:] = [one]
                yield ("a,b", 1), reused
                yield 1, one
        def combine(key, values):
            yield from ((key, value) for value in values)
        def reduce(key, values):
            yield key, repr(list(values))
        def partition(key, count):
            return len(key) % count""")
    rows = both(file, {"in/1": ""}, reducers=2)
    assert b"[Decimal('0.10')], [None], [True]" in rows[b'"a,b",1']
    assert {row["key"]: row["value"]
            for row in db.jobs.dry_run(file, input="in/")["output"]} == rows


def test_groups_that_span_batches_are_read_partly_or_entirely(both, script):
    file = script("""
        def map(key, value):
            for n in range(12_000):
                yield "abcd"[n % 4], "x" * 1000
        def reduce(key, values):
            yield key, len(next(values)) if key in "ac" else sum(1 for _ in values)""")
    assert both(file, {"in/1": ""}) == {b"a": b"1000", b"b": b"3000", b"c": b"1000", b"d": b"3000"}


@pytest.mark.parametrize("code", [
    kvd.Code("python", "def map(key, row): yield row['shop'], row['qty']"),
    kvd.Code("lua", "function map_row(key, row) emit(row.shop, row.qty) end")])
def test_columns_are_matched_by_name(db, tables, code):
    assert dict(db.jobs.run(input="in/", map=code, aggregator="sum")) == tables


def test_data_frames(db, tables, script):
    pytest.importorskip("pandas")
    query = db.jobs.run("query", input="in/", params={"select": "shop, sum(qty) as total"})
    assert query.to_pandas().sort_values("shop").to_dict("records") == [
        {"shop": shop.decode(), "total": int(total)} for shop, total in sorted(tables.items())]
    job = db.jobs.run(script("def map(key, row): yield 'k', row"), input="in/c.jsonl/")
    assert job.to_pandas().to_dict("records") == [
        {"key": "k", "shop": "007", "qty": 9007199254740993}]


def test_lua_encodes_json(db):
    document = (b'{"a":[1,null,2.5,{"b":true,"c":null},{},[],null],"id":9007199254740993,'
                b'"s":"\\"\xc3\xab\\n"}')
    db.put("in/1", document)
    assert dict(db.jobs.run(input="in/", map=kvd.Code("lua", """function map(key, value)
        local cycle = {}
        cycle[1] = cycle
        for _, bad in ipairs{cycle, 0/0, print, "\\xff", {[true] = 1}} do
          assert(select(2, pcall(json.encode, bad)):find("json.encode"))
        end
        emit(json.encode{[2] = 1}, json.encode(json.decode(value)))
      end"""))) == {b'{"2":1}': document}


def test_a_bad_record_fails_the_job_with_a_traceback_or_is_skipped(db, kvctl, script):
    file = script("""
        def parse(value):
            return int(value)
        def map(key, value):
            print("at", key)
            yield "rows", 1
            yield "sum", parse(value)
        def reduce(key, values):
            yield key, sum(values)
        combine = reduce""")
    db.batch(kvd.Operation.put(f"in/{value}", value) for value in ("1", "2x", "3"))
    words = "job", "run", "--python", file, "--input", "prefix:in/"
    error = kvctl(*words, code=1)
    for part in ("in/2x", "ValueError", "line 3, in parse: return int(value)", "line 7, in map"):
        assert part in error
    assert kvctl(*words, "--bad-records", 1) == "rows\t2\nsum\t4\n"
    assert any(line.endswith("at in/3") for line in db.jobs.get(db.jobs.list()[0].id).logs())


@pytest.mark.parametrize("source, message", [
    ("def map(k, v)", "SyntaxError.*line 1"),
    ("def mapper(k, v): pass", "no function map"),
    ("def map(k, v): return 'ab', 'cd'", "yield key, value"),
    ("def map(k, v): yield 'DE'", "yield key, value"),
    ("def map(k, v): yield k, [float('nan')]", "JSON"),
    ("def map(k, v): yield None, 1", "in/1.*a key must be"),
    ("def map(k, v): pass\nif 1:\n def reduce(k, v): pass", "does not use it"),
    ("def map(k, v): yield k, 1\ndef reduce(k, v): yield sum(v), sum(v)", "only once"),
    ("def map(k, v): yield k, bytes(1 << 30)", "of memory"),
    ("import os\ndef map(k, v): os._exit(3)", "in/1.*exit code 3"),
    ("def map(k, v): yield k, open(v).read()", "PermissionError"),
    ("def map(k, v): open('file', 'w')", "PermissionError"),
    ("import socket\ndef map(k, v): socket.socket()", "PermissionError")])
def test_errors_name_their_cause(db, script, source, message):
    db.put("in/1", str(EXAMPLES / "word_count.py"))
    with pytest.raises(kvd.Error, match=message):
        db.jobs.run(script(source), input="in/", limits={"attempts": 1})


def test_a_store_without_an_interpreter_names_the_flag():
    with Store("--pipe-program", "cat=/bin/cat") as store, store.connect() as db:
        with pytest.raises(kvd.InvalidArgument, match="--pipe-program python3="):
            db.jobs.run(EXAMPLES / "word_count.py", input="in/")


def test_a_continuous_job(db):
    db.put("in/1", "a")
    job = db.jobs.run(EXAMPLES / "word_count.py", input="in/", output="out/", continuous=True)
    db.put("in/2", "a")
    until(lambda: list(job) == [(b"a", b"2")])
    job.cancel()


def test_pipes_combine_and_reduce(db):
    add = kvd.Code("pipe", """python3 -c 'if 1:
        import sys
        sums = {}
        for key, n in map(str.split, sys.stdin): sums[key] = sums.get(key, 0) + int(n)
        for key in reversed(sums): print(key, sums[key], sep=chr(9))'""")
    db.put("in/1", " ".join(f"w{n % 60_000}" for n in range(120_000)) + "\n")
    job = db.jobs.run(input="in/", map=kvd.Code("builtin", "words"), combine=add, reduce=add)
    assert sorted(job) == sorted((b"w%d" % n, b"2") for n in range(60_000))
    with pytest.raises(kvd.JobFailed, match="line break"):
        db.jobs.run(input="in/", map=kvd.Code("builtin", "identity"), reduce=add)


def test_a_file_from_windows_in_kvctl_and_the_local_runner(db, kvctl, python, tmp_path):
    file, table = tmp_path / "job.py", tmp_path / "in.csv"
    file.write_text("\ufeffdef reduce(k, v): yield k, sum(v)\r\n"
                    "def map(k, row):\r\n yield row['a'], int(row['b'])\r\n")
    table.write_text("\ufeffa;b\r\nx;1\r\nx;2\r\n")
    kvctl("import", table, "--prefix", "in/")
    assert kvctl("job", "run", "--python", file, "--input", "prefix:in/") == "x\t3\n"
    assert python("-m", "kvd.local", file, table) == "x\t3\n"


@pytest.mark.parametrize("table", ["id, shop\n1, x\n2, y\n", "sep=;\r\nid ;;id\r\n1;2;3\r\n",
                                   'id,shop\n1,"a\nb"\n\n2,c\n'])
def test_the_local_runner_reads_a_table_as_an_import(db, kvctl, python, script, tmp_path, table):
    file = script('''
        """An example, which isn't code:
        def reduce(key, values): ..."""
        def map(key, row):
            yield key.removeprefix("in/"), row
    ''')
    (tmp_path / "t.csv").write_text(table)
    kvctl("import", tmp_path / "t.csv", "--prefix", "in/")
    kvctl("job", "run", "--python", file, "--input", "prefix:in/", "--output", "prefix:out/")
    stored = b"".join(b"%b\t%b\n" % (key[4:], value) for key, value in db.scan("out/"))
    assert python("-m", "kvd.local", file, tmp_path / "t.csv") == stored.decode()


def test_numpy_values_are_encoded_as_python_values(script):
    file = script("""
        import numpy
        def map(key, value):
            yield numpy.int64(7), {"sum": numpy.arange(3).sum(), "all": numpy.arange(2)}
    """)
    assert kvd.local.run(file, {"k": ""}).rows == [(b"7", b'{"sum":3,"all":[0,1]}')]


def test_a_job_keeps_its_output_after_a_later_job_has_replaced_it(db):
    jobs = []
    for word in ("first", "second"):
        db.put("in/1", word)
        jobs.append(db.jobs.run("word-count", input="in/", output="out/"))
    assert [dict(job) for job in jobs] == [{b"first": b"1"}, {b"second": b"1"}]
