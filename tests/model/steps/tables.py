"""Imported tables, and tables that jobs write."""
from checks import check_table
from model import Row, under
from registry import FLAG, step
from shell import line, require

IMPORTED = ["t/", "t/2024/", "u/"]
LAYOUTS = [("id", "shop", "qty", "price"), ("id", "shop", "price", "qty")]
OUTPUT = "o/"


def check_tables_around(world, prefix):
    for table in (*IMPORTED, OUTPUT):
        if table.startswith(prefix) or prefix.startswith(table):
            check_table(world, table)


@step("import", 4, table=IMPORTED, layout=LAYOUTS, ids=[range(1, 3), range(2, 6), range(10, 90)],
      columns=["id", "id,shop"], replace=FLAG)
def import_table(world, table, layout, ids, columns, replace):
    """An import beside other rows may be refused; it must not misname any column."""
    rows = {n: Row(table, layout, n, 100 * n + world.names, f"shop{n % 3}") for n in ids}
    lines = [",".join(str(n if name == "id" else getattr(row, name)) for name in layout)
             for n, row in rows.items()]
    world.name("import")
    world.shell.run(line("printf", r"%s\n", ",".join(layout), *lines) + " >sales.csv")
    present = under(world.data.rows, table)
    must = not present or (replace and all(row.table == table for row in present.values()))
    result = world.kvctl("import", "sales.csv", "--prefix", table, "--key", columns,
                         *(["--replace"] if replace else []), codes=[0] if must else [0, 2, 5])
    if result.code == 0:
        if replace:
            world.data.delete_prefix(table)
        world.data.rows.update({f"{table}#{columns}={n}": row for n, row in rows.items()})
        if must and all(row.table == table for row in under(world.data.rows, table[:2]).values()):
            # The table remembers its key, so the same file adds no rows.
            world.kvctl("import", "sales.csv", "--prefix", table)
    check_tables_around(world, table)


@step("delete", table=[*IMPORTED, OUTPUT])
def delete_table(world, table):
    world.kvctl("delete", "--prefix", table)
    world.data.delete_prefix(table)
    check_tables_around(world, table)


@step("job run, job submit, job watch, Jobs.SubmitJob, Jobs.WatchJob", 3, table=IMPORTED,
      layout=[("qty", "price"), ("price", "qty")], merge=FLAG, how=["run", "submit", "interrupt"])
def summarize_table(world, table, layout, merge, how):
    rows = under(world.data.rows, table).values()
    if not rows:
        return
    select = ", ".join(["shop", *(f"sum({name}) as {name}" for name in layout)])
    words = ["query", "--input", f"prefix:{table}", "--select", select,
             "--output", f"prefix:{OUTPUT}", "--merge" if merge else "--replace"]
    if how == "run":
        done = world.kvctl("job", "run", *words, codes=None)
    else:
        if how == "submit":
            world.shell.run(line("kvctl", "job", "submit", *words) + " >job.err", None)
        else:
            world.shell.run("rm -f job.err; " + line("spawn", "job", "kvctl", "job", "run", *words))
            world.shell.run("await '[ -s job.err ]'; finish job INT", None)
        done = world.shell.run("kvctl job watch \"$(grep -oP '^(job +)?\\K[0-9]+' job.err |"
                               " head -1)\"", None)
    mixes = merge and any(row.layout != layout for row in under(world.data.rows, OUTPUT).values())
    require(mixes or done.code == 0, "a job fails", done.err[-400:])
    if done.code == 0:
        if not merge:
            world.data.delete_prefix(OUTPUT)
        for shop in {row.shop for row in rows}:
            own = [row for row in rows if row.shop == shop]
            world.data.rows[OUTPUT + shop] = Row(OUTPUT, layout, sum(row.qty for row in own),
                                                 sum(row.price for row in own), shop)
    check_table(world, OUTPUT)
