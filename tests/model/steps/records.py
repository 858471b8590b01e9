"""A collection that kvctl and the Python client share, and tuples."""
import json

from model import PEOPLE
from registry import ANY, FLAG, step
from shell import eventually, line, require, require_equal
from steps.bulk import mark
from steps.python import python

RECORDS = PEOPLE + "r/"
IDS, FIELDS, TEXTS = ["ann", "bob", "zoë"], ["mail", "city"], ["x", "y", "two words"]


def has_duplicates(records, field):
    return len({record[field] for record in records.values()}) < len(records)


def violates_an_index(world, records):
    return any(world.data.indexes.get(PEOPLE + field) and has_duplicates(records, field)
               for field in FIELDS)


@step("collection put, Kv.WriteRecord", 4, id=IDS, mail=TEXTS, city=TEXTS, in_python=FLAG)
def put_record(world, id, mail, city, in_python):
    record = {"mail": mail, "city": city}
    after = {**world.data.records, RECORDS + id: record}
    if in_python:
        refused = python(world, f"""
            try:
                result = db.collection({PEOPLE!r}).put({id!r}, {record!r})
            except kvd.UniqueViolation:
                result = True""")
    else:
        refused = world.kvctl("collection", "put", PEOPLE, id, json.dumps(record), codes=None).code
    require_equal(bool(refused), violates_an_index(world, after), "the refusal of a record")
    if not refused:
        world.data.records = after


@step("Kv.WriteRecord", 2, id=IDS, field=FIELDS, text=TEXTS, in_transaction=FLAG)
def patch_record(world, id, field, text, in_transaction):
    found = python(world, f"""
        def patch(txn):
            return db.collection({PEOPLE!r}).patch({id!r}, {{{field!r}: {text!r}}}, txn=txn)
        try:
            result = db.transact(patch) if {in_transaction} else patch(None)
        except kvd.UniqueViolation:
            result = 'refused'""")
    expected = world.data.records.get(RECORDS + id)
    if expected:
        expected = {**expected, field: text}
        after = {**world.data.records, RECORDS + id: expected}
        if violates_an_index(world, after):
            expected = "refused"
        else:
            world.data.records = after
    require_equal(found, expected, "a patched record")


@step("collection load", 3, first=IDS, second=IDS, mail=TEXTS, city=TEXTS, replace=FLAG, csv=FLAG,
      undo=FLAG)
def load_records(world, first, second, mail, city, replace, csv, undo):
    loaded = [{"id": first, "mail": mail, "city": "x"}, {"id": second, "mail": "y", "city": city}]
    lines = (["id,mail,city", *(",".join(record.values()) for record in loaded)] if csv
             else [json.dumps(record) for record in loaded])
    after = {**({} if replace else world.data.records),
             **{RECORDS + record["id"]: record for record in loaded}}
    time = mark(world, PEOPLE)
    world.shell.run(line("printf", r"%s\n", *lines) + " >people")
    refused = world.kvctl("collection", "load", PEOPLE, "people", *(["--replace"] * replace),
                          *(["--format", "csv", "--header", "yes"] * csv), codes=None).code
    require_equal(bool(refused), first == second or violates_an_index(world, after),
                  "the refusal of a load")
    if undo:
        world.kvctl("undo", PEOPLE, "--to", time)
    elif not refused:
        world.data.records = after


@step("collection patch", id=IDS)
def patch_nothing(world, id):
    record = world.data.records.get(RECORDS + id)
    shown = world.kvctl("collection", "patch", PEOPLE, id, '{"absent": null}',
                        codes=[int(not record)]).out
    require_equal(json.loads(shown or "null"), record, "a patched record")


@step("Kv.WriteRecord")
def let_record_expire(world):
    """It takes its index entries with it."""
    record = json.dumps({field: "brief" for field in FIELDS})
    world.kvctl("collection", "put", PEOPLE, "brief", record, "--ttl-ms", 1)
    eventually(lambda: require(world.kvctl("collection", "get", PEOPLE, "brief", codes=None).code,
                               "a record outlives its TTL"), 30)
    world.kvctl("collection", "verify", PEOPLE)


@step("collection clear, Kv.ClearCollection", 0.5, in_python=FLAG)
def clear_records(world, in_python):
    if world.data.records and in_python:
        deleted = python(world, f"result = db.collection({PEOPLE!r}).clear()")
        require_equal(deleted, len(world.data.records), "the number of cleared records")
    elif world.data.records:
        world.kvctl("collection", "clear", PEOPLE)
    world.data.records = {}


@step("sql", field=FIELDS, text=TEXTS)
def query_records(world, field, text):
    """The result is the same with and without an index."""
    if world.data.records:
        rows = world.json("sql", f'SELECT id FROM "{PEOPLE.rstrip("/")}"'
                          f" WHERE value->>'{field}' = '{text}' ORDER BY id")
        expected = sorted(key for key, record in world.data.records.items()
                          if record[field] == text)
        require_equal([RECORDS + row["id"] for row in rows], expected, "the records of a query")


@step("Kv.GetCollection, Kv.FindRecords", text=TEXTS)
def find_records_in_python(world, text):
    found = python(world, f"""
        people = db.collection({PEOPLE!r})
        result = {{name: [index.unique, [row.id for row in people.find(name, {text!r}).rows]]
                  for name, index in people.indexes().items()}}""")
    expected = {}
    for index, unique in world.data.indexes.items():
        field = index.removeprefix(PEOPLE)
        expected[field] = [unique, sorted(key.removeprefix(RECORDS) for key, record
                                          in world.data.records.items() if record[field] == text)]
    require_equal(found, expected, "the records that Python finds")


@step("collection create-index, collection drop-index, Kv.ChangeIndex", 3, field=FIELDS,
      unique=FLAG)
def create_or_drop_index(world, field, unique):
    if world.data.indexes.pop(PEOPLE + field, None) is not None:
        world.kvctl("collection", "drop-index", PEOPLE, field)
        return
    refused = world.kvctl("collection", "create-index", PEOPLE, field, field,
                          *(["--unique"] if unique else []), codes=None).code
    require_equal(bool(refused), unique and has_duplicates(world.data.records, field),
                  "the refusal of an index")
    if not refused:
        world.data.indexes[PEOPLE + field] = unique


@step("collection find, collection show, collection list", 2)
def find_records(world):
    listed = world.kvctl("collection", "list").out
    if world.data.indexes:
        require_equal(PEOPLE.rstrip("/") in listed.split(), True, "a listed collection")
    for field in (index.removeprefix(PEOPLE) for index in world.data.indexes):
        require_equal(field in world.kvctl("collection", "show", PEOPLE).out, True, "a shown index")
        rows = world.kvctl("collection", "find", PEOPLE, field).out.splitlines()
        expected = sorted(world.data.records, key=lambda key: (world.data.records[key][field], key))
        require_equal([RECORDS + row.split("\t")[0] for row in rows], expected, "an index's order")


@step("collection verify, collection repair, Kv.VerifyCollection")
def lose_and_repair_entries(world):
    if world.data.records and world.data.indexes:
        world.kvctl("delete", "--prefix", PEOPLE + "i/")
        world.kvctl("collection", "verify", PEOPLE, codes=[1])
        world.kvctl("collection", "repair", PEOPLE)
        world.kvctl("collection", "verify", PEOPLE)


@step("collection get, collection delete", id=IDS)
def delete_record(world, id):
    record = world.data.records.pop(RECORDS + id, None)
    shown = world.kvctl("collection", "get", PEOPLE, id, codes=[int(not record)]).out
    require_equal(json.loads(shown or "null"), record, "a record")
    world.kvctl("collection", "delete", PEOPLE, id, codes=[int(not record)])


@step("tuple pack, tuple unpack", 0.3, text=TEXTS, number=ANY)
def pack_and_unpack(world, text, number):
    packed = world.kvctl("tuple", "pack", json.dumps([text, -number, [None, True]])).out.strip()
    require_equal(world.kvctl("tuple", "unpack", packed).out.strip(),
                  f'("{text}", {-number}, (null, true))', "a tuple")
