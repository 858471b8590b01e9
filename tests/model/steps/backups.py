"""Backups into one directory, and restores from it."""
import copy

from checks import STANDING_OUTPUT
from model import DATA, ETCD, PEOPLE, TENANT, under
from registry import ANY, step
from shell import line, require
from steps.recipes import lose_locks
from steps.tables import IMPORTED, OUTPUT, check_tables_around

PREFIXES = [*DATA, ETCD, TENANT, *IMPORTED, OUTPUT, STANDING_OUTPUT, "lock/", "queue/", PEOPLE]
RESTORE_ARGUMENTS = {"number": ANY, "prefix": [*PREFIXES, "", "", ""],
                     "flags": [[], [], ["--no-atomic"]]}


@step("backup create, Controller.Pin", 4, how=["", "", "full", "locked"])
def backup(world, how):
    name = world.name("backup")
    lock = ["kvctl", "lock", "--ttl-ms", 30_000, "private/backup"] if how == "locked" else []
    create = ["kvctl", "-o", "json", "backup", "create", "backups"]
    world.shell.run(line(*lock, *create, *(["--full"] if how == "full" else [])) + " >backup.json")
    world.shell.assign(name, "jq -r .timestamp_text backup.json")
    world.model.backups[name] = copy.deepcopy(world.data)


@step("restore", 5, **RESTORE_ARGUMENTS)
def restore(world, number, prefix, flags):
    if name := world.pick(world.model.backups, number):
        restore_point(world, "backups", name, world.model.backups[name], prefix, flags)


def restore_point(world, target, name, saved, prefix, flags):
    """A restore of a prefix under which the backup has no key must not delete the live ones."""
    has_keys = under(saved.keys, prefix) or under(saved.rows, prefix)
    # Equal entries with a TTL may have different expiry times.
    unchanged = [key for key, entry in world.data.keys.items()
                 if saved.keys.get(key) == entry and not entry.ttl]
    before = world.scan()
    result = world.kvctl("restore", target, "--replace", "--at", world.variable(name),
                         *(["--prefix", prefix] if prefix else []), *flags,
                         codes=[0] if has_keys or not prefix else None)
    live = under(world.data.keys, prefix) or under(world.data.rows, prefix)
    require(has_keys or not live or not prefix or result.code, "a restore of nothing deletes keys")
    if result.code == 0:
        world.data.restore(saved, prefix)
        after = world.scan()
        rewritten = [key for key in unchanged
                     if key not in after or after[key].version != before[key].version]
        require(not rewritten, "a restore rewrites unchanged keys", rewritten)
        lose_locks(world, prefix)
        check_tables_around(world, prefix)


@step("restore, backup verify, backup list, backup pins", prefix=DATA)
def inspect_backups(world, prefix):
    if world.model.backups:
        world.kvctl("backup", "verify", "backups")
        listed = world.json("backup", "list", "backups")
        require(len(listed) == len(world.model.backups), "number of backups", listed)
        world.kvctl("backup", "pins")
        world.kvctl("restore", "backups", "--prefix", prefix, "--replace", "--dry-run", codes=None)


@step("backup prune", 0.3)
def prune_backups(world):
    backup(world, "full")
    world.kvctl("backup", "prune", "backups", "--keep", 1)
    world.model.backups = dict([world.model.backups.popitem()])


def stop_periodic_backups(world):
    """The second backup from now has all earlier writes: restoring it changes nothing."""
    if not world.model.periodic:
        return
    world.model.periodic = False
    world.shell.run("made=$(wc -l <periodic.out);"
                    " await '[ $(wc -l <periodic.out) -ge $((made + 2)) ] || ! running periodic'")
    require(world.shell.holds("running periodic"), "periodic backups have ended",
            world.shell.read("periodic.err"))
    world.shell.run("finish periodic KILL", None)
    world.kvctl("backup", "status", "--dismiss", "periodic", codes=None)
    for prefix in DATA:
        if under(world.data.keys, prefix):
            world.kvctl("restore", "periodic", "--replace", "--prefix", prefix)


@step("backup create, backup status, restore", 1.5)
def start_or_stop_periodic_backups(world):
    if world.model.periodic:
        stop_periodic_backups(world)
    else:
        world.shell.run("spawn periodic kvctl -o json backup create periodic"
                        " --every-s 1")
        world.model.periodic = True
