"""A store under a service manager: notifications, its log, its files; doctor and debug bundle."""
import json
import os
import re
import signal
import socket
import unittest

from stores import BIN, Cluster, run, until


class ServiceManager(unittest.TestCase):
    def test_notifications_and_sighup(self):
        cluster = self.enterContext(Cluster(0))
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(str(cluster.home / "notify"))
        manager.settimeout(60)
        log, config = cluster.home / "1.log", cluster.home / "kvd.toml"
        config.write_text(f'log-file = "{log}"\nlog-level = "error"\n')
        store = cluster.spawn(*cluster.kvd(1), "--config", config,
                              env=os.environ | {"NOTIFY_SOCKET": manager.getsockname()})
        cluster.processes[1] = store
        self.assertEqual([manager.recv(99), manager.recv(99)], [b"READY=1\nWATCHDOG=1"] * 2)
        self.assertNotIn("serving", log.rename(cluster.home / "old.log").read_text())
        config.write_text(f'log-file = "{log}"\n')
        store.send_signal(signal.SIGHUP)
        until(lambda: log.exists() and "level=info" in log.read_text())
        config.write_text("no-such-flag = 1\n")
        store.send_signal(signal.SIGHUP)
        until(lambda: "no-such-flag" in log.read_text())
        cluster.ctl("setting", "set", "store-down-s", 60)
        until(lambda: re.search(r"action=SetSetting .* from=127.0.0.1:.*store-down-s",
                                log.read_text()))
        store.terminate()
        until(lambda: manager.recv(99) == b"STOPPING=1")
        self.assertEqual(store.wait(60), 0)
        files = [log, *(cluster.home / "1").rglob("*")]
        self.assertEqual([file for file in files if file.stat().st_mode & 0o77], [])

    def test_slow_requests_and_lost_audit_lines_are_told(self):
        cluster = self.enterContext(Cluster(1, "--slow-request-ms", 1, "--audit-log", "/dev/full"))
        until(lambda: cluster.ctl("put", "k", "-", text="v" * 8_000_000)
              and "slow request operation=put" in cluster.log(1))
        until(lambda: "audit-incomplete" in cluster.ctl("health", code=None))

    def test_doctor_and_bundle(self):
        cluster = self.enterContext(Cluster(1, tls=True))
        found = cluster.json("doctor", "--data-dir", cluster.home / "new", code=None)
        verdicts = {finding["check"]: finding["ok"] for finding in found}
        self.assertTrue(verdicts["store-1"] and verdicts["certificate"] and "disk" in verdicts)
        self.assertIn("Address already in use", run(
            BIN / "kvctl", "doctor", "--listen", cluster.address(), cwd=cluster.home, code=1))
        bundle = json.loads(cluster.ctl("debug", "bundle"))
        self.assertEqual(bundle["store_1"]["address"], cluster.address())
