"""The queries of several users on one real store."""
import unittest

from stores import Cluster, until

ENDLESS = "SELECT sum(a.n + b.n + c.n) FROM t a, t b, t c"


class Shares(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1, "--memory-mb", 256, tls=True))
        cls.ctl = cls.cluster.ctl
        rows = cls.cluster.home / "t.csv"
        rows.write_text("n\n" + "".join(f"{n}\n" for n in range(10_000)))
        cls.ctl("import", rows, "--prefix", "t/", "--header", "yes")
        cls.cluster.issue("--users", "ann,bob")
        cls.ctl("role", "grant", "analyst", "read,write,job", "t")
        for user in ("ann", "bob"):
            cls.ctl("user", "add", user, "--roles", "analyst")
        cls.ctl("auth", "enable")

    def submit(self, user, *words):
        job = int(self.ctl("sql", "--detach", *words, user=user))
        self.addCleanup(self.ctl, "job", "cancel", job, code=None)
        return job

    def test_a_short_query_runs_beside_endless_ones(self):
        jobs = [self.submit("ann", ENDLESS) for _ in range(5)]
        until(lambda: "running" in self.ctl("job", "show", jobs[0]))
        for user in ("bob", "ann"):
            self.assertEqual(self.cluster.json("sql", "SELECT count(*) FROM t", "--deadline-s", 60,
                                               user=user), [{"count": 10_000}])

    def test_an_output_waits_for_the_byte_limit(self):
        self.ctl("user", "set", "bob", "--bytes-per-second", 10_000)
        job = self.submit("bob", "CREATE TABLE t2 AS SELECT repeat('x', 100) FROM t")
        until(lambda: "10000 bytes per second" in self.ctl("job", "show", job))
        self.ctl("user", "set", "bob", "--bytes-per-second", 0)
        self.ctl("job", "watch", job)


if __name__ == "__main__":
    unittest.main()
