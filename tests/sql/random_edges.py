"""Random queries with the forms that a planner's rewrites tend to get wrong: constant conditions,
repeated columns, guarded subqueries and sorted inputs."""
import dataclasses
import re

from compare import CLOSE, EXACT
from random_composites import CompositeGenerator
from random_expressions import Expression
from random_queries import Relation, clause

# The text of an error that a guard must prevent.
GUARDED = "guarded"
PARAMETER, ONLY_POSTGRES = re.compile("«(.*?)»"), re.compile("⟦(.*?)⟧", re.S)
CONSTANTS = ["1 = 0", "1 = 1", "FALSE", "NULL::boolean", "2 IN (1, NULL)", "«yes» = 'yes'",
             "«no» = 'yes'", "«3» > 2", "«1» > 2", "«true»::boolean", "(SELECT 1) = 1",
             "(SELECT count(*) FROM empty) > 0"]


def for_postgres(text):
    """PostgreSQL gets literals for the parameters, and explicit orders for the implied ones."""
    return ONLY_POSTGRES.sub(r"\1", PARAMETER.sub(r"'\1'", text))


def for_kvd(text):
    """Returns the statement and its parameters."""
    text = ONLY_POSTGRES.sub("", text)
    values = list(dict.fromkeys(PARAMETER.findall(text)))
    return PARAMETER.sub(lambda match: f"${values.index(match[1]) + 1}", text), values


def failing_unless(condition):
    return f"(CASE WHEN {condition} THEN '1' ELSE '{GUARDED}' END)::bigint"


class EdgeGenerator(CompositeGenerator):
    def constant_condition(self, subqueries=False):
        return f"({self.chance.choice(CONSTANTS if subqueries else CONSTANTS[:-2])})"

    def condition(self, scope):
        if not self.maybe(0.12):
            return super().condition(scope)
        rest = f" {self.chance.choice(['AND', 'OR'])} {super().condition(scope)}" * self.maybe(0.4)
        return f"({self.constant_condition()}{rest})"

    def source(self, depth, rows_max):
        source, conditions = super().source(depth, rows_max)
        return source, conditions + [self.constant_condition(True)] * self.maybe(0.04)

    def grouping(self, scope, close):
        outputs, text = super().grouping(scope, close)
        if " HAVING " not in text and self.maybe(0.12):
            text += f" HAVING {self.constant_condition(True)}"
        return outputs, text

    def project(self, outputs, body, rows, top):
        if self.maybe(0.15):
            outputs = [*outputs, self.chance.choice(outputs)]
        return super().project(outputs, body, rows, top)

    def select(self, depth, rows_max, top=False):
        shape = self.chance.random()
        if shape < 0.06:
            return self.over_sorted_rows(rows_max, top)
        if shape < 0.08 and not self.outer:
            return self.sets_of_aliases(rows_max, top)
        if shape < 0.14 and depth > 0:
            return self.with_guard(rows_max, top)
        return super().select(depth, rows_max, top)

    def sets_of_aliases(self, rows_max, top):
        table, alias = self.table(rows_max), self.alias()
        key = table.columns[self.chance.choice([1, 2])].text
        x, y = f"{alias}.x", f"{alias}.y"
        sets = self.chance.choice([f"ROLLUP ({x}, {y})", f"CUBE ({x}, {y})",
                                   f"GROUPING SETS (({x}), ({y}), ())"])
        outputs = [Expression(text, "bigint")
                   for text in (x, y, "count(*)", f"GROUPING({x}, {y})::bigint")]
        having = f" HAVING {self.constant_condition()}" * self.maybe(0.3)
        # PostgreSQL 15 confuses two keys of one column when it sorts or repeats them.
        source = f"(SELECT {key} AS x, {key}⟦ + 0⟧ AS y FROM {table.text}) {alias}"
        return self.project(outputs, f"FROM {source} GROUP BY {sets}{having}", table.rows, top)

    def sorted_rows(self, rows_max):
        """Returns an item of FROM with the columns k and v, and its total order."""
        alias, shape = self.alias(), self.chance.random()
        if shape < 0.15:
            rows = ", ".join(
                f"({self.chance.randint(0, 1)}::bigint, '{self.chance.choice('xyzab')}', {n})"
                for n in range(self.chance.randint(1, 6)))
            return f"(VALUES {rows}) {alias}(k, v, n)", alias, f"{alias}.n"
        if shape < 0.3:
            array = str(self.chance.sample(range(20), 5))
            return (f"(SELECT v::bigint % 2 AS k, v⟦, n⟧ FROM jsonb_array_elements_text('{array}')"
                    f"⟦ WITH ORDINALITY⟧ e(v⟦, n⟧)) {alias}"), alias, f"{alias}.n"
        table = self.table(rows_max)
        key, value = (self.chance.choice(table.columns[:-1]).text for _ in range(2))
        first, second, name = self.direction(), self.direction(), table.columns[0].text
        where = clause("WHERE", [self.condition(table.columns + self.outer)] * self.maybe(0.3))
        limit = f" LIMIT {self.chance.randint(1, 12)}" * self.maybe(0.3)
        text = (
            f"SELECT {table.columns[1].text} AS k, {value}::text AS v⟦, {key} AS s, {name} AS n⟧"
            f" FROM {table.text}{where} ORDER BY {key}{first}, {name}{second}{limit}"
        )
        if self.maybe(0.2):
            text = f"WITH w AS MATERIALIZED ({text}) SELECT * FROM w WHERE EXISTS (SELECT * FROM w)"
        return f"({text}) {alias}", alias, f"{alias}.s{first}, {alias}.n{second}"

    def over_sorted_rows(self, rows_max, top):
        source, alias, order = self.sorted_rows(rows_max)
        k, v, order = Expression(f"{alias}.k", "bigint"), f"{alias}.v", f"⟦ ORDER BY {order}⟧"
        body, shape = (
            f"FROM {source}" + f" WHERE {v} <> 'a'" * self.maybe(0.2),
            self.chance.random(),
        )
        if shape < 0.15:
            body = f"FROM (SELECT {k.text}, {v} {body}{order} LIMIT 3) {alias}"
            return self.project([k, Expression(v, "text")], body, 3, top)
        if shape < 0.3:
            over = f"OVER ({f'PARTITION BY {k.text}' * self.maybe(0.5)}{order})"
            outputs = [Expression(v, "text"), Expression(f"row_number() {over}", "bigint"),
                       Expression(f"lag({v}) {over}", "text")]
            return self.project(outputs, body, min(rows_max, 30), top)
        call = self.chance.choice([Expression(f"string_agg({v}, '>'{order})", "text"),
                                   Expression(f"jsonb_agg({v}{order})::text", "text"),
                                   Expression(f"jsonb_object_agg('k', {v}{order})::text", "text")])
        sets = self.chance.choice(["", k.text] + [f"ROLLUP ({k.text})"] * (not self.outer))
        return self.project([k, call] if sets else [call],
                            body + f" GROUP BY {sets}" * bool(sets), 10, top)

    def guarded(self, key):
        """A bigint whose subquery fails for the values of `key` that its guard excludes."""
        inner, bound = self.table(60), self.chance.randint(0, 3)
        name, guard = inner.columns[0].text, f"{key} > {bound}"
        subquery = self.chance.choice([
            f"SELECT max({name} + {failing_unless(guard)}) FROM {inner.text}",
            f"SELECT count({failing_unless(f'{name} > {bound}')}) FROM {inner.text}"
            f" WHERE {name} = {key}",
            f"SELECT {failing_unless(f'{name} > {bound}')} FROM {inner.text} WHERE {name} = {key}",
            f"SELECT count(*) FROM {inner.text} WHERE {name} = {failing_unless(guard)}",
            f"SELECT {name} FROM {inner.text} WHERE {name} = {key} OR ({guard}) IS NOT TRUE",
            f"SELECT count(*) FROM generate_series(0, {failing_unless(guard)})"])
        value = self.chance.choice([
            f"({subquery})", f"({subquery})", f"(1 IN ({subquery}))::int::bigint",
            f"({failing_unless(guard)} IN (SELECT id FROM t3))::int::bigint"])
        value = self.chance.choice([
            f"CASE WHEN {guard} THEN {value} END",
            f"CASE WHEN ({guard}) IS NOT TRUE THEN -1 ELSE {value} END",
            f"CASE {guard} WHEN FALSE THEN 0 WHEN TRUE THEN {value} END",
            f"coalesce(CASE WHEN ({guard}) IS NOT TRUE THEN 7 END, {value})",
            f"(({guard}) IS NOT TRUE OR {value} > 0)::int::bigint"])
        # The guard may be in a subquery itself.
        return self.chance.choice([
            *[f"({value})"] * 4, f"(SELECT {value})",
            f"(SELECT {value} FROM (SELECT min(id) FROM t3) one)"])

    def with_guard(self, rows_max, top):
        table = self.table(rows_max)
        name, key = table.columns[0], table.columns[self.chance.choice([1, 2])]
        value, body = self.guarded(key.text), f"FROM {table.text}"
        count = Expression("count(*)", "bigint")
        outputs, body = self.chance.choice([
            ([name, Expression(value, "bigint")], body),
            ([name], f"{body} WHERE {value} IS DISTINCT FROM 1"),
            ([key, Expression(value, "bigint")], f"{body} GROUP BY {key.text}"),
            ([key, count], f"{body} GROUP BY {key.text} HAVING {value} IS DISTINCT FROM 1"),
            ([Expression(f"max({value})", "bigint")], body),
            ([name, Expression(f"rank() OVER (ORDER BY {value})", "bigint")], body)])
        return self.project(outputs, body, table.rows, top)

    def aggregate_call(self, scope, close):
        shape = self.chance.random()
        exact = [one for one in scope if one.kind in ("bigint", "text", "date", "boolean")]
        numbers = [one.text for one in scope if one.text.endswith((".a", ".b", ".f"))]
        if shape < 0.03 and exact:
            one = self.chance.choice(exact)
            order = f"{one.text}{' DESC' * self.maybe(0.3)}"
            return "mode", f"() WITHIN GROUP (ORDER BY {order})", one.kind, one.mode
        if shape < 0.08 and numbers and close:
            parts = "avgx avgy count intercept r2 slope sxx sxy syy".split()
            name = self.chance.choice(["corr", "covar_pop", "covar_samp",
                                       *(f"regr_{part}" for part in parts)])
            kind = "bigint" if name == "regr_count" else "double"
            # For a constant such as 0.1, PostgreSQL 15 divides by its own rounding error.
            exact_numbers = [f"floor({one} * 8) / 8" if one.endswith(".f") else one
                             for one in numbers]
            return name, f"({', '.join(self.chance.choices(exact_numbers, k=2))})", kind, CLOSE
        return super().aggregate_call(scope, close)

    def partitions(self, query):
        """Three queries whose rows together are those of `query`; none if no column is exact."""
        columns = [
            dataclasses.replace(one, text=f"whole.c{n}") for n, one in enumerate(query.columns)
        ]
        scope = [one for one in columns if one.mode == EXACT]
        if not scope:
            return []
        test, names = self.condition(scope), ", ".join(f"c{n}" for n in range(len(columns)))
        return [Relation(f"SELECT * FROM ({query.text}) whole({names}) WHERE {part}", columns, 1)
                for part in (test, f"NOT {test}", f"({test}) IS NULL")]
