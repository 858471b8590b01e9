"""Random SELECT statements whose results are determined, apart from the modes of compare.py."""
import dataclasses

from compare import CLOSE, EQUAL, EXACT
from random_expressions import KINDS, Expression, expression, single_call
from random_tables import COLUMNS, type_of

JOINED_ROWS_MAX = 6000
# Kinds with equal values that differ in their text, and expressions that remove the difference.
AMBIGUOUS = {"numeric": "round({}, 3)", "double": "({} + 0)", "wild": "({} + 0)",
             "interval": "(({} > '1 day')::int * interval '1 day')",
             "jsonb": "(length(jsonb_typeof({}))::text::jsonb)"}
ORDERED = ["bigint", "huge", "numeric", "double", "wild", "text", "date", "timestamp",
           "timestamptz", "interval"]
SPREADS = ["stddev", "stddev_samp", "stddev_pop", "variance", "var_samp", "var_pop"]
COMPARABLE = [{"bigint", "huge", "numeric", "double"}, {"date", "timestamp", "timestamptz"}]


@dataclasses.dataclass
class Relation:
    """A statement, or an item of FROM."""
    text: str
    columns: list  # of Expression
    rows: int  # an estimate
    sorted_by: tuple = ()
    constant: bool = False


def representative(one):
    """The value of a group, of DISTINCT or of min: any of the equal values."""
    ambiguous = one.kind in AMBIGUOUS and one.mode == EXACT
    return dataclasses.replace(one, mode=EQUAL) if ambiguous else one


def determined(one):
    """An expression that other expressions can depend on."""
    return Expression(AMBIGUOUS[one.kind].format(one.text), one.kind) if one.mode == EQUAL else one


class Generator:
    def __init__(self, chance, tables):
        self.chance = chance
        self.tables = [
            Relation(table.name, [Expression(*column) for column in COLUMNS.items()],
                     len(table.rows)) for table in tables]
        self.named, self.aliases = [], 0
        self.outer = []  # the columns of the enclosing queries

    def maybe(self, probability):
        return self.chance.random() < probability

    def alias(self):
        self.aliases += 1
        return f"r{self.aliases}"

    def value(self, scope, kind=None, depth=None):
        if kind is None:
            kind = self.chance.choice(scope).kind if self.maybe(0.7) else self.chance.choice(KINDS)
        depth = self.chance.choice([0, 0, 1, 1, 2, 3]) if depth is None else depth
        return Expression(expression(self.chance, scope, kind, depth), kind)

    def dependent_value(self, scope):
        """Not a constant, which GROUP BY and ORDER BY would read as a position or refuse."""
        one = self.value(scope)
        depends = one.text.startswith("(") and any(leaf.text in one.text for leaf in scope)
        return one if depends else self.chance.choice(scope)

    def equality(self, left, right):
        for _ in range(20):
            a = self.chance.choice(left[:3] if self.maybe(0.7) else left)
            kinds = next((kinds for kinds in COMPARABLE if a.kind in kinds and self.maybe(0.2)),
                         {a.kind})
            if others := [b for b in right if b.kind in kinds]:
                others = [b for b in others if b in right[:3] and self.maybe(0.9)] or others
                text = self.value([a], a.kind, 1).text if self.maybe(0.1) else a.text
                return " = ".join(self.chance.sample([text, self.chance.choice(others).text], 2))
        return self.value(left + right, "boolean", 1).text

    def item(self, depth, rows_max):
        if depth > 0 and self.maybe(0.3):
            inner = self.select(depth - 1, rows_max)
            inner.text = f"({inner.text})"
        else:
            weights = [10, 8, 3, 3, 0.5, 1.5] + [15] * len(self.named)
            choices = self.tables + self.named
            inner = self.chance.choices(choices, [weight * (one.rows <= max(rows_max, 15))
                                                  for one, weight in zip(choices, weights)])[0]
        alias = self.alias()
        return Relation(f"{inner.text} {alias}",
                        [Expression(f"{alias}.{one.text}", one.kind) for one in inner.columns],
                        max(inner.rows, 1))

    def join(self, left, depth, rows_max):
        right = self.item(depth, rows_max // left.rows)
        if self.maybe(0.1):
            right = self.join(right, 0, rows_max // left.rows)
            right.text = f"({right.text})"
        columns, rows = left.columns + right.columns, left.rows * right.rows
        if self.maybe(0.08):
            return Relation(f"{left.text} CROSS JOIN {right.text}", columns, rows)
        conditions = [self.equality(left.columns, right.columns)
                      for _ in range(self.chance.choices([0, 1, 2], [1, 10, 1])[0])]
        if not conditions or self.maybe(0.3):
            scope = self.chance.choice([left.columns, right.columns, columns])
            conditions.append(self.condition(scope))
        how = self.chance.choice(["JOIN", "LEFT JOIN"] * 2 + ["RIGHT JOIN", "FULL JOIN"])
        condition = (" OR " if self.maybe(0.05) else " AND ").join(conditions)
        return Relation(f"{left.text} {how} {right.text} ON {condition}", columns, rows)

    def join_using(self, rows_max):
        """The only join of two large tables, which is by their unique column."""
        large = rows_max >= self.tables[-1].rows and self.maybe(0.4)
        sides = self.chance.choices(self.tables[-1:] if large else self.tables[:-1], k=2)
        names = ["id"] if large else self.chance.sample(["id", "a", "b", "s", "n", "d", "p"], 1)
        names += ["u"] * self.maybe(0.1)
        a, b = self.alias(), self.alias()
        how = self.chance.choice(["JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN"])
        columns = [Expression(f"{alias}.{name}", kind) for alias in (a, b)
                   for name, kind in COLUMNS.items()]
        return Relation(
            f"{sides[0].text} {a} {how} {sides[1].text} {b} USING ({', '.join(names)})",
            [Expression(name, COLUMNS[name]) for name in names] + columns,
            sides[0].rows if large else max(sides[0].rows, 1) * max(sides[1].rows, 1))

    def unnest(self, left):
        alias, document = self.alias(), self.value(left.columns, "jsonb", 0).text
        suffix, kind = self.chance.choice([("", "jsonb"), ("_text", "text")])
        array = f"CASE WHEN jsonb_typeof({document}) = 'array' THEN {document} END"
        rename, name = self.chance.choice([("", "value"), ("(e)", "e")])
        how = self.chance.choice([",", " CROSS JOIN", " CROSS JOIN LATERAL"])
        return Relation(f"{left.text}{how} jsonb_array_elements{suffix}({array}) {alias}{rename}",
                        [Expression(f"{alias}.{name}", kind)] * 4 + left.columns, left.rows * 2)

    def source(self, depth, rows_max):
        """Returns FROM, and conditions for WHERE."""
        if self.maybe(0.06):
            return self.join_using(rows_max), []
        source, conditions = self.item(depth, rows_max), []
        for _ in range(self.chance.choices([0, 1, 2, 3], [12, 6, 2, 1])[0]):
            source = self.join(source, depth, rows_max)
        if self.maybe(0.05):
            source = self.unnest(source)
        while self.maybe(0.1):
            other = self.item(depth, rows_max // source.rows)
            conditions.append(self.equality(source.columns, other.columns))
            source = Relation(f"{source.text}, {other.text}", source.columns + other.columns,
                              source.rows * other.rows)
        return source, conditions

    def subquery_test(self, scope, depth):
        # The subquery's own columns would hide a column of USING, which has no qualifier.
        scope = [one for one in scope if "." in one.text]
        inner, conditions = self.source(depth, 60)
        exists = self.maybe(0.5)
        if self.maybe(0.8 if exists else 0.25):
            conditions.append(self.equality(scope, inner.columns) if self.maybe(0.85)
                              else self.value(scope + inner.columns, "boolean", 1).text)
        if self.maybe(0.4):
            visible = inner.columns + (scope if self.maybe(0.4) else [])
            conditions.append(self.condition(visible))
        body = f"FROM {inner.text}{clause('WHERE', conditions, ' AND ')}"
        negation = self.chance.choice(["", "NOT "])
        if exists:
            return f"{negation}EXISTS (SELECT {self.chance.choice('1*')} {body})"
        member = self.chance.choice(inner.columns[:3] if self.maybe(0.6) else inner.columns)
        tested = self.value(scope, member.kind, 0)
        operator = f"{negation}IN"
        if member.kind != "jsonb" and self.maybe(0.2):
            operator = self.chance.choice(["= ANY", "<> ALL", "< ANY", ">= ALL", "= ALL"])
        return f"{tested.text} {operator} (SELECT {member.text} {body})"

    def scalar_subquery(self, scope):
        """Has at most one row: it aggregates, or selects by the unique column."""
        inner = self.item(0, 60)
        outer = [one for one in scope if "." in one.text and one.kind == "bigint"]
        sought = self.chance.choice(outer).text if outer and self.maybe(0.4) else None
        if self.maybe(0.4) and inner.columns[0].text.endswith(".id"):
            one = self.value(inner.columns)
            where = f" WHERE {inner.columns[0].text} = {sought or self.chance.randint(0, 6)}"
        else:
            one = determined(self.aggregate(inner.columns, close=False))
            keys = [key.text for key in inner.columns if key.kind == "bigint"]
            where = f" WHERE {self.chance.choice(keys)} = {sought}" if keys and sought else ""
        return Expression(f"(SELECT {one.text} FROM {inner.text}{where})", one.kind)

    def aggregate_call(self, scope, close):
        """Returns the function, its arguments, the result's kind and its mode."""
        choice, shape = self.chance.choice, self.chance.randrange(12 if close else 10)
        distinct = "DISTINCT " * self.maybe(0.2)
        if shape < 2:
            argument = "*" if shape == 0 else distinct + self.value(scope).text
            return "count", f"({argument})", "bigint", EXACT
        if shape < 5:
            one = self.value(scope, choice(["bigint", "huge", "numeric", "numeric", "interval"]))
            one = determined(representative(one)) if distinct else one
            kind = "interval" if one.kind == "interval" else "numeric"
            return choice(["sum", "sum", "avg"]), f"({distinct}{one.text})", kind, EXACT
        if shape < 7:
            one = representative(self.value(scope, choice(ORDERED)))
            return choice(["min", "max"]), f"({distinct}{one.text})", one.kind, one.mode
        if shape == 7:
            argument = self.value(scope, "boolean").text
            return choice(["bool_and", "bool_or", "every"]), f"({argument})", "boolean", EXACT
        if shape == 8:
            one = self.dependent_value(scope)
            text = f"{determined(representative(one)).text}::text"
            order = f"{text}{self.direction()}"
            return "string_agg", f"({distinct}{text}, ';' ORDER BY {order})", "text", EXACT
        if shape == 9:
            one = representative(self.value(scope, choice(ORDERED)))
            arguments = self.within_group(f"{one.text}::{type_of(one.kind)}")
            return "percentile_disc", arguments, one.kind, one.mode
        # Columns of moderate size, so that cancellation stays within the tolerance.
        columns = [leaf for leaf in scope if leaf.text.endswith((".a", ".b", ".f"))]
        one = choice(columns) if columns else self.value([], "double", 0)
        if self.maybe(0.3):
            return "percentile_cont", self.within_group(one.text), "double", CLOSE
        kind = "double" if one.kind == "double" else "numeric"
        if self.maybe(0.5):
            return choice(SPREADS), f"({one.text})", kind, CLOSE
        return choice(["sum", "avg"]), f"({distinct}{one.text})", kind, CLOSE

    def within_group(self, text):
        fraction = self.chance.choice([0, 0.1, 0.25, 0.5, 0.5, 0.9, 1])
        return f"({fraction}) WITHIN GROUP (ORDER BY {text}{' DESC' * self.maybe(0.3)})"

    def aggregate(self, scope, close):
        function, arguments, kind, mode = self.aggregate_call(scope, close)
        text = function + arguments
        if self.maybe(0.15):
            text += f" FILTER (WHERE {self.value(scope, 'boolean', 1).text})"
        return Expression(f"({text})", kind, mode)

    def grouping(self, scope, close):
        """Returns the outputs, and GROUP BY with HAVING."""
        keys = [self.dependent_value(scope) for _ in range(self.chance.choice([0, 1, 1, 1, 2, 3]))]
        aggregates = [self.aggregate(scope, close)
                      for _ in range(self.chance.randint(0 if keys else 1, 4))]
        outputs = [*map(representative, keys), *aggregates]
        leaves = [determined(one) for one in outputs if one.mode != CLOSE]
        positions = self.maybe(0.3)
        text = clause("GROUP BY", [str(n + 1) if positions else key.text
                                   for n, key in enumerate(keys)])
        if not positions and len(outputs) > 1 and keys and self.maybe(0.2):
            del outputs[0]
        if leaves and self.maybe(0.3):
            outputs.append(self.value(leaves, depth=1))
        if self.maybe(0.2):
            leaves.append(determined(self.aggregate(scope, close=False)))
            if self.maybe(0.15):
                leaves.append(self.scalar_subquery([]))
            text += f" HAVING {self.condition(leaves)}"
        return outputs, text

    def condition(self, scope):
        if self.maybe(0.5):
            text = self.value(scope, "boolean", self.chance.randint(1, 3)).text
            if any(leaf.text in text for leaf in scope) or self.maybe(0.2):
                return f"({text} IS NOT FALSE)" if self.maybe(0.3) else text
        leaf = self.chance.choice(scope)
        operator = self.chance.choice(["<>", "IS DISTINCT FROM"]
                                      + ["<=", ">="] * (leaf.kind != "jsonb"))
        others = [other for other in scope if other != leaf]
        return f"({leaf.text} {operator} {self.value(others, leaf.kind, 0).text})"

    def direction(self):
        return (self.chance.choice(["", "", " ASC", " DESC", " DESC"])
                + self.chance.choice(["", "", "", " NULLS FIRST", " NULLS LAST"]))

    def ordering(self, outputs, top):
        """Returns ORDER BY with LIMIT, and the sorted columns. LIMIT requires a total order."""
        usable = [n for n, one in enumerate(outputs) if one.mode != CLOSE and one.kind != "jsonb"]
        if not usable or not self.maybe(0.5 if top else 0.2):
            return "", ()
        limited = len(usable) == len(outputs) and self.maybe(0.5 if top else 0.9)
        order = self.chance.sample(usable, len(usable) if limited else (len(usable) + 1) // 2)
        text = clause("ORDER BY", [self.chance.choice([f"c{n}", str(n + 1)]) + self.direction()
                                   for n in order])
        if limited:
            outputs[:] = map(representative, outputs)
            if self.maybe(0.9):
                text += f" LIMIT {self.chance.choice([0, 1, 1, 2, 3, 3, 5, 5, 10, 10, 20, 1200])}"
            if self.maybe(0.3):
                text += f" OFFSET {self.chance.choice([0, 1, 1, 2, 7])}"
        return text, tuple(order)

    def select(self, depth, rows_max, top=False):
        source, conditions = self.source(depth, rows_max)
        scope = source.columns + self.outer
        if self.outer and self.maybe(0.5):
            conditions.append(self.equality(self.outer, source.columns))
        if depth > 0 and self.maybe(0.1):
            scope = scope + [self.scalar_subquery(scope)] * 5
        if self.maybe(0.35):
            conditions.append(self.condition(scope))
        while depth > 0 and self.maybe(0.15):
            test = self.subquery_test(source.columns, depth - 1)
            conditions.append(f"({test} OR {self.condition(scope)})" if self.maybe(0.2) else test)
        if self.maybe(0.4):
            outputs, grouping = self.grouping(source.columns, close=top)
        else:
            outputs, grouping = [self.value(scope) for _ in range(self.chance.randint(1, 4))], ""
            if not top or self.maybe(0.3):
                outputs.insert(0, self.chance.choice(scope[:3]))
            if depth > 0 and self.maybe(0.05):
                test = self.subquery_test(source.columns, depth - 1)
                outputs.append(Expression(f"({test})", "boolean"))
        body = f"FROM {source.text}{clause('WHERE', conditions, ' AND ')}{grouping}"
        return self.project(outputs, body, source.rows, top)

    def project(self, outputs, body, rows, top):
        """`body`: the clauses from FROM to WINDOW."""
        distinct = self.maybe(0.12) and all(one.mode != CLOSE for one in outputs)
        if distinct:
            outputs = list(map(representative, outputs))
        ordering, order = self.ordering(outputs, top)
        named = order or not top or self.maybe(0.5)
        items = [one.text + f" AS c{n}" * bool(named) for n, one in enumerate(outputs)]
        text = f"SELECT {'DISTINCT ' * distinct}{', '.join(items)} {body}{ordering}"
        columns = [dataclasses.replace(one, text=f"c{n}") for n, one in enumerate(outputs)]
        if not top and any(one.mode == EQUAL for one in columns):
            items = [f"{determined(one).text} AS {one.text}" for one in columns]
            text = f"SELECT {', '.join(items)} FROM ({text}) {self.alias()}"
            columns = [Expression(one.text, one.kind) for one in columns]
        return Relation(text, columns, rows, order)

    def sorted_by_hidden_columns(self):
        """ORDER BY expressions that are not in the result. The unique column makes it total."""
        table = self.chance.choice(self.tables)
        scope = [Expression(f"{table.text}.{one.text}", one.kind) for one in table.columns]
        key = self.dependent_value(scope)
        order = [key.text + "::text" * (key.kind == "jsonb") + self.direction(), "id"]
        limit = f" LIMIT {self.chance.randint(1, 40)}" * self.maybe(0.5)
        columns = table.columns if self.maybe(0.3) else self.chance.sample(table.columns, 2)
        items = "*" if columns is table.columns else ", ".join(one.text for one in columns)
        return Relation(f"SELECT {items} FROM {table.text}{clause('ORDER BY', order)}{limit}",
                        columns, table.rows, tuple(range(len(columns))))

    def statement(self):
        self.named, self.aliases, definitions = [], 0, []
        if self.maybe(0.03):
            return self.sorted_by_hidden_columns()
        while self.maybe(0.12):
            inner, name = self.select(1, 100), self.alias()
            definitions.append(f"{name} AS ({inner.text})")
            self.named.append(dataclasses.replace(inner, text=name))
        query = self.select(self.chance.choice([0, 1, 1, 2]), JOINED_ROWS_MAX, top=True)
        query.text = f"{clause('WITH', definitions)} {query.text}".strip()
        return query

    def constant(self):
        return Relation(f"SELECT {single_call(self.chance)}", [Expression("", "")], 1,
                        constant=True)


def clause(keyword, items, separator=", "):
    return f" {keyword} {separator.join(items)}" if items else ""
