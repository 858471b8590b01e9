"""kvd demo: its suggestions work as printed, and nothing of it outlives it."""
import os
import pathlib
import re
import signal
import subprocess
import tempfile
import unittest

from stores import BIN, SOURCE, run, until


class Demo(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        # Settings for another cluster must not reach the demo.
        self.environment = {**os.environ, "TMPDIR": str(self.folder), "KVD_USER": "other",
                            "KVD_TLS_DIR": str(self.folder / "missing")}

    def start(self, *flags):
        self.demo = self.enterContext(subprocess.Popen(
            [BIN / "kvd", "demo", *flags], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, env=self.environment))
        self.addCleanup(self.demo.kill)
        return self.read_until("`exit` stops")

    def read_until(self, start):
        text = ""
        while not (line := self.demo.stdout.readline()).startswith(start):
            self.assertTrue(line, text)
            text += line
        self.last_line = line
        return text

    def shell(self, command):
        self.demo.stdin.write(f"{command}\nprintf '\\nexit code %s\\n' $?\n")
        self.demo.stdin.flush()
        text = self.read_until("exit code")
        return int(self.last_line.split()[-1]), text

    def pids(self):
        return [int(file.read_text()) for file in sorted(self.folder.glob("*/store-?.pid"))]

    def assert_gone(self, pids):
        self.assertEqual(list(self.folder.iterdir()), [])
        self.assertEqual([pid for pid in pids if os.path.exists(f"/proc/{pid}")], [])

    def test_the_suggestions(self):
        suggestions = re.findall(r"^  \d\. .*?  +(.*)", self.start("--load"), re.MULTILINE)
        self.assertEqual(len(suggestions), 5)
        before = self.pids()
        outputs = [self.shell(command)[1] for command in suggestions]
        self.assertIn("hello", outputs[0])
        self.assertEqual(self.shell("kvctl get sold/mug")[1].strip(), "1")
        self.assertIn("750", outputs[1])
        cents = sum(int(line.split(",")[-1].replace(".", "")) for line in
                    next(self.folder.glob("*/sales.csv")).read_text().split() if "Osaka" in line)
        self.assertRegex(outputs[2], rf"Osaka\s+{cents // 100}\.{cents % 100 // 10}")
        self.assertRegex(outputs[3], r"The\s+1000")
        self.assertRegex(outputs[4], r"(?m)^1 +\S+ +down")
        readings = int(self.shell("kvctl get load/readings")[1])
        until(lambda: int(self.shell("kvctl get load/readings")[1]) > readings)
        until(lambda: self.shell("kvctl verify")[0] == 0)
        pids = self.pids()
        self.assertEqual(pids[1:], before[1:])
        self.demo.communicate("exit 7\n", timeout=60)
        self.assertEqual(self.demo.returncode, 7)
        self.assert_gone(pids)

    def test_a_signal_removes_everything(self):
        self.start()
        pids = self.pids()
        self.demo.send_signal(signal.SIGHUP)
        self.assertEqual(self.demo.wait(60), 128 + signal.SIGHUP)
        self.assert_gone(pids)

    def test_an_interrupted_start_removes_everything(self):
        with subprocess.Popen([BIN / "kvd", "demo"], stdin=subprocess.PIPE,
                              stdout=subprocess.DEVNULL, env=self.environment) as demo:
            until(lambda: list(self.folder.glob("*/store-2.pid")))
            demo.send_signal(signal.SIGINT)
            self.assertEqual(demo.wait(60), 128 + signal.SIGINT)
        self.assert_gone([])

    def test_the_example_of_the_manual(self):
        manual = (SOURCE / "docs/install.md").read_text()
        command = re.search(r"(echo .* \| )kvd demo", manual)[1]
        output = run("sh", "-c", command + '"$0" demo', BIN / "kvd", env=self.environment)
        self.assertEqual(output.split()[-1], "5000")

    def test_refusals_name_their_cause(self):
        self.assertIn("--laod", run(BIN / "kvd", "demo", "--laod", code=2))
        missing = str(self.folder / "missing")
        self.assertIn(missing, run(BIN / "kvd", "demo", code=1, env={"TMPDIR": missing}))


if __name__ == "__main__":
    unittest.main()
