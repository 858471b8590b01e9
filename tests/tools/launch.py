"""Runs one CTest test in a temporary directory of its own, and explains its failure.

  launch.py BUILD_DIRECTORY NAME COMMAND ...
  launch.py --stacks PID FOLDER      writes the stacks of all stores below PID into FOLDER

@SEED@ in COMMAND stands for KVD_SEED, and @PROCESS_SEED@ for KVD_PROCESS_SEED; both default to 1.
The test gets two variables. It links the logs of its stores into the folder KVD_TEST_LOGS, and
runs the command KVD_ON_FAILURE when a case fails. If the test fails or exceeds KVD_TEST_TIMEOUT,
that folder is kept below BUILD_DIRECTORY/failures. The durations go to BUILD_DIRECTORY/times.
A test also fails if a store has reported a blocking call of a loop in that folder.
"""
import contextlib
import ctypes
import os
import resource
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time

SKIPPED = 77
SEEDS = {"@SEED@": "KVD_SEED", "@PROCESS_SEED@": "KVD_PROCESS_SEED"}
CAPTURES_MAX = 3  # later failures of a test mostly follow from the first
REPORT_CHARACTERS_MAX = 8000
PR_SET_CHILD_SUBREAPER = 36


def descendants(root: int) -> dict[int, str]:
    """The names of the processes below `root`, by their IDs."""
    children: dict[int, dict[int, str]] = {}
    for entry in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, ValueError), open(f"/proc/{entry}/stat") as stat:
            name, rest = stat.read().partition("(")[2].rsplit(")", 1)
            children.setdefault(int(rest.split()[1]), {})[int(entry)] = name
    found: dict[int, str] = {}
    pending = [root]
    while pending:
        below = children.get(pending.pop(), {})
        found |= below
        pending += below
    return found


def write_stacks(root: int, folder: str, everything: bool = False) -> None:
    """Writes the stacks of the stores below `root`, or of all processes, into a new file."""
    number = sum(name.startswith("stacks-") for name in os.listdir(folder)) + 1
    chosen = [pid for pid, name in descendants(root).items() if everything or name == "kvd"]
    if not chosen or (number > CAPTURES_MAX and not everything):
        return
    with open(f"{folder}/stacks-{number}.txt", "a", buffering=1) as out:
        for pid in chosen:
            try:
                with open(f"/proc/{pid}/cmdline", errors="replace") as words:
                    print("\n==", time.strftime("%T"), words.read().replace("\0", " "), file=out)
                subprocess.run(["eu-stack", "-p", str(pid)], stdout=out, stderr=out, timeout=10,
                               env=os.environ | {"DEBUGINFOD_URLS": ""}, check=False)
            except (OSError, subprocess.TimeoutExpired) as error:
                print(error, file=out)


def end_descendants() -> None:
    """Kills the processes that the test has left behind, and collects their CPU time."""
    with contextlib.suppress(ChildProcessError):
        while True:
            if os.waitpid(-1, os.WNOHANG)[0] == 0:
                for pid in descendants(os.getpid()):
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(pid, signal.SIGKILL)
                time.sleep(0.01)


def run(command: list[str], scratch: str, logs: str) -> int:
    """Returns the exit code of the test."""
    on_failure = [sys.executable, "-I", os.path.abspath(__file__), "--stacks", str(os.getpid())]
    # Linux shares the CPU equally between sessions (autogroups). The worker processes of a
    # store, which have a low priority, then yield only to their own test.
    test = subprocess.Popen(command, start_new_session=True, env=os.environ | {
        "TMPDIR": scratch, "KVD_TEST_LOGS": logs,
        "KVD_ON_FAILURE": shlex.join([*on_failure, logs])})
    seconds = int(os.environ.get("KVD_TEST_TIMEOUT", 0))
    signal.alarm(seconds)
    try:
        # Orphans become children of this process, and tests wait for them to disappear.
        while (ended := os.wait())[0] != test.pid:
            pass
    except TimeoutError:
        print(f"\nThe test has not ended within {seconds} s.", flush=True)
        write_stacks(os.getpid(), logs, everything=True)
        return 1
    finally:
        signal.alarm(0)
    code = test.returncode = os.waitstatus_to_exitcode(ended[1])
    if code < 0:
        print(f"\nThe test was ended by {signal.Signals(-code).name}.", flush=True)
        write_stacks(os.getpid(), logs)
    return code if code >= 0 else 1


def print_blocking_calls(logs: str) -> bool:
    """Prints the first reports of tests/cluster/preload/blocking_calls.cc, if there are any."""
    try:
        with open(f"{logs}/blocking-calls.txt", errors="replace") as reports:
            print("\n", reports.read(REPORT_CHARACTERS_MAX), sep="")
    except FileNotFoundError:
        return False
    return True


def explain(build: str, name: str, seeds: list[str], logs: str) -> None:
    tests_build = os.path.basename(build) == "tests"
    runner = "tests/run.sh" if tests_build else f"ctest --test-dir {build} --output-on-failure"
    print("\nTo repeat:", *seeds, runner, f"-R '^{name}$'")
    if os.listdir(logs):
        os.makedirs(f"{build}/failures", exist_ok=True)
        kept = f"{build}/failures/{name}-{time.strftime('%Y%m%d-%H%M%S')}"
        shutil.copytree(logs, kept, dirs_exist_ok=True)
        print("The logs and stacks of the stores are in", kept)


def raise_timeout(*_: object) -> None:
    raise TimeoutError


def main(build: str, name: str, command: list[str]) -> int:
    seeds = []
    for mark, variable in SEEDS.items():
        if mark in command:
            seed = os.environ.get(variable, "1")
            command = [seed if word == mark else word for word in command]
            seeds.append(f"{variable}={seed}")
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    signal.signal(signal.SIGALRM, raise_timeout)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    home = tempfile.mkdtemp(prefix="kvd-")
    scratch, logs = f"{home}/tmp", f"{home}/logs"
    began = time.monotonic()
    try:
        # Some tests run programs as another user.
        for folder in home, scratch, logs:
            os.makedirs(folder, exist_ok=True)
            os.chmod(folder, 0o1777)
        code = run(command, scratch, logs)
        end_descendants()
        if print_blocking_calls(logs):
            code = 1
        if code not in (0, SKIPPED):
            explain(build, name, seeds, logs)
    finally:
        end_descendants()
        shutil.rmtree(home, ignore_errors=True)
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    os.makedirs(f"{build}/times", exist_ok=True)
    with open(f"{build}/times/{name}", "w") as times:
        print(f"{time.monotonic() - began:.1f} {used.ru_utime + used.ru_stime:.1f}", file=times)
    return code


if __name__ == "__main__":
    if sys.argv[1] == "--stacks":
        write_stacks(int(sys.argv[2]), sys.argv[3])
    else:
        sys.exit(main(sys.argv[1], sys.argv[2], sys.argv[3:]))
