"""`kvctl queue` as shell scripts use it."""
import re
import unittest

from stores import Cluster, run, until


class Queues(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.ctl = cls.cluster.ctl

    def length(self, name: str) -> list[int]:
        return list(self.cluster.json("queue", "length", name)[0].values())

    def take(self, name: str, *flags: object) -> dict:
        return self.cluster.json("queue", "take", name, "--wait-ms", 0, *flags)[0]

    def assert_no_leases(self) -> None:
        self.assertNotIn("ttl_ms", self.ctl("-o", "json", "lease", "list"))

    def test_metrics_have_the_length_and_the_age(self) -> None:
        def metrics() -> dict[str, float]:
            page = run("curl", "-s", f"http://127.0.0.1:{self.cluster.port(1) + 1}/metrics")
            found = re.findall(r'^kvd_queue_(\w+){.*queue="counted".*} (\S+)$', page, re.M)
            return {name: float(value) for name, value in found}
        for delay in (0, 0, 600_000):
            self.ctl("queue", "push", "counted", "x", "--delay-ms", delay)
        until(lambda: metrics().get("delayed_items"))
        counts = metrics()
        self.assertGreater(counts.pop("oldest_ready_seconds"), 0)
        self.assertEqual(counts, {"ready_items": 2, "taken_items": 0, "delayed_items": 1})

    def test_items_are_pushed_listed_and_cancelled(self) -> None:
        first = self.ctl("queue", "push", "listed", text="a\tb").strip()
        late = self.cluster.json("queue", "push", "listed", "late", "--delay-ms", 600_000)[0]["id"]
        self.assertEqual(self.ctl("queue", "peek", "listed", "--limit", 5), f"{first}\ta\\tb\n")
        self.assertEqual(self.ctl("queue", "length", "listed"), "1 ready, 0 taken, 1 delayed\n")
        self.ctl("queue", "push", "", "the name of an unset variable", code=2)
        self.ctl("queue", "cancel", "listed", late)
        self.ctl("queue", "cancel", "listed", late, code=1)
        self.assertEqual(self.length("listed"), [1, 0, 0])

    def test_a_receipt_finishes_an_item_once(self) -> None:
        pushed = self.ctl("queue", "push", "mail", "hello").strip()
        receipt, *fields = self.ctl("queue", "take", "mail").split()
        self.assertEqual(fields, [pushed, "1", "hello"])
        self.ctl("queue", "take", "mail", "--wait-ms", 0, code=3)
        self.ctl("queue", "done", "other", receipt, code=5)
        self.ctl("queue", "done", "mail", pushed, code=2)
        self.ctl("queue", "return", "mail", receipt)
        self.ctl("queue", "done", "mail", receipt, code=5)
        for attempt in (1, 2):
            item = self.take("mail")
            self.assertEqual(item["attempt"], attempt)
            self.ctl("queue", "retry", "mail", item["receipt"], "--max-attempts", 2)
        self.ctl("queue", "done", "mail/dead", self.take("mail/dead")["receipt"])
        self.assertEqual(self.length("mail") + self.length("mail/dead"), [0] * 6)
        self.assert_no_leases()

    def test_the_exit_code_of_a_program_decides(self) -> None:
        pushed = self.ctl("queue", "push", "jobs", text="x" * 200_000).strip()
        self.ctl("queue", "run", "jobs", "no-such-program", code=127)
        self.ctl("queue", "run", "jobs", "sh", "-c", "exit 9", code=9)
        script = "echo $KVD_ITEM_ID $KVD_ITEM_ATTEMPT $(wc -c)"
        self.assertEqual(self.ctl("queue", "run", "jobs", "sh", "-c", script).split(),
                         [pushed, "2", "200000"])
        self.ctl("queue", "run", "jobs", "--wait-ms", 0, "true", code=3)
        self.assert_no_leases()

    def test_a_program_is_stopped_and_its_item_stays_if_the_claim_is_lost(self) -> None:
        self.ctl("queue", "push", "lost", "v")
        script = 'trap "exit 0" TERM; "$@"; sleep 100 & wait'
        self.ctl("queue", "run", "lost", "sh", "-c", script, "sh", *self.cluster.kvctl(),
                 "delete", "--prefix", "lost!0", code=5)
        self.assertEqual(self.length("lost"), [1, 0, 0])
