"""Backups, pins and standing jobs are visible in kvctl health and in the metrics."""
import json
import math
import os
import re
import resource
import subprocess
import unittest

from rpc import Caller
from stores import Cluster, run, until

MAPPER = """function map(key, value)
  if value == "bad" then error("unusable value") end
  emit(key, value)
end
"""


class Background(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1, "--retention-s", 1))
        cls.ctl = cls.cluster.ctl
        (cls.cluster.home / "map.lua").write_text(MAPPER)

    def setUp(self):
        self.healthy()

    def health(self):
        return json.loads(self.ctl("-o", "json", "health", code=None))

    def healthy(self):
        until(lambda: self.health().get("healthy"))

    def problem(self, name):
        """Waits for the problem, and checks the exit code and the metric that its alert watches."""
        found = until(lambda: [t for t in self.health().get("troubles", []) if t["name"] == name])
        self.assertIn(name, self.ctl("health", code=1))
        self.assertEqual(self.metric(f'kvd_trouble{{trouble="{name}"}}'), 1)
        return found

    def metric(self, name):
        page = run("curl", "-s", "--noproxy", "*",
                   f"http://127.0.0.1:{self.cluster.port(1) + 1}/metrics")
        return float(re.search(rf"^{re.escape(name)}\S* (\S+)$", page, re.MULTILINE)[1])

    def setting(self, name, value, *kind):
        listed = self.cluster.json(*kind, "setting", "list")[0]["settings"]
        initial = next(one.get("initial", 0) for one in listed if one["name"] == name)
        self.ctl(*kind, "setting", "set", name, value)
        self.addCleanup(self.ctl, *kind, "setting", "set", name, initial)

    def start_job(self, name, value="good"):
        self.ctl("put", f"{name}/k", value)
        self.ctl("job", "run", "--map", f"lua:{self.cluster.home}/map.lua", "--input",
                 f"prefix:{name}/", "--output", f"prefix:out-{name}/", "--standing",
                 code=int(value == "bad"))

    def test_a_failed_run_is_reported_until_a_run_succeeds(self):
        self.start_job("c")
        self.ctl("put", "c/k", "bad")
        problem, = until(lambda: self.problem("standing-job-failed"))
        self.assertRegex(problem["what"], 'no longer updates "out-c/".*unusable value')
        self.ctl("put", "c/k", "good")
        self.healthy()
        self.ctl("job", "cancel", problem["subject"])

    def test_a_failed_standing_job_is_reported_until_it_is_cancelled_or_replaced(self):
        for name in "ab":
            self.start_job(name, "bad")
        until(lambda: len(self.problem("standing-job-failed")) == 2)
        first = self.problem("standing-job-failed")[0]
        self.assertRegex(first["what"], 'no longer updates "out-a/".*unusable value')
        self.assertIn("FAILED", self.ctl(*first["command"].split()[1:], code=None).upper())
        self.start_job("b")
        self.assertEqual(self.problem("standing-job-failed"), [first])

        # The report outlasts the job history and a restart, and the replaced job does not return.
        self.ctl("job", "cancel", int(first["subject"]) + 2)
        self.setting("job-history", 0, "job")
        until(lambda: not self.cluster.json("job", "list")[0].get("jobs"))
        self.cluster.kill(1)
        self.cluster.start(1)
        self.assertEqual(self.problem("standing-job-failed"), [first])
        self.ctl("job", "cancel", first["subject"])
        self.healthy()

    def test_a_failed_standing_job_is_reported_without_a_job_history(self):
        self.setting("job-history", 0, "job")
        self.start_job("d", "bad")
        until(lambda: not self.cluster.json("job", "list")[0].get("jobs"))
        problem, = self.health()["troubles"]
        self.assertRegex(problem["what"], 'no longer updates "out-d/".*unusable value')
        self.ctl("job", "cancel", problem["subject"])

    def test_a_backup_that_fails_hangs_or_stops_running_is_reported(self):
        failing, hanging, periodic = (self.cluster.home / name for name in ("f", "h", "p"))
        self.ctl("put", "k", "v")
        self.assertNotIn("the backup is complete", self.ctl(
            "backup", "create", failing, code=1, restore_signals=False,
            preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (0, 0))))
        self.assertIn("File too large", self.problem("backup-failed")[0]["what"])
        self.assertEqual(self.metric("kvd_backup_age_seconds"), math.inf)
        self.setting("backup-age-max-s", 3600)
        self.assertIn("no backup has completed", self.problem("backup-overdue")[0]["what"])
        self.ctl("backup", "create", failing)
        self.healthy()
        self.assertRegex(self.ctl("health"),
                         rf"^healthy\nlast successful backup: \S+ old \({failing}\)")
        self.assertLess(self.metric("kvd_backup_age_seconds"), 3600)

        # Opening a FIFO blocks, as reading from a file server that hangs does.
        stuck = hanging / next(failing.glob("*/manifests/*")).relative_to(failing)
        stuck.parent.mkdir(parents=True)
        os.mkfifo(stuck)
        create = [*self.cluster.kvctl(), "backup", "create"]
        processes = [self.cluster.spawn(*create, *words, stdout=subprocess.DEVNULL)
                     for words in ([hanging], [periodic, "--every-s", 1])]
        until(lambda: self.health()["last_backup"]["name"] == str(periodic))
        processes[1].kill()
        self.setting("background-stall-s", 5)
        until(lambda: {t["subject"] for t in self.health()["troubles"]}
              == {str(hanging), str(periodic)})
        self.assertIn(str(hanging), str(self.problem("backup-stalled")))
        self.assertRegex(self.ctl("backup", "status"), f"{hanging} +running")
        processes[0].kill()
        for directory in (hanging, f"{periodic}/"):
            self.ctl("backup", "status", "--dismiss", directory)
        self.healthy()
        self.assertIn("is listed", self.ctl("backup", "status", "--dismiss", hanging, code=None))
        for pin in self.cluster.json("backup", "pins")[0].get("pins", []):
            self.ctl("backup", "pins", "--release", pin["name"])

    def test_a_forgotten_pin_is_reported_until_it_is_released(self):
        Caller(self.cluster.address()).call("Controller.Pin", name="forgotten", seconds=86400)
        self.assertEqual(self.health().get("oldest_pin", {}).get("name"), "forgotten")
        self.setting("pin-age-max-s", 2)
        until(lambda: self.ctl("put", "k", "v") and not self.health()["healthy"])
        self.assertEqual(self.problem("pin-holds-history")[0]["subject"], "forgotten")
        self.assertGreaterEqual(self.metric("kvd_pin_age_seconds"), 2)
        self.assertIn('no pin "forgoten"',
                      self.ctl("backup", "pins", "--release", "forgoten", code=1))
        self.ctl("backup", "pins", "--release", "forgotten")
        self.assertEqual(self.metric("kvd_pin_age_seconds"), 0)
        self.healthy()
