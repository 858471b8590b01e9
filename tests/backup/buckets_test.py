"""Buckets with policies, lifecycle rules and versioning, and their errors."""
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from s3_mock import S3Error
from stores import until
from targets import CORRUPT, Bucket, TargetTest


class Buckets(TargetTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cluster = cls.enterClassContext(cls.stores())
        cls.other = cls.enterClassContext(cls.stores())
        cls.cluster.fill("k/", 10)

    def setUp(self):
        self.target = Bucket(self.s3, self.id().split(".")[-1])

    def refusing(self, status, code, condition):
        def hook(*request):
            if condition(*request):
                raise S3Error(status, code)
        return mock.patch.object(self.s3, "hook", hook)

    def assert_backs_up(self, *flags):
        self.cluster.now()
        self.cluster.create(self.target, *flags)
        self.assert_restores(self.other, self.target, self.cluster.ctl("scan"))

    def test_a_refused_read_is_no_corruption(self):
        self.assert_backs_up()
        for nth in itertools.count():
            reads = itertools.count()
            with self.refusing(403, "AccessDenied", lambda method, name, _: (
                    method == "GET" and ".chain/" in name and next(reads) == nth)):
                done = self.cluster.attempt("backup", "verify", self.target, "--deep")
            self.assertNotEqual(done.returncode, CORRUPT, done.stderr)
            if next(reads) <= nth:
                break
        self.assertGreater(nth, 2)
        self.assert_backs_up()
        self.assertEqual(len(self.target.chains()), 1)

    def test_an_archived_chain_blocks_nothing(self):
        self.assert_backs_up()
        old = {self.target.prefix + name for name in self.target.names(".chain/")}
        self.assert_backs_up()
        with self.refusing(403, "InvalidObjectState",
                           lambda method, name, _: method == "GET" and name in old):
            self.assert_backs_up("--full")
            listed = self.cluster.json("backup", "list", self.target)
            self.assertEqual((listed[0]["kind"], listed[-1]["kind"]), ("unreadable", "full"))
            done = self.cluster.attempt("backup", "verify", self.target)
            self.assertNotIn(done.returncode, (0, CORRUPT))
            self.assertIn("archived", done.stderr)
            self.target.flip_bit(self.target.data()[-1])
            self.cluster.ctl("backup", "verify", self.target, code=CORRUPT)

    def check_write_once(self, code, condition):
        with self.refusing(403, code, condition), mock.patch.multiple(
                self.s3, fault_rate=0.1, faults=["cut_after"]):
            for flags in ([], [], ["--full"]):
                self.assert_backs_up(*flags)
            self.cluster.ctl("backup", "verify", self.target, "--deep")

    def test_a_retention_policy(self):
        self.check_write_once("RetentionPolicyNotMet", lambda method, name, _: (
            method in ("POST", "DELETE") or method == "PUT" and name in self.s3.objects))

    def test_enforced_conditional_writes(self):
        self.check_write_once("AccessDenied", lambda method, _, headers: (
            method == "PUT" and "If-None-Match" not in headers))

    def test_a_server_without_conditional_writes(self):
        for status, code in (501, "NotImplemented"), (400, "UnknownHeader"):
            self.target = Bucket(self.s3, code)
            with self.refusing(status, code, lambda *request: "If-None-Match" in request[2]):
                self.assert_backs_up()

    def test_a_failed_claim_never_becomes_an_overwrite(self):
        self.assert_backs_up()
        marker = self.target.prefix + "MARKER"
        claimed = self.s3.objects[marker]
        for code in "RequestTimeout", "ExpiredToken", "UnknownHeader":
            # The other cluster finds no marker, and then its conditional writes fail.
            def hook(method, name, headers, code=code):
                if method == "PUT" and name == marker and "If-None-Match" in headers:
                    self.s3.objects[marker] = claimed
                    raise S3Error(400, code)
            kept = {name: self.s3.objects.pop(name) for name in list(self.s3.objects)
                    if name.startswith(self.target.prefix)}
            with self.subTest(code), mock.patch.object(self.s3, "hook", hook):
                self.other.refusal("backup", "create", self.target)
                self.assertEqual(self.s3.objects[marker], claimed)
            self.s3.objects.update(kept)

    def test_an_odd_refusal_of_a_claim_is_no_reason_to_drop_its_condition(self):
        conditions = []

        def hook(method, name, headers):
            if method == "PUT" and name.endswith("MARKER"):
                conditions.append("If-None-Match" in headers)
                raise S3Error(400, "InvalidArgument", "The key is disabled")
        with mock.patch.object(self.s3, "hook", hook):
            message = self.other.refusal("backup", "create", self.target)
        self.assertIn("The key is disabled", message)
        self.assertEqual(set(conditions), {True})

    def test_a_restore_or_a_prune_does_not_choose_between_two_clusters(self):
        marker, timestamps = self.target.prefix + "MARKER", {}
        for value, cluster in ("first", self.cluster), ("second", self.other):
            self.s3.objects.pop(marker, None)
            cluster.ctl("put", "owner", value)
            timestamps[value] = cluster.create(self.target)["timestamp"]
        self.assertIn("backups of two clusters",
                      self.other.refusal("backup", "prune", self.target, "--keep", 1))
        restore = ["restore", self.target, "--replace"]
        message = self.cluster.refusal(*restore)
        for value, timestamp in timestamps.items():
            self.assertIn(f"--at {timestamp} for cluster", message)
            self.other.ctl(*restore, "--at", timestamp)
            self.assertEqual(self.other.ctl("get", "owner").strip(), value)

    def test_one_of_two_clusters_claims_a_target(self):
        waits = threading.Event()

        def delay_first_claim(method, name, _):
            if method == "PUT" and name.endswith("MARKER") and not waits.is_set():
                waits.set()
                until(lambda: name in self.s3.objects)
        with mock.patch.object(self.s3, "hook", delay_first_claim), ThreadPoolExecutor() as pool:
            late = pool.submit(self.other.refusal, "backup", "create", self.target)
            self.assertTrue(waits.wait(60))
            self.cluster.create(self.target)
            self.assertIn("holds backups of cluster", late.result())
        self.assert_backs_up()

    def test_retention_ignores_deleted_and_foreign_chains(self):
        source = Bucket(self.s3, "foreign")
        self.other.create(source)
        self.assert_backs_up()
        expired, = self.target.chains()
        self.enterContext(mock.patch.object(self.s3, "deleted", set(self.s3.objects)))
        self.assert_backs_up("--full")
        self.target.update({name: source[name] for name in source.names(".chain/")})
        self.schedule(self.cluster, self.target, "--keep", "3s")
        until(lambda: expired not in self.target.chains())
        verifications = len(self.target.names("/hashes/"))
        for _ in range(8):
            self.cluster.await_backup(self.target)
        self.assertEqual(len(self.target.names("/hashes/")), verifications)
        self.assertIn(source.chains()[0], self.target.chains())
