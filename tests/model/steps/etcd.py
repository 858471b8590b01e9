"""Keys, leases and imports of etcd's API."""
import copy
import json

from model import ETCD, TENANT, Entry, Lease, replace_under, under
from registry import ANY, FLAG, USERS, VALUES, step
from shell import Raw, line, require, require_equal
from watchers import decoded

KEYS = ["e/k0", "e/k1", "f/k0"]


def pick_lease(world, number, user):
    own = [name for name, lease in world.data.leases.items() if lease.etcd and lease.owner == user]
    return world.pick(own, number) if own else grant_lease(world, user)


def grant_lease(world, user):
    name = world.name("etcd_lease")
    grant = world.words(user, "etcd", world.store, "lease", "grant", 3600)
    world.data.leases[name] = Lease(int(world.shell.assign(name, f"{grant} | cut -d' ' -f2"), 16),
                                    user, etcd=True)
    return name


def may_write_lease(world, user, name):
    return all(world.model.may(user, "write", key)
               for key, entry in world.data.keys.items() if name and entry.lease == name)


@step("KV.Put, Lease.LeaseGrant", 5, key=KEYS, value=VALUES, user=USERS, leased=FLAG, number=ANY)
def etcd_put(world, key, value, user, leased, number):
    name = pick_lease(world, number, user) if leased else ""
    allowed = world.model.may(user, "write", ETCD + key) and may_write_lease(world, user, name)
    world.etcd("put", *([Raw(f'--lease="${name}"')] if name else []), "--", key, value or "-",
               user=user, codes=[int(not allowed)])
    if allowed:
        world.data.keys[ETCD + key] = Entry(value or "-", lease=name)


@step("KV.DeleteRange", prefix=["e/", "e/k0", "f/"])
def etcd_delete(world, prefix):
    deleted = world.etcd("del", prefix, "--prefix").out
    require_equal(int(deleted), len(under(world.data.keys, ETCD + prefix)), "deleted keys")
    world.data.delete_prefix(ETCD + prefix)


@step("KV.Txn", 2, key=KEYS, other=KEYS)
def etcd_transaction(world, key, other):
    script = [f'create("{key}") = "0"', "", f"put {key} created", "", f"del {other}", ""]
    world.shell.run(line("printf", r"%s\n", *script) + f" | etcd {world.store} txn")
    absent = ETCD + key not in world.data.keys
    world.data.apply([("put", ETCD + key, "created") if absent else ("delete", ETCD + other, "")])


@step("Lease.LeaseRevoke, Lease.LeaseKeepAlive, Lease.LeaseTimeToLive, Lease.LeaseLeases",
      number=ANY, owner=USERS, user=USERS)
def etcd_revoke(world, number, owner, user):
    """As in etcd, the permissions on a lease's keys decide. Its owner may also renew it, unless
    an import or a namesake has taken its place."""
    name = pick_lease(world, number, owner)
    allowed = may_write_lease(world, user, name)
    world.etcd("lease", "list")
    kept = world.etcd("lease", "keep-alive", "--once", world.variable(name), user=user, codes=None)
    require((kept.code == 0) == allowed or (user == owner and not allowed),
            "permission to keep a lease alive", kept.err[-300:])
    world.etcd("lease", "revoke", world.variable(name), user=user, codes=[int(not allowed)])
    if allowed:
        world.data.end_lease(name)


@step("Lease.LeaseKeepAlive", 0.5, user=USERS, key=KEYS)
def etcd_renew_own_lease(world, user, key):
    """The owner keeps its lease alive, even with a key that it may not write."""
    name = grant_lease(world, user)
    world.etcd("put", Raw(f'--lease="${name}"'), key, "attached")
    world.data.keys[ETCD + key] = Entry("attached", lease=name)
    world.etcd("lease", "keep-alive", "--once", world.variable(name), user=user)


@step("KV.Range, KV.Compact, Watch.Watch", key=KEYS)
def etcd_read_past_and_compact(world, key):
    before = {name[len(ETCD):]: entry.value for name, entry in under(world.data.keys, ETCD).items()}
    world.shell.assign("past", f"etcd {world.store} put {key} newer -w json | jq .header.revision")
    world.data.apply([("put", ETCD + key, "newer")])
    read = ["get", "", "--prefix", "-w", "json", Raw("--rev=$((past - 1))")]
    pairs = json.loads(world.etcd(*read).out).get("kvs", [])
    require_equal({decoded(pair["key"]): decoded(pair.get("value", "")) for pair in pairs}, before,
                  "a read at an earlier revision")
    world.etcd("compact", world.variable("past"))
    require("compacted" in world.etcd(*read, codes=[1]).err, "a read below the compaction")


def converted_lease(world, key):
    """The lease that a snapshot has given to a key with a TTL."""
    name = world.name("etcd_lease")
    read = f"etcd {world.store} get {key[len(ETCD):]} -w fields | sed -n 's/^\"Lease\" : //p'"
    number = int(world.shell.assign(name, f"{read} | xargs printf %x"), 16)
    require(number != 0, "a snapshot has made a key with a TTL permanent", key)
    known = [other for other, lease in world.data.leases.items() if lease.id == number]
    if not known:
        world.data.leases[name] = Lease(number, "admin", etcd=True)
    return (known or [name])[0]


@step("etcd import, Import.Load, Maintenance.Snapshot", key=KEYS)
def etcd_snapshot_and_import(world, key):
    """The import undoes the put that follows the snapshot."""
    saved = copy.deepcopy(world.data)
    world.etcd("snapshot", "save", "etcd.snapshot")
    world.etcd("put", key, "undone")
    world.model.etcd_revision += 1
    world.model.etcd_keys = {**world.model.etcd_keys, ETCD + key: "undone"}
    world.kvctl("etcd", "import", "etcd.snapshot", "--replace")
    replace_under(world.data.keys, ETCD, saved.keys)
    for name, entry in under(world.data.keys, ETCD).items():
        if entry.ttl:
            world.data.keys[name] = Entry(entry.value, lease=converted_lease(world, name))


@step("Maintenance.Status, Maintenance.HashKV, Maintenance.Alarm, Cluster.MemberList, "
      "Auth.UserList, Auth.RoleList", 0.5,
      command=["endpoint status", "endpoint hashkv", "alarm list", "member list", "user list",
               "role list"])
def etcd_inspect(world, command):
    world.etcd(*command.split())


@step("KV.Txn", 0.5)
def etcd_lock(world):
    require_equal(world.etcd("lock", "f/lock", "echo", "held").out, "held\n", "etcdctl lock")


@step("KV.Put, KV.RangeStream", 4, key=KEYS, value=VALUES, own_api=FLAG)
def tenant_put(world, key, value, own_api):
    if own_api:
        world.kvctl("put", "--", TENANT + key, value or "-", user="dave")
    else:
        world.etcd("put", "--", key, value or "-", user="dave")
    world.data.keys[TENANT + key] = Entry(value or "-")


@step("etcd keyspace create, etcd keyspace delete, etcd keyspace list, etcd keyspace set, "
      "Controller.ChangeEtcdKeyspace, Controller.ListEtcdKeyspaces", 1.5, quota=["0", "1GiB"])
def recreate_keyspace(world, quota):
    world.kvctl("etcd", "keyspace", "delete", "tenant", "--yes")
    world.etcd("put", "k", "refused", user="dave", codes=[1])
    world.kvctl("etcd", "keyspace", "create", "tenant", "--inherit-history")
    world.kvctl("etcd", "keyspace", "set", "tenant", "--quota", quota)
    require(TENANT in world.kvctl("etcd", "keyspace", "list").out, "a keyspace is not listed")
    world.data.delete_prefix(TENANT)
