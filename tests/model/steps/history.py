"""Reads of the retained history. The open watch (watchers.py) is their reference."""
from model import DATA, ETCD, under
from registry import ANY, KEYS, USERS, step
from shell import Raw, require_equal
from watchers import changes_of, replay, text_of
from world import DENIED


def just_before(world, history, index):
    """A shell word for the timestamp before a change. The watch has every change up to it."""
    name = world.name("version")
    world.shell.assign(name, f"sed -n {index + 1}p watch.out | jq -r .version_text")
    return Raw(f"$(({name} - 1))"), history[index][0] - 1


def state_at(world, history, timestamp, prefix):
    changes = [change for change in history if change[0] <= timestamp]
    return under(replay(world.watchers.first, changes), prefix)


@step("diff", 2, prefix=["", *DATA, ETCD], one=ANY, other=ANY, user=USERS)
def diff(world, prefix, one, other, user):
    history = world.watchers.history()
    if not history:
        return
    (since_word, since), (until_word, until) = (
        just_before(world, history, index)
        for index in sorted((one % len(history), other % len(history))))
    user = user if prefix in DATA else "admin"
    allowed = world.model.may(user, "read", prefix)
    lines = world.json("diff", prefix, "--since", since_word, "--until", until_word, user=user,
                       codes=[0 if allowed else DENIED])
    if allowed:
        before, after = (state_at(world, history, at, prefix) for at in (since, until))
        expected = {key: (before.get(key, ""), after.get(key, ""),
                          "added" if key not in before
                          else "changed" if key in after else "deleted")
                    for key in {*before, *after} if before.get(key) != after.get(key)}
        require_equal({text_of(line, "key"): (text_of(line, "previous"), text_of(line, "value"),
                                              line["change"]) for line in lines}, expected, "diff")


@step("history", 2, key=[*KEYS, ETCD + "e/k0"], user=USERS)
def key_history(world, key, user):
    history = world.watchers.history()
    allowed = world.model.may(user, "read", key)
    result = world.kvctl("-o", "json", "history", key, user=user,
                         codes=[0, 1] if allowed else [DENIED])
    if allowed and history:
        def complete(changes):
            return dict(enumerate(change for change in changes if change[1] == key
                                  and history[0][0] <= change[0] < history[-1][0]))
        versions = changes_of(result.out)
        require_equal(complete(versions), complete(history), "the history of a key")
        require_equal(replay({}, versions).get(key), world.data.value(key), "the newest version")
