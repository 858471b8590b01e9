#!/usr/bin/env python3
"""Starts this build's kvd on the data directories of a released version: every key is there.

  data_test.py BIN RELEASED WALL_CLOCK_LIBRARY

BIN has kvd and kvctl, RELEASED stores.tar.xz and expected.jsonl.xz.
"""
import json
import lzma
import pathlib
import sys
import tarfile
import time

import ports
from stores import Cluster, until

CLUSTER_VERSION = 25  # of this build
# Where the stores were, which is noted in their directories.
PORTS = [27310, 27320, 27330]
# The stores' clock starts a day after the data was written, before any key or job has expired.
STORES_TIME = 1797842465  # 2026-12-21


class ReleasedStores(Cluster):
    """Stores on the recorded ports, whose clocks start at STORES_TIME."""

    def __init__(self, binaries, clock_library):
        super().__init__(0, "--cores", 4, binaries=binaries)
        self.ports.update(enumerate(PORTS, 1))
        for port in PORTS:  # another checkout may run the same test
            self.enter_context(until(lambda port=port: ports.claim(port), 200))
        clock = self.home / "clock"
        clock.write_text(str(STORES_TIME - int(time.time())))
        self.wrapper = ["env", f"LD_PRELOAD={clock_library}", f"WALL_CLOCK_FILE={clock}"]

    def kvd(self, n):
        return [*self.wrapper, *super().kvd(n)]

    def until_ok(self, *words):
        """Output of a command, once it succeeds."""
        deadline = time.monotonic() + 60
        while True:
            try:
                return self.ctl(*words)
            except AssertionError as error:
                if time.monotonic() > deadline:
                    raise AssertionError("".join(map(self.log, self.processes))) from error
            time.sleep(0.2)

    def all_have_version(self, version):
        status = self.ctl("-o", "json", "status", code=None)  # other problems set its exit code
        return status.count(f'"cluster_version":{version},') == len(PORTS)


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
    with lzma.open(released / "expected.jsonl.xz", "rt") as lines:
        expected = rows_of(lines)
    with ReleasedStores(binaries, clock_library) as cluster:
        with tarfile.open(released / "stores.tar.xz") as stores:
            stores.extractall(cluster.home)
        for n in (1, 2, 3):
            (cluster.home / f"store{n}").rename(cluster.home / str(n))
            cluster.start(n)
        cluster.until_ok("verify")
        wrong = []
        for version in ("before", "after"):  # the cluster's version rises
            cluster.until_ok("export", cluster.home / version)
            wrong += compare(expected, rows_of((cluster.home / version).open()))
            until(lambda: cluster.all_have_version(CLUSTER_VERSION), interval=0.2)
        jobs = json.loads(cluster.until_ok("-o", "json", "job", "list"))
        if not jobs["jobs"]:
            wrong.append("missing: the history of jobs")
        cluster.until_ok("put", "written/today", "yes")
        for store in cluster.processes.values():
            store.terminate()
        codes = [store.wait(60) for store in cluster.processes.values()]
    print("\n".join(wrong[:20]))
    print(f"{len(expected)} rows expected, {len(wrong)} wrong, exit codes {codes}")
    return 1 if wrong or any(codes) else 0


if __name__ == "__main__":
    sys.exit(main())
