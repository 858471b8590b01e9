"""A restore names the materialized views that it leaves without their continuous job."""
from stores import until
from targets import TargetTest

VIEW = "CREATE MATERIALIZED VIEW totals AS SELECT shop, sum(amount) AS total FROM sales GROUP BY 1"
WARNING = "totals/ is the output of a continuous job"


def sell(cluster, *rows):
    cluster.ctl("import", "--format", "csv", "--prefix", "sales/", "--key", "id", "-",
                text="\n".join(["id,shop,amount", *rows, ""]))


def await_total(cluster, total):
    until(lambda: str(total) in cluster.ctl("sql", "SELECT total FROM totals", code=None))


class Views(TargetTest):
    def warnings(self, cluster, target, *flags):
        done = cluster.attempt("restore", *target.words, "--replace", *flags)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stderr

    def test_a_view_is_named_until_it_is_created_again(self):
        source, other = (self.enterContext(self.stores()) for _ in range(2))
        sell(source, "1,Osaka,4000", "2,Osaka,700")
        source.ctl("sql", VIEW)
        await_total(source, 4700)
        for target in self.each_kind("views"):
            source.create(target)
            self.assertNotIn(WARNING, self.warnings(source, target, "--dry-run"))
            self.assertNotIn(WARNING, self.warnings(other, target, "--prefix", "sales/"))
            self.assertIn(WARNING, self.warnings(other, target))
        other.ctl("sql", VIEW, "--replace")
        sell(other, "3,Osaka,11")
        await_total(other, 4711)
        self.assertNotIn(WARNING, self.warnings(other, target, "--dry-run"))
        self.assertIn("will replace", self.warnings(other, target, "--prefix", "totals/"))
