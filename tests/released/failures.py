"""Keeps the evidence of a failed Python test, if tests/tools/launch.py runs it.

Importing this module covers unittest. For pytest, a conftest.py imports the hook.
"""
import contextlib
import functools
import itertools
import os
import pathlib
import subprocess
import unittest

log_numbers = itertools.count(1)


def keep_log(log: pathlib.Path) -> None:
    """Links a store's log into the test's folder of logs, where it outlives the cluster."""
    if folder := os.environ.get("KVD_TEST_LOGS"):
        name = f"{os.getpid()}-{next(log_numbers):03}-{log.parent.name}-store-{log.name}"
        with contextlib.suppress(OSError):  # The log is on another file system.
            os.link(log, os.path.join(folder, name))


def capture_stacks() -> None:
    """Records the stacks of all stores that are running."""
    if command := os.environ.get("KVD_ON_FAILURE"):
        subprocess.run(command, shell=True, check=False)


def pytest_exception_interact() -> None:
    capture_stacks()


def capture_before(method):
    @functools.wraps(method)
    def record(result, *arguments):
        # The last argument is the exception, or None for a subtest that has passed.
        if arguments[-1] is not None:
            capture_stacks()
        method(result, *arguments)
    return record


for hook in "addError", "addFailure", "addSubTest":
    setattr(unittest.TestResult, hook, capture_before(getattr(unittest.TestResult, hook)))
