"""Modifications and copies of keys that have a TTL or a lease, and the language of kvctl txn."""
import json
import threading
import unittest

from rpc import Caller
from stores import Cluster, until

HOUR = 3_600_000


class Lifetimes(unittest.TestCase):
    """Keys below "m" are in one group; the others, and the records of leases, in another."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1, "--cores", 8))
        cls.ctl = cls.cluster.ctl
        cls.cluster.spread("m")
        cls.kv = Caller(cls.cluster.address())

    def grant(self):
        return self.ctl("lease", "grant", "--ttl-ms", HOUR).strip()

    def version(self, key):
        response = self.kv.call("Kv.Get", key=key.encode())
        return response.version if response.found else None

    def txn(self, script, *keys, **options):
        return self.ctl("txn", text=script.replace(";", "\n").format(*keys), **options)

    def modifications(self):
        """Functions that modify two keys with the value 1, and the value that results."""
        def each(*words):
            return lambda *keys: [self.ctl(words[0], key, *words[1:]) for key in keys]

        def script(text):
            return lambda *keys: self.txn(text, *keys)

        def batch(method, field, **operation):
            return lambda *keys: self.kv.call(
                method, **{field: [{"key": key.encode(), **operation} for key in keys]})
        return [(each("incr"), "2"), (each("append", "x"), "1x"),
                (script("incr {0};incr {1}"), "2"),
                (script("if {0} < 100;if {1} < 100;incr {0};incr {1}"), "2"),
                (script("append {0} x;append {1} x;get {0};get {1}"), "1x"),
                (script("incr {0};append {0} x;incr {1};append {1} x"), "2x"),
                (batch("Kv.Batch", "operations", increment={"delta": 2}), "3"),
                (batch("Kv.Txn", "success", append={"suffix": b"y"}), "1y")]

    def test_a_modification_keeps_the_ttl(self):
        for n, (modify, value) in enumerate(self.modifications()):
            with self.subTest(n):
                keys = f"a/ttl{n}", f"z/ttl{n}"
                for key in keys:
                    self.kv.call("Kv.Put", key=key.encode(), value=b"1", ttl_ms=HOUR)
                expected = [(value.encode(), self.version(key).expires_at) for key in keys]
                modify(*keys)
                self.assertEqual([(v.value, v.expires_at) for v in map(self.version, keys)],
                                 expected)

    def test_a_modification_keeps_the_lease(self):
        lease, leased = self.grant(), []
        for n, (modify, value) in enumerate(self.modifications()):
            keys = f"a/lease{n}", f"z/lease{n}"
            for key in keys:
                self.kv.call("Kv.Put", key=key.encode(), value=b"1", lease_id=int(lease))
            modify(*keys)
            self.assertEqual([self.version(key).value.decode() for key in keys], [value] * 2)
            leased += keys
        self.assertEqual(self.ctl("lease", "show", lease).splitlines()[1:], sorted(leased))
        self.ctl("lease", "revoke", lease)
        self.assertEqual([key for key in leased if self.version(key)], [])

    def test_a_put_replaces_ttl_and_lease(self):
        lease = self.grant()
        scripts = "incr {0};put {0} 2", "put {0} 1;incr {0}", "get {0};delete {0};incr {0} 2"
        for n, script in enumerate(scripts):
            self.ctl("put", f"a/put{n}", 1, "--lease", lease, "--ttl-ms", HOUR)
            self.ctl("incr", f"a/put{n}")
            self.txn(script, f"a/put{n}")
            self.ctl("incr", f"a/put{n}")
        self.ctl("lease", "revoke", lease)
        for n in range(len(scripts)):
            version = self.version(f"a/put{n}")
            self.assertEqual((version.value, version.expires_at), (b"3", 0))
        put = {"value": b"1", "keep_lifetime": True, "ttl_ms": 5}
        self.assertEqual(self.kv.code("Kv.Batch", operations=[{"key": b"a/put0", "put": put}]),
                         "INVALID_ARGUMENT")

    def test_a_lease_ends_while_its_key_is_being_modified(self):
        lease = self.grant()
        self.ctl("put", "a/hot", 0, "--lease", lease)
        stop = threading.Event()

        def count():
            exists = [{"key": b"a/hot", "absent": False}]
            while not stop.is_set():
                self.kv.code("Kv.Increment", key=b"a/hot", delta=1, conditions=exists)
        for _ in range(3):
            thread = threading.Thread(target=count)
            thread.start()
            self.addCleanup(thread.join)
        self.addCleanup(stop.set)
        until(lambda: int(self.version("a/hot").value) > 10)
        self.ctl("lease", "revoke", lease)
        self.assertIsNone(self.version("a/hot"))

    def test_a_restore_keeps_the_lease_of_a_modified_key(self):
        lease = self.grant()
        self.ctl("put", "r/counter", 1, "--lease", lease)
        self.ctl("incr", "r/counter")
        self.ctl("backup", "create", self.cluster.home / "backup")
        self.ctl("restore", self.cluster.home / "backup", "--prefix", "r/", "--replace")
        self.assertEqual(self.version("r/counter").value, b"2")
        self.ctl("lease", "revoke", lease)
        self.assertIsNone(self.version("r/counter"))

    def put_each_kind(self, prefix):
        self.ctl("put", prefix + "leased", 1, "--lease", self.grant())
        self.ctl("incr", prefix + "leased")
        self.ctl("put", prefix + "permanent", 1)
        self.ctl("put", prefix + "ttl", 1, "--ttl-ms", HOUR)

    def test_an_export_makes_no_key_permanent(self):
        self.put_each_kind("e/")
        for form in ("json", "raw"):
            file = self.cluster.home / f"export.{form}"
            report = self.ctl("export", file, "--prefix", "e/", "--format", form, code=None)
            self.ctl("import", file, "--prefix", f"copy-{form}/", "--format", form)
            self.assertIsNone(self.version(f"copy-{form}/e/leased"))
            self.assertEqual(self.version(f"copy-{form}/e/permanent").expires_at, 0)
            self.assertNotEqual(self.version(f"copy-{form}/e/ttl").expires_at, 0)
            self.assertIn("1 keys have a lease", report)
        self.assertIn("2 keys have a TTL or a lease",
                      self.ctl("export", "-", "--prefix", "e/", "--format", "text", code=None))

    def test_a_job_copies_temporary_keys_only_if_asked_to(self):
        self.put_each_kind("j/")
        copy = ["job", "run", "copy", "--input", "prefix:j/", "--output", "prefix:copied/"]
        self.assertIn("would be permanent", self.ctl(*copy, code=1))
        self.assertEqual(self.ctl("scan", "copied/"), "")
        self.assertIn("2 input keys have a TTL or a lease",
                      self.ctl(*copy, "-p", "permanent=true", code=None))
        self.assertNotEqual(self.ctl("scan", "copied/"), "")

    def test_txn_and_shell_store_json_as_it_is_typed(self):
        for command in ("txn", "shell"):
            for value in ({"name": "bob"}, {"a b": ["it's", "\n\"# }"]}, [1, 2]):
                for text in (json.dumps(value), json.dumps(value, separators=(",", ":"))):
                    self.ctl(command, text=f"put a/json {text}\n")
                    self.assertEqual(self.version("a/json").value.decode(), text)

    def test_txn_compares_decimal_numbers(self):
        self.ctl("put", "a/price", "10.5")
        self.txn("if a/price < 9", code=1)
        self.txn("if a/price > 9;if a/price = 10.50")
        self.ctl("put", "a/price", "10,5")
        self.assertIn("is not a number", self.txn("if a/price < 9;put a/cheap 1", code=None))
        self.assertIsNone(self.version("a/cheap"))
