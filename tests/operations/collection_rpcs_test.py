"""The RPCs on collections. The conformance suite has the behaviour that the clients show."""
import contextlib
import itertools
import threading
import unittest
from collections.abc import Iterator
from typing import Any

import grpc

from collection_calls import Collection
from rpc import Caller
from stores import Cluster, until

EMAIL = {"name": "email", "fields": ["email"], "unique": True}


class CollectionRpcs(unittest.TestCase):
    """The records of the collection "spread" are in another group than its other keys."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(1, "--cores", 8))
        cls.cluster.spread("spread/r/")
        cls.kv = Caller(cls.cluster.address())
        # A plain client does not retry while the store's map of the shards is outdated.
        until(lambda: cls.kv.code("Kv.Delete", key=b"z") == "OK")

    def users(self, name: str) -> Collection:
        users = Collection(self.kv, name)
        self.assertTrue(users.create_index("email", unique=True).done)
        self.assertTrue(users.create_index("age").done)
        return users

    @contextlib.contextmanager
    def assert_fails(self, code: str, message: str) -> Iterator[None]:
        with self.assertRaises(grpc.RpcError) as raised:
            yield
        self.assertEqual(raised.exception.code().name, code, raised.exception.details())
        self.assertIn(message, raised.exception.details())

    def test_writes_keep_the_indexes_in_one_group_and_across_groups(self) -> None:
        for users in map(self.users, ("local", "spread")):
            self.assertFalse(users.put("ann", {"email": "a", "age": 31}).existed)
            users.put("bob", {"age": 31.0})
            users.put("cy", {"age": "old"})
            self.assertEqual(users.ids("age", 31), ["ann", "bob"])
            self.assertEqual(users.ids("age", to="99", reverse=True), ["bob", "ann"])
            self.assertEqual(users.ids("email", None), ["bob", "cy"])
            duplicate = {"name": users.name.encode(), "id": "eve", "json": '{"email": "a"}'}
            error = self.kv.call("Kv.Pipeline", items=[{"write_record": duplicate}]).items[0].error
            self.assertEqual(error.code, grpc.StatusCode.ALREADY_EXISTS.value[0])
            self.assertIn(b"email\0ann", error.SerializeToString())
            patched = users.call("WriteRecord", id="ann", action="PATCH",
                                 json='{"email": "b", "age": null}')
            self.assertEqual(patched.json, '{"email":"b"}')
            self.assertEqual((users.ids("email", "a"), users.ids("email", "b")), ([], ["ann"]))
            self.assertFalse(users.call("WriteRecord", id="x", action="PATCH", json="{}").existed)
            self.assertTrue(users.call("WriteRecord", id="bob", action="DELETE").existed)
            self.assertEqual((users.ids(""), users.verify()), (["ann", "cy"], (0, 0, 0)))
            with self.assert_fails("FAILED_PRECONDITION", "now has the fields age"):
                users.find("age", 31, fields=["years"])

    def test_a_retry_returns_the_first_result_and_changes_nothing(self) -> None:
        users = self.users("retried")
        token = self.kv.call("Kv.Get", key=b"retried").header.token
        writes = [{"json": '{"age": 1}'}, {"action": "PATCH", "json": '{"n": 2}'},
                  {"action": "DELETE"}]

        def write_all(attempt: int) -> list[tuple[bool, str]]:
            writer = {"client_id": 7, "attempt": attempt, "token": token}
            responses = [users.call("WriteRecord", id="ann", **write,
                                    header={"writer": {**writer, "sequence": sequence}})
                         for sequence, write in enumerate(writes, 1)]
            return [(response.existed, response.json) for response in responses]
        results = [(False, ""), (True, '{"age":1,"n":2}'), (True, "")]
        self.assertEqual(write_all(1), results)
        self.assertEqual(write_all(2), results)
        self.assertEqual(users.keys(), [b".collection"])

    def test_a_plan_uses_the_reads_of_the_client_and_writes_nothing(self) -> None:
        users = self.users("planned")
        first = users.put("ann", {"email": "a"}, plan={}).plan
        self.assertEqual((len(first.writes), users.keys()), (3, [b".collection"]))
        reads = [{"key": write.key, "rows": [{"key": write.key, "value": write.put.value}]}
                 for write in first.writes]
        second = users.put("eve", {"email": "a"}, plan={"reads": reads}).plan
        self.assertIn('record "ann" has the same email', second.error.message)
        self.assertFalse(second.writes)
        self.assertEqual(users.ids("email", "a", plan={"reads": reads}), ["ann"])

    def test_a_truncated_page_continues_at_its_timestamp(self) -> None:
        users = self.users("large")
        ids = [f"{n:02}" for n in range(20)]
        for record_id in ids:
            users.put(record_id, {"age": 1, "text": "x" * 250_000})
        firsts = {index: users.find(index) for index in ("", "age")}
        self.assertTrue(users.find("", plan={}).truncated)
        users.call("WriteRecord", id=ids[-1], action="DELETE")
        for index, first in firsts.items():
            self.assertTrue(first.truncated)
            rest = users.ids(index, page_token=first.next_page_token, timestamp=first.timestamp)
            self.assertEqual([record.id.decode() for record in first.records] + rest, ids)

    def test_a_deleted_definition_does_not_lose_a_declared_unique_index(self) -> None:
        users = self.users("declared")
        self.kv.call("Kv.DeleteRange", range={"start": b"declared/", "end": b"declared0"})
        users.put("ann", {"email": "a"}, declared=[EMAIL])
        with self.assert_fails("ALREADY_EXISTS", "violates the unique index"):
            users.put("eve", {"email": "a"}, declared=[EMAIL])
        dropped = users.call("ChangeIndex", index=EMAIL, drop=True, wait={"ms": 50_000})
        self.assertTrue(dropped.done and dropped.existed)
        users.put("eve", {"email": "a"}, declared=[EMAIL])
        users.store({".collection": None})
        with self.assert_fails("FAILED_PRECONDITION", "create the index again"):
            users.put("cy", {}, declared=[EMAIL])

    def test_a_build_ends_beside_writers_and_without_its_client(self) -> None:
        orders = Collection(self.kv, "orders")
        orders.store({f"r/a{n:04}": {"n": n} for n in range(1000)} | {"r/z": {}})
        stop = threading.Event()

        def write() -> None:
            for n in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
                orders.put(f"b{n:06}", {"n": -n - 1})
                orders.put("a0500", {"n": 500, "writes": n})
        writer = threading.Thread(target=write)
        writer.start()
        try:
            self.assertTrue(orders.create_index("n", unique=True, wait={}).begun)
            definition = orders.key(".collection")
            until(lambda: b"ready" in self.kv.call("Kv.Get", key=definition).version.value)
        finally:
            stop.set()
            writer.join()
        self.assertEqual((orders.ids("n", 500), orders.verify()), (["a0500"], (0, 0, 0)))

    def test_a_build_finds_the_records_of_a_group_whose_clock_is_ahead(self) -> None:
        with Cluster(1, "--cores", 8) as cluster:
            cluster.spread("c/r/")
            orders = Collection(Caller(cluster.address()), "c")
            until(lambda: orders.kv.code("Kv.Delete", key=b"z") == "OK")
            now = orders.kv.call("Kv.Put", key=b"z").version
            # A timestamp has 18 bits below its milliseconds.
            writer = {"client_id": 7, "sequence": 1, "token": now + (400 << 18)}
            orders.kv.call("Kv.Put", key=b"c/r/a", value=b'{"n": 1}', header={"writer": writer})
            orders.create_index("n")
            self.assertEqual(orders.ids("n", 1), ["a"])

    def test_a_failed_build_names_the_record_and_leaves_no_key(self) -> None:
        orders = Collection(self.kv, "rejected")
        orders.store({f"r/{n:03}": {"n": n % 299} for n in range(300)})
        with self.assert_fails("ALREADY_EXISTS", 'record "299" violates the unique index "n"'):
            orders.create_index("n", unique=True)
        self.assertEqual([key for key in orders.keys() if key[:2] != b"r/"], [b".collection"])

    def test_any_operation_resumes_an_interrupted_build(self) -> None:
        orders = Collection(self.kv, "interrupted")
        index: dict[str, Any] = {"fields": ["n"], "unique": False, "state": "building"}
        orders.store({"r/a": {"n": 1}, ".collection": {"format": 1, "indexes": {"n": index}}})
        until(lambda: self.kv.code("Kv.FindRecords", name=b"interrupted", index="n") == "OK")
        self.assertEqual(orders.ids("n", 1), ["a"])

    def test_repair_and_clear(self) -> None:
        users = self.users("repaired")
        users.put("ann", {"email": "a"})
        users.store({f"r/{n}": {"email": n} for n in range(300)}
                    | {"r/ann": {"email": "b"}, "r/eve": {"email": "b"}, "r/list": []})
        with self.assert_fails("FAILED_PRECONDITION", "run kvctl collection repair"):
            users.find("email", "a")
        findings = [text for page in users.pages("VerifyCollection") for text in page.findings]
        self.assertEqual(findings[0], 'no record produces the entry ("email", "a")')
        self.assertEqual(len(findings), 1 + 20 + 1)
        self.assertEqual(users.verify(repair=True), (602, 1, 2))
        self.assertEqual(users.verify(), (0, 0, 2))
        users.store({"r/7": None})
        self.assertEqual(sum(page.deleted for page in users.pages("ClearCollection")), 302)
        self.assertEqual(users.keys(), [b".collection"])


if __name__ == "__main__":
    unittest.main()
