#!/usr/bin/env python3
"""Starts this build's kvd on the data directories of a released version: every key is there.

  data_test.py BIN RELEASED WALL_CLOCK_LIBRARY

BIN has kvd and kvctl, RELEASED stores.tar.xz and expected.jsonl.xz.
"""
import json
import lzma
import os
import pathlib
import signal
import subprocess
import sys
import tarfile
import tempfile
import time

import ports

CLUSTER_VERSION = 15  # of this build
# Where the stores were, which is noted in their directories.
PORTS = [27310, 27320, 27330]
# The stores' clock starts a day after the data was written, before any key or job has expired.
STORES_TIME = 1797842465  # 2026-12-21


def claim_all():
    """Another checkout may run the same test."""
    deadline = time.monotonic() + 200
    while True:
        claims = [ports.claim(port) for port in PORTS]
        if all(claims):
            return claims
        for claim in filter(None, claims):
            claim.close()
        if time.monotonic() > deadline:
            sys.exit(f"ports in use: {PORTS}")
        time.sleep(1)


class Cluster:
    def __init__(self, binaries, directory, clock_library):
        clock = directory / "clock"
        clock.write_text(str(STORES_TIME - int(time.time())))
        environment = {**os.environ, "LD_PRELOAD": str(clock_library),
                       "WALL_CLOCK_FILE": str(clock)}
        self.kvctl = [str(binaries / "kvctl"), "--connect", f"127.0.0.1:{PORTS[0]}"]
        self.logs = [directory / f"store{n}.log" for n in (1, 2, 3)]
        self.stores = []
        for n, port in enumerate(PORTS, 1):
            with open(self.logs[n - 1], "wb") as log:
                self.stores.append(subprocess.Popen(
                    [str(binaries / "kvd"), "--listen", f"127.0.0.1:{port}", "--data-dir",
                     str(directory / f"store{n}"), "--cores", "4"], stdout=log, stderr=log,
                    env=environment))

    def run(self, *words):
        return subprocess.run([*self.kvctl, *words], stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=100, check=False)

    def until_ok(self, *words):
        """Output of a command, once it succeeds."""
        deadline = time.monotonic() + 60
        while True:
            done = self.run(*words)
            if done.returncode == 0:
                return done.stdout.decode()
            if time.monotonic() > deadline:
                logs = "".join(log.read_text() for log in self.logs)
                raise AssertionError(f"kvctl {words}: {done.stdout.decode()}\n{logs}")
            time.sleep(0.2)

    def await_version(self, version):
        """Until all stores say that the cluster's version is in force."""
        deadline = time.monotonic() + 60
        while True:
            told = self.run("-o", "json", "status").stdout  # its exit code tells of other troubles
            if told.count(b'"cluster_version":%d,' % version) == len(PORTS):
                return
            if time.monotonic() > deadline:
                raise AssertionError(f"the cluster's version is not {version}: {told.decode()}")
            time.sleep(0.2)

    def stop(self):
        for store in self.stores:
            store.send_signal(signal.SIGTERM)
        return [store.wait(60) for store in self.stores]


def rows_of(lines):
    rows = {}
    for line in lines:
        row = json.loads(line)
        rows[row.get("key") or row["key_base64"]] = row
    return rows


def compare(expected, found):
    wrong = [f"missing: {key}" for key in expected if key not in found]
    wrong += [f"not expected: {key}" for key in found if key not in expected]
    # Later versions export more than key and value.
    wrong += [f"another value: {key}" for key, row in found.items()
              if any(row.get(name) != told for name, told in expected.get(key, {}).items())]
    return wrong


def main():
    binaries, released, clock_library = map(pathlib.Path, sys.argv[1:])
    claims = claim_all()
    with tempfile.TemporaryDirectory() as name:
        directory = pathlib.Path(name)
        with tarfile.open(released / "stores.tar.xz") as stores:
            stores.extractall(directory)
        with lzma.open(released / "expected.jsonl.xz", "rt") as lines:
            expected = rows_of(lines)
        cluster = Cluster(binaries, directory, clock_library)
        try:
            cluster.until_ok("verify")
            wrong = []
            for version in ("before", "after"):  # the cluster's version rises
                cluster.until_ok("export", str(directory / version))
                wrong += compare(expected, rows_of((directory / version).open()))
                cluster.await_version(CLUSTER_VERSION)
            jobs = json.loads(cluster.until_ok("-o", "json", "job", "list"))
            if not jobs["jobs"]:
                wrong.append("missing: the history of jobs")
            cluster.until_ok("put", "written/today", "yes")
        finally:
            codes = cluster.stop()
    for claim in claims:
        claim.close()
    print("\n".join(wrong[:20]))
    print(f"{len(expected)} rows expected, {len(wrong)} wrong, exit codes {codes}")
    return 1 if wrong or any(codes) else 0


if __name__ == "__main__":
    sys.exit(main())
