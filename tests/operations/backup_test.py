"""What a backup holds, and what a restore makes of it."""
import random
import subprocess
import unittest

from backup_files import manifests_in
from rpc import Caller, as_user
from stores import Cluster, until


class Backup(unittest.TestCase):
    def setUp(self):
        self.source = self.enterContext(Cluster(1))
        self.directory = self.source.home / "backups"

    def create(self, *flags):
        return self.source.json("backup", "create", self.directory, *flags)[-1]

    def test_times_to_live_leases_users_and_settings_come_back(self):
        ctl = self.source.ctl
        kept, ended = (ctl("lease", "grant", "--ttl-ms", 600_000).strip() for _ in range(2))
        for key, lease in (("leased", kept), ("freed", kept), ("gone", ended)):
            ctl("put", key, "v", "--lease", lease)
        ctl("put", "hour", "v", "--ttl-ms", 3_600_000)
        ctl("--hex", "put", "00ff", "")
        ctl("role", "grant", "shop", "read", "shop/")
        ctl("user", "add", "web", "--roles", "shop", "--new-password-file", "-", text="long enough")
        ctl("setting", "set", "store-down-s", 77)
        self.create()
        ctl("put", "freed", "again")
        ctl("put", "later", "v", "--lease", kept)
        ctl("lease", "revoke", ended)
        ctl("put", "brief", "v", "--ttl-ms", 1500)
        self.assertEqual(self.create()["kind"], "incremental")
        until(lambda: "brief" not in ctl("scan"))
        target = self.enterContext(Cluster(1, tls=True))
        target.ctl("restore", self.directory)
        until(lambda: target.ctl("scan") == ctl("scan"))
        for listed in ("user", "role", "setting"):
            self.assertEqual(target.ctl(listed, "list"), ctl(listed, "list"))
        self.assertEqual(target.ctl("lease", "show", kept).split("\n")[1:-1], ["later", "leased"])
        callers = (Caller(self.source.address()), as_user(target, "admin"))
        ends = [caller.call("Kv.Get", key=b"hour").version.expires_at >> 18 for caller in callers]
        self.assertAlmostEqual(*ends, delta=60_000)
        until(lambda: callers[1].code("Access.Login", user="web", password=b"long enough") == "OK")
        self.assertIn("use another directory",
                      target.ctl("backup", "create", self.directory, code=5))

    def test_a_prefix_goes_back_to_any_instant(self):
        ctl, states = self.source.ctl, {}
        first = self.create()
        for n in range(4):
            written = Caller(self.source.address()).call("Kv.Put", key=b"a/%d" % (n % 3),
                                                         value=b"%d" % n)
            states[written.version] = ctl("scan", "a/")
        last = self.create()
        states |= {first["time"]: "", last["time"]: ctl("scan", "a/")}
        ctl("put", "b", "stays")
        restore = ["restore", self.directory, "--prefix", "a/"]
        self.assertIn("--replace", ctl(*restore, code=5))
        for at, state in states.items():
            ctl(*restore, "--replace", "--at", at, *([] if state else ["--allow-empty"]))
            self.assertEqual(ctl("scan", "a/"), state)
        for at in (first["timestamp"] - 1, last["timestamp"] + 1, "yesterday", ""):
            ctl(*restore, "--replace", "--at", at, code=2)
        self.assertEqual(ctl("get", "b").strip(), "stays")

    def test_damage_is_found_and_never_restored(self):
        ctl, chance = self.source.ctl, random.Random(1)
        for n in range(3):
            ctl("put", n, "v" * 100)
            self.create()
        ctl("put", "newer", "stays")

        def expect_refusal():
            ctl("backup", "verify", self.directory, code=6)
            ctl("restore", self.directory, "--replace", code=6)
        files = sorted(self.directory.glob("*/*/*"))
        self.assertEqual(len(files), 6)
        for file in files:
            good = file.read_bytes()
            for bit in chance.sample(range(8 * len(good)), 6):
                file.write_bytes((int.from_bytes(good) ^ 1 << bit).to_bytes(len(good)))
                expect_refusal()
            file.write_bytes(good[:-1])
            expect_refusal()
            file.write_bytes(good)
        ctl("backup", "verify", self.directory)
        manifests_in(self.directory)[1].unlink()
        expect_refusal()
        ctl("get", "newer")
        self.assertEqual(self.create()["kind"], "full")

    def test_prune_keeps_whole_chains(self):
        made = [self.create(*flags) for flags in ([], [], ["--full"], [], ["--full"])]
        for keep, first in ((4, 0), (2, 2), (1, 4)):
            self.assertEqual(self.source.json("backup", "prune", self.directory, "--keep", keep),
                             made[first:])

    def test_an_archive_goes_on_after_an_outage(self):
        source = self.source
        self.directory.mkdir()
        source.spawn(*source.kvctl(), "backup", "create", self.directory, "--every-s", 1,
                     stdout=subprocess.DEVNULL)
        until(lambda: manifests_in(self.directory))
        source.kill(1)
        source.start(1)
        source.ctl("put", "k", "v")
        until(lambda: any((link["kind"], link["rows"]) == ("incremental", 1)
                          for link in source.json("backup", "list", self.directory)))
