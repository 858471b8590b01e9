"""kvctl collection load stores a file's records and their index entries, or nothing."""
import concurrent.futures
import gzip
import itertools
import json
import re
import signal
import subprocess
import threading
import unittest
from typing import Any

from collection_calls import Collection
from rpc import Caller
from stores import Cluster, until

ANN, BOB = {"id": "ann", "email": "a", "age": 31}, {"id": "bob", "email": "b", "age": 17}


def lines(*records: Any) -> str:
    return "".join(json.dumps(record) + "\n" for record in records)


def many(count: int, **fields: Any) -> str:
    return lines(*({"id": n, "email": f"e{n}", "age": n % 90, **fields} for n in range(count)))


class Load(unittest.TestCase):
    """The records of the collection "spread" are in another group than its other keys."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(1, "--cores", 8))
        cls.cluster.spread("spread/r/")
        cls.ctl = cls.cluster.ctl
        cls.kv = Caller(cls.cluster.address())
        # A plain client does not retry while the store's map of the shards is outdated.
        until(lambda: cls.kv.code("Kv.Delete", key=b"z") == "OK")
        cls.numbers = itertools.count()

    def users(self, name: str = "") -> Collection:
        users = Collection(self.kv, name or f"c{next(self.numbers)}")
        users.create_index("email", unique=True)
        users.create_index("age")
        users.put("ann", ANN)
        users.put("bob", BOB)
        return users

    def load(self, users: Collection, text: str, *flags: Any, code: Any = 0) -> str:
        return self.ctl("collection", "load", users.name, "-", *flags, text=text, code=code)

    def versions(self, users: Collection) -> dict[bytes, int]:
        pages = self.kv.stream("Kv.Scan", [{"prefix": users.key("")}])
        return {row.key: row.version.version for page in pages for row in page.rows}

    def record(self, users: Collection, record_id: str) -> Any:
        return json.loads(self.ctl("collection", "get", users.name, record_id))

    def assert_consistent(self, users: Collection) -> None:
        self.assertEqual((users.needs_repair(), users.verify()), (False, (0, 0, 0)))

    def test_adding_updates_records_at_one_timestamp_and_can_be_undone(self) -> None:
        users = self.users("spread")
        users.put("stays", {"email": "s"})
        before = self.versions(users)
        exchanged = lines({**ANN, "email": "b", "age": 32}, {**BOB, "email": "a"}, {"id": "x\0"},
                          {"id": "x"})
        output = self.load(users, many(3000) + exchanged, code=None)
        self.assertIn("loaded 3004 records", output)
        self.assertEqual([users.ids("email", email) for email in ("a", "b", "s", "e2999")],
                         [["bob"], ["ann"], ["stays"], ["2999"]])
        self.assertEqual(len(set(self.versions(users).values()) - set(before.values())), 1)
        self.assert_consistent(users)
        self.ctl(*re.findall(r"undo spread/ --to \d+ --until \d+", output)[0].split())
        self.assertEqual(self.versions(users).keys(), before.keys())
        self.assertEqual(users.ids("email", "a"), ["ann"])
        self.assert_consistent(users)

    def test_replacing_removes_the_mark_and_spares_a_nested_collection(self) -> None:
        users, nested = self.users("outer"), self.users("outer/nested")
        kept = self.versions(nested)
        self.ctl("delete", "--prefix", "outer/i/")
        self.assertIn("run kvctl collection repair first", self.load(users, many(1), code=None))
        self.load(users, lines({"id": "cy", "email": "a"}), "--replace")
        self.assertEqual((users.ids(""), users.ids("email", "a")), (["cy"], ["cy"]))
        self.assert_consistent(users)
        self.assertEqual(self.versions(nested), kept)

    def test_a_bad_record_fails_the_whole_load(self) -> None:
        users = self.users()
        before = self.versions(users)
        failures = [
            ({"id": 1}, 'line 3: the field "id" is "1", as in line 2'),
            ({"id": "x", "email": "e0"}, r'line 3: .* unique index .*\(email = "e0"\) in line 1'),
            ({"id": "x", "email": "a"}, r'line 3: .* record "ann" has .*\(email = "a"\)'),
            ({"id": "x", "age": [1]}, r'line 3: record "x" is invalid: .*\(age = \[1\]\)'),
            ({"id": "x", "note": "n" * 2**18}, 'line 3: record "x" .* the limit is 262144'),
            ({"id": ""}, 'line 3: the field "id" is ""'),
            ({"id": True}, 'line 3: the field "id" is true'),
            ({"name": "x"}, 'line 3: the field "id" is missing'),
            (5, 'line 3: "5" is not a JSON object'),
        ]
        for record, message in failures:
            with self.subTest(message):
                self.assertRegex(self.load(users, many(2) + lines(record), code=None),
                                 message + ".*; no record is stored")
        self.assertIn("line 3: not valid JSON",
                      self.load(users, many(2) + "{", "--replace", code=2))
        self.assertIn("it has no records", self.load(users, "", "--replace", code=2))
        self.assertEqual(self.load(users, ""), "loaded 0 records\n")
        self.assertEqual(self.versions(users), before)

    def test_a_stale_entry_or_an_occupied_prefix_is_refused(self) -> None:
        users = self.users()
        users.store({"r/ann": None})
        self.assertIn("stale entry", self.load(users, lines({"id": 1, "email": "a"}), code=None))
        self.ctl("put", "occupied/i/key", "value")
        self.assertIn('cannot create collection "occupied"',
                      self.load(Collection(self.kv, "occupied"), many(1), "--replace", code=None))

    def test_csv_and_other_formats(self) -> None:
        users = Collection(self.kv, "formats")
        table = 'no;a.zip;n;a.ok;tags\n007;01234;1.50;TRUE;"[""x""]"\n8;;;;\n'
        flags = ["--format", "csv", "--header", "yes", "--id", "no"]
        self.load(users, table, *flags, "--type", "n=numeric", "--type", "a.ok=boolean",
                  "--type", "tags=json")
        self.assertEqual(self.record(users, "007"),
                         {"no": "007", "a": {"zip": "01234", "ok": True}, "n": 1.5, "tags": ["x"]})
        self.assertIsNone(self.record(users, "8")["n"])
        for more, message in [(["--type", "n=bigint"], 'line 2: the field "n" is "1.50"'),
                              (["--type", "n=date"], "JSON has no type date"),
                              (["--columns", "no,b,b.c,d,e"], 'the column "b" conflicts'),
                              (["--columns", "b,c,d,e,f"], '--id "no" is not one of the columns')]:
            self.assertIn(message, self.load(users, table, *flags, *more, code=2))
        prices = ["id;Weight (kg.);price\n8;2;1.234,50\n", "--header", "yes", "--type",
                  "price=numeric"]
        self.assertIn("see --decimal-mark", self.load(users, *prices, code=2))
        self.load(users, *prices, "--decimal-mark", ",")
        self.assertEqual(self.record(users, "8"), {"id": "8", "Weight (kg.)": "2", "price": 1234.5})
        file = self.cluster.home / "page.json.gz"
        file.write_bytes(gzip.compress(json.dumps({"items": [{"u": {"id": 9}}]}).encode()))
        self.ctl("collection", "load", "formats", file, "--records", "items", "--id", "u.id")
        self.assertEqual(users.ids(""), ["007", "8", "9"])
        self.assertIn('line 1 (record 2): the field "id" is "1"',
                      self.load(users, '[{"id": 1}, {"id": 1}]', code=2))

    def test_old_records_that_exceed_one_response_are_updated(self) -> None:
        users = self.users()
        self.load(users, many(70, note="n" * 250_000))
        self.load(users, many(70, age=99))
        self.assertEqual(len(users.ids("age", 99)), 70)
        self.assert_consistent(users)

    def test_concurrent_writes_and_index_changes_are_kept(self) -> None:
        users, done = self.users(), threading.Event()

        def write() -> int:
            for n in itertools.count(1):
                self.ctl("collection", "put", users.name, f"w{n}", json.dumps({"email": f"w{n}"}))
                self.ctl("collection", "put", users.name, "7", json.dumps({"email": f"moved{n}"}))
                self.ctl("collection", "create-index", users.name, f"extra{min(n, 3)}", "round")
                if done.is_set():
                    break
            return n
        with concurrent.futures.ThreadPoolExecutor() as pool:
            writer = pool.submit(write)
            try:
                for number in range(5):
                    self.load(users, many(500, round=number))
            finally:
                done.set()
        self.assertEqual(sum(key.startswith(b"r/w") for key in users.keys()), writer.result())
        self.assert_consistent(users)

    def test_an_interrupted_load_leaves_nothing(self) -> None:
        users = self.users()
        before = self.versions(users)
        # Another change in its range keeps the load from committing.
        blocker = self.kv.call("Bulk.BeginChange", request_id=1, ranges=[
            {"range": {"start": users.key("r/"), "end": users.key("r0")}}])
        file = self.cluster.home / "many.jsonl"
        file.write_text(many(100))
        client = self.cluster.spawn(*self.cluster.kvctl(), "collection", "load", users.name, file,
                                    "--replace", text=True, stderr=subprocess.PIPE)
        self.assertTrue(any("waiting" in line for line in client.stderr))
        client.send_signal(signal.SIGTERM)
        self.assertEqual(client.wait(), -signal.SIGTERM)
        self.kv.call("Bulk.CancelChange", change_id=blocker.change_id)
        self.assertEqual(self.versions(users), before)

    def test_a_quota_refuses_the_whole_load(self) -> None:
        users = self.users("limited")
        before = self.versions(users)
        self.ctl("quota", "set", "limited/", "1MiB")
        self.assertRegex(self.load(users, many(20, note="n" * 100_000), code=None),
                         "quota.*; no record is stored")
        self.assertEqual(self.versions(users), before)
        for _ in range(2):
            self.load(users, many(7, note="n" * 100_000), "--replace")
        self.assert_consistent(users)

    def test_a_load_needs_only_the_permissions_of_a_writer(self) -> None:
        with Cluster(1, tls=True) as cluster:
            cluster.ctl("auth", "enable")
            cluster.ctl("collection", "create-index", "users", "email", "email", "--unique")
            for user, permissions in [("reader", "read"), ("writer", "write"),
                                      ("both", "read,write")]:
                cluster.issue("--users", user)
                cluster.ctl("role", "grant", user, permissions, "users/")
                cluster.ctl("user", "add", user, "--roles", user)
            words = ("collection", "load", "users", "-")
            for user, missing in [("reader", "write"), ("writer", "read")]:
                self.assertIn(f"no {missing} permission",
                              cluster.ctl(*words, text=many(5), user=user, code=8))
            cluster.ctl(*words, text=many(3), user="both")
            self.assertIn("3 records: 0 missing", cluster.ctl("collection", "verify", "users"))


if __name__ == "__main__":
    unittest.main()
