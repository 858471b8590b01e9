"""Locks, elections, barriers and queues."""
from registry import FLAG, KEYS, VALUES, step
from shell import eventually, line, require, require_equal

LOCKS = ["lock/a", "lock/a/b"]
QUEUES = ["queue/mail", "queue/mail/urgent"]


def note_fence(world, name, number):
    highest = world.model.fences.get(name, 0)
    require(number > highest, "a fencing number does not rise", f"{highest}, then {number}")
    world.model.fences[name] = number


def lose_locks(world, prefix):
    """The keys under the prefix were deleted or replaced: each holder has lost its lock."""
    for name in sorted(name for name in world.model.held if name.startswith(prefix)):
        require(not world.sdk("fenced-put", name, "a/k0", "late"), "a former holder's write passes")
        eventually(lambda name=name: require(not world.sdk("holds", name, record=False),
                                             "a former holder does not notice the loss"), 45)
        world.sdk("release", name)
        world.model.held.remove(name)


@step("Kv.Lease, Kv.Acquire, Kv.Release", 3, name=LOCKS, recipe=["lock", "lead", "permit"])
def acquire_or_release(world, name, recipe):
    if name in world.model.held:
        require(world.sdk("holds", name), "a lock was lost")
        world.sdk("release", name)
        world.model.held.remove(name)
        return
    number = world.sdk("lock", name, recipe)
    require(number, "a free lock is not acquired")
    note_fence(world, name, number)
    world.model.held.add(name)


@step("Kv.Put", name=LOCKS, key=KEYS, value=VALUES)
def fenced_put(world, name, key, value):
    if name in world.model.held:
        require(world.sdk("fenced-put", name, key, value), "the holder's write is refused")
        world.data.apply([("put", key, value)])


@step("lock", 2, name=LOCKS)
def run_under_lock(world, name):
    taken = name in world.model.held
    result = world.kvctl("lock", "--ttl-ms", 30_000, "--wait-ms", 0, name, "sh", "-c",
                         "echo $KVD_LOCK_NUMBER", codes=None if taken else [0])
    if taken:
        require(result.code and not result.out, "a lock has two holders")
    else:
        note_fence(world, name, int(result.out))


@step("lock, lease revoke", 0.5, loss=["kill", "revoke"])
def lose_lock_of_command(world, loss):
    """The command and its children end with the lock. It has a name that no other step uses."""
    name = world.name("command")
    loop = f"while [ -e {name}.hold ]; do sleep 0.1; done"
    world.shell.run(f"kvctl -o json lease list | jq -r .id_text >leases; touch {name}.hold")
    world.shell.run(line("spawn", name, "kvctl", "lock", "--ttl-ms", 6000, f"private/{name}", "sh",
                         "-c", f"({loop}) & echo $! >{name}.child; wait"))
    world.shell.run(f"await '[ -s {name}.child ]'")
    if loss == "kill":
        world.shell.run(f"finish {name} KILL", None)
    world.shell.run("kvctl -o json lease list | jq -r .id_text | grep -vxFf leases |"
                    " xargs -rn1 kvctl lease revoke")
    if loss == "revoke":
        require(world.shell.run(f"finish {name}", None).code, "kvctl lock hides the loss")
    child = f"grep -qs '^State:.[^Z]' /proc/$(cat {name}.child)/status"
    eventually(lambda: require(not world.shell.holds(child), "a command outlives its lock"), 30)


@step("delete", 0.7)
def delete_locks(world):
    world.kvctl("delete", "--prefix", "lock/")
    lose_locks(world, "lock/")


@step("elect, Kv.GetLeader", 0.5, name=LOCKS)
def elect(world, name):
    if name not in world.model.held:
        world.shell.run(f"spawn leader kvctl elect {name} --owner first --ttl-ms 30000")
        world.shell.run(f"spawn observer kvctl elect {name} --observe")
        world.shell.run("await '[ -s leader.out ] && grep first observer.out'")
        note_fence(world, name, int(world.shell.run("grep first observer.out").out.split()[0]))
        world.shell.run("finish observer INT; finish leader INT; rm leader.out observer.out")


@step("Kv.Batch", 0.5, name=["barrier", "barrier/inner"])
def pass_barrier(world, name):
    world.sdk("barrier", name)


@step("Kv.Push", 2, queue=QUEUES)
def push_work(world, queue):
    value = world.name("work")
    world.sdk("push", queue, value)
    world.data.queues.setdefault(queue, []).append(value)


@step("Kv.Take, Kv.Finish", 3, queue=QUEUES, done=FLAG)
def take_work(world, queue, done):
    values = world.data.queues.get(queue, [])
    taken = world.sdk("take", queue, "done" if done else "release")
    require_equal(taken and taken[0], values[0] if values else None, "the next work of a queue")
    if taken:
        note_fence(world, *taken)
        if done:
            values.pop(0)


@step("queue push, queue cancel, queue length, queue peek", queue=QUEUES)
def push_with_kvctl(world, queue):
    values = world.data.queues.setdefault(queue, [])
    values.append(world.name("work"))
    world.kvctl("queue", "push", queue, values[-1])
    late, = world.json("queue", "push", queue, "late", "--delay-ms", 3_600_000)
    require_equal(world.json("queue", "length", queue),
                  [{"ready": len(values), "taken": 0, "delayed": 1}], "the length of a queue")
    world.kvctl("queue", "cancel", queue, late["id"])
    require_equal([item["value"] for item in world.json("queue", "peek", queue, "--limit", 256)],
                  values, "the items of a queue")


@step("queue take, queue done, queue retry, queue return, queue run", 2, queue=QUEUES,
      end=["done", "retry", "return", "run"])
def take_with_kvctl(world, queue, end):
    values = world.data.queues.get(queue)
    if not values:
        world.kvctl("queue", "take", queue, "--wait-ms", 0, codes=[3])
        return
    expected = values[0]
    if end == "run":
        value = world.kvctl("queue", "run", "--wait-ms", 0, queue, "cat").out
    else:
        item, = world.json("queue", "take", queue, "--wait-ms", 0)
        limit = ["--max-attempts", 0] if end == "retry" else []
        world.kvctl("queue", end, queue, item["receipt"], *limit)
        value = item["value"]
    require_equal(value, expected, "the next item of a queue")
    if end != "return":
        values.pop(0)
    if end == "retry":
        values.append(expected)


@step("undo", 0.7)
def undo_deleted_queue(world):
    """The undo brings back each item, although a later one may have taken its number."""
    queue = QUEUES[1]
    push_work(world, queue)
    hint = f"grep -o 'undo {queue} --to [0-9]*'"
    world.shell.run(f"kvctl delete --prefix {queue} 2>&1 | {hint} >undo")
    world.sdk("push", queue, "later")
    world.shell.run("xargs kvctl <undo")
