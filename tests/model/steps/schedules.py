"""Backups that the stores write to an encrypted shared folder, and restores from it."""
import copy

from model import DATA, Access, under
from registry import ANY, FLAG, step
from shell import Raw, line, require
from steps.backups import RESTORE_ARGUMENTS, restore_point
from steps.cluster import restart_stopped_store

TARGET = Raw('"file://$PWD/shared/backups"')


def remember(world, name):
    model = world.model
    model.points[name] = copy.deepcopy((model.data, Access(model.grants, model.roles)))


@step("backup schedule, backup unschedule, Backups.ChangeSchedule", 2, full_every=["15s", "1h"],
      verify_every=["6s", "never"])
def schedule_or_unschedule(world, full_every, verify_every):
    """All backups are kept, and some commands visit each one. The interval limits their number in
    a run on a slow machine."""
    if world.model.scheduled:
        world.kvctl("backup", "unschedule", TARGET)
    else:
        restart_stopped_store(world)  # every store is asked to reach the target
        world.kvctl("backup", "schedule", TARGET, "--every", "3s", "--full-every", full_every,
                    "--verify-every", verify_every, "--keep", "forever")
    world.model.scheduled = not world.model.scheduled


@step("backup create, Backups.ChangeSchedule, BackupTasks.Run", 3, full=[False, False, True])
def backup_by_stores(world, full):
    name = world.name("point")
    create = line("kvctl", "-o", "json", "backup", "create", TARGET, *(["--full"] if full else []))
    world.shell.run(f"{create} >backup.json")
    world.shell.assign(name, "tail -1 backup.json | jq -r .timestamp_text")
    remember(world, name)


@step("backup status, Backups.ListSchedules", 3)
def await_scheduled_backup(world):
    """Remembers a timestamp between two backups."""
    if world.model.scheduled:
        name = world.name("point")
        world.kvctl("put", "private/clock", "")
        world.shell.assign(name, "kvctl -o json get private/clock | jq -r .version_text")
        world.shell.run(f"await '[ \"$(restorable)\" -ge ${name} ]'")
        remember(world, name)


@step("restore, BackupTasks.Run", 4, **RESTORE_ARGUMENTS)
def restore_from_stores(world, number, prefix, flags):
    if name := world.pick(world.model.points, number):
        restore_point(world, TARGET, name, world.model.points[name][0], prefix, flags)


@step("restore, BackupTasks.Restore", 2, number=ANY, prefix=DATA)
def restore_beside(world, number, prefix):
    if name := world.pick(world.model.points, number):
        saved, into = under(world.model.points[name][0].keys, prefix), "private/copy/"
        world.kvctl("restore", TARGET, "--at", world.variable(name), "--prefix", prefix,
                    "--into", into)
        copied = {prefix + row["key"].removeprefix(into): row["value"]
                  for row in world.json("scan", into)}
        require(copied == {key: entry.value for key, entry in saved.items()}, "the copy", copied)
        world.kvctl("delete", "--prefix", into)
        world.kvctl("backup", "status")


@step("backup pause, backup resume")
def pause_schedule(world):
    if world.model.scheduled:
        restart_stopped_store(world)
        world.kvctl("backup", "pause", TARGET)
        backup_by_stores(world, full=False)
        world.kvctl("backup", "resume", TARGET)


@step("restore", number=ANY, replace=FLAG, only=["users,roles", "users,roles,settings", "settings"])
def restore_access(world, number, replace, only):
    model = world.model
    name = world.pick(model.points, number)
    if not name:
        return
    saved = copy.deepcopy(model.points[name][1])
    world.kvctl("restore", TARGET, "--at", world.variable(name), "--only", only,
                *(["--replace"] if replace else []))
    if only != "settings" and replace:
        model.grants, model.roles = saved.grants, saved.roles
    elif only != "settings":
        model.grants = saved.grants | model.grants


@step("backup verify, backup status", 2, number=ANY, newest=FLAG)
def verify_deeply(world, number, newest):
    if name := world.pick(world.model.points, number):
        for status in world.json("backup", "status")[0].get("schedules", []):
            require(not status.get("verification", {}).get("error"), "a verification fails", status)
        world.kvctl("backup", "verify", TARGET, "--deep",
                    *([] if newest else ["--at", world.variable(name)]))


@step("backup rekey", 0.5)
def rotate_backup_key(world):
    """The backup in between ends those that began with the old key."""
    world.shell.run("{ openssl rand -hex 32; cat backup.keys; } >keys && mv keys backup.keys")
    backup_by_stores(world, full=False)
    world.kvctl("backup", "rekey", TARGET)
    world.shell.run("head -1 backup.keys >keys && mv keys backup.keys")
    world.kvctl("backup", "verify", TARGET)
