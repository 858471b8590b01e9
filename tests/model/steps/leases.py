"""Leases of kvd's own API."""
from model import Entry, Lease
from registry import ANY, KEYS, USERS, VALUES, step
from shell import require
from steps.keys import HOUR_MS
from world import DENIED


def pick(world, number):
    """The variable of a lease; the test grants one if there is none."""
    own = [name for name, lease in world.data.leases.items() if not lease.etcd]
    return world.pick(own, number) or grant(world, "admin")


def controls(world, user, name):
    return user in ("admin", world.data.leases[name].owner)


@step("lease grant, Kv.Lease", user=USERS)
def grant(world, user):
    name = world.name("lease")
    lease = world.shell.assign(name, world.words(user, "kvctl", "lease", "grant",
                                                 "--ttl-ms", HOUR_MS))
    world.data.leases[name] = Lease(int(lease), user)
    return name


@step("put", 4, key=KEYS, value=VALUES, number=ANY, user=USERS)
def put_with_lease(world, key, value, number, user):
    name = pick(world, number)
    allowed = controls(world, user, name) and world.model.may(user, "write", key)
    result = world.kvctl("put", "--lease", world.variable(name), "--", key, value, user=user,
                         codes=[0] if allowed else None)
    require(allowed or result.code, "a put with a lease is not refused")
    if allowed:
        world.data.keys[key] = Entry(value, lease=name)


@step("lease revoke", 2, number=ANY, user=USERS)
def revoke(world, number, user):
    name = pick(world, number)
    writable = all(world.model.may(user, "write", key)
                   for key, entry in world.data.keys.items() if entry.lease == name)
    controlled = controls(world, user, name)
    result = world.kvctl("lease", "revoke", world.variable(name), user=user,
                         codes=[0] if controlled and writable else None)
    if controlled and result.code == 0:
        world.data.end_lease(name)


@step("lease sweep", 2)
def sweep(world):
    """Only a recovery separates keys from their leases."""
    swept = world.kvctl("lease", "sweep").out
    require(not swept, "a sweep deletes keys whose lease is alive", swept)


@step("lease show, lease list", number=ANY, user=USERS)
def show_lease(world, number, user):
    name = pick(world, number)
    visible = controls(world, user, name)
    listed = world.kvctl("lease", "list", user=user, codes=[0 if user == "admin" else DENIED])
    require((str(world.data.leases[name].id) in listed.out) == (user == "admin"), "list of leases")
    result = world.kvctl("lease", "show", world.variable(name), user=user,
                         codes=[0] if visible else None)
    require(visible or result.code, "a user sees another user's lease")


@step("lease keep", 0.3, key=KEYS)
def let_lease_expire(world, key):
    world.shell.assign("brief", "kvctl lease grant --ttl-ms 5000")
    world.shell.run('spawn keeper kvctl lease keep "$brief"')
    world.shell.run(f'kvctl put {key} 1 --lease "$brief" && kvctl incr {key}')
    world.shell.run(f"finish keeper KILL; await '! kvctl get {key}'")
    world.data.keys.pop(key, None)
