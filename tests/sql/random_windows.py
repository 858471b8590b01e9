"""Random calls of window functions whose results are determined."""
from compare import CLOSE
from random_expressions import Expression
from random_queries import ORDERED, SPREADS, clause, representative
from random_tables import type_of

RANGE_OFFSETS = {"bigint": ["0", "1", "3", "100"], "huge": ["1", "9223372036854775807"],
                 "numeric": ["0", "0.5", "10"], "double": ["0", "1.5"],
                 **dict.fromkeys(["date", "timestamp", "timestamptz", "interval"],
                                 ["'0'", "'30 minutes'", "'36 hours'", "'100000 hours'"])}
COUNTS = ["0", "1", "1", "2", "5", "900", "2000"]


def frame(chance, unit, offsets):
    bounds = ["UNBOUNDED PRECEDING", "{} PRECEDING", "CURRENT ROW", "{} FOLLOWING",
              "UNBOUNDED FOLLOWING"]
    usable = [n for n, bound in enumerate(bounds) if offsets or "{" not in bound]
    start = chance.choice(usable[:-1])
    end = chance.choice([n for n in usable[1:] if n >= start])
    first, last = (bounds[n].format(chance.choice(offsets or [""])) for n in (start, end))
    return f" {unit} BETWEEN {first} AND {last}"


def aggregate(generator, scope, close):
    choice = generator.chance.choice
    shape = generator.chance.randrange(5 if close else 4)
    if shape == 0:
        one = Expression(f"count({choice(['*', choice(scope).text])})", "bigint")
    elif shape == 1:
        value = generator.value(scope, choice(["bigint", "huge", "numeric", "interval"]), 0)
        one = Expression(f"{choice(['sum', 'avg'])}({value.text})",
                         "interval" if value.kind == "interval" else "numeric")
    elif shape == 2:
        value = generator.value(scope, choice(ORDERED), 0)
        one = representative(Expression(f"{choice(['min', 'max'])}({value.text})", value.kind))
    elif shape == 3:
        one = Expression(f"bool_or({generator.value(scope, 'boolean', 1).text})", "boolean")
    else:
        value = generator.value(scope, "double", 0)
        one = Expression(f"{choice(['sum', 'avg', *SPREADS])}({value.text})", "double", CLOSE)
    if not generator.maybe(0.15):
        return one
    columns = [leaf for leaf in scope if "(" not in leaf.text]
    condition = generator.value(columns, "boolean", 1).text
    return Expression(f"{one.text} FILTER (WHERE {condition})", one.kind, one.mode)


def positional(generator, scope):
    """A function that distinguishes peers."""
    choice, value = generator.chance.choice, generator.chance.choice(scope)
    default = f"({generator.value(scope, value.kind, 0).text})::{type_of(value.kind)}"
    shift = choice(["", ", 0", ", 2", ", -1", ", 1500", f", 3, {default}"])
    return choice([
        Expression("row_number()", "bigint"),
        Expression(f"ntile({choice([1, 3, 7, 5000])})", "bigint"),
        *(Expression(text, value.kind) for text in (
            f"lag({value.text}{shift})", f"lead({value.text}{shift})", f"first_value({value.text})",
            f"last_value({value.text})", f"nth_value({value.text}, {choice([1, 2, 800])})"))])


def window_call(generator, scope, unique, close):
    """`unique`: columns that identify a row, if there are any. `close`: the mode may be CLOSE."""
    chance = generator.chance
    partition = chance.sample(scope, chance.choice([0, 0, 1, 1, min(2, len(scope))]))
    sortable = [one for one in scope if one.kind != "jsonb"]
    order = chance.sample(sortable, min(len(sortable), chance.choice([0, 1, 1, 1, 2])))
    total = unique and generator.maybe(0.5)
    if total:
        order += unique
    units = [("RANGE", RANGE_OFFSETS.get(order[0].kind) if len(order) == 1 else None)]
    units += [("GROUPS", COUNTS)] * bool(order) + [("ROWS", COUNTS)] * 3 * bool(total)
    if total and generator.maybe(0.6):
        one = positional(generator, scope)
    elif generator.maybe(0.25):
        name = chance.choice(["rank", "dense_rank", "percent_rank", "cume_dist"])
        one = Expression(f"{name}()", "bigint" if name in ("rank", "dense_rank") else "double")
    else:
        one = aggregate(generator, scope, close)
    window = (clause("PARTITION BY", [key.text for key in partition])
              + clause("ORDER BY", [key.text + generator.direction() for key in order])
              + frame(chance, *chance.choice(units)) * generator.maybe(0.7))
    # PostgreSQL's result of ntile has 32 bits, which changes the type of its sum.
    cast = "::bigint" * one.text.startswith("ntile")
    return Expression(f"({one.text} OVER ({window.strip()}){cast})", one.kind, one.mode)
