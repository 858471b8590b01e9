"""Watches that are open throughout a sequence. Replaying each must give the cluster's state."""
import base64
import json

from model import ETCD, under
from shell import eventually, require, require_equal


def decoded(text):
    return base64.b64decode(text).decode(errors="replace")


def text_of(change, field):
    return change[field] if field in change else decoded(change.get(f"{field}_base64", ""))


def changes_of(text):
    """(version, key, value or None) for each complete line of JSON."""
    return [(one["version"], text_of(one, "key"), None if one["deleted"] else text_of(one, "value"))
            for one in map(json.loads, text.split("\n")[:-1]) if "error" not in one]


def replay(state, changes):
    state = dict(state)
    for _, key, value in changes:
        state[key] = value
    return {key: value for key, value in state.items() if value is not None}


def values(versions):
    return {key: version.value.decode(errors="replace") for key, version in versions.items()}


class Watchers:
    """kvctl watch, kvctl changes, the SDK and etcdctl watch."""

    def __init__(self, world):
        self.world, self.shell = world, world.shell
        self.start()

    def start(self):
        """Nothing else may write while the watches start."""
        self.shell.assign("start", "kvctl -o json put start here | jq -r .version_text")
        self.first = values(self.world.scan())
        self.shell.run('spawn watch kvctl -o json watch --after "$start"')
        self.shell.run('rm -rf feed; spawn feed kvctl changes --to feed --after "$start"')
        self.shell.run('sdk watch "$start"')
        self.start_etcd()

    def start_etcd(self):
        """Lists the keys and watches from that revision, as Kubernetes does."""
        self.etcd_first = under(values(self.world.scan()), ETCD)
        self.shell.assign("revision", f"etcd {self.world.store} get probe -w json"
                          " | jq .header.revision")
        self.shell.run(f"etcd_flags {self.world.store}; spawn etcd-watch etcdctl \"${{flags[@]}}\""
                       ' --endpoints "127.0.0.1:${port[3]},127.0.0.1:${port[4]}"'
                       ' watch "" --prefix --rev $((revision + 1)) -w json')

    def stop(self):
        self.shell.run("for one in watch feed etcd-watch; do finish $one KILL; done; sdk unwatch")

    def history(self):
        return changes_of(self.shell.read("watch.out"))

    def check(self):
        eventually(self.compare, 30)

    def compare(self):
        for name in ("watch", "feed"):
            require(self.shell.holds(f"running {name}"), "a watch has ended",
                    self.shell.read(f"{name}.out")[-200:] + self.shell.read(f"{name}.err"))
        self.world.sdk("poll", 1, record=False)
        state = values(self.world.scan())
        files = sorted(self.shell.home.glob("feed/changes-*.jsonl"))
        streams = {"kvctl watch": self.history(),
                   "kvctl changes": changes_of("".join(file.read_text() for file in files)),
                   "the SDK's watch": changes_of(self.shell.read("sdk-watch.out"))}
        for name, changes in streams.items():
            places = [(version, key.encode()) for version, key, _ in changes]
            require(places == sorted(set(places)), f"{name} repeats or reorders changes")
            require_equal(replay(self.first, changes), state, f"replay of {name}")
            require_equal(set(changes) ^ set(streams["kvctl watch"]), set(), f"changes of {name}")
        self.compare_etcd(under(state, ETCD))

    def compare_etcd(self, state):
        if not self.shell.holds("running etcd-watch"):
            message = self.shell.read("etcd-watch.err")
            # etcdctl asks for the end of its watch after three seconds without a leader.
            require("compacted" in message or "no leader" in message, "etcd's watch has ended",
                    message)
            self.start_etcd()
        lines = self.shell.read("etcd-watch.out").split("\n")[:-1]
        changes = [(event["kv"]["mod_revision"], ETCD + decoded(event["kv"]["key"]),
                    None if event.get("type") else decoded(event["kv"].get("value", "")))
                   for response in map(json.loads, lines) for event in response["Events"] or []]
        revisions = [revision for revision, _, _ in changes]
        require(revisions == sorted(revisions), "etcd's watch reorders events")
        require_equal(replay(self.etcd_first, changes), state, "replay of etcd's watch")
