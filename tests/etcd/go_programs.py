"""Builds Go programs against Debian's Go libraries, and runs them on a cluster."""
import fcntl
import json
import os
import pathlib
import re
import signal
import socket
import subprocess

import links
from cluster import ENVIRONMENT, ON_ETCD
from stores import run

HERE = pathlib.Path(__file__).resolve().parent
GOPATH = pathlib.Path("/usr/share/gocode")
# The sources import etcd 3.4's packages. These are their directories in etcd 3.5.
MOVED_IN_3_5 = {"clientv3": "client/v3",
                "contrib/recipes": "client/v3/experimental/recipes",
                "etcdserver/api/v3election": "server/etcdserver/api/v3election",
                "etcdserver/api/v3lock": "server/etcdserver/api/v3lock",
                "etcdserver/api/v3rpc/rpctypes": "api/v3rpc/rpctypes",
                "etcdserver/etcdserverpb": "api/etcdserverpb",
                "mvcc/mvccpb": "api/mvccpb"}


def overlay_flags(package, directory):
    """With etcd 3.5's libraries, Go's flag to compile copies that have 3.5's import paths."""
    if not (GOPATH / "src/go.etcd.io/etcd/client/v3").is_dir():
        return []
    moved = re.compile(rf'(?<="go\.etcd\.io/etcd/)({"|".join(MOVED_IN_3_5)})(?=[/"])')
    copies = {}
    for source in [*(HERE / package).resolve().glob("*.go"), *HERE.glob("harness/*.go")]:
        copy = directory / f"{source.parent.name}-{source.name}"
        copy.write_text(moved.sub(lambda old: MOVED_IN_3_5[old[0]], source.read_text()))
        copies[str(source)] = str(copy)
    overlay = directory / "overlay.json"
    overlay.write_text(json.dumps({"Replace": copies}))
    return ["-overlay", overlay]


def build(package, directory):
    """The path of the program: that of the package's tests, if it has some."""
    program = pathlib.Path(directory) / pathlib.Path(package).name
    has_tests = any((HERE / package).glob("*_test.go"))
    lock = os.open(HERE, os.O_RDONLY)
    try:
        # Builds take turns, so that the libraries are compiled once and then found in Go's cache.
        fcntl.flock(lock, fcntl.LOCK_EX)
        run("go", *(["test", "-c", "-vet=off"] if has_tests else ["build"]), "-ldflags=-s -w",
            *overlay_flags(package, program.parent), "-o", program, cwd=HERE / package,
            env={**ENVIRONMENT, "GO111MODULE": "off", "GOPATH": str(GOPATH),
                 "CGO_ENABLED": "0", "GOFLAGS": ""})
    finally:
        os.close(lock)
    return program


def obey(cluster, command, n):
    """Carries out a command of harness/cluster.go."""
    if command in ("kill", "start"):
        getattr(cluster, command)(n)
    elif command == "await":
        cluster.faults_over.wait()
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
