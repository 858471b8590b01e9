"""Servers of etcd's API on loopback: kvd stores, or real etcd members, with the same methods.

With KVD_TEST_SERVER=etcd, `tested()` gives etcd members. That checks the tests themselves.
"""
import contextlib
import functools
import json
import os
import pathlib
import subprocess
import tempfile

import links
import ports
import stores
from stores import run, until

ON_ETCD = os.environ.get("KVD_TEST_SERVER") == "etcd"
# Clients of the tests speak to loopback only, whatever the caller's environment says.
ENVIRONMENT = {name: value for name, value in os.environ.items()
               if not name.lower().endswith("_proxy") and not name.startswith("ETCD")}
# kvd's flag for each of etcd's that the tests set.
KVD_FLAGS = {"--auto-compaction-mode": "--etcd-compaction-mode",
             "--auto-compaction-retention": "--etcd-compaction-retention"}


@functools.cache
def etcd_is_3_4():
    """Whether the installed etcd is 3.4. Debian 13 has 3.5."""
    return "etcd Version: 3.4." in run("etcd", "--version", env=ENVIRONMENT)


def etcd_3_5():
    """The program of etcd 3.5, which Debian 12 gets from Debian 13."""
    if not etcd_is_3_4():
        return "etcd"
    return run(stores.SOURCE / "tests/bench/peers/etcd35.sh").strip()


class Server:
    """What both kinds of clusters share. Nodes are numbered from 1."""

    def nodes(self):
        return range(1, self.size + 1)

    def endpoints(self):
        return ",".join(map(self.endpoint, self.nodes()))

    def etcdctl_words(self, n=None):
        """The start of an etcdctl command for node `n`, or for all nodes."""
        tls = ["--cacert", self.certs / "ca.crt"] if self.tls else []
        return ["etcdctl", "--dial-timeout=30s", "--command-timeout=30s", *tls,
                "--endpoints", self.endpoint(n) if n else self.endpoints()]

    def etcdctl(self, *words, n=None, **options):
        return run(*self.etcdctl_words(n), *words, env=ENVIRONMENT, **options)

    def leader(self):
        """Waits for a node that calls itself the leader. All nodes must run."""
        def leads(n):
            status = json.loads(self.etcdctl("endpoint", "status", "-w", "json", n=n))[0]["Status"]
            return status.get("leader") == status["header"]["member_id"]
        return until(lambda: next(filter(leads, self.nodes()), None))

    def await_health(self):
        """Waits until each node serves a linearizable read."""
        until(lambda: self.etcdctl("endpoint", "health", code=None).count("is healthy")
              == self.size, 120)


class Stores(Server, stores.Cluster):
    """kvd stores. With `tls`, clients of etcd's API need no certificate, as with etcd."""

    def __init__(self, size=3, *flags, tls=False, progress_ms=None):
        progress = ["--etcd-progress-ms", progress_ms] if progress_ms else []
        super().__init__(size, *(KVD_FLAGS.get(flag, flag) for flag in flags), *progress,
                         *(["--tls-anonymous"] if tls else []), tls=tls)
        self.tls = tls

    def endpoint(self, n=1):
        return f"127.0.0.1:{self.port(('etcd', n))}"

    def kvd(self, n):
        return [*links.as_node(n), *super().kvd(n), "--etcd-listen", self.endpoint(n)]

    def peer_port(self, n):
        return self.port(n)

    def group(self):
        """The id of the keyspace's group, or 0."""
        settings = self.json("setting", "list")[0]["settings"]
        return next(int(one.get("value", 0)) for one in settings if one["name"] == "etcd-group")

    def settle(self):
        until(self.group, 120)
        super().settle()
        self.await_health()


class Keyspace(Server):
    """A new keyspace of running stores, on free ports."""

    def __init__(self, owner, name, *flags):
        self.stores = owner
        self.offset = next(filter(self.claim_ports, range(100, 9000, 2)))
        owner.ctl("etcd", "keyspace", "create", name, "--port-offset", self.offset, *flags)

    def __getattr__(self, name):
        return getattr(self.stores, name)

    def claim_ports(self, offset):
        claims = [ports.claim(self.port(("etcd", n)) + offset) for n in self.nodes()]
        for claim in filter(None, claims):
            self.enter_context(claim) if all(claims) else claim.close()
        return all(claims)

    def endpoint(self, n=1):
        return f"127.0.0.1:{self.port(('etcd', n)) + self.offset}"


class Members(Server, contextlib.ExitStack):
    """etcd members. Unless `measured`, they save time: no syncs, one thread, few collections."""

    def __init__(self, size=3, *flags, tls=False, progress_ms=None, measured=False, program="etcd"):
        super().__init__()
        self.program = program
        self.home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="etcd-")))
        self.certs = self.home / "certs"
        self.size, self.tls, self.processes = size, tls, {}
        self.ports = {n: self.enter_context(ports.pair()) for n in self.nodes()}
        self.flags = [*flags, *([] if measured else ["--unsafe-no-fsync", "--bcrypt-cost=4"])]
        self.environment = ENVIRONMENT | ({} if measured else {"GOMAXPROCS": "1", "GOGC": "400"})
        if progress_ms:
            self.flags.append(f"--experimental-watch-progress-notify-interval={progress_ms}ms")

    def __enter__(self):
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            if self.tls:
                run(stores.BIN / "kvctl", "cert", "ca", self.certs)
                run(stores.BIN / "kvctl", "cert", "issue", self.certs, "--stores", "127.0.0.1")
                own = self.certs / "store-127.0.0.1"
                self.flags += ["--cert-file", own / "tls.crt", "--key-file", own / "tls.key"]
            for n in self.nodes():
                self.start(n)
            self.await_health()
            on_failure.pop_all()
        return self

    def endpoint(self, n=1):
        return f"127.0.0.1:{self.ports[n]}"

    def peer_port(self, n):
        return self.ports[n] + 1

    def start(self, n):
        url = f"{'https' if self.tls else 'http'}://{self.endpoint(n)}"
        peers = {m: f"http://127.0.0.1:{self.peer_port(m)}" for m in self.nodes()}
        with open(self.home / f"{n}.log", "w") as log:
            self.processes[n] = self.spawn(
                *links.as_node(n), self.program, "--name", f"m{n}",
                "--data-dir", self.home / str(n), "--logger=zap", "--log-level=error",
                "--listen-client-urls", url, "--advertise-client-urls", url,
                "--listen-peer-urls", peers[n], "--initial-advertise-peer-urls", peers[n],
                "--initial-cluster", ",".join(f"m{m}={peer}" for m, peer in peers.items()),
                *self.flags, env=self.environment, stdout=log, stderr=subprocess.STDOUT)

    spawn, kill, log = stores.Cluster.spawn, stores.Cluster.kill, stores.Cluster.log


def tested(*arguments, **options):
    """The cluster under test, not yet started."""
    return (Members if ON_ETCD else Stores)(*arguments, **options)


def keyspaces_of(server, count):
    """The default keyspace and new ones. etcd has only one."""
    return [server, *(Keyspace(server, f"k{n}") for n in range(1, 1 if ON_ETCD else count))]
