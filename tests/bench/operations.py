#!/usr/bin/python3 -B
"""Measures TLS, the audit log, encryption, backups and imports, with tests/run.sh's build.

  tests/bench/operations.py [throughput] [encryption] [handshakes] [backup] [files]
"""
import contextlib
import json
import os
import pathlib
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import time

TESTS = pathlib.Path(__file__).resolve().parents[1]
os.environ.setdefault("KVD_BIN", str(TESTS.parent / ".build/tests/bin"))
sys.path += [str(TESTS / "operations"), str(TESTS / "released")]
from stores import BIN, Cluster, run, until  # noqa: E402


def load(cluster, keys, user=None, value_bytes=256):
    """Puts a second, pipelined."""
    tls = {"KVD_TLS_DIR": str(cluster.certs / f"user-{user}")} if user else {}
    bench = BIN.parent / "tests/bench/kvbench"
    told = run(bench, "--target", "kvd-pipeline", "--workload", "load", "--keys", keys,
               "--value-bytes", value_bytes, "--in-flight", 256, "--json",
               "--connect", cluster.address(), env=os.environ | tls)
    return json.loads(told)["ops_per_second"]


def throughput():
    """Short turns on three clusters, so that all meet the same machine."""
    with (Cluster(3) as plain, Cluster(3, tls=True) as secure,
          Cluster(3, "--audit-log", "{store}.audit", tls=True) as audited):
        for cluster in (secure, audited):
            cluster.issue("--users", "app")
            cluster.ctl("role", "grant", "app", "read,write", "")
            cluster.ctl("user", "add", "app", "--roles", "app")
            cluster.ctl("auth", "enable")
        rounds = [[load(plain, 50_000), load(secure, 50_000, "app"),
                   load(audited, 50_000, "app")] for _ in range(15)]
    print(f"without TLS: {statistics.median(rates[0] for rates in rounds):.0f} puts/s")
    for n, name in ((1, "TLS and users / neither"), (2, "with the audit log / without")):
        quartiles = statistics.quantiles(rates[n] / rates[n - 1] for rates in rounds)
        print(f"{name}, quartiles:", *(f"{ratio:.3f}" for ratio in quartiles))


def encryption():
    """One store."""
    flags = ["--encryption-key-command", "openssl rand -hex 32"]
    for keys, size in ((60_000, 256), (10_000, 4096)):
        with Cluster(1) as plain, Cluster(1, *flags) as encrypted:
            quartiles = statistics.quantiles(
                load(encrypted, keys, value_bytes=size) / load(plain, keys, value_bytes=size)
                for _ in range(15))
        print(f"{size} B, encrypted / plain, quartiles:", *(f"{ratio:.2f}" for ratio in quartiles))


def files():
    """A log of 500 MB, and a thousand small files, into one store; a standing job over the log."""
    with Cluster(1) as cluster:
        (cluster.home / "small").mkdir()
        for n in range(1000):
            (cluster.home / f"small/{n}.txt").write_text(f"file {n}\n" * 20)
        with open(cluster.home / "access.log", "w") as log:
            log.writelines(
                f'10.{n % 251}.{n % 241}.{n % 13} - - [01/Mar/2030:12:{n % 60:02}:00 +0000] "GET '
                f'/shop/items/{n * 7919 % 1000003} HTTP/1.1" {200 + n % 4 * 100} {n * 31 % 99991} '
                '"-" "Mozilla/5.0 (X11; Linux x86_64) Firefox"\n' for n in range(3_650_000))
        print((cluster.home / "access.log").stat().st_size, "bytes")
        for name in ("small", "access.log"):
            began = time.monotonic()
            cluster.ctl("import", cluster.home / name, "--prefix", name + "/")
            print(f"{name}: {time.monotonic() - began:.1f} s")
        for job, pattern in enumerate((" ([1-5]00) ", "items/([0-9]{1,5})"), 1):
            standing(cluster, job, pattern)


def standing(cluster, job, pattern):
    """Counts the lines by what `pattern` finds, then changes one line five times.

    The store's CPU time includes its search for changes, which a run's own time does not."""
    def progress():
        return cluster.json("job", "show", job)[0]["standing"]

    def at_rest():
        """The store's CPU time, once it has used next to none for two seconds."""
        while True:
            before = cpu_seconds(cluster.processes[1])
            time.sleep(2)
            if (after := cpu_seconds(cluster.processes[1])) - before < 0.05:
                return after
    used = [at_rest()]
    cluster.ctl("job", "run", "query", "--select", f"match(line, '{pattern}'), count()",
                "--input", "prefix:access.log/", "--output", f"prefix:{job}/", "--standing")
    full, later = progress(), []
    used.append(at_rest())
    for n in range(1, 6):
        cluster.ctl("put", f"access.log/access.log/{n * 500_000:010}", "GET items/1 200 0")
        used.append(at_rest())
        until(lambda: int(progress()["runs"]) > n)
        later.append(int(progress()["took_ms"]))
    cluster.ctl("job", "cancel", job)
    first, *others = (after - before for before, after in zip(used, used[1:]))
    print(f"standing, {cluster.ctl('scan', f'{job}/', '--count').strip()} rows: "
          f"{full['slices']} slices {full['took_ms']} ms, one {statistics.median(later)} ms; "
          f"CPU time {first:.2f} s, {statistics.median(others):.2f} s")


def cpu_seconds(process):
    fields = pathlib.Path(f"/proc/{process.pid}/stat").read_text().split()
    return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


def handshakes(count=2000):
    with Cluster(1, tls=True) as cluster:
        own = cluster.store_tls
        peer = cluster.spawn("openssl", "s_server", "-accept", cluster.address(2), "-quiet", "-rev",
                             "-cert", own / "tls.crt", "-key", own / "tls.key", "-CAfile",
                             own / "ca.crt", "-Verify", 1, "-alpn", "h2", stderr=subprocess.DEVNULL)
        context = ssl.create_default_context(cafile=own / "ca.crt")
        context.load_cert_chain(own / "tls.crt", own / "tls.key")
        context.set_alpn_protocols(["h2"])

        def connect(n):
            with contextlib.suppress(ConnectionRefusedError):
                tcp = socket.create_connection(("127.0.0.1", cluster.port(n)))
                tcp.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                with context.wrap_socket(tcp, server_hostname="127.0.0.1") as connection:
                    connection.send(b"PRI * HTTP/2.0\r\n")
                    return connection.recv(1)
        for n, name, process in ((1, "kvd", cluster.processes[1]), (2, "openssl s_server", peer)):
            until(lambda: connect(n))
            before = cpu_seconds(process)
            assert all(connect(n) for _ in range(count))
            print(f"{name}: {(cpu_seconds(process) - before) / count * 1e3:.2f} ms of CPU each")


def backup():
    """A million keys. One cluster runs at a time, so that no other one compacts meanwhile."""
    def timed(what, cluster, *words):
        began = time.monotonic()
        cluster.ctl(*words)
        print(f"{what}, {cluster.size} stores: {time.monotonic() - began:.1f} s")
    with tempfile.TemporaryDirectory() as backups:
        with Cluster(3) as source:
            load(source, 1_000_000)
            timed("backup right after the load", source, "backup", "create", source.home / "first")
            timed("export", source, "export", source.home / "export")
            timed("backup", source, "backup", "create", backups)
            count = source.ctl("scan", "--count")
        for size in (1, 3):
            with Cluster(size) as target:
                timed("restore", target, "restore", backups)
                assert target.ctl("scan", "--count") == count


if __name__ == "__main__":
    parts = {part.__name__: part for part in (throughput, encryption, handshakes, backup, files)}
    if not set(sys.argv[1:]) <= set(parts):
        sys.exit(__doc__)
    for chosen in sys.argv[1:] or parts:
        parts[chosen]()
