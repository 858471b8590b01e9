"""Builds Go programs against Debian's Go libraries, and runs them on a cluster."""
import fcntl
import os
import pathlib
import signal
import socket
import subprocess

import links
from cluster import ENVIRONMENT, ON_ETCD
from stores import run

HERE = pathlib.Path(__file__).resolve().parent


def build(package, directory):
    """The path of the program: that of the package's tests, if it has some."""
    program = pathlib.Path(directory) / pathlib.Path(package).name
    has_tests = any((HERE / package).glob("*_test.go"))
    lock = os.open(HERE, os.O_RDONLY)
    try:
        # Builds take turns, so that the libraries are compiled once and then found in Go's cache.
        fcntl.flock(lock, fcntl.LOCK_EX)
        run("go", *(["test", "-c", "-vet=off"] if has_tests else ["build"]), "-ldflags=-s -w",
            "-o", program, cwd=HERE / package,
            env={**ENVIRONMENT, "GO111MODULE": "off", "GOPATH": "/usr/share/gocode",
                 "CGO_ENABLED": "0", "GOFLAGS": ""})
    finally:
        os.close(lock)
    return program


def obey(cluster, command, n):
    """Carries out a command of harness/cluster.go."""
    if command in ("kill", "start"):
        getattr(cluster, command)(n)
    elif command == "cut":
        links.cut(cluster, n)
    elif command == "heal":
        links.heal()
    else:
        signals = {"pause": signal.SIGSTOP, "resume": signal.SIGCONT}
        cluster.processes[n].send_signal(signals[command])


def run_on(cluster, *words):
    """Runs a program that may kill, pause and cut off the nodes. It must succeed."""
    ours, theirs = socket.socketpair()
    environment = {**ENVIRONMENT, "KVD_TEST_ENDPOINTS": cluster.endpoints(),
                   "KVD_TEST_CONTROL_FD": str(theirs.fileno()),
                   "KVD_TEST_CA": str(cluster.certs / "ca.crt") if cluster.tls else "",
                   "KVD_TEST_SERVER": "etcd" if ON_ETCD else "kvd"}
    with theirs:
        program = cluster.spawn(*words, env=environment, pass_fds=[theirs.fileno()],
                                stdin=subprocess.DEVNULL)
    with ours, ours.makefile() as commands:
        for line in commands:
            command, n = line.split()
            obey(cluster, command, int(n))
            ours.sendall(b"\n")
    code = program.wait()
    ended = {n: process.returncode for n, process in cluster.processes.items()
             if process.poll() is not None}
    logs = "".join(f"\nnode {n}:\n{cluster.log(n)[-1500:]}" for n in cluster.nodes())
    assert code == 0 and not ended, f"exit code {code}, ended nodes {ended}{logs}"
