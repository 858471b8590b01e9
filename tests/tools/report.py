#!/usr/bin/env python3
"""Lists the checks that a CTest run did not perform, and prints the totals in the last line.

  report.py BUILD_DIRECTORY          reads junit.xml, which must hold the complete output
  report.py --allows CHECK MESSAGE   succeeds if tests/allowed_skips.txt allows this skip

With KVD_CHECK_SKIPS=1, a skip that tests/allowed_skips.txt does not allow is a failure.
"""
import collections
import fnmatch
import os
import pathlib
import re
import sys
import xml.etree.ElementTree as tree

from registered import SOURCE, read_tests

# The name of a case, which is empty for a whole test, and the message that it was skipped with.
Skip = tuple[str, str]

# The summaries of GoogleTest, unittest and pytest.
UNITTEST_SKIPS = r"^(?:OK|FAILED) \(.*\bskipped=(\d+)"
SKIPPED_COUNTS = (r"^\[  SKIPPED \] (\d+) tests?[,.]", UNITTEST_SKIPS,
                  r"^[= ]*(?:\d+ \w+, )*(\d+) skipped\b.* in [\d.]+s")
CASE_COUNTS = (r"^\[==========\] (\d+) tests? from .* ran", r"^Ran (\d+) tests? in ")
# Of pytest and go test.
NOTHING_RAN = r"^[= ]*\d+ skipped\b.* in [\d.]+s|warning: no tests to run"


def total(patterns: tuple[str, ...], output: str) -> int:
    return sum(int(count) for pattern in patterns for count in re.findall(pattern, output, re.M))


def skipped_cases(output: str) -> list[Skip]:
    """Finds the skips of GoogleTest, unittest -v, pytest -rs and go test -v."""
    skips = []
    for found in re.finditer(r"\[  SKIPPED \] (\S+) \(\d+ ms\)", output):
        own_output = output[:found.start()].rpartition("[ RUN      ]")[2]
        skips.append((found[1], own_output.partition(": Skipped\n")[2]))
    # Other threads may write into the line of a case.
    if total((UNITTEST_SKIPS,), output):
        for found in re.finditer(r"""skipped (['"])(.*?)(?:\\n)?\1""", output):
            cases = re.findall(r"(?:test|setUp)\w* \(([\w.]+)\)", output[:found.start()])
            skips.append((cases[-1] if cases else "?", found[2]))
    for count, place, message in re.findall(r"^SKIPPED \[(\d+)\] (\S+): (.*)", output, re.M):
        skips += [(place, message)] * int(count)
    # The summaries reveal skips that the patterns above have missed.
    skips += [("?", "the output does not name this case")] * (
        total(SKIPPED_COUNTS, output) - len(skips))
    skips += [(case, "skipped by go test") for case in re.findall(r"--- SKIP: (\S+)", output)]
    skips += [("?", line) for line in re.findall(r"YOU HAVE \d+ DISABLED TESTS?", output)]
    return [(case, " ".join(message.split())) for case, message in skips]


def examine(test: tree.Element) -> tuple[str, list[Skip]]:
    """The result of a CTest test (passed, failed or skipped), and what it did not check."""
    output = test.findtext("system-out") or ""
    skips = skipped_cases(output)
    if test.get("status") == "fail":
        return "failed", skips
    if test.get("status") != "run":
        # CTest also reports a test as not run if its program is missing.
        message = test.find("skipped")
        if message is not None and not message.get("message", "").startswith("SKIP_"):
            return "failed", skips
        last_line = (output.strip() or "no reason is given").splitlines()[-1]
        return "skipped", skips or [("", last_line.removeprefix("skipped: "))]
    if re.search(r"test output was removed since it exceeds the threshold", output):
        return "passed", [*skips, ("?", "CTest has truncated the output")]
    counted = any(re.search(pattern, output, re.M) for pattern in CASE_COUNTS)
    if (counted and total(CASE_COUNTS, output) <= total(SKIPPED_COUNTS, output)
            or re.search(NOTHING_RAN, output, re.M)):
        return "skipped", skips or [("", "no case ran")]
    return "passed", skips


def unregistered_files(source: pathlib.Path, build: pathlib.Path) -> list[str]:
    """The test files that neither a CTest test nor tests/long.sh runs."""
    registered = {file for test in read_tests(build) for file in test.files(source)}
    long_steps = (source / "tests/long.sh").read_text()
    return sorted(
        name for file in source.glob("tests/**/*_test.*") if file.suffix in (".cc", ".py", ".sh")
        if (name := str(file.relative_to(source))) not in registered
        if not re.search(rf"(?<![\w-]){file.stem}\b|{file.parent.name}/run\.sh {file.stem[:-5]}\b",
                         long_steps))


def is_allowed(check: str, message: str, source: pathlib.Path = SOURCE) -> bool:
    for line in (source / "tests/allowed_skips.txt").read_text().splitlines():
        if line and not line.startswith("#"):
            checks, messages, _reason = map(str.strip, line.split(" | "))
            if fnmatch.fnmatchcase(check, checks) and fnmatch.fnmatchcase(message, messages + "*"):
                return True
    return False


def report(source: pathlib.Path, build: pathlib.Path, strict: bool) -> int:
    """Prints the report, and returns the exit code."""
    results: collections.Counter[str] = collections.Counter()
    skips = [(file, "no test runs this file") for file in unregistered_files(source, build)]
    for test in tree.parse(build / "junit.xml").iter("testcase"):
        result, cases = examine(test)
        results[result] += 1
        skips += [(f"{test.get('name')} {case}".strip(), message) for case, message in cases]
    unexpected = 0
    for check, message in skips:
        allowed = is_allowed(check, message, source)
        unexpected += not allowed
        print(f"{'skipped' if allowed else 'SKIPPED'}: {check}: {message:.200}")
    if unexpected:
        print(f"Not in tests/allowed_skips.txt: {unexpected} (SKIPPED above). This fails .ci/run.")
    failed = results["failed"] + (unexpected if strict else 0)
    print(f"{results['passed']} passed, {failed} failed"
          + (f", {results['skipped']} skipped" if results["skipped"] else ""))
    return 1 if failed else 0


if __name__ == "__main__":
    if sys.argv[1] == "--allows":
        sys.exit(0 if is_allowed(sys.argv[2], sys.argv[3]) else 1)
    sys.exit(report(SOURCE, pathlib.Path(sys.argv[1]), os.environ.get("KVD_CHECK_SKIPS") == "1"))
