"""The launcher of all tests, with shell scripts as tests and a copy of sleep as a store."""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

from registered import SOURCE

# Starts a store with a log, as the launchers of stores do, and waits until it runs.
STORE = """echo serving >$TMPDIR/1.log; ln $TMPDIR/1.log $KVD_TEST_LOGS/1.log
    ./kvd 600 & echo $! >pid; echo $TMPDIR >scratch
    until [ "$(cat /proc/$!/comm)" = kvd ]; do :; done
"""


class Launch(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copy(shutil.which("sleep"), self.home / "kvd")

    def launch(self, script, *words, code, **variables):
        done = subprocess.run(
            [sys.executable, SOURCE / "tests/tools/launch.py", self.home / "tests", "one_test",
             "sh", "-c", STORE + script, "sh", *words], cwd=self.home, text=True, check=False,
            env={"PATH": os.environ["PATH"], **variables}, capture_output=True)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        self.assertFalse(os.path.exists(f"/proc/{int((self.home / 'pid').read_text())}"))
        self.assertFalse(os.path.exists((self.home / "scratch").read_text().strip()))
        return done.stdout

    def kept(self):
        return {file.name: file.read_text() for file in self.home.glob("tests/failures/*/*")}

    def test_a_pass_and_a_skip_leave_nothing(self):
        for code in 0, 77:
            self.assertEqual(self.launch(f"exit {code}", code=code), "")
        self.assertEqual(self.kept(), {})

    def test_a_failure_has_its_seed_its_command_and_its_evidence(self):
        output = self.launch('echo "seed $1"; eval "$KVD_ON_FAILURE"; rm $TMPDIR/1.log; exit 3',
                             "@SEED@", code=3, KVD_SEED="42")
        self.assertIn("seed 42\n", output)
        self.assertIn("To repeat: KVD_SEED=42 tests/run.sh -R '^one_test$'", output)
        self.assertEqual(self.kept()["1.log"], "serving\n")
        self.assertIn("./kvd 600", self.kept()["stacks-1.txt"])

    def test_a_test_that_hangs_is_ended(self):
        self.assertIn("not ended within 2 s", self.launch("wait", code=1, KVD_TEST_TIMEOUT="2"))
        self.assertIn("./kvd 600", self.kept()["stacks-1.txt"])

    def test_a_blocking_call_of_a_loop_fails_the_test(self):
        report = "echo A loop has called fsync >$KVD_TEST_LOGS/blocking-calls.txt"
        self.assertIn("A loop has called fsync", self.launch(report, code=1))

    def test_a_crash_is_named(self):
        self.assertIn("ended by SIGKILL", self.launch("kill -KILL $$", code=1))
