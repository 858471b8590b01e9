"""Random typed expressions, from the templates of expressions.txt."""
import dataclasses
import pathlib
import re

from compare import EXACT
from random_tables import COLUMNS, VALUES, draw_value, type_of

KINDS = list(COLUMNS.values())  # common kinds occur several times
SORTABLE = [kind for kind in KINDS if kind != "jsonb"]
EXTREME = {"bigint": "huge", "double": "wild"}


@dataclasses.dataclass(frozen=True)
class Expression:
    text: str
    kind: str
    mode: str = EXACT


def read_sections():
    sections = {}
    for line in pathlib.Path(__file__).with_name("expressions.txt").read_text().splitlines():
        if line.startswith("["):
            section = sections[line.strip("[]")] = []
        elif line and not line.startswith("#"):
            section += line.split(" ; ")
    return sections


SECTIONS = read_sections()


def literal(chance, kind):
    value = draw_value(chance, kind)
    quoted = "'" + value.replace("'", "''") + "'"
    if kind == "boolean":
        return value.upper()
    if kind == "integer" or (kind == "numeric" and "." in value):
        return f"({value})" if value.startswith("-") else value
    if kind == "text":
        return quoted
    return chance.choice([f"{quoted}::{type_of(kind)}", f"({type_of(kind)} {quoted})"])


def expand(chance, template, kind, operand):
    """`operand` returns an expression of a kind."""
    aliases = {"same": kind, "any": chance.choice(KINDS), "sortable": chance.choice(SORTABLE)}

    def replace(match):
        name = aliases.get(match[1], match[1])
        if name in VALUES:
            return operand(name)
        return re.sub(r"<(\w+)>", replace, chance.choice(SECTIONS[name]))
    return "(" + re.sub(r"<(\w+)>", replace, template.removeprefix("!")) + ")"


def expression(chance, scope, kind, depth):
    """`scope`: the expressions that may be leaves."""
    if depth <= 0 or chance.random() < 0.15:
        leaves = [leaf.text for leaf in scope if leaf.kind == kind]
        if leaves and chance.random() < 0.8:
            return chance.choice(leaves)
        if chance.random() < 0.06:
            return f"NULL::{'integer' if kind == 'integer' else type_of(kind)}"
        return literal(chance, kind)
    templates = SECTIONS[kind]
    if chance.random() < 0.15:
        templates = SECTIONS["same"] + (SECTIONS["same_sortable"] if kind != "jsonb" else [])
    weights = [0.02 if template.startswith("!") else 1 for template in templates]
    return expand(chance, chance.choices(templates, weights)[0], kind,
                  lambda inner: expression(chance, scope, inner, depth - chance.choice([1, 1, 2])))


def single_call(chance):
    """One operation on constants, often extreme ones: an error cannot depend on any order."""
    kind, template = chance.choice([(kind, template) for kind in VALUES
                                    for template in SECTIONS[kind]])
    if chance.random() < 0.5:
        return expand(chance, template, kind, lambda inner: literal(chance, inner))
    return expand(chance, template, kind, lambda inner: literal(chance, EXTREME.get(inner, inner)))
