"""Skips are found in the real output of the test frameworks, and only listed ones are accepted."""
import contextlib
import io
import pathlib
import subprocess
import tempfile
import unittest
import xml.etree.ElementTree as tree

import line_coverage
import report
from registered import SOURCE

GOOGLETEST = """[ RUN      ] Disk.Reads
[       OK ] Disk.Reads (0 ms)
[ RUN      ] Disk.Fills
tests/disk_test.cc:213: Skipped
needs root
[  SKIPPED ] Disk.Fills (0 ms)
[==========] 2 tests from 1 test suite ran. (0 ms total)
[  PASSED  ] 1 test.
[  SKIPPED ] 1 test, listed below:
[  SKIPPED ] Disk.Fills
"""
CASES = '''import sys, unittest
class Some(unittest.TestCase):
    def test_runs(self): pass
    def test_noisy(self):
        """A description."""
        print("noise", end="", file=sys.stderr)
        self.skipTest("can't mount")
@unittest.skip("no Landlock")
class All(unittest.TestCase):
    def test_one(self): pass
class Empty(unittest.TestCase): pass
'''


def case(output, status="run", message=None):
    element = tree.Element("testcase", name="disk_test", status=status)
    tree.SubElement(element, "system-out").text = output
    if message:
        tree.SubElement(element, "skipped", message=message)
    return element


class Report(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.home / "cases.py").write_text(CASES)

    def examine(self, *arguments):
        return report.examine(case(subprocess.run(
            ["/usr/bin/python3", "-B", "-m", *arguments], cwd=self.home, text=True, check=False,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT).stdout))

    def test_unittest(self):
        self.assertEqual(self.examine("unittest", "-v", "cases.Some"),
                         ("passed", [("cases.Some.test_noisy", "can't mount")]))
        self.assertEqual(self.examine("unittest", "-v", "cases.All"),
                         ("skipped", [("cases.All.test_one", "no Landlock")]))
        self.assertEqual(self.examine("unittest", "-v", "cases.Empty"),
                         ("skipped", [("", "no case ran")]))

    def test_a_skip_without_a_name_is_counted(self):
        self.assertEqual(self.examine("unittest", "cases.Some"),
                         ("passed", [("?", "the output does not name this case")]))

    def test_pytest_with_the_options_of_each_folder(self):
        for options in SOURCE.glob("tests/*/pytest.ini"):
            for name, result, reason in (("Some", "passed", "can't mount"),
                                         ("All", "skipped", "no Landlock")):
                found, skips = self.examine("pytest", "--noconftest", "-c", options,
                                            f"cases.py::{name}")
                self.assertEqual((found, [message for _, message in skips]), (result, [reason]))

    def test_googletest(self):
        self.assertEqual(report.examine(case(GOOGLETEST)),
                         ("passed", [("Disk.Fills", "needs root")]))
        self.assertEqual(report.examine(case(GOOGLETEST.replace("2 tests", "1 test")))[0],
                         "skipped")
        self.assertTrue(report.examine(case("  YOU HAVE 1 DISABLED TEST\n"))[1])

    def test_results_of_ctest(self):
        self.assertEqual(report.examine(case("a\nskipped: b\n", "notrun", "SKIP_RETURN_CODE=77")),
                         ("skipped", [("", "b")]))
        self.assertEqual(report.examine(case("", "disabled"))[0], "skipped")
        self.assertEqual(report.examine(case("", "notrun", "Unable to find executable"))[0],
                         "failed")
        self.assertEqual(report.examine(case(GOOGLETEST, "fail"))[0], "failed")
        self.assertTrue(report.examine(case(
            "[This part of the test output was removed since it exceeds the threshold of"))[1])

    def report(self, allowed, strict):
        (self.home / "tests").mkdir(exist_ok=True)
        (self.home / "tests/allowed_skips.txt").write_text(allowed)
        (self.home / "tests/long.sh").write_text("python3 tests/slow_test.py")
        (self.home / "CTestTestfile.cmake").write_text(
            'add_test([=[disk_test]=] "program" "tests/disk_test.cc")')
        suite = tree.Element("testsuite")
        suite.append(case(GOOGLETEST))
        tree.ElementTree(suite).write(self.home / "junit.xml")
        with contextlib.redirect_stdout(io.StringIO()) as output:
            return report.report(self.home, self.home, strict), output.getvalue().splitlines()

    def test_only_unlisted_skips_fail_and_only_in_ci(self):
        self.assertEqual(self.report("# comment\ndisk_test Disk.* | needs | why\n", True),
                         (0, ["skipped: disk_test Disk.Fills: needs root", "1 passed, 0 failed"]))
        for allowed in "", "disk_test * | needs IPv6 | why", "other_test * | needs root | why":
            code, lines = self.report(allowed, True)
            self.assertEqual((code, lines[0], lines[-1]),
                             (1, "SKIPPED: disk_test Disk.Fills: needs root", "1 passed, 1 failed"))
            self.assertEqual(self.report(allowed, False)[0], 0)

    def test_a_file_that_nothing_runs(self):
        (self.home / "tests").mkdir()
        for name in "disk_test.cc", "slow_test.py", "lost_test.py":
            (self.home / "tests" / name).touch()
        code, lines = self.report("disk_test * | * | why", True)
        self.assertEqual((code, [line for line in lines if line.startswith("SKIPPED")]),
                         (1, ["SKIPPED: tests/lost_test.py: no test runs this file"]))

    def test_the_committed_list_is_valid_and_accepts_no_unknown_skip(self):
        self.assertFalse(report.is_allowed("mvcc_test Mvcc.Reads", "needs root"))
        self.assertFalse(report.is_allowed("tls_test", "no case ran"))

    def test_coverage_counts_only_the_product(self):
        records = "SF:/s/raft/a.cc DA:1,0 DA:2,10 DA:3,1 DA:4,2 SF:/s/tests/b.cc DA:1,0".split()
        lines = line_coverage.summarize(records, pathlib.Path("/s")).splitlines()
        self.assertEqual([line.split() for line in lines if "/" in line],
                         [["1", "4", "raft/"], ["1", "4", "raft/a.cc"]])
        self.assertEqual(lines[-1], "line coverage: 75.0% (3 of 4)")
