"""kvctl history and diff, times as arguments, and the setting history-retention-s."""
import datetime
import os
import random
import time
import unittest

from stores import Cluster, until
from watch_history_test import SMALL_BUDGETS, put, spread


def load(cluster, rows):
    cluster.ctl("import", "--format", "raw", "-",
                text="".join(f"{key}\t{value}\n" for key, value in rows.items()))


def time_of(timestamp):
    epoch = datetime.datetime.fromtimestamp(0, datetime.timezone.utc)
    return epoch + datetime.timedelta(milliseconds=timestamp >> 18)


class SeveralGroups(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(3, "--cores", 4))
        spread(cls.cluster)
        cls.ctl = cls.cluster.ctl

    def test_history_lists_puts_deletes_and_expiry_in_order(self):
        first = put(self.cluster, "n/key", "one")
        put(self.cluster, "n/key0", "a neighbour")
        self.ctl("append", "n/key", "\ttwo")
        self.ctl("delete", "n/key")
        self.ctl("put", "n/key", "brief", "--ttl-ms", 100)
        until(lambda: "no such key" in self.ctl("get", "n/key", code=None))
        lines = [line.split("\t") for line in self.ctl("history", "n/key").splitlines()]
        self.assertEqual([line[2:] for line in lines], [
            ["put", "one"], ["put", "one\\ttwo"], ["delete"], ["put", "brief"], ["delete"]])
        self.assertEqual(lines[0][0], str(first))
        for at in lines[0][:2]:
            self.assertEqual(self.ctl("get", "n/key", "--at", at), "one")
        later = self.cluster.json("history", "n/key", "--since", lines[2][0])
        self.assertEqual([("expires_at" in one, one["deleted"]) for one in later],
                         [(True, False), (False, True)])
        self.assertIn("has no versions", self.ctl("history", "n/never", code=1))

    def test_diff_lists_net_changes(self):
        load(self.cluster, dict.fromkeys(["d/back", "d/changed", "d/deleted", "d/same"], "old"))
        since = put(self.cluster, "d/kept", "old")
        for key, value in (("added", ""), ("back", "new"), ("back", "old"), ("changed", "first"),
                           ("changed", "new"), ("same", "old"), ("brief", "new")):
            last = put(self.cluster, f"d/{key}", value)
        self.ctl("delete", "d/brief")
        self.ctl("delete", "d/deleted")
        self.assertEqual(self.ctl("diff", "d/", "--since", since),
                         "added\td/added\t\nchanged\td/changed\told\tnew\n"
                         "deleted\td/deleted\told\n")
        self.assertEqual(self.ctl("diff", "--start", "d/b", "--end", "d/d", "--since", since,
                                  "--until", last, "--keys-only"),
                         "added\td/brief\nchanged\td/changed\n")
        self.assertIn("1 added, 1 changed, 1 deleted since ",
                      self.ctl("diff", "d/", "--since", since, "--count"))
        self.assertEqual(self.ctl("diff", "d/", "--since", "now"), "")

    def test_diff_by_changes_and_by_scans_equal_the_difference_of_two_scans(self):
        chance = random.Random(1)
        keys = [f"{group}~{n}" for group in "anz" for n in range(300)]
        load(self.cluster, dict.fromkeys(chance.sample(keys, 600), "old"))
        # Every group has reached this timestamp, so later writes are above it.
        since = self.cluster.json("diff", "--since", "1m", "--count")[0]["until"]
        before = self.rows()
        self.ctl("delete", "--range", "a~5", "n/")
        load(self.cluster, {key: chance.choice(["old", "new"]) for key in chance.sample(keys, 300)})
        after = self.rows()
        expected = [(key, before.get(key), after.get(key)) for key in sorted({*before, *after})
                    if before.get(key) != after.get(key)]
        self.assertGreater(len(expected), 200)
        for budgets in ({}, SMALL_BUDGETS):
            found = self.cluster.json("diff", "--since", since, env=os.environ | budgets)
            self.assertEqual([(one["key"], one.get("previous"), one.get("value")) for one in found],
                             expected)

    def rows(self):
        return {row["key"]: row["value"] for row in self.cluster.json("scan")}

    def test_every_option_for_a_timestamp_takes_a_time(self):
        then = time_of(put(self.cluster, "t/key", "before"))
        until(lambda: time_of(put(self.cluster, "t0")) > then)  # the same group's clock
        put(self.cluster, "t/key", "after")
        local = then.astimezone(datetime.timezone(datetime.timedelta(hours=5, minutes=30)))
        for text, zone in ((then.isoformat(), "UTC"), (local.isoformat(" "), "UTC"),
                           (local.strftime("%H:%M:%S.%f"), "Asia/Kolkata"),
                           (local.strftime("%H:%M:%S.%f"), "IST-5:30")):
            env = os.environ | {"TZ": zone}
            self.assertEqual(self.ctl("get", "t/key", "--at", text, env=env), "before")
        at = then.isoformat()
        self.assertEqual(self.ctl("scan", "t/", "--at", at), "t/key\tbefore\n")
        self.assertEqual(self.ctl("watch", "t/", "--after", at, "--limit", 1),
                         "put\tt/key\tafter\n")
        self.assertIn("before", self.ctl("job", "run", "word-count", "--input", "prefix:t/",
                                         "--timestamp", at))
        feed = self.cluster.home / "feed"
        self.ctl("changes", "t/", "--to", feed, "--after", at, "--limit", 1)
        self.assertIn('"after"', (feed / "changes-00000001.jsonl").read_text())
        self.assertEqual(self.ctl("diff", "t/", "--since", "5m"), "added\tt/key\tafter\n")

    def test_slips_are_refused_with_their_cause(self):
        stamp = int(time.time() + 3600) * 1000 << 18
        ahead = time_of(stamp).isoformat()
        self.assertIn("needs a unit", self.ctl("get", "k", "--at", 300, code=None))
        for words, cause in ((["diff", "n/"], "--since is required"),
                             (["diff", "--since", 5], "needs a unit"),
                             (["diff", "--since", "1m", "--until", "2m"], "is before --since"),
                             (["watch", "--after", ahead], "is in the future"),
                             (["diff", "--since", stamp], "ahead of the cluster's clock"),
                             (["history", "k", "--since", stamp], "ahead of the cluster's clock"),
                             (["diff", "--since", "1m", "--start", "b", "--end", "a"], "below"),
                             (["history", ""], "key"),
                             (["get", "k", "--at", int(time.time())], "Unix time"),
                             (["restore", "nowhere", "--at", int(time.time())], "Unix time")):
            self.assertIn(cause, self.ctl(*words, code=2))


class Retention(unittest.TestCase):
    def test_the_setting_overrides_the_flag_across_a_restart(self):
        cluster = self.enterContext(Cluster(1, "--retention-s", 1))
        cluster.ctl("setting", "set", "history-retention-s", 3600)
        first = put(cluster, "k", "one")
        put(cluster, "k", "two")
        put(cluster, "gone")
        cluster.ctl("delete", "gone")
        cluster.stop(1)
        cluster.start(1)
        until(lambda: (put(cluster, "other") - first) >> 18 > 4000)
        self.assertEqual([one["value"] for one in cluster.json("history", "k")], ["one", "two"])

        cluster.ctl("setting", "set", "history-retention-s", 0)
        until(lambda: put(cluster, "other") and "no versions" in cluster.ctl(
            "history", "gone", code=None))
        self.assertEqual([one["value"] for one in cluster.json("history", "k")], ["two"])
        self.assertIn("the retained history begins at 2", cluster.ctl("history", "k", code=None))
        for words in (["diff"], ["history", "k"]):
            self.assertIn("history-retention-s", cluster.ctl(*words, "--since", first, code=2))


if __name__ == "__main__":
    unittest.main()
