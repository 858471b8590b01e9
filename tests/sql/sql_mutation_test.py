"""A mutated statement gives a result or an error, and never a crash."""
import os
import random
import re
import unittest

from differential import draw_plan
from engines import InProcess
from random_composites import CompositeGenerator
from random_tables import draw_table

TOKEN = re.compile(r"'[^']*'|[\w.]+|[-+*/<>=~!@#%^|?:]+|\S")
WORDS = """NULL * () 0 -1 1e400 99999999999999999999 $1 $0 '' "" "t1/" _key _value t1 t1.* DISTINCT
ALL LATERAL NATURAL FULL UNION OVER() [1] ARRAY[] ROW() (1,2) count(*) sum() (SELECT) (SELECT*)
(VALUES(1)) DEFAULT ANY EXPLAIN RECURSIVE ; /* E'\\xff' é kv('') table_at(1) now() B'1'""".split()


def mutate(chance, text, other):
    """Most mutations replace a word or a parenthesised part, so that the result still parses."""
    tokens, others = TOKEN.findall(text), TOKEN.findall(other)
    start = chance.randrange(len(tokens))
    end, depth = start + 1, int(tokens[start] == "(")
    while depth and end < len(tokens):
        depth += {"(": 1, ")": -1}.get(tokens[end], 0)
        end += 1
    similar = [token for token in tokens + others if token.isupper() == tokens[start].isupper()
               and token[0].isalpha() == tokens[start][0].isalpha()]
    tokens[start:end] = chance.choice([
        [], [chance.choice(WORDS)], [chance.choice(WORDS)], [chance.choice(similar)],
        [chance.choice(similar)], [f"({other})"], [chance.choice(WORDS), *tokens[start:end]]])
    return " ".join(tokens)


class Mutation(unittest.TestCase):
    def test_mutated_statements(self):
        chance, count = random.Random(1), 50_000 if os.environ.get("KVD_TEST_LONG") else 2000
        tables = [draw_table(chance, name, 3) for name in ("t1", "t2", "t3", "t4", "t5", "t6")]
        generator, executed = CompositeGenerator(chance, tables), 0
        with InProcess() as kvd:
            for table in tables:
                kvd.load(table)
            for _ in range(count // 10):
                draw = generator.statement if chance.random() < 0.8 else generator.constant
                text, other = draw().text, generator.statement().text
                for _ in range(10):
                    result = kvd.query(mutate(chance, text, other), **draw_plan(chance))
                    self.assertTrue(result.error or result.rows is not None, result)
                    executed += result.error is None
        self.assertGreater(executed, count / 20)
