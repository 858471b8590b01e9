"""Watches other than those that are open throughout (watchers.py), and interruptions of those."""
from registry import ANY, KEYS, VALUES, step
from shell import require, require_equal
from watchers import changes_of


@step("watch, Kv.Watch, Kv.MultiWatch", 2, number=ANY)
def watch_history(world, number):
    """A watch from any earlier timestamp reports the changes that the open watch has seen since."""
    history = world.watchers.history()
    if history:
        after = world.pick(history, number)[0] - 1
        expected = [change for change in history if change[0] > after]
        skipped = len(history) - len(expected)
        world.shell.assign("after", f"sed -n {skipped + 1}p watch.out | jq -r .version_text")
        result = world.shell.run(
            f"kvctl -o json watch --after $((after - 1)) --limit {len(expected)}")
        require_equal(dict(enumerate(changes_of(result.out)[:len(expected)])),
                      dict(enumerate(expected)), "a watch from history")


@step("Kv.Watch", key=KEYS, value=VALUES)
def watch_then_put(world, key, value):
    require(world.sdk("watch-put", key, value), "a watch from now misses the next put")
    world.data.apply([("put", key, value)])


@step("Kv.Watch", key=KEYS, times=[1, 2])
def resume_watch(world, key, times):
    """The program saves the token of every response, also of one without changes."""
    for _ in range(times):
        world.sdk("poll", 0)
        world.sdk("unwatch")
        world.kvctl("put", key, "unwatched")
        world.sdk("watch")
    world.data.apply([("put", key, "unwatched")])


@step("changes", key=KEYS, signal=["INT", "KILL"])
def restart_feed(world, key, signal):
    world.shell.run(f"await '[ -e feed/CHECKPOINT ]'; finish feed {signal}", None)
    world.kvctl("put", key, "not fed")
    world.shell.run("spawn feed kvctl changes --to feed")
    world.data.apply([("put", key, "not fed")])
