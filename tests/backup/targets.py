"""The three kinds of backup targets, and stores that can reach them."""
import collections.abc
import json
import os
import pathlib
import re
import secrets
import subprocess
import tempfile
import unittest

from rpc import Caller
from s3_mock import S3Mock
from stores import Cluster, run, until

CORRUPT = 6  # kvctl's exit code
TICKS_PER_SECOND = 1000 << 18  # of a timestamp

# kvctl must not need credentials, and the stores must not use the caller's credentials or proxy.
for variable in list(os.environ):
    if variable.startswith("AWS_") or variable.lower().endswith("_proxy"):
        del os.environ[variable]


def new_key():
    return secrets.token_hex(32)


def write_keys(file, *keys):
    """Replaces the file atomically, because a store may read it at any time."""
    draft = file.with_suffix(".draft")
    draft.touch(0o600)
    draft.write_text("".join(f"{key}\n" for key in keys))
    draft.replace(file)
    return file


def allow(s3, prefix=""):
    """The flag that lets a store use the bucket of a test's server."""
    return ["--backup-target",
            f"s3://{s3.bucket}{prefix}?endpoint={s3.endpoint}&region={s3.region}"]


class Stores(Cluster):
    """`environment` has additional variables for the stores, which kvctl does not get."""

    def __init__(self, size, *flags, environment=None, tls=False):
        super().__init__(size, *flags, tls=tls)
        self.environment = environment or {}

    def spawn(self, *words, **options):
        return super().spawn(*words, env=os.environ | self.environment, **options)

    def attempt(self, *words):
        return subprocess.run([str(word) for word in (*self.kvctl(), *words)], text=True,
                              capture_output=True, timeout=300, check=False)

    def succeeds(self, *words):
        return self.attempt(*words).returncode == 0

    def refusal(self, *words):
        """The output of a kvctl command that must fail."""
        done = self.attempt(*words)
        assert done.returncode > 0, f"{words}: exit code {done.returncode}\n{done.stdout}"
        return done.stdout + done.stderr

    def fill(self, prefix, keys, value_bytes=100):
        rows = "".join(f"{prefix}{n:05}\t{secrets.token_hex(value_bytes // 2)}\n"
                       for n in range(keys))
        # A bulk change would keep the history for its undo window.
        self.ctl("import", "--no-atomic", "--format", "raw", "-", text=rows)

    def now(self):
        """A timestamp above those of all completed writes."""
        self.ctl("put", "clock", "")
        return int(self.json("get", "clock")[0]["version"])

    def create(self, target, *flags):
        """Makes a backup, and returns its line of `backup list`."""
        return self.json("backup", "create", *target.words, *flags)[-1]

    def schedules(self):
        listed = self.json("backup", "status")[0].get("schedules", [])
        return {one["schedule"]["target"]: one for one in listed}

    def status(self, target):
        return self.schedules()[str(target)]

    def await_backup(self, target, timestamp=None, seconds=60):
        """Waits until the timestamp, by default the present, can be restored. Returns it."""
        timestamp = timestamp or self.now()
        try:
            until(lambda: int(self.status(target)["restorable"]) >= timestamp, seconds)
        except AssertionError as error:
            raise AssertionError(f"no backup of {timestamp}: {self.status(target)}") from error
        return timestamp

    def health(self):
        return json.loads(self.ctl("-o", "json", "health", code=None))

    def problems(self, target):
        """The names of the health problems that concern the target."""
        return {one["name"] for one in self.health()["troubles"]
                if one.get("subject") == str(target)}

    def metrics(self, n=1):
        return run("curl", "-s", f"http://127.0.0.1:{self.port(n) + 1}/metrics")

    def metric(self, name, target):
        found = re.search(rf'^{name}{{\S*target="{re.escape(str(target))}"\S*}} (\S+)$',
                          self.metrics(), re.MULTILINE)
        return found and float(found[1])

    def access(self):
        """Users with their password hashes, and roles."""
        return Caller(self.address()).call("Access.ShowAccess", password_hashes=True)

    def settings(self):
        return {one["name"]: int(one["value"]) for kind in ([], ["job"])
                for one in self.json(*kind, "setting", "list")[0]["settings"]}


class Target(collections.abc.MutableMapping):
    """Maps the names of objects to their bytes. `words` select the target in a kvctl command."""

    def __init__(self, *words):
        self.words = words

    def __str__(self):
        return str(self.words[0])

    def __len__(self):
        return len(list(iter(self)))

    def names(self, part):
        return sorted(name for name in self if part in name)

    def chains(self):
        """The timestamps of the full backups that have begun."""
        return sorted({int(name[:20]) for name in self.names(".chain/")})

    def manifests(self):
        return self.names("/manifests/")

    def data(self):
        return self.names("/data/")

    def flip_bit(self, name, position=0.5):
        content = bytearray(self[name])
        content[int(position * (len(content) - 1))] ^= 0x10
        self[name] = bytes(content)


class Bucket(Target):
    def __init__(self, s3, prefix):
        super().__init__(f"s3://{s3.bucket}/{prefix}")
        self.s3, self.prefix = s3, f"{prefix}/"

    def __iter__(self):
        return (name.removeprefix(self.prefix) for name in self.s3.objects.copy()
                if name.startswith(self.prefix))

    def __getitem__(self, name):
        return self.s3.objects[self.prefix + name]

    def __setitem__(self, name, content):
        self.s3.objects[self.prefix + name] = content

    def __delitem__(self, name):
        del self.s3.objects[self.prefix + name]


class LocalFolder(Target):
    """kvctl reads and writes it."""

    def __init__(self, path, *flags):
        super().__init__(path, *flags)
        self.path = path

    def __iter__(self):
        # Unlike Path.rglob, os.walk skips a directory that a store deletes meanwhile.
        return (os.path.relpath(f"{folder}/{name}", self.path)
                for folder, _, names in os.walk(self.path) for name in names)

    def __getitem__(self, name):
        return (self.path / name).read_bytes()

    def __setitem__(self, name, content):
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_bytes(content)

    def __delitem__(self, name):
        (self.path / name).unlink()


class SharedFolder(LocalFolder):
    """The stores read and write it."""

    def __init__(self, path):
        super().__init__(f"file://{path}")
        self.path = path


class TargetTest(unittest.TestCase):
    """The tests of a class share an S3 server, a shared folder and a key file."""

    @classmethod
    def setUpClass(cls):
        cls.home = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="kvd-")))
        cls.s3 = cls.enterClassContext(S3Mock())
        cls.shared = cls.home / "shared"
        cls.shared.mkdir()
        cls.key = new_key()
        cls.key_file = write_keys(cls.home / "keys", cls.key)

    @classmethod
    def stores(cls, *flags, size=1, encrypted=True, tls=False):
        """A cluster, not yet started, that may use the bucket and the shared folder."""
        return Stores(size, *allow(cls.s3), "--backup-target", f"file://{cls.shared}", *flags,
                      *(["--backup-key-file", cls.key_file] if encrypted else []),
                      environment=cls.s3.environment(), tls=tls)

    @classmethod
    def each_kind(cls, name):
        return [Bucket(cls.s3, name), SharedFolder(cls.shared / name),
                LocalFolder(cls.home / name, "--key-file", cls.key_file)]

    def use_keys(self, *keys):
        """Replaces the keys of the stores and of kvctl until the end of the test."""
        self.addCleanup(write_keys, self.key_file, self.key)
        write_keys(self.key_file, *keys)

    def schedule(self, cluster, target, *flags):
        """Makes a backup every second until the end of the test, and waits for the first."""
        cluster.ctl("backup", "schedule", target, "--every", "1s", *flags)
        self.addCleanup(cluster.ctl, "backup", "unschedule", target, code=None)
        return cluster.await_backup(target)

    def assert_restores(self, cluster, target, expected, *flags):
        """`expected` is the output of kvctl scan."""
        cluster.ctl("delete", "--all", "--no-atomic")
        cluster.ctl("restore", *target.words, "--replace", *flags)
        self.assertTrue(cluster.ctl("scan") == expected, f"the keys from {target} differ")
