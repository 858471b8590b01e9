"""A restore refuses before its first change, and keeps TTLs, leases and permissions."""
import os
import random
import shutil
import unittest
import unittest.mock

from backup_files import edited_manifest, manifests_in
from rpc import Caller
from stores import Cluster


class Restore(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.enterClassContext(unittest.mock.patch.dict(os.environ, KVD_SMALL_BUDGETS="1"))
        cls.source, cls.target = (cls.enterClassContext(Cluster(1)) for _ in range(2))

    def setUp(self):
        self.directory = self.source.home / self.id()
        for cluster in (self.source, self.target):
            cluster.ctl("put", "live/key", "stays")

    def create(self):
        return self.source.json("backup", "create", self.directory)[-1]["timestamp"]

    def restore(self, *flags, **options):
        return self.target.ctl("restore", self.directory, *flags, **options)

    def state(self):
        rows = Caller(self.target.address()).stream("Kv.Scan", [{}])
        return ([(row.key, row.version.version) for page in rows for row in page.rows
                 if not row.version.expires_at],
                [self.target.ctl(listed, "list") for listed in ("user", "role", "setting")])

    def expect_refusal(self, cause, *flags):
        before = self.state()
        self.assertIn(cause, self.restore(*flags, code=5))
        self.assertIn(cause, self.restore(*flags, "--dry-run", code=5))
        self.assertEqual(self.state(), before)

    def test_many_changed_keys_are_counted_by_a_sample_and_all_restored(self):
        self.create()
        rows = "".join(f"many/{n:05}\tv\n" for n in range(30_000))
        self.source.ctl("import", "--format", "raw", "-", text=rows)
        self.create()
        for cluster in (self.source, self.target):
            self.addCleanup(cluster.ctl, "delete", "--prefix", "many/")
        plan = self.target.json("restore", self.directory, "--prefix", "many/", "--dry-run")[0]
        self.assertTrue(plan["estimated"])
        self.assertAlmostEqual(plan["keys"], 30_000, delta=1_500)
        self.restore("--prefix", "many/")
        self.assertEqual(int(self.target.ctl("scan", "many/", "--count")), 30_000)

    def test_a_backup_without_keys_in_the_range_deletes_nothing(self):
        self.source.ctl("put", "none/deleted", "v")
        had_key = self.create()
        self.source.ctl("delete", "none/deleted")
        self.create()
        self.target.ctl("put", "none/live", "v")
        for part in (["--prefix", "none/l"], ["--prefix", "none/"], ["--range", "none/", "none0"],
                     ["--prefix", "none/l", "--at", had_key]):
            self.expect_refusal("--allow-empty", "--replace", *part)
        self.restore("--replace", "--prefix", "none/", "--allow-empty")
        self.assertEqual(self.target.ctl("scan", "none/"), "")
        self.assertIn("has no keys", self.restore("--prefix", "none/", code=None))

    def test_a_restore_does_not_delete_the_lock_that_it_runs_under(self):
        self.create()
        restore = [*self.target.kvctl(), "restore", self.directory, "--replace", "--keys-only"]
        self.assertIn("runs under the lock", self.target.ctl("lock", "ops", *restore, code=5))
        self.assertEqual(self.target.ctl("get", "live/key").strip(), "stays")
        self.target.ctl("lock", "ops", *restore, "--prefix", "live/")

    def test_a_backup_of_an_unfinished_restore_is_not_taken_for_a_good_one(self):
        good, mark = self.create(), ".kvd/tables/live/"
        self.source.ctl("put", mark, 'incomplete,",",","",""","restore of ""live/"""')
        self.addCleanup(self.source.ctl, "delete", mark)
        for copy in (["backup", "create", self.directory], ["export", "-"]):
            self.assertIn("was interrupted", self.source.ctl(*copy, code=None))
        flags = ["--replace", "--prefix", "live/"]
        self.expect_refusal("was unfinished", *flags)
        newest = self.source.json("backup", "list", self.directory)[-1]["timestamp"]
        self.restore(*flags, "--at", newest)
        self.assertIn("unfinished in a backup", self.target.ctl("get", mark))
        self.restore(*flags, "--at", good)
        self.target.ctl("get", mark, code=1)
        self.assertIn("its parent directory", self.target.ctl(
            "restore", next(self.directory.glob("*.chain")), code=2))

    def test_a_backup_to_a_missing_directory_counts_as_failed(self):
        self.directory.symlink_to("missing")
        self.source.ctl("backup", "create", self.directory / "b", code=1)
        self.assertIn("backup-failed", self.source.ctl("health", code=1))
        self.source.ctl("backup", "status", "--dismiss", self.directory / "b")

    def test_a_dry_run_counts_and_changes_nothing(self):
        self.source.ctl("import", "--format", "raw", "-",
                        text="".join(f"dry/{n:03}\t{n:013}\n" for n in range(300)))
        self.create()
        self.source.ctl("delete", "--prefix", "dry/1")
        self.source.ctl("put", "dry/000", "longer than before")
        self.source.ctl("put", "dry/new", "v")
        self.create()
        self.target.ctl("put", "dry/old", "v")
        self.expect_refusal("--replace", "--prefix", "dry/")
        before = self.state()
        plan, = self.target.json("restore", self.directory, "--prefix", "dry/", "--replace",
                                 "--dry-run")
        self.assertEqual((plan["keys"], plan["bytes"], plan["deleted"]), (201, 4000 + 5 + 8, 1))
        self.assertIn("nothing was changed", self.restore("--replace", "--dry-run"))
        self.assertEqual(self.state(), before)
        self.restore("--prefix", "dry/", "--replace")
        self.assertEqual(*(one.ctl("scan", "dry/") for one in (self.source, self.target)))

    def test_nothing_is_deleted_without_disk_space(self):
        self.create()
        low_water_mb = shutil.disk_usage(self.target.home).total // 2**20 + 1
        if low_water_mb > 2**20:
            self.skipTest("the disk is larger than the highest low-water mark")

        def restart(*flags):
            self.target.stop(1)
            self.target.start(1, *flags)
        restart("--disk-low-water-mb", low_water_mb)
        self.addCleanup(restart)
        self.target.ctl("get", "live/key")
        self.expect_refusal("not enough disk space", "--replace", "--prefix", "live/")
        self.restore("--replace", "--prefix", "live/", "--skip-space-check", "--dry-run")

    def test_a_setting_that_the_target_rejects_is_found_first(self):
        self.create()
        with edited_manifest(manifests_in(self.directory)[0]) as manifest:
            manifest.settings["replicas"] = 1000
        self.expect_refusal("replicas to 1000", "--replace")

    def test_no_user_gets_a_role_with_other_permissions(self):
        self.source.ctl("role", "grant", "shop", "read", "shop/")
        self.source.ctl("user", "add", "web", "--roles", "shop")
        self.addCleanup(self.source.ctl, "user", "remove", "web")
        self.create()
        self.target.ctl("role", "grant", "shop", "read,write", "s")
        self.expect_refusal('role shop has read,write on "s" in this cluster', "--replace")
        self.restore("--replace", "--keys-only")
        self.target.ctl("user", "add", "web")
        output = self.restore("--replace", code=None)
        self.assertIn("the role is not restored", output)
        self.assertIn("user web exists", output)
        self.target.ctl("user", "remove", "web")
        self.target.ctl("role", "remove", "shop")
        self.restore("--replace")
        for listed in ("user", "role"):
            self.assertEqual(*(one.ctl(listed, "list") for one in (self.source, self.target)))

    def grant(self):
        return self.source.ctl("lease", "grant", "--ttl-ms", 3_600_000).strip()

    def temporary_keys(self, cluster, lease):
        """The keys under t/ that have a TTL, and those of the lease."""
        pages = Caller(cluster.address()).stream(
            "Kv.Scan", [{"range": {"start": b"t/", "end": b"t0"}}])
        shown = cluster.ctl("lease", "show", lease).split()
        return ([row.key for page in pages for row in page.rows if row.version.expires_at],
                [word for word in shown if word.startswith("t/")])

    def test_every_route_keeps_ttls_and_leases(self):
        ctl, lease, states = self.source.ctl, self.grant(), {}
        for n in range(3):
            ctl("put", f"t/ttl{n}", 1, "--ttl-ms", 3_600_000)
            ctl("put", f"t/lease{n}", 1, "--lease", lease)
            if n == 1:
                ctl("put", "t/ttl0", 1, "--lease", lease)
                ctl("put", "t/lease0", 1, "--ttl-ms", 3_600_000)
            if n == 2:
                ctl("append", "t/ttl1", 1)
                ctl("txn", text="incr t/lease1\nincr t/lease0\n")
            # The second state lies inside an incremental backup.
            at = self.create() if n != 1 else Caller(self.source.address()).call(
                "Kv.Get", key=b"t/lease0").version.version
            states[at] = self.temporary_keys(self.source, lease), ctl("scan", "t/")
        for at, state in states.items():
            for part in (["--keys-only"], ["--prefix", "t/"]):
                self.restore("--replace", "--at", at, *part)
                self.assertEqual(
                    (self.temporary_keys(self.target, lease), self.target.ctl("scan", "t/")), state)

    def events_of_restore(self, cluster, prefix, *flags):
        """The sorted keys that a restore with --replace writes, with a minus if it deletes them."""
        caller, events = Caller(cluster.address()), []
        before = caller.call("Kv.Put", key=b"live/key").version
        cluster.ctl("restore", self.directory, "--replace", "--prefix", prefix, *flags)
        after = caller.call("Kv.Put", key=b"live/key").version
        keys = {"start": prefix.encode(), "end": prefix.encode() + b"~"}
        for page in caller.stream("Kv.Watch", [{"range": keys, "after": before,
                                                "progress_ms": 100}]):
            events += ["-" * event.deleted + event.key.decode() for event in page.events]
            if page.resolved >= after:
                return sorted(events)

    def test_only_keys_that_differ_are_written(self):
        ctl, generator, states = self.source.ctl, random.Random(1), {}
        caller, live = Caller(self.source.address()), {}

        def change(count):
            for _ in range(count):
                key = f"d/{generator.randrange(400):03}"
                if generator.random() < 0.3:
                    live.pop(key, None)
                    caller.call("Kv.Delete", key=key.encode())
                else:
                    live[key] = generator.choice("ab") * 200
                    caller.call("Kv.Put", key=key.encode(), value=live[key].encode())
        for split in ("d/100", "d/250"):
            ctl("shard", "split", split)
        for count in (500, 150, 150):
            change(count)
            states[self.create()] = dict(live)
        for prefix in ("d/", "d/2"):
            for at, saved in states.items():
                change(100)
                differing = [key for key in live.keys() | saved.keys()
                             if key.startswith(prefix) and live.get(key) != saved.get(key)]
                self.assertEqual(self.events_of_restore(self.source, prefix, "--at", at),
                                 sorted("-" * (key not in saved) + key for key in differing))
                for key in differing:
                    live.pop(key, None)
                live.update({key: saved[key] for key in differing if key in saved})
                self.assertEqual(dict(map(str.split, ctl("scan", "d/").splitlines())), live)

    def test_a_key_differs_if_its_ttl_or_lease_does(self):
        ctl, lease, other = self.source.ctl, self.grant(), self.grant()
        lifetimes = {"plain": [], "ttl": ["--ttl-ms", 3_600_000], "long": ["--ttl-ms", 7_200_000],
                     "lease": ["--lease", lease], "other": ["--lease", other]}
        pairs = [(saved, live) for saved in lifetimes for live in lifetimes]
        for saved, live in pairs:
            ctl("put", f"l/{saved}-{live}", "v", *lifetimes[saved])
        self.create()
        leased = ctl("lease", "show", lease).count("l/")
        for saved, live in pairs:
            if saved != live:
                ctl("put", f"l/{saved}-{live}", "v", *lifetimes[live])
        written = {key.lstrip("-") for key in self.events_of_restore(self.source, "l/")}
        self.assertEqual(written, {f"l/{saved}-{live}" for saved, live in pairs if saved != live})
        self.assertEqual(ctl("lease", "show", lease).count("l/"), leased)
        for one in (lease, other):
            ctl("lease", "revoke", one)
        self.assertEqual(set(ctl("scan", "l/").split()) - {"v"},
                         {f"l/{saved}-{live}" for saved, live in pairs
                          if saved not in ("lease", "other")})

    def test_a_key_of_an_ended_lease_is_never_written_as_a_permanent_one(self):
        lease = self.grant()
        self.source.ctl("put", "ended/lock", "holder", "--lease", lease)
        self.source.ctl("put", "ended/plain", "v")
        self.create()
        self.source.ctl("lease", "revoke", lease)
        self.create()
        caller = Caller(self.target.address())
        before = caller.call("Kv.Put", key=b"live/key").version
        self.restore("--prefix", "ended/")
        after, written = caller.call("Kv.Put", key=b"live/key").version, []
        for page in caller.stream("Kv.Watch", [{"range": {"start": b"ended/", "end": b"ended0"},
                                                "after": before, "progress_ms": 100}]):
            written += [event.key for event in page.events if not event.deleted]
            if page.resolved >= after:
                break
        self.assertEqual(written, [b"ended/plain"])
