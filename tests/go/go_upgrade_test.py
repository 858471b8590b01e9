"""The client finds the one upgraded store that serves locks, queues and collections."""
import unittest

from drivers import go
from releases import MixedStores


class RollingUpgrade(unittest.TestCase):
    def test_one_upgraded_store_suffices(self) -> None:
        cluster = self.enterContext(MixedStores("5477642"))
        cluster.old_ctl("collection", "create-index", "c", "n", "n", "--unique")
        cluster.old_ctl("collection", "put", "c", "old", '{"n": 1}')
        execute = self.enterContext(go(cluster.address(1)))
        self.assertEqual(execute("push", "q", "refused", 0), "!precondition")

        cluster.stop_safely(3)
        cluster.start_as(3, upgraded=True)
        for step, expected in [
                (["lock", "@first", "lock"], True),
                (["lock", "@second", "lock", {"wait": 10}], "!wait"),
                (["release", "@first"], None),
                (["transact", [["push", "q", "item", 0], ["record_put", "c", "new", '{"n": 2}']]],
                 []),
                (["take", "@item", "q", 60_000], ["item", 1]),
                (["done", "@item"], None),
                (["length", "q"], [0, 0, 0]),
                (["record_put", "c", "twin", '{"n": 1}'], "!exists"),
                (["find", "c", "n", []], [["old", "new"]])]:
            self.assertEqual(execute(*step), expected, step)
        cluster.old_ctl("collection", "verify", "c")
