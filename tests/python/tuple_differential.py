"""Each client packs random tuples as fdb-tuple does, and unpacks them: tuple_differential.sh."""
import json
import math
import os
import random
import struct

import pytest

from drivers import blocking, cpp, go
from stores import run

REFERENCE = """
const hex = (text) => Buffer.from(text, "hex");
const tags = {
  int: BigInt,
  bytes: hex,
  uuid: (text) => ({ type: "uuid", value: hex(text) }),
  float: (text) => ({ type: "float", value: hex(text).readFloatBE() }),
  double: (text) => ({ type: "double", value: hex(text).readDoubleBE() }),
};
function element(value) {
  if (Array.isArray(value)) return value.map(element);
  if (value === null || typeof value !== "object") return value;
  const [[tag, text]] = Object.entries(value);
  return tags[tag](text);
}
const tuples = JSON.parse(require("fs").readFileSync(0));
const { pack } = require("fdb-tuple");
console.log(JSON.stringify(tuples.map((one) => pack(element(one)).toString("hex"))));
"""


def draw_float(chance: random.Random, layout: str) -> str:
    """JavaScript does not keep the bits of a NaN."""
    value, = struct.unpack(layout, chance.randbytes(struct.calcsize(layout)))
    if math.isnan(value) or chance.random() < 0.2:
        value = chance.choice([0.0, -0.0, 1.0, math.inf, -math.inf])
    return struct.pack(layout, value).hex()


def draw_integer(chance: random.Random, bits_max: int) -> int:
    bits = chance.randint(0, bits_max)
    return chance.choice([1, -1]) * chance.choice(
        [chance.getrandbits(bits), 2**bits - 1, 2**bits // 2])


def draw_tuple(chance: random.Random, bits_max: int) -> list[object]:
    kinds = [lambda: chance.choice([None, False, True]),
             lambda: "".join(chance.choices("\0\1aÿ\uffff\U0001f600", k=chance.randrange(6))),
             lambda: {"bytes": bytes(chance.choices(b"\0\1\xfe\xff", k=chance.randrange(6))).hex()},
             lambda: {"int": str(draw_integer(chance, bits_max))},
             lambda: {"float": draw_float(chance, ">f")},
             lambda: {"double": draw_float(chance, ">d")},
             lambda: {"uuid": chance.randbytes(16).hex()},
             lambda: draw_tuple(chance, bits_max)]
    return [kind() for kind in chance.choices(kinds, k=chance.randrange(6))]


@pytest.mark.parametrize("client, bits_max",
                         [(cpp, 63), (go, 63), (blocking, 72), (blocking, 2040)])
def test_tuples(kvd_store, client, bits_max):
    chance = random.Random(os.environ.get("KVD_SEED", "1"))
    tuples = [draw_tuple(chance, bits_max) for _ in range(5000)]
    expected = json.loads(run("node", "-e", REFERENCE, text=json.dumps(tuples)))
    with client(kvd_store.address) as execute:
        for elements, packed in zip(tuples, expected, strict=True):
            assert execute("pack", elements) == packed
            assert execute("unpack", packed) == elements
