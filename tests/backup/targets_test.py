"""Which targets and options are accepted, and copies of backups between kinds of targets."""
from s3_mock import S3Mock
from stores import BIN, run, until
from targets import Bucket, LocalFolder, SharedFolder, Stores, TargetTest, allow, new_key
from targets import write_keys

INVALID = 2  # the exit code of kvctl and kvd


class SeparateStores(Stores):
    """Each store has its own flags and its own working directory."""

    def __init__(self, own_flags, **options):
        super().__init__(len(own_flags), **options)
        self.own_flags = own_flags

    def settle(self):
        """Two stores are too few for the groups to get further replicas."""
        for n in self.processes:
            until(lambda: "\nversion 1\n" not in (self.home / f"{n}/KVD").read_text())

    def kvd(self, n):
        directory = self.home / f"work{n}"
        directory.mkdir(exist_ok=True)
        return ["env", "--chdir", directory, *super().kvd(n), *self.own_flags[n - 1]]


class Targets(TargetTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.source = cls.enterClassContext(Stores(
            1, *allow(cls.s3, "/allowed"), "--backup-target", f"file://{cls.shared}",
            "--backup-key-file", cls.key_file, environment=cls.s3.environment()))
        cls.other = cls.enterClassContext(cls.stores())
        cls.source.fill("k/", 50)

    def test_only_allowed_targets_are_accessed(self):
        second = self.enterContext(S3Mock())
        bucket, outside = f"s3://{self.s3.bucket}", self.home / "shared-not"
        self.source.create(LocalFolder(outside))
        files, requests = set(self.home.rglob("*")), self.s3.requests
        schedules = self.source.schedules()
        for target in (bucket, f"{bucket}/other", f"{bucket}/allowed-not", "s3://other/allowed",
                       f"{bucket}/allowed/../other", f"{bucket}/allowed/..",
                       f"{bucket}/allowed/a?endpoint={second.endpoint}", "s3://",
                       f"{bucket}/allowed/{'x' * 600}", f"file://{self.home}", f"file://{outside}",
                       f"file://{self.shared}/../shared-not", f"file://{self.shared}/a/../..",
                       "file://shared"):
            for command in (["backup", "schedule"], ["backup", "create"], ["backup", "list"],
                            ["backup", "prune", "--keep", 1], ["restore", "--replace"]):
                with self.subTest(target=target, command=command):
                    self.source.refusal(*command, target)
        self.assertIn("--backup-target", self.source.refusal("backup", "create", f"{bucket}/other"))
        self.assertEqual(self.source.schedules().keys(), schedules.keys())
        self.assertEqual((set(self.home.rglob("*")), self.s3.requests, second.requests),
                         (files, requests, 0))

    def test_all_stores_must_share_the_target_and_the_key(self):
        second, own_key = self.enterContext(S3Mock()), write_keys(self.home / "own", self.key)
        # Like a mount point without its file server, this path is another folder at each store.
        common = ["--backup-target", "file:///proc/self/cwd",
                  "--backup-target", f"file://{self.shared}/unmounted",
                  "--backup-target", f"file://{self.shared}/both"]
        for name in ("both", "first"):
            (self.shared / name).mkdir()
        cluster = self.enterContext(SeparateStores(
            [[*common, *allow(self.s3), "--backup-key-file", self.key_file,
              "--backup-target", f"file://{self.shared}/first"],
             [*common, *allow(second), "--backup-key-file", own_key]],
            environment=self.s3.environment()))
        for target, cause in (("file:///proc/self/cwd/backups", "share"),
                              (Bucket(self.s3, "split"), "share"),
                              (SharedFolder(self.shared / "first"), "--backup-target")):
            with self.subTest(str(target)):
                output = cluster.refusal("backup", "schedule", target)
                self.assertIn(cause, output)
                self.assertRegex(output, "store [12]")
        # A missing mount may return, so kvctl retries until its timeout.
        run(BIN / "kvctl", "--connect", cluster.address(), "--timeout-ms", 500, "backup",
            "schedule", SharedFolder(self.shared / "unmounted/backups"), code=None)
        self.assertFalse((self.shared / "unmounted").exists())
        both = SharedFolder(self.shared / "both")
        write_keys(own_key, new_key())
        self.assertIn("key", cluster.refusal("backup", "schedule", both))
        self.assertEqual(cluster.schedules(), {})
        write_keys(own_key, self.key)
        self.schedule(cluster, both)

    def test_a_store_that_is_down_is_not_confused_with_the_one_that_relays(self):
        cluster, target = self.enterContext(self.stores(size=3)), SharedFolder(self.shared / "down")
        cluster.settle()
        cluster.create(target)
        cluster.kill(3)
        until(lambda: "store 3 is not used: cannot connect"
              in cluster.attempt("backup", "list", target).stderr)

    def test_a_read_only_bucket_is_refused_but_restores(self):
        target = Bucket(self.s3, "allowed/read-only")
        self.source.create(target)
        self.s3.read_only = True
        self.addCleanup(setattr, self.s3, "read_only", False)
        self.assertIn("AccessDenied", self.source.refusal("backup", "schedule", target))
        self.assert_restores(self.other, target, self.source.ctl("scan"))

    def test_another_cluster_may_only_read(self):
        for target in (Bucket(self.s3, "allowed/owned"), SharedFolder(self.shared / "owned")):
            self.source.create(target)
            objects = dict(target)
            for command in ("create", "schedule"):
                self.assertIn("cluster", self.other.ctl("backup", command, target, code=5))
            self.assertIn("belongs to cluster",
                          self.other.ctl("backup", "prune", target, "--keep", 1, code=5))
            self.assertNotIn(str(target), self.other.schedules())
            self.assert_restores(self.other, target, self.source.ctl("scan"))
            self.assertTrue(dict(target) == objects)

    def test_copies_restore_from_any_kind_of_target(self):
        originals = [LocalFolder(self.home / "format-1"), Bucket(self.s3, "allowed/original"),
                     LocalFolder(self.home / "encrypted", "--key-command", f"cat {self.key_file}")]
        for n, original in enumerate(originals):
            for _ in ("full", "incremental"):
                self.source.now()
                self.source.create(original)
            listed = self.source.json("backup", "list", *original.words)
            for copy in self.each_kind(f"copy{n}"):
                with self.subTest(original=str(original), copy=str(copy)):
                    copy.update(original)
                    self.assertEqual(self.other.json("backup", "verify", *copy.words), listed)
                    self.assert_restores(self.other, copy, self.source.ctl("scan"))

    def test_options_of_a_schedule(self):
        source, target = self.source, SharedFolder(self.shared / "options")

        def change(*flags):
            source.ctl("backup", "schedule", target, *flags)
            return source.status(target)["schedule"]
        expected = {"every_s": "60", "full_every_s": "86400", "keep_s": "0",
                    "verify_every_s": "86400", "bytes_per_second": str(32 << 20), "paused": False,
                    "history_percent": 10, "keep_history_s": "0", "target": str(target)}
        self.assertEqual(change(), expected)
        for flag, value, field, result in (
                ("--every", "2m", "every_s", "120"), ("--keep", "14d", "keep_s", "1209600"),
                ("--verify-every", "1h", "verify_every_s", "3600"),
                ("--keep", "forever", "keep_s", "0"),
                ("--full-every", "2h", "full_every_s", "7200"),
                ("--verify-every", "never", "verify_every_s", "0"),
                ("--rate", "unlimited", "bytes_per_second", "0"),
                ("--history-max", "0.5%", "history_percent", 0.5)):
            expected[field] = result
            self.assertEqual(change(flag, value), expected)
        for flag, values in {"--every": ["0s", "500ms", "1.5s", "-1s", "32d", "soon", ""],
                             "--full-every": ["0s", "1m", "1000d"], "--keep": ["0s", "long"],
                             "--verify-every": ["0s", "forever"], "--rate": ["0", "100B", "fast"],
                             "--history-max": ["0%", "101%", "-1%", "nan%", "much"]}.items():
            for value in values:
                with self.subTest(flag=flag, value=value):
                    output = source.ctl("backup", "schedule", target, flag, value, code=INVALID)
                    self.assertIn(flag.split("-")[2], output)
        self.assertEqual(source.status(target)["schedule"], expected)
        source.ctl("backup", "schedule", self.home / "local", code=INVALID)
        source.ctl("backup", "unschedule", target)
        self.assertIn(str(target), source.refusal("backup", "unschedule", target))

    def test_the_rate_of_reads(self):
        target = SharedFolder(self.shared / "rate")
        self.source.create(target)
        for command in (["backup", "verify"], ["backup", "verify", "--deep"],
                        ["restore", "--replace"]):
            for rate in ("1MB", "unlimited"):
                self.other.ctl(*command, target, "--rate", rate)
            for rate in ("999KB", "10", "fast"):
                self.assertIn("--rate", self.other.ctl(*command, target, "--rate", rate,
                                                       code=INVALID))
        self.assertEqual(self.other.ctl("scan"), self.source.ctl("scan"))
        for command in (["backup", "verify"], ["restore"]):
            self.assertIn("--rate", self.other.ctl(*command, target.path, "--rate", "1MB",
                                                   code=INVALID))

    def test_a_store_does_not_start_with_invalid_flags(self):
        endpoint = f"?endpoint={self.s3.endpoint}"
        short_key = write_keys(self.home / "short", self.key[:-1])
        for flag, value in [
                *(("--backup-target", target) for target in (
                    "file://shared", self.shared, f"file://{self.shared}/..", f"s3://{endpoint}",
                    f"s3://backups/..{endpoint}", f"s3://backups{endpoint}&colour=red")),
                ("--backup-key-file", short_key), ("--backup-key-file", self.home / "missing")]:
            with self.subTest(flag=flag, value=value):
                output = run("timeout", 10, BIN / "kvd", "--data-dir", self.source.home / "unused",
                             "--listen", self.source.address("unused"), flag, value, code=INVALID,
                             env=self.s3.environment() | {"PATH": "/usr/bin:/bin"})
                self.assertIn(flag, output)
                self.assertNotIn(self.key[:-1], output)
