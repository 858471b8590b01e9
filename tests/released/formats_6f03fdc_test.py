"""This build reads the data directories and the backups that 6f03fdc wrote."""
import releases
from stores import until


class Formats(releases.RecordedData):
    commit, base_port = "6f03fdc", 27500

    def test_data_directories(self):
        cluster = self.start_stores()
        self.check_data_directories(cluster)
        self.check_local_backups_are_continued_and_pruned(cluster)
        # The materialized view continues.
        cluster.ctl("put", "sales/added", "s0,2026-01-05,1.50")
        until(lambda: "642750.50" in cluster.ctl("sql", "SELECT * FROM revenue"))

    def test_backups(self):
        self.check_backups()
