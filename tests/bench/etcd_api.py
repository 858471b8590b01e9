"""Measures etcd's API of three kvd stores beside three etcd members, and prints tables.

speed  put, range, Kubernetes' update and watch fan-out: the systems take turns, at their leaders
large  with --gigabytes of values, one system after the other: start after a crash, lists, memory
cold   the first list of 10,000 objects after a restart with an empty page cache, in turns

The data is under $TMPDIR: three times --gigabytes, and more for logs and compactions.
"""
import argparse
import json
import os
import pathlib
import statistics
import subprocess
import tempfile
import time

import cluster
import go_programs
from stores import until

OBJECT_BYTES = 4096
SYSTEMS = {"kvd": lambda *flags: cluster.Stores(3, "--cores", 0, *flags),
           "etcd": lambda *flags: cluster.Members(3, *flags, measured=True,
                                                  program=cluster.etcd_3_5())}
# etcd warns of a quota above 8 GiB, and accepts it. It keeps its log in memory up to a snapshot,
# by default 100,000 entries; here an entry has ten objects.
LARGE_FLAGS = {"kvd": [], "etcd": ["--quota-backend-bytes", 64 << 30, "--snapshot-count", 10000]}


class Loads:
    """Each method runs one load at the leader, and returns its JSON object."""

    def __init__(self, directory):
        self.program = go_programs.build("../bench/etcd_load", directory)

    def run(self, system, *words):
        pids = ",".join(str(process.pid) for process in system.processes.values())
        words = [*words, "--connect", system.endpoint(system.leader()), "--pids", pids]
        result = json.loads(subprocess.check_output(list(map(str, words)), env=cluster.ENVIRONMENT))
        assert result["errors"] == 0, result
        return result

    def go(self, system, workload, *words):
        return self.run(system, self.program, "--workload", workload, *words)

    def kvbench(self, system, workload, *words):
        return self.run(system, os.environ["KVBENCH"], "--target", "etcd", "--json",
                        "--keys", 10000, "--workload", workload, *words)


def row(*cells):
    print("|", " | ".join(cells), "|", flush=True)


def head(*cells):
    print()
    row(*cells)
    print("|---" * len(cells) + "|")


def medians(results):
    """Operations a second, p99, and CPU time of the servers and of the client."""
    return [statistics.median(column) for column in zip(*(
        (one["ops_per_second"], one["latency"]["p99_ms"], one["server_cpu_us_per_op"],
         one["client_cpu_us_per_op"]) for one in results))]


def speed(loads, options):
    timed = ["--seconds", options.seconds]
    crowd = [*timed, "--in-flight", options.in_flight]
    cells = {
        "put": lambda system: loads.kvbench(system, "put", *crowd, "--warmup", 0.5),
        "put from Go": lambda system: loads.go(system, "put", *crowd),
        "range of one key": lambda system: loads.kvbench(system, "get", *crowd, "--warmup", 0.5),
        "update by mod revision": lambda system: loads.go(system, "update", *crowd),
        "events, 1,000 watches": lambda system: loads.go(system, "watch", *timed, "--in-flight=4"),
    }
    head("load", "a second: kvd, etcd", "ratio, bar 2", "p99 ms: kvd, etcd", "ratio, bar 0.5",
         "servers' CPU-us each: kvd, etcd", "client's")
    with SYSTEMS["kvd"]() as kvd, SYSTEMS["etcd"]() as etcd:
        for system in (kvd, etcd):
            loads.kvbench(system, "load")
        for name, measure in cells.items():
            rounds = [(measure(kvd), measure(etcd)) for _ in range(options.rounds)]
            rate, p99, servers, client = zip(*map(medians, zip(*rounds)))
            row(name, "{:,.0f}; {:,.0f}".format(*rate), f"{rate[0] / rate[1]:.2f}",
                "{:.1f}; {:.1f}".format(*p99), f"{p99[0] / p99[1]:.2f}",
                "{:.1f}; {:.1f}".format(*servers), "{:.1f}; {:.1f}".format(*client))


def memory(system):
    """MiB of the largest node: its own memory, and all that is resident, with mapped files."""
    def mebibytes(process, name):
        status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
        return int(status.split(f"\n{name}:")[1].split()[0]) / 1024
    return "; ".join(f"{max(mebibytes(one, name) for one in system.processes.values()):,.0f}"
                     for name in ("RssAnon", "VmRSS"))


def evict(system):
    """Takes the nodes' files out of the page cache, as a loss of power would."""
    for path in system.home.rglob("*"):
        if path.is_file():
            with open(path, "rb") as file:
                os.fdatasync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def restart(system):
    """Seconds from the start of all nodes, after SIGKILL, to the first write."""
    for n in system.nodes():
        system.kill(n)
    evict(system)
    began = time.monotonic()
    for n in system.nodes():
        system.start(n)
    until(lambda: "OK" in system.etcdctl("put", "started", "", code=None).split(), 3600)
    return time.monotonic() - began


def large(loads, options):
    keys = max(1, round(options.gigabytes * 1e9 / OBJECT_BYTES / 10000)) * 10000
    head(f"{keys:,} objects", "written, MB/s", "MiB of a node then: own; resident",
         "start after a crash, s", "list of 10,000: p50 ms", "MiB then", "disk of a node, GB")
    for name in options.systems.split(","):
        with SYSTEMS[name](*LARGE_FLAGS[name]) as system:
            filled = loads.go(system, "fill", "--keys", keys, "--value-bytes", OBJECT_BYTES,
                              "--in-flight", 32)
            cells = [f"{keys * OBJECT_BYTES / 1e6 / filled['seconds']:.0f}", memory(system),
                     f"{restart(system):.1f}"]
            until(lambda: system.etcdctl("endpoint", "health", code=None).count("is healthy") == 3,
                  3600)
            listed = loads.go(system, "list", "--keys", keys, "--seconds", options.seconds)
            disk = sum(path.stat().st_blocks * 512 for path in (system.home / "1").rglob("*"))
            row(name, *cells, f"{listed['latency']['p50_ms']:.0f}", memory(system),
                f"{disk / 1e9:.1f}")


def cold(loads, options):
    def first_list(system):
        restart(system)
        system.await_health()
        return loads.go(system, "list", "--seconds", 0)["latency"]["p50_ms"]
    head("first list, ms: kvd", "etcd", "ratio")
    with SYSTEMS["kvd"]() as kvd, SYSTEMS["etcd"]() as etcd:
        for system in (kvd, etcd):
            loads.go(system, "fill", "--keys", 50000, "--value-bytes", OBJECT_BYTES)
        for _ in range(options.rounds):
            ours, theirs = first_list(kvd), first_list(etcd)
            row(f"{ours:.0f}", f"{theirs:.0f}", f"{ours / theirs:.2f}")


def main():
    parser = argparse.ArgumentParser("etcd_api.sh", description=__doc__,
                                     formatter_class=argparse.RawTextHelpFormatter)
    for name, default, meaning in (("parts", "speed,large", "which tables"),
                                   ("seconds", 5.0, "of each measurement"),
                                   ("rounds", 3, "of speed, whose medians are printed"),
                                   ("in-flight", 64, "requests under way in speed; watches have 4"),
                                   ("gigabytes", 10.0, "of large"),
                                   ("systems", "kvd,etcd", "of large")):
        parser.add_argument(f"--{name}", type=type(default), default=default,
                            help=f"{meaning} [{default}]")
    options, parts = parser.parse_args(), {"speed": speed, "large": large, "cold": cold}
    if set(options.parts.split(",")) - set(parts) or set(options.systems.split(",")) - set(SYSTEMS):
        parser.error("the parts are speed, large and cold, the systems kvd and etcd")
    with tempfile.TemporaryDirectory() as directory:
        loads = Loads(directory)
        for part in options.parts.split(","):
            parts[part](loads, options)


if __name__ == "__main__":
    main()
