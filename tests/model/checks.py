"""The comparison of the cluster with the model that follows every step."""
import json

from model import DATA, ETCD, EXACT, PEOPLE, TENANT, under
from shell import eventually, require, require_equal
from watchers import values

TABLES = ("t/", "u/", "o/")
STANDING_INPUT, STANDING_OUTPUT = "a/", "s/"


def check_keys(world):
    versions = world.scan()
    found = {key: (value, versions[key].expires_at != 0)
             for key, value in values(versions).items() if key.startswith(EXACT)}
    expected = {key: (entry.value, entry.ttl) for key, entry in world.data.keys.items()}
    require_equal({key: one[0] for key, one in found.items()},
                  {key: one[0] for key, one in expected.items()}, "values")
    require_equal(found, expected, "TTLs")
    for table in TABLES:
        require_equal(len(under(versions, table)), len(under(world.data.rows, table)),
                      "number of a table's rows")
    check_collection(world.data, under(values(versions), PEOPLE))


def check_collection(data, stored):
    def pack(*texts):
        return "".join(f"\x02{text}\0" for text in texts)

    require_equal({key: json.loads(text) for key, text in under(stored, PEOPLE + "r/").items()},
                  data.records, "records of a collection")
    entries = {}
    for index, unique in data.indexes.items():
        for key, record in data.records.items():
            field, id = index.removeprefix(PEOPLE), pack(key.removeprefix(PEOPLE + "r/"))
            entries[f"{PEOPLE}i/{pack(field, record[field])}{'' if unique else id}"] = id
    require_equal(under(stored, PEOPLE + "i/"), entries, "index entries of a collection")


def check_leases(world):
    for name, lease in world.data.leases.items():
        if lease.etcd:
            shown = world.call("Lease.LeaseTimeToLive", ID=lease.id, keys=True)
            alive, keys = shown.TTL > 0, {ETCD + key.decode() for key in shown.keys}
        else:
            shown = world.call("Kv.Lease", lease_ids=[lease.id], keys=True).leases[0]
            alive, keys = shown.ttl_ms > 0, {key.decode() for key in shown.keys}
        require(alive, "a lease has ended", name)
        require_equal(keys, {key for key, entry in world.data.keys.items() if entry.lease == name},
                      "keys of a lease")


def check_etcd(world):
    """Both APIs show the same keys, and a change of the keys raises the revision."""
    model = world.model
    listed = world.call("KV.Range", key=b"\0", range_end=b"\0")
    keys = {ETCD + pair.key.decode(): pair.value.decode() for pair in listed.kvs}
    require_equal(keys, {key: entry.value for key, entry in under(world.data.keys, ETCD).items()},
                  "keys of etcd's API")
    lowest = model.etcd_revision + (keys != model.etcd_keys)
    require(listed.header.revision >= lowest, "etcd's revision does not rise",
            f"{model.etcd_revision}, then {listed.header.revision}")
    model.etcd_revision, model.etcd_keys = listed.header.revision, keys


def check_tenant(world):
    everything = {"key": b"\0", "range_end": b"\0"}
    keys = {TENANT + pair.key.decode(): pair.value.decode()
            for part in world.stream("KV.RangeStream", "dave", **everything)
            for pair in part.range_response.kvs}
    require_equal(keys, {key: entry.value for key, entry in under(world.data.keys, TENANT).items()},
                  "keys of a named keyspace")
    require_equal(world.call("KV.Range", "dave", **everything, count_only=True).count, len(keys),
                  "count of a named keyspace")


def check_permissions(world):
    for user in world.model.roles:
        for prefix in (*DATA, ETCD + "e/"):
            require_equal(world.permits("Kv.Get", user, key=f"{prefix}k0".encode()),
                          world.model.may(user, "read", prefix), "permission to read")
        require(not world.permits("Controller.ListSettings", user), "a user is an administrator")


def check_standing_job(world):
    expected = {STANDING_OUTPUT + key: str(len(entry.value.encode()))
                for key, entry in under(world.data.keys, STANDING_INPUT).items()}
    require_equal(under(values(world.scan()), STANDING_OUTPUT), expected, "a standing job's output")


def check_table(world, prefix):
    """Takes a job, so only the steps that change tables call it."""
    rows = under(world.data.rows, prefix).values()
    if rows:
        result = world.kvctl("job", "run", "query", "--input", f"prefix:{prefix}",
                             "--select", "count(), sum(qty), sum(price)")
        totals = [len(rows), sum(row.qty for row in rows), sum(row.price for row in rows)]
        require_equal(result.out.splitlines()[-1].split("\t"), list(map(str, totals)),
                      "totals of a table")


def check_all(world):
    check_keys(world)
    check_leases(world)
    check_etcd(world)
    check_tenant(world)
    check_permissions(world)
    if world.model.standing:
        eventually(lambda: check_standing_job(world), 45)
    world.watchers.check()
