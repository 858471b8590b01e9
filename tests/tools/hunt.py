"""Runs tests in random order, with fresh seeds, beside CPU load and disk pauses: see tests/hunt.sh.

The exit code is 1 if a test has failed.
"""
import argparse
import concurrent.futures
import contextlib
import os
import random
import re
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator

from launch import SEEDS, SKIPPED
from registered import SOURCE, Test, read_tests

BUILD = SOURCE / ".build/tests"
DISK_BYTES = 40 << 30  # sparse


def has_seed(test: Test) -> bool:
    return not SEEDS.keys().isdisjoint(test.command)


def can_vary(test: Test) -> bool:
    """Whether two runs can differ: the test has a seed, or starts processes."""
    return has_seed(test) or "unit" not in test.properties.get("LABELS", "").split(";")


def environment_of(test: Test) -> dict[str, str]:
    environment = dict(os.environ)
    for setting in filter(None, test.properties.get("ENVIRONMENT", "").split(";")):
        name, _, value = setting.partition("=")
        environment[name] = value
    return environment | {name: str(random.randrange(1, 10 ** 8)) for name in SEEDS.values()}


@contextlib.contextmanager
def own_disk() -> Iterator[str | None]:
    """A mounted file system that only this run uses; None without the privilege to mount one."""
    with tempfile.TemporaryDirectory(prefix="hunt-") as home:
        image, folder = f"{home}/image", f"{home}/disk"
        os.chmod(home, 0o755)
        os.mkdir(folder)
        with open(image, "wb") as file:
            file.truncate(DISK_BYTES)
        if (subprocess.call(["/sbin/mkfs.ext4", "-q", image]) != 0
                or subprocess.call(["mount", "-o", "loop,discard", image, folder]) != 0):
            print("This run has no disk pauses, because it cannot mount a file system.")
            yield None
            return
        try:
            yield folder
        finally:
            subprocess.call(["umount", "--lazy", folder])


def pause_disk(folder: str, pause_ms: int, stop: threading.Event) -> None:
    while not stop.wait(random.uniform(2, 20)):
        subprocess.check_call(["fsfreeze", "--freeze", folder], start_new_session=True)
        try:
            time.sleep(random.uniform(0, pause_ms / 1000))
        finally:
            subprocess.check_call(["fsfreeze", "--unfreeze", folder], start_new_session=True)


def load_cpu(stop: threading.Event) -> None:
    """Keeps a core busy about half of the time."""
    while not stop.wait(random.uniform(0, 10)):
        with subprocess.Popen(["sh", "-c", "while :; do :; done"]) as busy:
            stop.wait(random.uniform(0, 10))
            busy.kill()


def run_test(test: Test, disk: str | None) -> bool:
    """Returns whether the test has passed. The output of a failure is printed and kept."""
    began = time.monotonic()
    done = subprocess.run(test.command, cwd=test.properties["WORKING_DIRECTORY"], check=False,
                          env=environment_of(test) | ({"TMPDIR": disk} if disk else {}),
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace")
    result = {0: "passed", SKIPPED: "skipped"}.get(done.returncode, "FAILED")
    report = f"{result} after {time.monotonic() - began:.0f} s: {test.name}"
    if result == "FAILED":
        kept = BUILD / f"failures/{test.name}-{time.strftime('%Y%m%d-%H%M%S')}.txt"
        kept.parent.mkdir(exist_ok=True)
        kept.write_text(done.stdout)
        report = "\n".join([*done.stdout.splitlines()[-40:], f"{report}; its output is {kept}"])
    print(report, flush=True)
    return result != "FAILED"


def hunt(tests: list[Test], options: argparse.Namespace, disk: str | None) -> list[bool]:
    end, stop = time.monotonic() + 60 * options.minutes, threading.Event()
    pending: list[Test] = []
    results: list[bool] = []
    lock = threading.Lock()

    def work() -> None:
        while time.monotonic() < end and not stop.is_set():
            with lock:
                # Every test runs once before any runs again.
                pending[:] = pending or random.sample(tests, len(tests))
                test = pending.pop()
            results.append(run_test(test, disk))

    with concurrent.futures.ThreadPoolExecutor(options.parallel + options.busy + 1) as pool:
        noise = [pool.submit(load_cpu, stop) for _ in range(options.busy)]
        if disk:
            noise.append(pool.submit(pause_disk, disk, options.pause_ms, stop))
        try:
            for worker in [pool.submit(work) for _ in range(options.parallel)]:
                worker.result()
        finally:
            stop.set()
        for task in noise:
            task.result()
    return results


def main() -> int:
    cores = len(os.sched_getaffinity(0))
    parser = argparse.ArgumentParser(prog="tests/hunt.sh")
    parser.add_argument("minutes", type=float, help="no test begins after this time")
    parser.add_argument("-R", dest="pattern", default="", help="only tests whose names match")
    parser.add_argument("--parallel", type=int, default=2 * cores, help="tests at a time")
    parser.add_argument("--busy", type=int, default=cores, help="processes that load the CPU")
    parser.add_argument("--pause-ms", type=int, default=300, help="the longest pause of the disk")
    options = parser.parse_args()
    slow = (SOURCE / "tests/slow_tests.txt").read_text().splitlines()
    tests = [test for test in read_tests(BUILD) if re.search(options.pattern, test.name)
             and (options.pattern or (can_vary(test) and test.name not in slow))]
    if not tests:
        parser.error(f"no test matches {options.pattern}")
    with own_disk() if options.pause_ms else contextlib.nullcontext() as disk:
        results = hunt(tests, options, disk)
    print(f"{results.count(True)} runs passed or were skipped, {results.count(False)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
