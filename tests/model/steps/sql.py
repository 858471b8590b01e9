"""SQL queries over ordinary keys and tables, and the types of columns."""
from checks import check_table
from model import DATA, Row, under
from registry import FLAG, USERS, step
from shell import line, require, require_equal
from steps.tables import IMPORTED, OUTPUT
from world import DENIED


def own_rows(world, table):
    """The rows of a table, unless the table contains another one or is part of one."""
    rows = under(world.data.rows, table[:2]).values()
    return list(rows) if all(row.table == table for row in rows) else []


def query(world, statement, *options):
    return [list(row.values()) for row in world.json("sql", statement, *options)]


@step("sql, Jobs.PrepareQuery, Jobs.ExplainQuery", 2, prefix=DATA, other=DATA, user=USERS)
def query_keys(world, prefix, other, user):
    """Permissions apply to a query, and a join reads both prefixes as the model has them."""
    statement = (f"SELECT l.key, r.key AS partner FROM kv('{prefix}') l LEFT JOIN kv('{other}') r"
                 " ON l.value = r.value ORDER BY 1, 2")
    if not (world.model.may(user, "read", prefix) and world.model.may(user, "read", other)):
        for text in (statement, f"EXPLAIN {statement}"):
            world.kvctl("sql", text, user=user, codes=[DENIED])
    left, right = (sorted(under(world.data.keys, start)) for start in (prefix, other))
    if left and right:
        require("Scan" in world.kvctl("sql", f"EXPLAIN {statement}").out, "a plan has no scan")
        expected = [[key, partner] for key in left for partner in
                    [one for one in right if world.data.value(one) == world.data.value(key)]
                    or [None]]
        require_equal(query(world, statement), expected, "a join of keys")


@step("sql, table list, table show", 3, table=[*IMPORTED, OUTPUT])
def query_table(world, table):
    if rows := own_rows(world, table):
        listed = world.json("table", "list")[0]["tables"]
        require(world.json("table", "show", table)[0] in listed, "a table is not listed", table)
        expected = [[shop, sum(row.qty * row.price for row in rows if row.shop == shop)]
                    for shop in sorted({row.shop for row in rows})]
        # The columns of a job's merged output have no types.
        require_equal(query(world, "SELECT shop::text, sum(qty::bigint * price::bigint)"
                            f' FROM "{table}" GROUP BY 1 ORDER BY 1'), expected, "a query")
        counted = world.kvctl("job", "run", "group-by", "--input", f"prefix:{table}", "-p",
                              "key=shop", "-p", "where=qty >= 0").out
        require_equal(sorted(text.split("\t") for text in counted.splitlines()),
                      [[shop, str(sum(row.shop == shop for row in rows))] for shop, _ in expected],
                      "a template")


@step("table set-type, table infer", table=IMPORTED, reset=FLAG)
def change_types(world, table, reset):
    if rows := own_rows(world, table):
        world.kvctl("table", "set-type", table, "qty=numeric")
        refused = world.kvctl("table", "set-type", table, "shop=date", codes=None)
        require(refused.code != 0, "a type that does not fit the rows is accepted")
        shown = world.json("table", "infer", table, *(["--reset"] if reset else []))[0]
        require_equal({column["name"]: column["type"] for column in shown["columns"]},
                      {"id": "bigint", "shop": "text", "qty": "bigint" if reset else "numeric",
                       "price": "bigint"}, "types of a table")
        require_equal(query(world, f'SELECT sum(qty) FROM "{table}"'),
                      [[sum(row.qty for row in rows)]], "a query after a change of types")


@step("sql", 2, table=IMPORTED, replace=FLAG)
def create_table(world, table, replace):
    rows = own_rows(world, table)
    if not rows:
        return
    exists = bool(under(world.data.rows, OUTPUT))
    result = world.kvctl("sql", f'CREATE TABLE "{OUTPUT}" AS SELECT shop, sum(qty) AS qty,'
                         f' sum(price) AS price FROM "{table}" GROUP BY shop',
                         *(["--replace"] if replace else []), codes=None)
    require_equal(result.code == 0, replace or not exists, "success of CREATE TABLE")
    if result.code == 0:
        world.data.delete_prefix(OUTPUT)
        for shop in {row.shop for row in rows}:
            own = [row for row in rows if row.shop == shop]
            world.data.rows[f"{OUTPUT}#{shop}"] = Row(
                OUTPUT, ("sql",), sum(row.qty for row in own), sum(row.price for row in own), shop)
    check_table(world, OUTPUT)


def drop_and_undo(world, statement, prefix):
    world.shell.run(line("kvctl", "sql", statement) + f" 2>&1 | grep -o 'undo {prefix} .*' >undo")
    require_equal(under(world.scan(), prefix), {}, "the keys of a dropped table")
    world.shell.run("xargs kvctl <undo")


@step("sql, undo", table=["u/"])
def drop_table(world, table):
    if own_rows(world, table):
        drop_and_undo(world, f'DROP TABLE "{table}"', table)
        check_table(world, table)


@step("sql, undo, get", table=IMPORTED)
def view_of_table(world, table):
    """A view has a key for each group, and the undo of its DROP resumes its job."""
    if not (rows := own_rows(world, table)):
        return
    world.kvctl("sql", "CREATE MATERIALIZED VIEW view AS SELECT shop, sum(qty::bigint)"
                f' FROM "{table}" GROUP BY shop')
    drop_and_undo(world, "DROP MATERIALIZED VIEW view", "view/")
    shop = rows[0].shop
    require_equal(world.kvctl("get", f"view/{shop}").out.strip(),
                  f"{shop},{sum(row.qty for row in rows if row.shop == shop)}", "a view's row")
    world.kvctl("sql", "DROP MATERIALIZED VIEW view")


@step("sql", table=IMPORTED)
def query_with_shared_rows(world, table):
    """A WITH query with two readers, a window and a set operation."""
    if rows := own_rows(world, table):
        statement = (f'WITH s AS (SELECT shop, count(*) AS n FROM "{table}" GROUP BY shop)'
                     " SELECT sum(n) OVER () FROM s UNION SELECT sum(n) FROM s")
        require_equal(query(world, statement), [[len(rows)]], "a query with shared rows")
