"""Stores that restart with other flags, addresses or resource limits."""
import unittest

from stores import Cluster, until


class Restarts(unittest.TestCase):
    def test_a_longer_election_timeout_is_recorded_until_its_promises_end(self):
        cluster = self.enterContext(Cluster(1, "--election-timeout-ms", 60_000))
        record = cluster.home / "1/PROMISE"
        cluster.flags = []
        for _ in range(2):
            cluster.kill(1)
            cluster.start(1)
            self.assertIn("does not vote for 60000 ms", cluster.log(1))
        cluster.ctl("put", "a sole voter", "does not wait")
        cluster.kill(1)
        record.unlink()
        cluster.start(1, "--election-timeout-ms", 1500)
        self.assertEqual(record.read_text().split()[0], "1500")
        cluster.kill(1)
        cluster.start(1)
        until(lambda: record.read_text().split()[0] == "600")

    def test_two_stores_exchange_their_addresses(self):
        cluster = self.enterContext(Cluster(3))
        for n in (2, 3):
            cluster.stop(n)
        cluster.ports[2], cluster.ports[3] = cluster.ports[3], cluster.ports[2]
        for n in (2, 3):
            cluster.start(n)

        def listed():
            return [line.split()[:2] for line in cluster.ctl("store", "list").splitlines()]

        until(lambda: all([str(n), cluster.address(n)] in listed() for n in (1, 2, 3)))
        cluster.kill(2)
        until(lambda: f'store 2 at "{cluster.address(2)}" has not responded'
              in cluster.ctl("health", code=None))

    def test_the_deepest_statements_do_not_depend_on_the_stack_limit(self):
        cluster = self.enterContext(Cluster(1))
        cluster.stop(1)
        words = cluster.kvd(1)
        cluster.kvd = lambda n: ["sh", "-c", 'ulimit -s 1024 && exec "$@"', "-", *words]
        cluster.start(1)
        for chain in ("+1" * 7999 + " " + "in(1)" * 9890, " isnull" * 9300,
                      " union select" * 5000, " from t" + " cross join t" * 5000):
            self.assertIn("nested too deeply", cluster.ctl("sql", "select 1" + chain, code=2))
