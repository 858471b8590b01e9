"""Workers can drain a queue that has filled its quota."""
import unittest

from rpc import Caller
from stores import Cluster, until


class FullQueue(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.store = cls.enterClassContext(Cluster(1, "--cores", 8))
        cls.store.spread("shop/s")
        cls.ctl, cls.kv = cls.store.ctl, Caller(cls.store.address())
        cls.lease = int(cls.ctl("lease", "grant", "--ttl-ms", 600_000))
        for prefix in ("shop/", "other/"):
            cls.ctl("quota", "set", prefix, "1MiB")
        for delay_ms in (0, 0, 0, 0, 0, 1):
            cls.kv.call("Kv.Push", name=b"shop/mail", value=b"v", delay_ms=delay_ms)
        for prefix in ("shop/", "other/"):
            cls.kv.call("Kv.Put", key=f"{prefix}filler".encode(), value=bytes(1_100_000))
        for key in ("shop/a", "shop/z", "other/a"):
            until(lambda key=key: "quota exceeded" in cls.ctl("put", key, "v", code=None))

    def take(self, count):
        return self.kv.call("Kv.Take", name=b"shop/mail", lease_id=self.lease, count=count,
                            wait={"ms": 10_000}).items

    def complete(self, item, key, value="v"):
        """The output of a transaction that removes the item, and puts the key."""
        lines = [f"delete {done.decode()}" for done in item.done_keys]
        return self.ctl("txn", text="\n".join([*lines, f"put {key} {value}\n"]), code=None)

    def test_items_are_claimed_moved_and_completed_up_to_twice_the_quota(self):
        taken = list(self.take(6))
        self.assertGreaterEqual(len(taken), 5)
        taken += self.take(1) if len(taken) == 5 else []
        for action, retry in (("RETRY", {}), ("RETURN", {}), ("RETRY", {"delay_ms": 1})):
            self.assertTrue(self.kv.call("Kv.Finish", name=b"shop/mail", action=action, retry=retry,
                                         receipt=taken.pop().receipt).finished)
            taken += self.take(1)
        # A push within a user's transaction reserves its number first.
        self.assertEqual(self.kv.code("Kv.Push", name=b"shop/next", plan={}), "OK")
        self.assertNotEqual(self.kv.code("Kv.Push", name=b"shop/next"), "OK")
        for key in ("shop/near", "shop/sent"):  # in the queue's group, and in another one
            self.complete(taken.pop(), key)
            self.assertEqual(self.ctl("get", key).strip(), "v")
        self.assertIn("quota exceeded", self.complete(taken[0], "other/result"))
        self.complete(taken.pop(), "shop/large", "v" * 1_100_000)
        self.assertIn("quota exceeded", self.complete(taken[0], "shop/near"))


if __name__ == "__main__":
    unittest.main()
