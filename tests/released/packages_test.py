"""Python and Go programs of releases work with this build's stores.

Each program runs with the released package and with this build's.
"""
import ast
import hashlib
import os
import pathlib
import re
import subprocess
import sys
import tarfile
import tempfile
import unittest

from releases import HERE, extract
from stores import BIN, SOURCE, run

# These tests of 5477642 use only the public API, and none of them waits for a timeout.
PYTHON_TESTS_5477642 = {
    "client_test.py": """the_blocking_api_has_all_members_of_the_asyncio_one a_slip_is_named
        a_pipeline_keeps_the_order_of_each_key a_token_continues_where_an_iteration_has_stopped
        a_deleted_lock_is_reported_as_lost work_is_retried_after_an_exception bulk_changes
        status_and_health a_transactional_method_starts_or_joins_a_transaction""",
    "collections_test.py": """numbers_sort_by_their_exact_values undo_restore_and_sql
        a_writer_that_began_before_the_index_maintains_it""",
    "keys_test.py": """the_writes_of_a_transaction_have_the_effect_of_single_ones[expiring]
        a_reverse_scan_conflicts_only_with_the_part_that_it_has_read
        tuples_keep_their_order_and_types""",
    "queue_test.py": "a_waiter_outlives_its_lease the_items_of_a_lost_batch_return_with_their_ids",
    "sql_test.py": "values_survive_a_round_trip tables_and_views",
}
# These tests depend on the algorithms of their own package, so they run only with that one.
INTERNAL_TESTS = {
    "test_concurrent_pushes_in_one_transaction_get_consecutive_numbers",  # the item numbers
    "test_a_take_that_is_cancelled_in_its_commit_uses_no_attempt",  # the requests
    "test_a_waiter_outlives_its_lease",  # the key of a waiter
    "test_undo_restore_and_sql",  # the text of a unique violation
}


def definitions(path):
    """The syntax of a module's tests by their names, and of its other statements except imports."""
    tests, others = {}, set()
    for node in ast.parse(path.read_text() if path.exists() else "").body:
        if getattr(node, "name", "").startswith("test_"):
            tests[node.name] = ast.dump(node)
        elif not isinstance(node, (ast.Import, ast.ImportFrom, ast.Expr)):
            others.add(ast.dump(node))
    return tests, others


def changed_tests(released):
    """The names of the tests in a released file that tests/python does not have in the same form.

    If a function or constant beside the tests has changed, all tests count as changed.
    """
    tests, others = definitions(released)
    current_tests, current_others = definitions(SOURCE / "tests/python" / released.name)
    return [name for name, test in tests.items()
            if test != current_tests.get(name) or not others <= current_others]


class Python(unittest.TestCase):
    def check(self, files, root, tests):
        """Runs released tests with the package below `root`, in the given order on one store."""
        path = f"{root}/client/python:{SOURCE}/tests/operations:{HERE}"
        environment = {**os.environ, "PYTHONPATH": path, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        if root != SOURCE:
            # With Debian 13's gRPC, a fork otherwise hangs. The current package sets this itself.
            environment["GRPC_EXPERIMENTS"] = "-posix_event_engine_enable_polling"
        else:
            tests = [test for test in tests if test.partition("::")[2] not in INTERNAL_TESTS]
            # Only tests that are not run use the modules of the released package's algorithms.
            for module in files.glob("tests/python/*_test.py"):
                module.write_text(re.sub(r"(?m)^from kvd\._core\.(recipes|collections) import .*",
                                         "", module.read_text()))
        if not tests:
            return
        run(sys.executable, "-B", "-m", "pytest", "-q", "--tb=short", *tests,
            cwd=files / "tests/python", env=environment)

    def test_6f03fdc(self):
        files = extract(self, "6f03fdc", "python.tar.xz")
        modules = sorted(files.glob("tests/python/*_test.py"))
        # The tests in tests/python already run the unchanged tests with this build's package.
        for root, names in (files, lambda module: definitions(module)[0]), (SOURCE, changed_tests):
            tests = [f"{module.name}::{name}" for module in modules for name in names(module)]
            # One test counts a queue's items from 1, so it runs before any test deletes that queue.
            tests.sort(key=lambda test: "consecutive_numbers" not in test)
            self.check(files, root, tests)

    def test_5477642(self):
        files = extract(self, "5477642", "python.tar.xz")
        tests = [f"{module}::test_{name}" for module, names in PYTHON_TESTS_5477642.items()
                 for name in names.split()]
        for root in files, SOURCE:
            self.check(files, root, tests)


def go_module(commit):
    """The released module. Go's cache depends on its path, so it is kept between runs."""
    archive = HERE / commit / "go.tar.xz"
    cache = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "kvd"
    module = cache / f"released-go-{hashlib.sha256(archive.read_bytes()).hexdigest()[:16]}"
    if not module.exists():
        cache.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=cache) as files, tarfile.open(archive) as members:
            members.extractall(files)
            try:
                os.rename(f"{files}/client/go", module)
            except OSError:
                if not module.exists():  # Otherwise a concurrent run has unpacked it.
                    raise
    return module


class Go(unittest.TestCase):
    def test_5477642(self):
        released = go_module("5477642")
        # Outside both modules, the examples import "kvd" from the module whose script runs them.
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "example_test.go").write_bytes((released / "example_test.go").read_bytes())
        for module in released, SOURCE / "client/go":
            # There is no timeout, because the first run may also compile the libraries.
            done = subprocess.run([module / "debian-go.sh", "test", "-vet=off", "-count=1", "-v",
                                   "-ldflags=-s -w", "example_test.go"],
                                  cwd=folder, env={**os.environ, "KVD_BIN": str(BIN)},
                                  capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 0, f"{module}:\n{done.stdout}{done.stderr}")
            self.assertIn("--- PASS: Example", done.stdout)
