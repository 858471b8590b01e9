"""Random queries with set operations, windows, grouping sets and arbitrary correlations."""
import contextlib

from compare import EXACT
from random_expressions import KINDS, Expression, literal
from random_queries import ORDERED, Generator, Relation, clause, determined, representative
from random_tables import type_of
from random_windows import window_call

NUMBERS = ["bigint", "numeric"]


def typed(one):
    """PostgreSQL gives a literal its type by the context, and 32 bits to some integers."""
    return f"({one.text})::{type_of(one.kind)}"


class CompositeGenerator(Generator):
    @contextlib.contextmanager
    def inside(self, scope):
        """Queries that are generated in this context may read some columns of `scope`."""
        usable = [one for one in scope if "." in one.text and one.text[0] != "("]
        before, self.outer = self.outer, usable[:3] + self.chance.sample(usable, len(usable) // 4)
        self.outer += before[:2]
        yield
        self.outer = before

    def select(self, depth, rows_max, top=False):
        shape = self.chance.random()
        if shape < 0.1 and depth > 0:
            return self.set_operation(depth, rows_max, top)
        if shape < 0.22:
            return self.windows(depth, rows_max, top)
        if shape < 0.25:
            return self.distinct_on(rows_max)
        return super().select(depth, rows_max, top)

    def table(self, rows_max):
        table = self.chance.choice([one for one in self.tables if one.rows <= max(rows_max, 15)])
        return self.aliased(table)

    def aliased(self, inner, text=None):
        alias = self.alias()
        return Relation(f"{text or inner.text} {alias}",
                        [Expression(f"{alias}.{one.text}", one.kind) for one in inner.columns],
                        max(inner.rows, 1))

    def operand(self, kinds, depth, rows_max):
        if depth > 0 and self.maybe(0.25):
            return f"({self.combination(kinds, depth - 1, rows_max)[0]})"
        if self.maybe(0.15):
            return self.values(kinds, self.outer)
        source = self.item(depth - 1, rows_max)
        scope = source.columns + self.outer
        items = [f"{typed(determined(representative(self.value(scope, kind, 0))))} AS c{n}"
                 for n, kind in enumerate(kinds)]
        where = clause("WHERE", [self.condition(scope)] * self.maybe(0.3))
        return f"SELECT {', '.join(items)} FROM {source.text}{where}"

    def values(self, kinds, scope=()):
        def cell(kind):
            text = self.value(scope, kind, 0).text if scope else literal(self.chance, kind)
            return typed(determined(representative(Expression(text, kind))))
        return "VALUES " + ", ".join(f"({', '.join(map(cell, kinds))})"
                                     for _ in range(self.chance.randint(1, 4)))

    def combination(self, kinds, depth, rows_max):
        text, count = self.operand(kinds, depth, rows_max), self.chance.choice([1, 1, 2])
        for _ in range(count):
            operation = self.chance.choice(["UNION", "UNION", "INTERSECT", "EXCEPT"])
            text += f" {operation}{' ALL' * self.maybe(0.5)} {self.operand(kinds, depth, rows_max)}"
        return text, count + 1

    def set_operation(self, depth, rows_max, top):
        common = ["bigint", "bigint", "boolean", *KINDS[:self.chance.randint(3, 16)]]
        kinds = self.chance.choices(common, k=self.chance.randint(1, 3))
        text, count = self.combination(kinds, depth, rows_max // 3)
        names = [f"c{n}" for n in range(len(kinds))]
        alias = self.alias()
        outputs = [representative(Expression(f"{alias}.{name}", kind))
                   for name, kind in zip(names, kinds)]
        return self.project(outputs, f"FROM ({text}) {alias}({', '.join(names)})",
                            count * min(rows_max // 3, 100), top)

    def windows(self, depth, rows_max, top):
        grouped = self.maybe(0.15)
        source = self.table(rows_max) if self.maybe(0.8) else self.item(depth, rows_max)
        scope, rest = source.columns, ""
        unique = [one for one in scope[:1] if one.text.endswith(".id")]
        if self.outer or self.maybe(0.2):
            rest = clause("WHERE", [self.condition(scope + self.outer)])
        if grouped:
            unique = [one for one in scope[1:3] if one.kind == "bigint"]
            rest += clause("GROUP BY", [one.text for one in unique])
            scope = unique + [Expression("count(*)", "bigint"),
                              determined(self.aggregate(scope, close=False))]
        outputs = [scope[0], *(window_call(self, scope, unique, top)
                               for _ in range(self.chance.randint(1, 4)))]
        return self.project(outputs, f"FROM {source.text}{rest}", source.rows, top)

    def distinct_on(self, rows_max):
        source = self.table(rows_max)
        keys = [self.chance.choice(source.columns[1:-1]).text
                for _ in range(self.chance.randint(1, 2))]
        order = [key + self.direction() for key in [*dict.fromkeys(keys), source.columns[0].text]]
        columns = [source.columns[0], *self.chance.sample(source.columns, 2)]
        where = clause("WHERE", [self.condition(source.columns + self.outer)] * bool(self.outer))
        items = ", ".join(f"{one.text} AS c{n}" for n, one in enumerate(columns))
        return Relation(f"SELECT DISTINCT ON ({', '.join(keys)}) {items} FROM {source.text}{where}"
                        f"{clause('ORDER BY', order)}",
                        [Expression(f"c{n}", one.kind) for n, one in enumerate(columns)],
                        source.rows)

    def grouping(self, scope, close):
        if self.outer or not self.maybe(0.25):
            return super().grouping(scope, close)
        # PostgreSQL 15 sorts wrongly by a key that a condition equates with another value, or that
        # is the same expression as another key.
        chosen = self.chance.sample(scope, min(len(scope), self.chance.randint(1, 3)))
        keys = [Expression(f"coalesce({', '.join([one.text] * count)})", one.kind)
                for count, one in enumerate(chosen, 1)]
        names = [one.text for one in keys]

        def subset():
            return f"({', '.join(self.chance.sample(names, self.chance.randint(0, len(names))))})"
        listed = ", ".join(names)
        text = self.chance.choice([
            f"ROLLUP ({listed})", f"CUBE ({listed})", f"{names[0]}, ROLLUP (({listed}))",
            f"GROUPING SETS (({listed}), {subset()}, {subset()})",
            f"DISTINCT ROLLUP ({listed}), CUBE ({names[-1]})"])
        outputs = [*map(representative, keys), self.aggregate(scope, close),
                   Expression(f"GROUPING({listed})::bigint", "bigint")]
        having = f" HAVING GROUPING({names[0]}) = 0 OR count(*) < 9" * self.maybe(0.2)
        return outputs, f" GROUP BY {text}{having}"

    def aggregate_call(self, scope, close):
        if not self.maybe(0.08):
            return super().aggregate_call(scope, close)
        one = determined(representative(self.chance.choice(scope)))
        order = f"ORDER BY {one.text}::text{self.direction()}"
        if self.maybe(0.5):
            return "jsonb_agg", f"({one.text} {order})", "jsonb", EXACT
        key = f"coalesce(left({one.text}::text, 1), '')"
        return "jsonb_object_agg", f"({key}, {one.text} {order})", "jsonb", EXACT

    def row(self, scope, like):
        return "(" + ", ".join(typed(self.value(scope, one.kind, 0)) for one in like) + ")"

    def condition(self, scope):
        fields = [one for one in scope if one.kind in ORDERED][:6]
        if len(fields) < 2 or not self.maybe(0.1):
            return super().condition(scope)
        fields = self.chance.choices(fields, k=self.chance.randint(2, 3))
        left, a, b = (self.row(scope, fields) for _ in range(3))
        test = self.chance.choice([
            f"{self.chance.choice(['=', '<>', '<', '<=', '>', '>='])} {a}", f"IN ({a}, {b})",
            f"NOT IN ({a}, {b})", f"BETWEEN {a} AND {b}", f"IS DISTINCT FROM {a}",
            f"IS NOT DISTINCT FROM {a}", "IS NULL", "IS NOT NULL"])
        return f"(({left} {test}) IS {self.chance.choice(['NOT FALSE', 'TRUE', 'NOT TRUE'])})"

    def subquery_test(self, scope, depth):
        if not self.maybe(0.5):
            return super().subquery_test(scope, depth)
        with self.inside(scope if self.maybe(0.7) else []):
            inner = self.select(depth, 60)
        negation = self.chance.choice(["", "NOT "])
        if self.maybe(0.4):
            return f"{negation}EXISTS ({inner.text})"
        fields = inner.columns[:self.chance.randint(1, 2)]
        source = self.aliased(inner, f"({inner.text})")
        items = ", ".join(map(typed, source.columns[:len(fields)]))
        operator = f"{negation}IN"
        if all(one.kind != "jsonb" for one in fields) and self.maybe(0.3):
            operator = self.chance.choice(["<> ALL", "< ANY", ">= ALL", "= ALL"])
        return f"{self.row(scope, fields)} {operator} (SELECT {items} FROM {source.text})"

    def scalar_subquery(self, scope):
        if not scope or not self.maybe(0.6):
            return super().scalar_subquery(scope)
        with self.inside(scope):
            source = self.item(1, 60)
            where = clause("WHERE", [self.condition(source.columns + self.outer)])
        if self.maybe(0.5):
            # An aggregate of only the enclosing query's columns would belong to that query.
            one = determined(self.aggregate(source.columns, close=False))
            return Expression(f"(SELECT {one.text} FROM {source.text}{where})", one.kind)
        one = determined(representative(self.chance.choice(source.columns)))
        first = f"{one.text}::text{self.direction()} LIMIT 1 OFFSET {self.chance.randint(0, 1)}"
        return Expression(f"(SELECT {one.text} FROM {source.text}{where} ORDER BY {first})",
                          one.kind)

    def function_item(self, scope):
        alias, choice = self.alias(), self.chance.choice
        shape = self.chance.randrange(4)
        if shape == 0:
            kind = choice(NUMBERS)
            start = f"({self.value(scope, 'bigint', 0).text} % 4)::{kind}"
            step = choice(["", ", 2", ", -1", ", 0.75" if kind == "numeric" else ", 3"])
            call, kinds = f"generate_series({start}, {choice([-2, 3])}{step})", [kind]
        elif shape == 1:
            kind = choice(["timestamp", "timestamptz"])
            start, step = typed(self.value(scope, kind, 0)), choice(["17 hours", "1 day", "-1 mon"])
            call = f"generate_series({start}, {start} + 3 * interval '{step}', '{step}')"
            kinds = [kind]
        else:
            json = self.value(scope, "jsonb", 0).text
            name, kinds = choice([("each", ["text", "jsonb"]), ("each_text", ["text", "text"]),
                                  ("object_keys", ["text"])])
            call = f"jsonb_{name}(CASE WHEN jsonb_typeof({json}) = 'object' THEN {json} END)"
        if self.maybe(0.3):
            call, kinds = call + " WITH ORDINALITY", [*kinds, "bigint"]
        names = [f"c{n}" for n in range(len(kinds))]
        columns = [Expression(f"{alias}.{name}", kind) for name, kind in zip(names, kinds)]
        return Relation(f"{call} {alias}({', '.join(names)})", columns, 4)

    def item(self, depth, rows_max):
        return self.function_item(self.outer) if self.maybe(0.05) else super().item(depth, rows_max)

    def join(self, left, depth, rows_max):
        if not self.maybe(0.15):
            return super().join(left, depth, rows_max)
        with self.inside(left.columns):
            if self.maybe(0.4):
                right = self.function_item(self.outer)
            else:
                inner = self.select(0, rows_max // left.rows)
                right = self.aliased(inner, f"({inner.text})")
        columns = left.columns + right.columns
        condition = self.condition(columns) if self.maybe(0.3) else "TRUE"
        how = self.chance.choice(["JOIN", "LEFT JOIN"])
        return Relation(f"{left.text} {how} LATERAL {right.text} ON {condition}", columns,
                        left.rows * right.rows)
