"""Undo of bulk changes, and bulk changes that never commit."""
import copy

from model import DATA, ETCD, TENANT, Entry, under
from registry import FLAG, VALUES, step
from shell import line, require, require_equal
from steps.tables import IMPORTED, LAYOUTS, check_tables_around, import_table


def mark(world, prefix):
    """A shell word for a timestamp between the earlier and the later writes of the prefix."""
    name = world.name("time")
    world.shell.assign(name, line("kvctl", "-o", "json", "diff", prefix, "--since", "now",
                                  "--count") + " | jq -r .until_text")
    return world.variable(name)


def revert(world, prefix, time, saved):
    """Keys with a lease of etcd's API are not restored."""
    kept = {key: world.data.keys.get(key) for key, entry in under(saved.keys, prefix).items()
            if entry.lease and saved.leases[entry.lease].etcd}
    world.kvctl("undo", prefix, "--to", time)
    world.data.restore(saved, prefix)
    for key, entry in kept.items():
        del world.data.keys[key]
        world.data.keys.update({key: entry} if entry else {})


@step("undo, Bulk.BeginChange, Bulk.StageBlocks, Bulk.CommitChange", 3,
      prefix=[*DATA, ETCD, TENANT],
      delete=FLAG, value=VALUES, redo=FLAG)
def undo(world, prefix, delete, value, redo):
    time, saved = mark(world, prefix), copy.deepcopy(world.data)
    if delete:
        world.kvctl("delete", "--prefix", prefix, "--no-count")
        world.data.delete_prefix(prefix)
    for key in (f"{prefix}k0", f"{prefix}undone"):
        world.kvctl("put", "--", key, value)
        world.data.keys[key] = Entry(value)
    later, changed = mark(world, prefix), copy.deepcopy(world.data)
    revert(world, prefix, time, saved)
    if redo:
        revert(world, prefix, later, changed)


@step("delete, undo", prefix=DATA, value=VALUES)
def undo_one_delete(world, prefix, value):
    """A write after the delete survives its undo, unless it was undone itself."""
    time, saved = mark(world, prefix), copy.deepcopy(world.data)
    world.kvctl("delete", "--prefix", prefix, "--no-count")
    world.data.delete_prefix(prefix)
    until = mark(world, prefix)
    world.kvctl("put", "--", f"{prefix}k0", value)
    later = mark(world, prefix)
    for key in ("k0", "k3"):
        world.kvctl("put", f"{prefix}{key}", "reverted")
    world.kvctl("undo", prefix, "--to", later)
    world.kvctl("undo", prefix, "--to", time, "--until", until)
    world.data.restore(saved, prefix)
    world.data.keys[f"{prefix}k0"] = Entry(value)


@step("import, undo", 2, table=IMPORTED, layout=LAYOUTS, replace=FLAG)
def undo_import(world, table, layout, replace):
    time, saved = mark(world, table), copy.deepcopy(world.data)
    import_table(world, table, layout, range(4, 40), "id", replace)
    revert(world, table, time, saved)
    check_tables_around(world, table)


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def block_of(key, value):
    """One short row, in the format of bulk.proto."""
    row = bytes([0, len(key)]) + key + bytes([4 * len(value)]) + value
    return b"\0" + crc32c(row).to_bytes(4, "big") + bytes([len(row)]) + row


@step("Bulk.KeepChange, Bulk.CancelChange, op list, op cancel", 2, prefix=DATA, replace=FLAG,
      exclusive=FLAG, by_operator=FLAG)
def interrupt_bulk_change(world, prefix, replace, exclusive, by_operator):
    """The checks after the step find any trace of the staged row or of the range delete."""
    world.name("change")
    keys = {"start": prefix.encode(), "end": prefix[:-1].encode() + b"0"}
    begun = world.call("Bulk.BeginChange", request_id=world.names, exclusive=exclusive,
                       ranges=[{"range": keys, "replace": replace}])
    change = begun.change_id
    world.call("Bulk.StageBlocks", change_id=change, round=begun.round,
               blocks=[block_of(f"{prefix}k0".encode(), b"staged")])
    require_equal(world.call("Bulk.KeepChange", change_id=change).state, begun.STAGING, "state")
    listed = world.json("op", "list")[0]["operations"]
    require(any(int(one["operation_id"]) == change for one in listed), "a change is not listed")
    if by_operator:
        world.kvctl("op", "cancel", change)
    else:
        world.call("Bulk.CancelChange", change_id=change)
    require_equal(world.call("Bulk.CommitChange", change_id=change, round=begun.round,
                             rows=1).state, begun.CANCELLED, "state after a cancellation")
