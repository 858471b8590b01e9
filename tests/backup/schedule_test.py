"""A schedule verifies its chains, replaces a corrupt one, and deletes only whole expired chains."""
from stores import until
from targets import TICKS_PER_SECOND, Bucket, TargetTest


class OtherChains:
    """For S3Mock.denied: the names of all objects in new chains."""

    def __init__(self, target):
        self.known = [f"{chain:020}.chain/" for chain in target.chains()]

    def __contains__(self, name):
        return ".chain/" in name and not any(chain in name for chain in self.known)


class Schedule(TargetTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.source = cls.enterClassContext(cls.stores())
        cls.other = cls.enterClassContext(cls.stores())
        cls.source.fill("k/", 200)

    def verification(self, target):
        return self.source.status(target).get("verification", {"chain": 0, "error": ""})

    def await_pass(self, target, chain_min):
        def passed():
            found = self.verification(target)
            return int(found["chain"]) >= chain_min and not found["error"] and found
        return until(passed)

    def corrupt_newest_chain(self, target):
        """Its replacement cannot be written until allow_new_chains(), so that the state lasts."""
        self.s3.denied = OtherChains(target)
        self.addCleanup(self.allow_new_chains)
        objects = target.names(f"{target.chains()[-1]:020}.chain/data/")
        name = max(objects, key=lambda one: len(target[one]))
        target.flip_bit(name)
        return name

    def allow_new_chains(self):
        self.s3.denied = set()

    def test_a_failed_verification_is_reported_and_begins_a_new_chain(self):
        source, target = self.source, Bucket(self.s3, "verified")
        first = self.schedule(source, target, "--verify-every", "1s")
        chain, = target.chains()
        passed = self.await_pass(target, chain)
        self.assertTrue(target.names("/hashes/"))
        self.assertTrue(source.status(target)["encrypted"])
        self.assertEqual(source.json("backup", "status")[0]["last_verification"]["target"],
                         str(target))
        health = source.health()
        self.assertEqual([health[field]["name"] for field in ("last_backup", "last_verification")],
                         [str(target)] * 2)
        for name, timestamp in (("restorable", first), ("verified", int(passed["timestamp"]))):
            metric = f"kvd_backup_{name}_timestamp_seconds"
            until(lambda: (source.metric(metric, target) or 0) >= timestamp // TICKS_PER_SECOND)
            self.assertLessEqual(source.metric(metric, target), source.now() / TICKS_PER_SECOND)
        self.assertEqual(source.metric("kvd_backup_verification_failed", target), 0)

        name = self.corrupt_newest_chain(target)
        self.assertIn(name.split("/")[-1], until(lambda: self.verification(target)["error"]))
        until(lambda: "backup-verification-failed" in source.problems(target))
        until(lambda: source.metric("kvd_backup_verification_failed", target) == 1)

        self.allow_new_chains()
        self.await_pass(target, chain + 1)
        until(lambda: source.problems(target) == {"backup-unrestorable"})  # the corrupt chain
        until(lambda: source.metric("kvd_backup_verification_failed", target) == 0)
        source.await_backup(target)
        self.assert_restores(self.other, target, source.ctl("scan"))

    def test_expired_chains_stay_until_a_newer_one_has_passed_a_verification(self):
        source, target = self.source, Bucket(self.s3, "expiring")
        early = self.schedule(source, target, "--keep", "forever", "--verify-every", "never")
        source.create(target, "--full")
        good, corrupt = target.chains()
        until(lambda: int(source.status(target)["chain"]) == corrupt)
        source.await_backup(target)
        objects = set(target.names(f"{good:020}.chain/manifests/"))
        self.corrupt_newest_chain(target)
        source.ctl("backup", "schedule", target, "--keep", "1s")
        until(lambda: self.verification(target)["error"])
        self.assert_restores(self.other, target, source.ctl("scan", "--at", early), "--at", early)
        self.assertLessEqual(objects, set(target))

        self.allow_new_chains()
        until(lambda: target.chains()[0] > corrupt)
        self.assertGreater(int(self.verification(target)["chain"]), corrupt)
        source.await_backup(target)
        source.ctl("backup", "verify", target)
        self.assert_restores(self.other, target, source.ctl("scan"))
        self.other.refusal("restore", target, "--replace", "--at", early)

    def test_every_instant_is_restorable_across_full_backups(self):
        source, target = self.source, Bucket(self.s3, "renewed")
        instants = [self.schedule(source, target, "--full-every", "2s", "--keep", "1d")]
        until(lambda: instants.append(source.now()) or len(target.chains()) >= 3)
        source.await_backup(target)
        source.ctl("backup", "unschedule", target)
        self.assertNotIn(str(target), source.schedules())
        for at in [*instants[::len(instants) // 3 + 1], *(one - 1 for one in target.chains()[1:3])]:
            self.other.ctl("restore", target, "--replace", "--at", at)
            self.assertTrue(self.other.ctl("scan") == source.ctl("scan", "--at", at), at)

    def test_prune_keeps_a_chain_until_its_successor_has_caught_up(self):
        target = Bucket(self.s3, "overlap")
        self.schedule(self.source, target)
        self.source.create(target, "--full")
        self.source.ctl("backup", "unschedule", target)
        old, new = target.chains()
        # The old chain has continued during the full backup, and a third has no manifest.
        last = max(int(name[-20:]) for name in target.manifests())
        target[f"{old:020}.chain/manifests/{last + 1:020}"] = b""
        target[f"{old - 1:020}.chain/data/left-0"] = b""
        done = self.source.attempt("backup", "prune", target, "--keep", 1)
        self.assertIn(f"the chain {old} is kept too", done.stderr)
        self.assertEqual(target.chains(), [old, new])
        self.source.create(target, "--full")
        self.source.ctl("backup", "prune", target, "--keep", 2)
        self.assertEqual(target.chains()[0], new)

    def test_prune_keeps_whole_chains(self):
        for target in self.each_kind("pruned"):
            with self.subTest(str(target)):
                for flags in ([], [], ["--full"], []):
                    self.source.now()
                    self.source.create(target, *flags)
                listed = self.source.json("backup", "list", *target.words)
                self.assertEqual(self.source.json("backup", "prune", *target.words, "--keep", 2),
                                 listed)
                objects = len(target.data())
                kept = self.source.json("backup", "prune", *target.words, "--keep", 1)
                self.assertEqual([one["kind"] for one in kept], ["full", "incremental"])
                self.assertLess(len(target.data()), objects)
                self.assertEqual(self.source.create(target)["kind"], "incremental")
                self.assert_restores(self.other, target, self.source.ctl("scan"))
