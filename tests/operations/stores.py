"""Real stores on loopback, and kvctl, for tests. KVD_BIN names the directory of the programs.

  stores.py PORT    runs one store for a shell script: see tests/install/store.sh
"""
import contextlib
import functools
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time

import failures
import ports

SOURCE = pathlib.Path(__file__).resolve().parents[2]
BIN = pathlib.Path(os.environ.get("KVD_BIN", SOURCE / ".build/tests/bin"))


def until(condition, seconds=60, interval=None):
    """The first true result of `condition`. Most conditions start a program, so without `interval`
    the pauses grow with the time that has passed."""
    began = time.monotonic()
    while not (result := condition()):
        waited = time.monotonic() - began
        assert waited < seconds, f"not within {seconds} s"
        time.sleep(min(0.1 + waited / 4, 0.5) if interval is None else interval)
    return result


def run(*words, code=0, text="", **options):
    """Standard output after exit code 0, else both outputs. `code` None: any exit code."""
    done = subprocess.run([str(word) for word in words], input=text, capture_output=True,
                          text=True, timeout=300, check=False, **options)
    both = done.stdout + done.stderr
    assert code in (None, done.returncode), f"{words}: exit code {done.returncode}\n{both}"
    return done.stdout if code == 0 else both


def unprivileged(command):
    """Runs a store as an ordinary user, as in production, but with access to the files of root. A
    command that begins with another program chooses its own privileges."""
    if os.geteuid() != 0 or pathlib.Path(command[0]).name != "kvd":
        return command
    return ["setpriv", "--reuid=54320", "--regid=54320", "--clear-groups",
            "--inh-caps=-all,+dac_override", "--ambient-caps=+dac_override",
            "--securebits=+no_setuid_fixup", *command]  # else access() ignores the capability


class Cluster(contextlib.ExitStack):
    """Stores are numbered from 1. All processes and files end with it."""

    def __init__(self, size=1, *flags, tls=False, binaries=BIN):
        super().__init__()
        self.home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="kvd-")))
        self.binaries = binaries
        self.size = size
        self.flags = [*flags, *(["--tls-dir", self.store_tls] if tls else [])]
        self.user = "admin" if tls else None
        self.ports, self.processes = {}, {}

    def __enter__(self):
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            for n in range(1, self.size + 1):
                self.start(n, *(self.invitation() if self.user and n > 1 else []))
            if self.size:
                self.settle()
            on_failure.pop_all()
        return self

    def __exit__(self, kind, *details):
        if kind is not None and issubclass(kind, AssertionError):
            failures.capture_stacks()
        return super().__exit__(kind, *details)

    @functools.cached_property
    def certs(self):
        """The directory of a CA, with certificates for the stores and admin. Made at first use."""
        certs, cert = self.home / "certs", [self.binaries / "kvctl", "cert"]
        run(*cert, "ca", certs)
        run(*cert, "issue", certs, "--stores", "127.0.0.1", "--users", "admin")
        return certs

    @property
    def store_tls(self):
        return self.certs / "store-127.0.0.1"

    def issue(self, *words):
        run(self.binaries / "kvctl", "cert", "issue", self.certs, *words)

    def invitation(self, *words):
        (self.home / "invitation").write_text(self.ctl("store", "invite", *words))
        return ["--invitation-file", self.home / "invitation"]

    def port(self, n):
        if n not in self.ports:
            self.ports[n] = self.enter_context(ports.pair())
        return self.ports[n]

    def address(self, n=1):
        return f"127.0.0.1:{self.port(n)}"

    def kvd(self, n):
        """The command line of a store."""
        cores = [] if "--cores" in self.flags else ["--cores", 1]
        join = ["--join", self.address(1)] if n > 1 else []
        flags = [str(flag).replace("{store}", f"{self.home}/{n}") for flag in self.flags]
        return [self.binaries / "kvd", "--listen", self.address(n), "--data-dir",
                self.home / str(n), *cores, *join, *flags]

    def spawn(self, *words, **options):
        process = self.enter_context(subprocess.Popen([str(word) for word in words], **options))
        self.callback(process.kill)
        return process

    def start(self, n, *flags):
        path = self.home / f"{n}.log"
        path.unlink(missing_ok=True)  # The kept log of an earlier start must not be truncated.
        with open(path, "w") as log:
            failures.keep_log(path)
            self.processes[n] = self.spawn(*unprivileged(self.kvd(n)), *flags,
                                           stdout=log, stderr=log)
        until(lambda: "serving address" in self.log(n) or self.processes[n].poll() is not None,
              interval=0.01)
        assert self.processes[n].poll() is None, self.log(n)

    def stop(self, n):
        self.processes[n].terminate()
        assert self.processes[n].wait(60) == 0, self.log(n)

    def kill(self, n):
        self.processes[n].kill()
        self.processes[n].wait()

    def log(self, n):
        return (self.home / f"{n}.log").read_text()

    def kvctl(self, user=None):
        user = user or self.user
        tls = ["--tls-dir", self.certs / f"user-{user}"] if user else []
        return [self.binaries / "kvctl", "--timeout-ms", 30_000, *tls,
                "--connect", ",".join(map(self.address, self.processes))]

    def ctl(self, *words, user=None, **options):
        return run(*self.kvctl(user), *words, **options)

    def json(self, *words, **options):
        """An object for each line of the output."""
        return [json.loads(line) for line in self.ctl("-o", "json", *words, **options).splitlines()]

    def long_scan(self, *words):
        """The output of a scan that may outlast a short --retention-s. Extends the retention
        meanwhile; the stores learn the setting with their next report."""
        self.ctl("setting", "set", "history-retention-s", 3600)

        def scanned():
            output = self.ctl("scan", *words, code=None)
            return "is older than the retained history" not in output and [output]
        output, = until(scanned)
        self.ctl("setting", "set", "history-retention-s", 0)
        return output

    def spread(self, key):
        """Moves the keys from `key` on to a second group. Requires a new store with --cores 8."""
        self.ctl("setting", "set", "replicas", 1, "--force")
        self.ctl("setting", "set", "auto-balance", 0)
        until(lambda: "OK" in self.ctl("shard", "split", key, code=None))
        until(lambda: "OK" in self.ctl("shard", "move", 2, 3, code=None))

    def settle(self):
        """Waits until all groups have their replicas, and every store knows the version."""
        def grown():
            groups = self.json("group", "list")[0].get("groups", [])
            whole = all(len(one["group"]["replicas"]) >= min(self.size, 3) for one in groups)
            return len(groups) > 1 and whole and not self.json("op", "list")[0].get("operations")
        until(grown, interval=0.2)  # each attempt starts kvctl up to twice
        for n in range(1, self.size + 1):
            until(lambda: "\nversion 1\n" not in (self.home / f"{n}/KVD").read_text())


def main():
    """Prints the data directory when the store serves. A line of input stops the store, and the end
    of the input removes it."""
    cluster = Cluster()
    cluster.ports[1] = int(sys.argv[1])
    with cluster:
        print(cluster.home / "1", flush=True)
        for _ in sys.stdin:
            cluster.stop(1)
            print("stopped", flush=True)


if __name__ == "__main__":
    main()
