"""Patroni keeps two PostgreSQL servers in the stores, through the JSON gateway. The primary and
the leading store are killed together; the replica takes over, and the old primary follows it.
With a password, the primary outlasts its token, a new password and frozen stores."""
import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time
import unittest

import cluster
import ports
from stores import run, until

POSTGRES = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin"))
# PostgreSQL refuses to run as root.
ACCOUNT = {"user": "postgres", "group": "postgres", "extra_groups": []} if os.getuid() == 0 else {}
SECONDS = 180
PASSWORD = "password-of-patroni"
TTL_S, TOKEN_S = 20, 10


class Database(contextlib.ExitStack):
    """One Patroni with its PostgreSQL."""

    def __init__(self, name, endpoints, ca=None):
        """With `ca`, it uses TLS and logs in."""
        super().__init__()
        self.name, self.patroni = name, None
        self.home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="patroni-")))
        if ACCOUNT:
            shutil.chown(self.home, ACCOUNT["user"])
        self.port = self.enter_context(ports.pair())
        self.callback(self.kill)
        postgres, api = (f"127.0.0.1:{self.port + n}" for n in (0, 1))
        login = ca and {"protocol": "https", "cacert": shutil.copyfile(ca, f"{self.home}/ca.crt"),
                        "username": "patroni", "password": PASSWORD}
        (self.home / "patroni.yml").write_text(json.dumps({
            "scope": "shop", "name": name, "etcd3": {"hosts": endpoints, **(login or {})},
            "restapi": {"listen": api, "connect_address": api}, "watchdog": {"mode": "off"},
            "bootstrap": {
                "dcs": {"ttl": TTL_S, "loop_wait": 2, "retry_timeout": 8,
                        "postgresql": {"use_pg_rewind": True}},
                "initdb": ["no-sync", "data-checksums", {"auth": "trust"}]},
            "postgresql": {
                "listen": postgres, "connect_address": postgres, "bin_dir": str(POSTGRES),
                "data_dir": f"{self.home}/data", "pgpass": f"{self.home}/pgpass",
                "parameters": {"unix_socket_directories": str(self.home)},
                "authentication": {"superuser": {"username": "postgres"},
                                   "replication": {"username": "replicator"}}}}))

    def start(self):
        with open(self.home / "log", "a") as log:
            self.patroni = subprocess.Popen(
                ["/usr/bin/patroni", "patroni.yml"], cwd=self.home, stdout=log, stderr=log,
                env={"PATH": "/usr/bin:/bin", "HOME": str(self.home)}, **ACCOUNT)

    def kill(self):
        """Ends both without a word to the stores: the leader's lease has to expire."""
        if not self.patroni:
            return
        self.patroni.kill()
        self.patroni.wait()
        self.patroni = None
        pid_file = self.home / "data/postmaster.pid"
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(int(pid_file.read_text().split()[0]), signal.SIGQUIT)
            until(lambda: not pid_file.exists())

    def sql(self, statement):
        return run(POSTGRES / "psql", "-XAtq", "-h", "127.0.0.1", "-p", self.port, "-U", "postgres",
                   "-c", statement, code=None).strip()

    def wait_for(self, statement, result):
        try:
            until(lambda: self.sql(statement) == result, SECONDS)
        except AssertionError as error:
            raise AssertionError((self.home / "log").read_text()[-5000:]) from error


class FailOver(unittest.TestCase):
    def test_the_replica_takes_over_while_a_store_is_down(self):
        stores = self.enterContext(cluster.tested(3))
        first, second = (self.enterContext(Database(name, stores.endpoints()))
                         for name in ("first", "second"))
        first.start()
        first.wait_for("select pg_is_in_recovery()", "f")
        second.start()
        first.sql("create table sales as select 1 as amount")
        second.wait_for("select sum(amount) from sales", "1")
        self.assertEqual(self.primary(stores), "first")

        leader = stores.leader()
        stores.kill(leader)
        first.kill()
        second.wait_for("select pg_is_in_recovery()", "f")
        self.assertEqual(self.primary(stores), "second")
        second.sql("insert into sales values (2)")

        stores.start(leader)
        first.start()
        first.wait_for("select sum(amount), pg_is_in_recovery() from sales", "3|t")
        members = run("/usr/bin/patronictl", "-c", first.home / "patroni.yml", "list", "-f", "json",
                      env=cluster.ENVIRONMENT)
        self.assertEqual({one["Member"]: one["Role"] for one in json.loads(members)},
                         {"first": "Replica", "second": "Leader"})

    @unittest.skipIf(cluster.ON_ETCD, "it uses kvd's setting for the lifetime of tokens")
    def test_the_primary_stays_with_authentication(self):
        stores = self.enterContext(cluster.Stores(3, tls=True))
        (stores.home / "password").write_text(PASSWORD)
        password = ["--new-password-file", stores.home / "password"]
        stores.ctl("role", "grant", "patroni", "read,write", ".etcd:/service/")
        stores.ctl("user", "add", "patroni", "--roles", "patroni", *password)
        stores.ctl("setting", "set", "token-lifetime-s", TOKEN_S)
        stores.ctl("auth", "enable")
        first, second = (
            self.enterContext(Database(name, stores.endpoints(), stores.certs / "ca.crt"))
            for name in ("first", "second"))
        first.start()
        first.wait_for("select pg_is_in_recovery()", "f")
        second.start()
        first.sql("create table sales as select 1 as amount")
        second.wait_for("select sum(amount) from sales", "1")
        started = first.sql("select pg_postmaster_start_time()")

        def outlast(fault):
            time.sleep(TTL_S + TOKEN_S / 2)
            log = (first.home / "log").read_text()
            self.assertNotIn("demot", log, f"{fault}: {log[-5000:]}")
            self.assertEqual(first.sql("select pg_postmaster_start_time()"), started, fault)
            self.assertEqual(second.sql("select pg_is_in_recovery()"), "t", fault)
        outlast("the expiry of the token")
        # One of them is the store that the primary uses.
        for n, process in stores.processes.items():
            process.send_signal(signal.SIGSTOP)
            outlast(f"store {n} is frozen")
            process.send_signal(signal.SIGCONT)
            stores.ctl("store", "can-stop", n % 3 + 1, "--wait")
        stores.ctl("user", "set", "patroni", *password)
        outlast("the password is set again")
        first.kill()
        second.wait_for("select pg_is_in_recovery()", "f")

    def primary(self, stores):
        return until(lambda: stores.etcdctl("get", "/service/shop/leader")).split()[1]


if __name__ == "__main__":
    unittest.main()
