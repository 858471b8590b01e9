"""Writes of a collection's keys that do not use its RPCs: the indexes stay right, or the collection
is marked as needing a repair."""
import itertools
import json
import re
import unittest
from typing import Any

from collection_calls import Collection
from rpc import Caller
from stores import Cluster, until

HOUR = 3_600_000


class Bypass(unittest.TestCase):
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
        users.put("ann", {"email": "a"})
        return users

    def put(self, users: Collection, record_id: str, email: Any, **fields: Any) -> Any:
        return self.kv.call("Kv.Put", key=users.key(f"r/{record_id}"),
                            value=json.dumps({"email": email}).encode(), **fields)

    def warned(self, *words: Any) -> list[str]:
        """Runs kvctl, and returns the collections for which it prints the repair command."""
        return re.findall(r'warning: collection "(.+)" needs a repair.* collection repair \1\n',
                          self.ctl(*words, code=None))

    def test_a_plain_put_or_delete_keeps_the_indexes(self) -> None:
        for users in (self.users(), self.users("spread")):
            key = users.key("r/ann")
            version = self.put(users, "ann", "b").version
            self.assertEqual(version, self.kv.call("Kv.Get", key=key).version.version)
            refused = self.put(users, "ann", "c", conditions=[{"key": key, "absent": True}])
            self.assertEqual((refused.applied, refused.current_version), (False, version))
            self.assertEqual((users.ids("email", "a"), users.ids("email", "b")), ([], ["ann"]))
            moved = self.kv.call("Kv.Batch", operations=[
                {"key": key, "delete": {}}, {"key": b"count", "increment": {"delta": 1}},
                {"key": users.key("r/bob"), "put": {"value": b'{"email": "b"}'}}])
            self.assertEqual([item.existed for item in moved.items], [True, False, False])
            self.assertEqual(users.ids("email", "b"), ["bob"])
            self.assertTrue(self.kv.call("Kv.Delete", key=users.key("r/bob")).existed)
            self.assertEqual(users.keys(), [b".collection"])

    def test_a_retry_is_applied_once(self) -> None:
        users = self.users()
        token = self.kv.call("Kv.Get", key=users.key("")).header.token

        def header(sequence: int, attempt: int) -> dict[str, Any]:
            return {"writer": {"client_id": 7, "sequence": sequence, "attempt": attempt,
                               "token": token}}
        first = self.put(users, "bob", "b", header=header(1, 1))
        users.call("WriteRecord", id="bob", action="DELETE")
        users.put("cy", {"email": "b"})
        self.assertEqual(self.put(users, "bob", "b", header=header(1, 2)).version, first.version)
        # The first attempt of a delete arrives after its retry, which has found nothing.
        self.kv.call("Kv.Delete", key=users.key("r/dan"), header=header(2, 2))
        users.put("dan", {})
        self.kv.call("Kv.Delete", key=users.key("r/dan"), header=header(2, 1))
        self.assertEqual((users.ids(""), users.needs_repair()), (["ann", "cy", "dan"], False))

    def test_other_writes_leave_the_mark(self) -> None:
        lease = int(self.ctl("lease", "grant", "--ttl-ms", HOUR))

        def delete_entries(users: Collection, atomic: bool) -> None:
            keys = {"start": users.key("i/"), "end": users.key("j")}
            self.assertEqual(self.kv.call("Kv.DeleteRange", range=keys, atomic=atomic).deleted, 1)
        writes = {
            "duplicate": lambda users: self.put(users, "eve", "a"),
            "invalid": lambda users: self.put(users, "eve", []),
            "lease": lambda users: self.put(users, "eve", "e", lease_id=lease),
            "lock": lambda users: self.kv.call("Kv.Acquire", name=users.key("r/ann"),
                                               lease_id=lease),
            "queue": lambda users: self.kv.call("Kv.Push", name=users.key("r")),
            "append": lambda users: self.assertEqual(
                self.kv.call("Kv.Append", key=users.key("r/eve"), suffix=b"{}").length, 2),
            "increment": lambda users: self.assertEqual(
                self.kv.call("Kv.Increment", key=users.key("r/eve"), delta=5).counter, 5),
            "ttl of the definition": lambda users: self.kv.call("Kv.Batch", operations=[
                {"key": users.key(".collection"), "change_ttl": {"set_ms": HOUR}}]),
            "otherwise": lambda users: self.kv.call(
                "Kv.Txn", compare=[{"key": users.key("r/ann"), "absent": True}],
                failure=[{"key": users.key("r/ann"), "delete": {}}]),
            "definition": lambda users: self.ctl(
                "put", users.key(".collection").decode(), '{"format": 1, "indexes": {}}'),
            "range": lambda users: delete_entries(users, atomic=False),
            "atomic range": lambda users: delete_entries(users, atomic=True),
        }
        for name, write in writes.items():
            with self.subTest(name):
                users = self.users()
                write(users)
                self.assertTrue(users.needs_repair())

    def test_writes_without_an_effect_on_an_index_leave_no_mark(self) -> None:
        users, plain = self.users(), Collection(self.kv, "plain")
        users.store({"r/ann": {"email": "a", "age": 31}})
        self.put(users, "ann", "b", ttl_ms=HOUR, conditions=[{"key": b"none", "absent": False}])
        self.kv.call("Kv.Batch", operations=[
            {"key": users.key("r/ann"), "change_ttl": {"set_ms": HOUR}}])
        self.kv.call("Kv.DeleteRange", range={"start": users.key("r/b"), "end": users.key("r0")})
        self.assertFalse(users.needs_repair())
        self.kv.call("Kv.DeleteRange", range={"start": users.key(""), "end": users.key("z")})
        plain.put("ann", {})
        self.put(plain, "ann", "a", ttl_ms=HOUR)
        self.assertEqual((users.keys(), plain.needs_repair()), ([], False))

    def test_a_condition_on_the_definition_does_not_hide_a_plain_write(self) -> None:
        users = self.users()

        def commit(*operations: dict[str, Any]) -> None:
            keys = [users.key(".collection"), *(operation["key"] for operation in operations)]
            found = [self.kv.call("Kv.Get", key=key).version.version for key in keys]
            self.assertTrue(self.kv.call("Kv.Batch", operations=operations, conditions=[
                {"key": key, **({"version_equals": version} if version else {"absent": True})}
                for key, version in zip(keys, found)]).conditions_held)
        commit({"key": users.key("r/bob"), "put": {"value": b'{"email": "b"}'}})
        commit({"key": users.key("r/ann"), "delete": {}})
        self.assertEqual((users.ids("email"), users.needs_repair()), (["bob"], False))
        plan = users.put("cy", {"email": "c"}, plan={}).plan
        commit(*({"key": write.key, "put": {"value": write.put.value}} for write in plan.writes),
               {"key": users.key("r/dan"), "put": {"value": b'{"email": "d"}'}})
        self.assertTrue(users.needs_repair())

    def test_only_a_complete_repair_clears_the_mark(self) -> None:
        users = self.users()
        self.put(users, "eve", "a")
        self.assertTrue(users.find("email", "a").needs_repair)
        self.kv.call("Kv.Delete", key=users.key(".needs-repair"))
        self.assertEqual(users.verify(repair=True), (0, 0, 1))
        self.assertTrue(users.put("eve", {"email": "e"}).needs_repair)
        users.verify()
        first = users.call("VerifyCollection", repair=True)
        self.kv.call("Kv.Append", key=users.key("r/cy"), suffix=b"{}")
        users.verify(repair=True, page_token=first.next_page_token)
        self.assertTrue(users.needs_repair())
        users.verify(repair=True)
        self.assertFalse(users.needs_repair())

    def test_health_reports_the_mark_until_the_repair(self) -> None:
        def reported() -> bool:
            return 'collection "unwell"' in self.ctl("health", code=None)
        users = self.users("unwell")
        self.kv.call("Kv.Append", key=users.key("r/cy"), suffix=b"{}")
        until(reported)
        users.verify(repair=True)
        until(lambda: not reported())

    def test_a_delete_of_the_prefix_warns_of_the_indexes(self) -> None:
        self.users("emptied")
        self.assertIn('also deletes the indexes of collection "emptied"',
                      self.ctl("delete", "--prefix", "emptied/", code=None))

    def test_a_delete_at_a_full_quota_leaves_the_mark(self) -> None:
        users = self.users("full")
        self.ctl("quota", "set", "full/", "1MiB")
        self.kv.call("Kv.Put", key=b"full/filler", value=bytes(1_100_000))
        until(lambda: "quota exceeded" in self.ctl("put", "full/probe", "v", code=None))
        entry = next(key for key in users.keys() if key.startswith(b"i/"))
        self.assertTrue(self.kv.call("Kv.Delete", key=users.key("") + entry).existed)
        self.assertTrue(users.needs_repair())

    def test_a_bulk_change_leaves_the_mark_unless_it_reverts_the_whole_prefix(self) -> None:
        rows = self.cluster.home / "rows.jsonl"
        rows.write_text('{"id": "bob", "email": "b"}\n')
        dump, backups = self.cluster.home / "dump.json", self.cluster.home / "backups"
        changes = {
            "import": lambda name, _: ("import", rows, "--prefix", f"{name}/r/", "--key", "id"),
            "dump": lambda *_: ("import", dump),
            "undo": lambda name, before: ("undo", f"{name}/r/ann", "--to", before),
            "delete": lambda name, _: ("delete", "--prefix", f"{name}/r/"),
            "steps": lambda name, _: ("delete", "--prefix", f"{name}/i/", "--no-atomic"),
            "restore": lambda name, _: ("restore", backups, "--prefix", f"{name}/r/", "--replace"),
        }
        for name, words in changes.items():
            with self.subTest(name):
                users = self.users(name)
                dump.unlink(missing_ok=True)
                self.ctl("export", dump, "--prefix", f"{name}/")
                if name == "restore":
                    self.ctl("backup", "create", backups)
                before = self.kv.call("Kv.Get", key=users.key("r/ann")).version.version
                users.put("ann", {"email": "new"})
                self.assertEqual(self.warned(*words(name, before)), [name])
                self.assertTrue(users.needs_repair())
                self.assertEqual(self.warned("undo", f"{name}/", "--to", before), [])
                self.assertEqual((users.needs_repair(), users.verify()), (False, (0, 0, 0)))
                self.assertEqual(self.warned("delete", "--prefix", f"{name}/"), [])
                self.assertEqual(users.keys(), [])

    def test_a_bulk_change_marks_only_the_collections_in_its_range_that_it_writes(self) -> None:
        rows = self.cluster.home / "keys.jsonl"
        rows.write_text("".join(f'{{"id": "{key}"}}\n' for key in ("a", "one/r/bob", "z")))
        written, by_job, other = map(self.users, ("wide/one", "merged/text/one", "wide/two"))
        self.assertEqual(self.warned("import", rows, "--prefix", "wide/", "--key", "id"),
                         ["wide/one"])
        self.ctl("put", "text/one/r/bob", "{}")
        self.ctl("job", "run", "grep", "-p", "pattern=.", "--input", "prefix:text/",
                 "--output", "prefix:merged/", "--merge")
        self.assertEqual([users.needs_repair() for users in (written, by_job, other)],
                         [True, True, False])
        self.assertEqual(self.warned("job", "run", "grep", "-p", "pattern=.", "--input",
                                     "prefix:text/", "--output", f"prefix:{other.name}/r/",
                                     "--merge"), [other.name])


if __name__ == "__main__":
    unittest.main()
