"""The reference model: the state that the cluster must have after each step."""
import dataclasses
import re

ETCD = ".etcd:"
TENANT = ".etcd/tenant:"  # the keyspace of the user dave
DATA = ("a/", "b/", "c/")  # prefixes of ordinary keys, each in another shard at first
PEOPLE = "people/"  # a collection
EXACT = (*DATA, ETCD, TENANT)  # prefixes whose keys the model knows byte for byte


@dataclasses.dataclass(frozen=True)
class Entry:
    value: str
    ttl: bool = False  # it expires, but not during a test
    lease: str = ""  # the shell variable with the lease's id


@dataclasses.dataclass(frozen=True)
class Lease:
    id: int
    owner: str
    etcd: bool = False


@dataclasses.dataclass(frozen=True)
class Row:
    table: str  # the prefix that it was written to
    layout: tuple
    qty: int
    price: int
    shop: str


def is_counter(text):
    return re.fullmatch(r"-?\d+", text) is not None


def under(items, prefix):
    return {key: item for key, item in items.items() if key.startswith(prefix)}


def replace_under(items, prefix, source):
    for key in under(items, prefix):
        del items[key]
    items.update(under(source, prefix))


@dataclasses.dataclass
class Data:
    """The part of the state that a backup holds."""
    keys: dict = dataclasses.field(default_factory=dict)  # key: Entry
    leases: dict = dataclasses.field(default_factory=dict)  # shell variable: Lease
    rows: dict = dataclasses.field(default_factory=dict)  # table prefix and identity: Row
    queues: dict = dataclasses.field(default_factory=dict)  # name: values, the oldest first
    records: dict = dataclasses.field(default_factory=dict)  # key in PEOPLE: JSON object
    indexes: dict = dataclasses.field(default_factory=dict)  # PEOPLE and field: whether unique

    def value(self, key):
        return self.keys[key].value if key in self.keys else None

    def can_apply(self, operations):
        return all(kind != "incr" or key not in self.keys or is_counter(self.value(key))
                   for kind, key, _ in operations)

    def apply(self, operations):
        """A put replaces the TTL and the lease; a modification keeps them."""
        for kind, key, argument in operations:
            old = self.keys.get(key, Entry(""))
            if kind == "put":
                self.keys[key] = Entry(argument)
            elif kind == "append":
                self.keys[key] = dataclasses.replace(old, value=old.value + argument)
            elif kind == "incr":
                total = int(old.value or 0) + int(argument)
                self.keys[key] = dataclasses.replace(old, value=str(total))
            else:
                self.keys.pop(key, None)

    def delete_prefix(self, prefix):
        self.restore(Data(), prefix)

    def end_lease(self, name):
        del self.leases[name]
        self.keys = {key: entry for key, entry in self.keys.items() if entry.lease != name}

    def restore(self, backup, prefix):
        replace_under(self.keys, prefix, backup.keys)
        replace_under(self.rows, prefix, backup.rows)
        replace_under(self.records, prefix, backup.records)
        replace_under(self.indexes, prefix, backup.indexes)
        replace_under(self.queues, prefix,
                      {name: list(values) for name, values in backup.queues.items()})
        for entry in under(backup.keys, prefix).values():
            if entry.lease:
                self.leases[entry.lease] = backup.leases[entry.lease]


@dataclasses.dataclass
class Access:
    """As in Model."""
    grants: dict
    roles: dict


@dataclasses.dataclass
class Model:
    data: Data = dataclasses.field(default_factory=Data)
    backups: dict = dataclasses.field(default_factory=dict)  # variable with the timestamp: Data
    points: dict = dataclasses.field(default_factory=dict)  # of the stores' backups: (Data, Access)
    grants: dict = dataclasses.field(default_factory=dict)  # role: {(permission, prefix)}
    roles: dict = dataclasses.field(default_factory=lambda: {"alice": set(), "bob": set()})
    held: set = dataclasses.field(default_factory=set)  # locks of the SDK's client
    fences: dict = dataclasses.field(default_factory=dict)  # lock: its highest fencing number
    standing: str = ""  # the shell variable with the id of the standing job
    periodic: bool = False  # kvctl backup create --every-s runs
    scheduled: bool = False  # the stores make a backup every three seconds
    stopped: int = 0  # the store that is down, if any
    etcd_revision: int = 0
    etcd_keys: dict = dataclasses.field(default_factory=dict)  # the keys at that revision

    def may(self, user, permission, key):
        return user == "admin" or any(
            granted == permission and key.startswith(prefix)
            for role in self.roles[user] for granted, prefix in self.grants.get(role, ()))
