"""A bash process that executes the steps. Its transcript is a script that reproduces them."""
import contextlib
import dataclasses
import os
import pathlib
import select
import shlex
import signal
import subprocess
import tempfile
import time

import ports

PRELUDE = pathlib.Path(__file__).with_name("prelude.sh").read_text()
# No command or wait may take longer. It detects hangs, and is not a measure of speed.
BOUND_S = 90


class Fault(Exception):
    """The product differs from the model. `rule` identifies the check that failed."""

    def __init__(self, rule, details=""):
        super().__init__(f"{rule}: {details}".rstrip(": "))
        self.rule = rule


def require(condition, rule, details=""):
    if not condition:
        raise Fault(rule, details)


def require_equal(found, expected, rule):
    if isinstance(found, dict) and isinstance(expected, dict):
        keys = sorted(key for key in {*found, *expected} if found.get(key) != expected.get(key))
        found, expected = ({key: side.get(key) for key in keys[:4]} for side in (found, expected))
    require(found == expected, rule, f"found {found!r:.600}, expected {expected!r:.600}")


def eventually(check, seconds=BOUND_S):
    """Repeats a check of something asynchronous until it raises no Fault."""
    end, pause = time.monotonic() + seconds, 0.03
    while True:
        try:
            return check()
        except Fault:
            if time.monotonic() > end:
                raise
        time.sleep(pause)
        pause = min(2 * pause, 0.5)  # many checks start a program


class Raw(str):
    """A word that the shell expands."""


def line(*words):
    return " ".join(word if isinstance(word, Raw) else shlex.quote(str(word)) for word in words)


@dataclasses.dataclass
class Result:
    code: int
    out: str
    err: str


class Shell(contextlib.ExitStack):
    """All its processes and files end with it."""

    def __enter__(self):
        self.home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(
            prefix="kvd-model-", ignore_cleanup_errors=True)))
        self.ports = [self.enter_context(ports.pair()) for _ in range(8)]
        self.transcript = []
        environment = {**os.environ, "WORK": str(self.home),
                       "PORTS": " ".join(map(str, self.ports))}
        self.bash = self.enter_context(subprocess.Popen(
            ["bash"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL,
            env=environment, text=True, start_new_session=True))
        self.callback(os.killpg, self.bash.pid, signal.SIGKILL)
        self.bash.stdin.write(PRELUDE)
        return self

    def run(self, command, codes=(0,), record=True):
        """Executes a command line. `codes` are the permitted exit codes; None permits all."""
        if record:
            self.transcript.append(command)
        self.bash.stdin.write(f"{{ {command}\n}} >.out 2>.err </dev/null; echo $?\n")
        self.bash.stdin.flush()
        ended = select.select([self.bash.stdout], [], [], BOUND_S)[0]
        require(ended, "a command hangs", f"{command}\n{self.read('.err')[-600:]}")
        result = Result(int(self.bash.stdout.readline()), self.read(".out"), self.read(".err"))
        if record and result.code:
            self.transcript[-1] += f"  # exit code {result.code}"
        require(codes is None or result.code in codes, "exit code",
                f"{result.code} instead of {codes}: {command:.300}\n"
                f"{result.out[-600:]}{result.err[-600:]}")
        return result

    def assign(self, variable, command):
        """Stores the output of a command in a shell variable, and returns it."""
        self.run(f"{variable}=$({command})")
        return self.run(f'echo "${variable}"', record=False).out.strip()

    def holds(self, command):
        return self.run(command, None, record=False).code == 0

    def read(self, name):
        return (self.home / name).read_text(errors="replace")

    def script(self):
        return PRELUDE + "\n" + "\n".join(self.transcript) + "\n"
