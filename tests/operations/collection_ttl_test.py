"""A record with a TTL expires together with its index entries."""
import json
import unittest

from collection_calls import Collection
from rpc import Caller
from stores import Cluster, until

HOUR = 3_600_000


class Expiry(unittest.TestCase):
    """The keys from "spread/r/" on are in another group than all others."""

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(1, "--cores", 8))
        cls.cluster.spread("spread/r/")
        cls.ctl = cls.cluster.ctl
        cls.kv = Caller(cls.cluster.address())
        until(lambda: cls.kv.code("Kv.Delete", key=b"z") == "OK")

    def users(self, name: str) -> Collection:
        users = Collection(self.kv, name)
        users.create_index("email", unique=True)
        users.create_index("city")
        users.put("stays", {"email": "s"})
        return users

    def expires_at(self, users: Collection, record_id: str) -> int:
        return self.kv.call("Kv.Get", key=users.key(f"r/{record_id}")).version.expires_at

    def await_only_the_permanent_record(self, users: Collection) -> None:
        until(lambda: users.ids("") == ["stays"])
        self.assertEqual((len(users.keys()), users.verify(), users.needs_repair()),
                         (4, (0, 0, 0), False))

    def test_a_record_and_its_entries_are_deleted_at_one_timestamp(self) -> None:
        for users in (self.users("one"), self.users("spread")):
            began = users.put("ann", {"email": "a", "city": "Osaka"}, ttl_ms=1).header.token
            self.await_only_the_permanent_record(users)
            deletes = self.cluster.json("watch", f"{users.name}/", "--since", began, "--limit", 3)
            self.assertEqual(len({one["version"] for one in deletes}), 1)
            users.put("bob", {"email": "a"})

    def test_more_records_expire_than_one_log_entry_lists(self) -> None:
        users = self.users("many")
        for first in range(0, 500, 100):
            ids = [str(number) for number in range(first, first + 100)]
            self.kv.call("Kv.Batch", operations=[
                {"key": users.key(f"r/{one}"),
                 "put": {"value": json.dumps({"email": one}).encode(), "ttl_ms": 300}}
                for one in ids])
        self.await_only_the_permanent_record(users)

    def test_a_locked_collection_does_not_delay_other_keys(self) -> None:
        locked, other = self.users("locked"), self.users("other")
        locked.put("ann", {"email": "a"}, ttl_ms=HOUR)
        entries = {"range": {"start": locked.key("i/"), "end": locked.key("j")}}
        change = self.kv.call("Bulk.BeginChange", request_id=1, ranges=[entries], exclusive=True)
        self.kv.call("Kv.Batch", operations=[
            {"key": locked.key("r/ann"), "change_ttl": {"set_ms": 1}}])
        until(lambda: self.kv.code("Kv.Get", key=locked.key("r/ann")) == "RESOURCE_EXHAUSTED")
        other.put("bob", {"email": "b"}, ttl_ms=1)
        self.await_only_the_permanent_record(other)
        self.assertEqual(self.ctl("scan", "locked0", "--count"), "0\n")
        self.assertEqual(self.kv.code("Kv.FindRecords", name=b"locked"), "RESOURCE_EXHAUSTED")
        self.ctl("op", "cancel", change.change_id)
        until(lambda: self.kv.code("Kv.Get", key=locked.key("r/ann")) == "OK")
        self.await_only_the_permanent_record(locked)

    def test_keys_that_only_look_like_records_expire(self) -> None:
        self.ctl("shard", "split", "a/r/")
        for key in (b"a/r/x", b"zz/r/x"):
            self.kv.call("Kv.Put", key=key, value=b"text", ttl_ms=1)
            until(lambda: not self.kv.call("Kv.Get", key=key).found)

    def test_a_put_replaces_the_ttl_and_a_patch_keeps_it(self) -> None:
        users = self.users("changed")
        users.put("ann", {}, ttl_ms=HOUR)
        first = self.expires_at(users, "ann")
        users.put("ann", {"city": "Osaka"}, action="PATCH")
        self.assertLess(abs(self.expires_at(users, "ann") - first), first // 1_000_000)
        users.put("ann", {}, action="PATCH", ttl_ms=9 * HOUR)
        self.assertGreater(self.expires_at(users, "ann") - first, first // 1_000_000)
        users.put("ann", {})
        self.assertEqual(self.expires_at(users, "ann"), 0)
        for fields in ({"action": "DELETE", "ttl_ms": 1}, {"json": "{}", "ttl_ms": 1 << 60}):
            self.assertEqual(self.kv.code("Kv.WriteRecord", name=b"changed", id="ann", **fields),
                             "INVALID_ARGUMENT")

    def test_an_undo_and_a_restore_leave_no_entries_of_expired_records(self) -> None:
        users = self.users("revived")
        backup = self.cluster.home / "backup"

        def backed_up() -> int:
            """Repeats the backup if the record has expired before it."""
            at = users.put("ann", {"email": "a"}, ttl_ms=1500).header.token
            self.ctl("backup", "create", backup)
            return self.expires_at(users, "ann") and at
        before = until(backed_up)
        self.await_only_the_permanent_record(users)
        self.ctl("undo", "revived/", "--to", before)
        self.await_only_the_permanent_record(users)
        users.put("ann", {"email": "a", "city": None, "later": True})
        self.ctl("undo", "revived/", "--to", before)
        self.await_only_the_permanent_record(users)
        self.ctl("restore", backup, "--prefix", "revived/", "--into", "copy/")
        self.await_only_the_permanent_record(Collection(self.kv, "copy"))


if __name__ == "__main__":
    unittest.main()
