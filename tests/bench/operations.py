#!/usr/bin/python3 -B
"""Measures TLS, users, the audit log and backups on three stores, with tests/run.sh's build.

  tests/bench/operations.py [throughput] [handshakes] [backup]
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
import time

TESTS = pathlib.Path(__file__).resolve().parents[1]
os.environ.setdefault("KVD_BIN", str(TESTS.parent / ".build/tests/bin"))
sys.path += [str(TESTS / "operations"), str(TESTS / "released")]
from stores import BIN, Cluster, run, until  # noqa: E402


def load(cluster, keys, user=None):
    """Puts a second, pipelined."""
    tls = {"KVD_TLS_DIR": str(cluster.certs / f"user-{user}")} if user else {}
    bench = BIN.parent / "tests/bench/kvbench"
    told = run(bench, "--target", "kvd-pipeline", "--workload", "load", "--keys", keys,
               "--in-flight", 256, "--json", "--connect", cluster.address(), env=os.environ | tls)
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
        rounds = [[load(plain, 100_000), load(secure, 100_000, "app"),
                   load(audited, 100_000, "app")] for _ in range(21)]
    print(f"without TLS: {statistics.median(rates[0] for rates in rounds):.0f} puts/s")
    for n, name in ((1, "TLS and users / neither"), (2, "with the audit log / without")):
        quartiles = statistics.quantiles(rates[n] / rates[n - 1] for rates in rounds)
        print(f"{name}, quartiles:", *(f"{ratio:.3f}" for ratio in quartiles))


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
    with Cluster(3) as source, Cluster(3) as target:
        load(source, 1_000_000)
        for cluster, *words in ((source, "backup", "create", source.home / "backups"),
                                (source, "export", source.home / "export"),
                                (target, "restore", source.home / "backups")):
            began = time.monotonic()
            cluster.ctl(*words)
            print(f"{words[0]}: {time.monotonic() - began:.1f} s")
        assert target.ctl("scan", "--count") == source.ctl("scan", "--count")


if __name__ == "__main__":
    parts = {part.__name__: part for part in (throughput, handshakes, backup)}
    if not set(sys.argv[1:]) <= set(parts):
        sys.exit(__doc__)
    for chosen in sys.argv[1:] or parts:
        parts[chosen]()
