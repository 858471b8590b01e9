"""SQL in both forms of the client."""
import asyncio
import math
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal

import pytest

import kvd
from kvd._core.batch.sql_values import row_parser
from stores import until

VALUES = [
    ("bigint", -2**63), ("numeric", Decimal("12345678901234567890.120")), ("boolean", False),
    ("boolean", True), ("double precision", 0.1), ("double precision", -math.inf), ("text", ""),
    ("text", 'a,"b"\r\nÅ'), ("text", None), ("date", date(33, 2, 1)),
    ("timestamp", datetime(2030, 1, 2, 3, 4, 5, 120000)),
    ("timestamptz", datetime(2030, 1, 2, tzinfo=timezone(timedelta(hours=2)))),
    ("interval", timedelta(days=3, microseconds=5)), ("interval", timedelta(seconds=-90.5)),
    ("interval", timedelta()), ("interval", "1 year 2 mons"), ("jsonb", {"a": [1, None, "é,"]})]


def test_values_survive_a_round_trip(db):
    casts = ", ".join(f"${n}::{name} AS c{n}" for n, (name, _) in enumerate(VALUES, 1))
    result = db.sql(f"SELECT {casts}", *(value for _, value in VALUES), time_zone="Asia/Kolkata")
    (row,) = result
    assert list(zip(result.types, row)) == VALUES
    assert [type(cell) for cell in row] == [type(value) for _, value in VALUES]
    assert row[11].utcoffset() == timedelta(hours=5, minutes=30)
    assert (result.columns[0], result.row_count, result.all()) == ("c1", 1, [row])
    with pytest.raises(TypeError, match=r"\$1"):
        db.sql("SELECT $1", object())


def test_unusual_text_forms():
    parse = row_parser(["date", "timestamptz", "interval", "text"])
    assert parse(b'0001-01-01 BC,1890-01-01 00:00:00-00:43:08,-1 days +25:00:00,"\xff"') == (
        "0001-01-01 BC", datetime(1890, 1, 1, 0, 43, 8, tzinfo=timezone.utc), timedelta(hours=1),
        "\udcff")
    for malformed in (b",,", b',,,"a', b',,"a"b,'):
        with pytest.raises(kvd.Corruption):
            parse(malformed)


def test_errors_bad_records_and_timestamps(db):
    db.sql("CREATE TABLE n AS SELECT 0 AS x")
    version = db.put("n/a", "1")
    db.put("n/b", "two")
    total = "SELECT sum(x) FROM n"
    assert db.sql(total, at=version).all() == [(1,)]
    with pytest.raises(kvd.JobFailed, match="two"):
        db.sql(total)
    result = db.sql(total, limits={"bad_records": 1})
    assert (result.all(), result.skipped) == ([(1,)], 1)
    with pytest.raises(kvd.InvalidArgument, match=r"\(line 1, column 8\)"):
        db.sql("SELECT )")
    plan = db.sql("EXPLAIN " + total)
    assert (plan.job, plan.types) == (None, ["text"]) and any("n/" in line for line, in plan)


def test_tables_and_views(db):
    db.put("n/a", "007")
    create = "CREATE TABLE copy AS SELECT value, NULL::bigint AS n FROM kv('n/')"
    assert db.sql(create).all() == []
    assert db.sql(create, replace=True).row_count == 1
    result = db.sql("SELECT value, n, 2 AS n FROM copy")
    for frame in (result.to_pandas(), result.job.to_pandas()):
        assert (list(frame), frame.values.tolist()) == (["value", "n", "n"], [["007", None, 2]])
    view = db.sql("CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM copy")
    assert db.sql("SELECT * FROM total").all() == [(1,)]
    view.job.cancel()


def test_a_large_result_is_streamed_with_asyncio(db, kvd_store):
    db.batch(kvd.Operation.put(f"n/{n:03}", "x" * 30) for n in range(250))

    async def read():
        async with kvd.aio.connect(kvd_store.address) as client:
            result = await client.sql("SELECT a.key, b.key, a.value FROM n a, n b ORDER BY 1, 2")
            return [row[:2] async for row in result]
    keys = [f"n/{n:03}" for n in range(250)]
    assert asyncio.run(read()) == [(a, b) for a in keys for b in keys]


def test_a_stale_view_raises_a_warning(db):
    db.put("counted/1", "1")
    view = db.sql("CREATE MATERIALIZED VIEW summed AS SELECT sum(value::int) FROM counted")
    assert db.sql("SELECT * FROM summed").warnings == []
    db.put("counted/2", "two")
    until(lambda: db.jobs.views("summed/")[0]["warning"])
    with pytest.warns(kvd.ResultWarning, match="is stale"):
        result = db.sql("SELECT * FROM summed")
    assert (result.all(), len(result.warnings)) == ([(1,)], 1)
    assert db.sql("DROP MATERIALIZED VIEW summed").all() == []
    assert (view.job.status().state, db.jobs.views("summed/")) == ("cancelled", [])
