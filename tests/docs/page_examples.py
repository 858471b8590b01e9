"""Runs the sh and console blocks of a page in `kvd demo`. The rules: docs/contributing.md."""
import collections
import contextlib
import os
import pathlib
import re
import shlex
import signal
import subprocess
import tempfile

from stores import BIN

# An sh block (`output` is None), or one command of a console block with its expected output.
Step = collections.namedtuple("Step", "line command output")

TIMEOUT_SECONDS = 120
# Printed before each step and after the last.
SEPARATOR = "\x1e\x1enext\x1e\x1e"


def is_complete(command):
    """False if bash would read another line: a quote, loop or here-document is open, say."""
    if command.endswith("\\"):
        return False
    check = subprocess.run(["bash", "-n"], input=command, capture_output=True, text=True,
                           env={**os.environ, "LC_ALL": "C"}, check=False)
    return not re.search(r"unexpected (EOF|end of file)|by end-of-file", check.stderr)


def console_steps(block):
    lines = collections.deque(enumerate(block.lines, block.line))
    while lines:
        number, line = lines.popleft()
        assert line.startswith("$ "), f"line {number}: a console block must begin with '$ '"
        command, output = line[2:], []
        while lines and not is_complete(command):
            command += "\n" + lines.popleft()[1].removeprefix("> ")
        while lines and not lines[0][1].startswith("$ "):
            output.append(lines.popleft()[1])
        yield Step(number, command, "\n".join(output))


def steps_of(page):
    steps = []
    for block in page.blocks:
        if block.language == "sh":
            steps.append(Step(block.line, "\n".join(block.lines), None))
        elif block.language == "console":
            steps += console_steps(block)
    return steps


def matches(expected, actual):
    """`...` matches any text; as a whole line, also no line. Trailing white space is ignored."""
    expected, actual = (re.sub(r"[ \t\r]+$", "", text, flags=re.MULTILINE).rstrip("\n") + "\n"
                        for text in (expected, actual))
    parts = re.split(r"^\.\.\.\n|\.\.\.", expected, flags=re.MULTILINE)
    return re.fullmatch(".*".join(map(re.escape, parts)), actual, re.DOTALL) is not None


def script_of(steps):
    # `next_step` keeps $? for a console command that prints it.
    lines = [f"next_step() {{ local code=$?; set \"$1\"; printf '{SEPARATOR}'; return $code; }}",
             "trap '[[ $- != *e* ]] || echo \"failed: $BASH_COMMAND\"' ERR"]
    for step in steps:
        mode = "-e" if step.output is None else "+e"
        lines += [f"next_step {mode} && :", step.command, ""]
    return "\n".join([*lines, "next_step +e", "exit 0", ""])


def run_in_demo(script):
    """Returns the script's output, and a description of how the demo ended."""
    with tempfile.TemporaryDirectory(prefix="kvd-docs-") as name:
        home = pathlib.Path(name)
        (home / "work").mkdir()
        (home / "script").write_text(script)
        (home / "output").touch()
        (home / "input").write_text(
            f"bash -eo pipefail {shlex.quote(name)}/script </dev/null >../output 2>&1\n")
        with open(home / "input") as commands, open(home / "log", "w") as log:
            demo = subprocess.Popen([BIN.resolve() / "kvd", "demo"], cwd=home / "work",
                                    env={**os.environ, "TMPDIR": name}, stdin=commands,
                                    stdout=subprocess.DEVNULL, stderr=log, start_new_session=True)
        try:
            ending = f"exit code {demo.wait(TIMEOUT_SECONDS)}"
        except subprocess.TimeoutExpired:
            ending = f"still running after {TIMEOUT_SECONDS} s"
        finally:
            demo.terminate()
            demo.wait()
            # Commands that the page left in the background.
            with contextlib.suppress(ProcessLookupError):
                os.killpg(demo.pid, signal.SIGKILL)
        return (home / "output").read_text(errors="replace"), (
            f"{ending}\n{(home / 'log').read_text()}".strip())


def failures(name, steps):
    """Runs the steps, and returns a message for each that failed."""
    text, ending = run_in_demo(script_of(steps))
    before, *outputs = text.split(SEPARATOR)
    if not outputs:
        return [f"{name}: no example ran: {ending}\n{before}"]
    found = []
    for index, (step, output) in enumerate(zip(steps, outputs), 1):
        if index == len(outputs):
            found.append(f"{name}:{step.line}: the examples stopped here: {ending}\n"
                         f"{step.command}\n--- output\n{output}")
        elif step.output is not None and not matches(step.output, output):
            found.append(f"{name}:{step.line}: the output differs\n$ {step.command}\n"
                         f"--- expected\n{step.output}\n--- actual\n{output}")
    return found
