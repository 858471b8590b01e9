"""Reads, writes and transactions on ordinary keys."""
import dataclasses
import decimal
import json
import operator
import re

from model import DATA, ETCD, Entry, under
from registry import FLAG, KEYS, USERS, VALUES, step
from shell import line, require, require_equal
from world import DENIED

HOUR_MS = 3_600_000
ALL_KEYS = [*KEYS, ETCD + "e/k0"]
COMPARISONS = {"<": operator.lt, ">=": operator.ge, "=": operator.eq}


def draw_operations(chance):
    """(kind, key, argument) on up to three distinct keys."""
    kinds = {"put": VALUES, "append": ["0", "+"], "incr": ["1", "-20"], "delete": [""]}
    return [(kind, key, chance.choice(kinds[kind]))
            for key in chance.sample(ALL_KEYS, chance.randint(1, 3))
            for kind in [chance.choice(["incr", "append", *kinds])]]


def is_number(text):
    return re.fullmatch(r"-?\d+(\.\d+)?", text) is not None


@step("put, Kv.Put, Kv.Pipeline, Kv.Locate", 5, key=ALL_KEYS, value=VALUES, ttl=FLAG, user=USERS)
def put(world, key, value, ttl, user):
    allowed = world.model.may(user, "write", key)
    world.kvctl("put", *(["--ttl-ms", HOUR_MS] if ttl else []), "--", key, value, user=user,
                codes=[0 if allowed else DENIED])
    if allowed:
        world.data.keys[key] = Entry(value, ttl)


@step("put", key=ALL_KEYS)
def expire(world, key):
    world.kvctl("put", key, "soon gone", "--ttl-ms", 100)
    world.shell.run(f"await '! kvctl get {key}'")
    world.data.keys.pop(key, None)


@step("ttl get, ttl set, ttl extend, ttl remove", 3, key=KEYS, change=["set", "extend", "remove"])
def change_ttl(world, key, change):
    """The key keeps its value and its lease."""
    old = world.data.keys.get(key)
    world.kvctl("ttl", change, key, *([] if change == "remove" else [HOUR_MS]),
                codes=[int(not old)])
    shown = world.json("ttl", "get", key, codes=[int(not old)])
    if old:
        expires = change == "set" or change == "extend" and old.ttl
        world.data.keys[key] = dataclasses.replace(old, ttl=expires)
        require_equal(bool(shown[0]["ttl_ms"]), expires, "whether a key has a TTL")


@step("incr", key=KEYS)
def increment_with_ttl(world, key):
    if world.data.can_apply([("incr", key, "5")]):
        world.kvctl("incr", key, 5, "--ttl-ms", HOUR_MS)
        world.data.keys.setdefault(key, Entry("0", ttl=True))
        world.data.apply([("incr", key, "5")])


@step("put", 2, prefix=DATA, value=VALUES)
def put_ordered(world, prefix, value):
    key = world.json("put", "--ordered", "--", prefix + "log/", value)[0]["key"]
    require(key > max(under(world.data.keys, prefix + "log/"), default=""),
            "an ordered key does not follow the earlier ones", key)
    world.data.keys[key] = Entry(value)


@step("scan", prefix=DATA, reverse=FLAG)
def scan_in_pages(world, prefix, reverse):
    expected, keys, token = sorted(under(world.data.keys, prefix), reverse=reverse), [], None
    while token != "" and len(keys) <= len(expected):
        *rows, last = world.json("scan", prefix, "--limit", len(expected) // 3 + 1, "--page-token",
                                 token or "", *(["--reverse"] if reverse else []))
        keys, token = keys + [row["key"] for row in rows], last["next_page_token"]
    require_equal(keys, expected, "the pages of a scan")


@step("get, Kv.Get", key=ALL_KEYS, user=USERS)
def get(world, key, user):
    value = world.data.value(key)
    code = int(value is None) if world.model.may(user, "read", key) else DENIED
    found = world.json("get", key, user=user, codes=[code])
    if code == 0:
        require_equal(found[0]["value"], value, "get")


@step("incr, append, delete, Kv.Increment, Kv.Append, Kv.Delete", 3, key=ALL_KEYS,
      kind=["incr", "append", "delete"])
def modify(world, key, kind):
    operations = [(kind, key, "5")]
    valid = world.data.can_apply(operations)
    world.kvctl(kind, key, *([] if kind == "delete" else [5]), codes=[0, 1] if valid else [5])
    if valid:
        world.data.apply(operations)


@step("cas", key=KEYS, value=VALUES, matches=FLAG)
def compare_and_set(world, key, value, matches):
    current = world.data.value(key)
    matches = matches and current is not None
    world.kvctl("cas", "--", key, current if matches else "other", value, codes=[int(not matches)])
    if matches:
        world.data.apply([("put", key, value)])


@step("delete, Kv.DeleteRange", 2, prefix=[*DATA, "a/bulk/", "a/k"],
      flags=[[], ["--atomic"], ["--no-atomic"]])
def delete_prefix(world, prefix, flags):
    count = len(under(world.data.keys, prefix))
    flags = [] if flags == ["--atomic"] and count > 1024 else flags
    require_equal(world.json("delete", "--prefix", prefix, *flags), [{"deleted": count}], "count")
    world.data.delete_prefix(prefix)


@step("scan, Kv.Scan", prefix=DATA, reverse=FLAG, limit=[0, 2, 70])
def scan(world, prefix, reverse, limit):
    rows = world.json("scan", prefix, "--limit", limit, *(["--reverse"] if reverse else []))
    expected = sorted(((key, entry.value) for key, entry in under(world.data.keys, prefix).items()),
                      reverse=reverse)
    require_equal([(row["key"], row["value"]) for row in rows], expected[:limit or None], "scan")


@step("txn, Kv.Txn, Kv.MultiGet", 4, key=KEYS, comparison=list(COMPARISONS),
      operations=draw_operations)
def kvctl_transaction(world, key, comparison, operations):
    def word(text):
        return f'"{text}"' if " " in text or not text else text
    current = world.data.value(key)
    script, holds = [], True
    if current is not None and is_number(current):
        script.append(f"if {key} {comparison} 9")
        holds = COMPARISONS[comparison](decimal.Decimal(current), 9)
    script += [f"delete {key}" if kind == "delete" else f"{kind} {key} {word(argument)}"
               for kind, key, argument in operations]
    valid = world.data.can_apply(operations)
    world.shell.run(line("printf", r"%s\n", *script) + " | kvctl txn",
                    [1] if not holds else [0] if valid else [5])
    if holds and valid:
        world.data.apply(operations)


@step("Kv.Batch, Kv.Txn", 4, call=[["batch"], ["transact", "read"], ["transact", "blind"]],
      operations=draw_operations)
def sdk_transaction(world, call, operations):
    valid = world.data.can_apply(operations)
    world.sdk(*call, *(word for operation in operations for word in operation),
              codes=[int(not valid)])
    if valid:
        world.data.apply(operations)


@step("Kv.Put", prefix=DATA, count=[40, 300], value=VALUES[:5])
def burst(world, prefix, count, value):
    require_equal(world.sdk("burst", f"{prefix}bulk/", count, value), 0, "failures of a burst")
    world.data.apply(("put", f"{prefix}bulk/{n}", value) for n in range(count))


@step("Kv.MultiGet", mode=["linearizable", "snapshot", "stale", "transaction"])
def read_during_batches(world, mode):
    require_equal(world.sdk("race", mode, *(f"{prefix}race" for prefix in DATA)), 0,
                  "reads that see part of a batch")


@step("export, import", 1.5, prefix=DATA, layout=["json", "raw"])
def export_and_import(world, prefix, layout):
    """A key with a lease does not come back: its copy must not be permanent."""
    file = world.name("export")
    world.kvctl("export", file, "--prefix", prefix, "--format", layout)
    world.kvctl("delete", "--prefix", prefix)
    if under(world.data.keys, prefix):
        world.kvctl("import", file, "--format", layout)
    for key, entry in under(world.data.keys, prefix).items():
        if entry.lease:
            del world.data.keys[key]


@step("shell", 0.5, key=KEYS)
def interactive_shell(world, key):
    result = world.shell.run(line("printf", r"%s\n", f"put {key} 'in a shell'", f"get {key}")
                             + " | kvctl -o json shell")
    require_equal(json.loads(result.out.splitlines()[-1])["value"], "in a shell", "kvctl shell")
    world.data.apply([("put", key, "in a shell")])
