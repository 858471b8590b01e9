"""CPU time, memory and disk writes of processes, from /proc."""
import contextlib
import os
import pathlib
import resource
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterable

from driver.turns import Result

MIB = 1 << 20
TICK = os.sysconf("SC_CLK_TCK")
PAGE = os.sysconf("SC_PAGESIZE")
CORES = os.cpu_count() or 1
SAMPLE_SECONDS = 0.05


def proc(pid: int | str, name: str) -> str:
    return pathlib.Path(f"/proc/{pid}/{name}").read_text()


def stat(pid: int | str) -> list[str]:
    """The fields that follow the name of the program."""
    return proc(pid, "stat").rpartition(")")[2].split()


def cpu_seconds(pid: int) -> float:
    return sum(map(int, stat(pid)[11:13])) / TICK


def machine_cpu_seconds() -> float:
    return sum(map(int, pathlib.Path("/proc/stat").read_text().split()[1:4])) / TICK


def memory_bytes(pid: int, field: str = "VmRSS") -> int:
    return int(proc(pid, "status").split(f"\n{field}:")[1].split()[0]) * 1024


def take_peak_bytes(pid: int) -> int:
    """The peak of resident memory since the last call."""
    peak = memory_bytes(pid, "VmHWM")
    pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")
    return peak


def written_bytes(pid: int) -> int:
    """The bytes that the process has sent to the block layer."""
    return int(proc(pid, "io").split("\nwrite_bytes:")[1].split()[0])


def when_steady(read: Callable[[], float], growth_min: float, interval_s: float) -> float:
    """The value of a counter, once it grows by less than `growth_min` in an interval."""
    while True:
        before = read()
        time.sleep(interval_s)
        if (after := read()) - before < growth_min:
            return after


def tree(root: int) -> dict[int, float]:
    """The CPU seconds of a process and of each descendant, including their exited children."""
    parent, cpu = {}, {}
    for pid in map(int, filter(str.isdigit, os.listdir("/proc"))):
        with contextlib.suppress(OSError):  # it has exited
            fields = stat(pid)
            parent[pid], cpu[pid] = int(fields[1]), sum(map(int, fields[11:15])) / TICK
    mine, found = {}, [root] if root in cpu else []
    while found:
        pid = found.pop()
        mine[pid] = cpu[pid]
        found += [child for child, its_parent in parent.items() if its_parent == pid]
    return mine


def send_signal(pids: Iterable[int], number: int) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def kill_tree(process: "subprocess.Popen[str]") -> None:
    if process.returncode is None:
        send_signal(tree(process.pid), signal.SIGKILL)


def resident_mb(pids: Iterable[int]) -> float:
    """The private memory of all processes, plus the largest shared memory of any one."""
    private, shared = 0, [0]
    for pid in pids:
        with contextlib.suppress(OSError):
            resident, common = map(int, proc(pid, "statm").split()[1:3])
            private += resident - common
            shared.append(common)
    return (private + max(shared)) * PAGE / 1e6


class Peak(threading.Thread):
    """Samples the memory of a process tree and of a client until it is stopped."""

    def __init__(self, root: int, client: int) -> None:
        super().__init__(daemon=True)
        self.root, self.client, self.over = root, client, threading.Event()
        self.mb = self.client_mb = 0.0
        self.start()

    def run(self) -> None:
        while True:
            self.mb = max(self.mb, resident_mb(tree(self.root)))
            with contextlib.suppress(OSError, IndexError):  # it has exited
                self.client_mb = memory_bytes(self.client, "VmHWM") / 1e6
            if self.over.wait(SAMPLE_SECONDS):
                return

    def stop(self) -> None:
        self.over.set()
        self.join()


def measure(*words: object, server: int = 0, ready: bool = False,
            output: pathlib.Path | None = None) -> Result:
    """Runs a command, which must succeed, and returns the resources that it used.

    `cpu_seconds` and `peak_mb` cover the command and its descendants, or else `server` and its
    descendants. With `ready`, the command prints "ready VERSION" and waits for a line of input;
    its start-up is not counted. `output` receives the standard output."""
    with contextlib.ExitStack() as stack:
        sink = stack.enter_context(open(output or os.devnull, "w"))
        used, version = tree(server) if server else {}, ""
        idle_mb = resident_mb(used)
        own, machine, began = time.process_time(), machine_cpu_seconds(), time.monotonic()
        child = stack.enter_context(subprocess.Popen(
            list(map(str, words)), text=True, stdin=subprocess.PIPE if ready else None,
            stdout=subprocess.PIPE if ready else sink))
        stack.callback(kill_tree, child)
        if child.stdin and child.stdout:
            word, _, version = child.stdout.readline().strip().partition(" ")
            assert word == "ready", f"{words}: did not get ready"
            used = tree(child.pid)
            idle_mb = resident_mb(used)
            own, machine, began = time.process_time(), machine_cpu_seconds(), time.monotonic()
            print("go", file=child.stdin, flush=True)
        peak = Peak(server or child.pid, child.pid)
        stack.callback(peak.stop)
        _, status, usage = os.wait4(child.pid, 0)
        seconds = time.monotonic() - began
        child.returncode = os.waitstatus_to_exitcode(status)
    assert child.returncode == 0, f"{words}: exit code {child.returncode}"
    client = usage.ru_utime + usage.ru_stime
    cpu = (sum(tree(server).values()) if server else client) - sum(used.values())
    # The samples can miss the peak of a short command. The kernel's peak includes the memory of
    # this process, because the child began as its copy.
    if usage.ru_maxrss > resource.getrusage(resource.RUSAGE_SELF).ru_maxrss:
        peak.client_mb = usage.ru_maxrss * 1024 / 1e6
        peak.mb = peak.mb if server else max(peak.mb, peak.client_mb)
    ours = cpu + (client if server else 0) + time.process_time() - own
    others = max(0.0, machine_cpu_seconds() - machine - ours) / (seconds * CORES)
    return {"seconds": seconds, "cpu_seconds": cpu, "idle_mb": idle_mb, "peak_mb": peak.mb,
            "mb": peak.mb - idle_mb, "client_cpu_seconds": client, "client_mb": peak.client_mb,
            "client_written_bytes": usage.ru_oublock * 512, "other_cpu_share": others,
            "version": version}
