"""kvctl names the real cause: of refused connections and calls, in upgrades and in drains."""
import json
import shutil
import subprocess
import unittest

from stores import BIN, SOURCE, Cluster, run, until


def troubles(cluster):
    health = json.loads(cluster.ctl("-o", "json", "health", code=None))
    return {(t["name"], int(t.get("store_id", 0))) for t in health.get("troubles", [{"name": ""}])}


class Diagnosis(unittest.TestCase):
    def test_a_store_with_a_certificate_of_another_ca(self):
        cluster = self.enterContext(Cluster(1, tls=True))
        cluster.start(2, *cluster.invitation())
        own, other = cluster.home / "own", cluster.home / "other"
        shutil.copytree(cluster.store_tls, own)
        cluster.flags, cluster.size = ["--tls-dir", own], 3
        cluster.start(3, *cluster.invitation())
        cluster.settle()
        until(lambda: not troubles(cluster))
        run(BIN / "kvctl", "cert", "ca", other)
        run(BIN / "kvctl", "cert", "issue", other, "--stores", "127.0.0.1")
        shutil.copytree(other / "store-127.0.0.1", own, dirs_exist_ok=True)
        until(lambda: troubles(cluster) == {("certificate-mismatch", 3)})
        until(lambda: "not in the ca.crt of store 1" in cluster.ctl("health", code=1))

        # The stores trust both CAs, and only the client can see that it does not.
        both = (cluster.certs / "ca.crt").read_text() + (other / "ca.crt").read_text()
        for directory in (own, cluster.store_tls):
            (directory / "ca.crt").write_text(both)
        until(lambda: "is not accepted with" in cluster.ctl("health", code=1))
        until(lambda: "has health problems" in cluster.ctl("status", code=None))
        (cluster.certs / "user-admin/ca.crt").write_text(both)
        until(lambda: not troubles(cluster))

    def test_refused_credentials_are_not_reported_as_stores_that_are_down(self):
        cluster = self.enterContext(Cluster(3, tls=True))
        cluster.issue("--users", "web")
        cluster.ctl("user", "add", "web", "--new-password-file", "-", text="long password\n")
        until(lambda: not cluster.json("auth", "enable")[0].get("stores_behind"))
        for words in (["status"], ["recover", "--plan"]):
            with self.subTest(words):
                refusal = cluster.ctl(*words, user="web", code=8)
                self.assertIn("admin", refusal)
                self.assertNotIn("down", refusal)

        until(lambda: "authentication is enabled" in cluster.log(1))
        for n in (1, 2, 3):
            cluster.kill(n)
        cluster.start(1)
        (cluster.home / "password").write_text("long password")
        kvctl = [BIN / "kvctl", "--timeout-ms", 700, "--connect",
                 ",".join(map(cluster.address, (1, 2, 3))), "--tls-dir"]
        password = [cluster.certs, "--user", "web", "--password-file", cluster.home / "password"]
        for credentials in ([cluster.certs / "user-admin"], password):
            for words in (["status"], ["store", "list"], ["get", "k"], ["put", "k", "v"]):
                until(lambda: "A store's certificate still works" in run(
                    *kvctl, *credentials, *words, code=3))
        until(lambda: " up " in run(*kvctl, cluster.store_tls, "status", code=None))

    def test_a_lost_majority_is_not_reported_as_one_unreachable_store(self):
        cluster = self.enterContext(Cluster(3))
        cluster.settle()
        cluster.kill(2)
        cluster.kill(3)
        addresses = ",".join(cluster.address(n) for n in (1, 2, 3))
        until(lambda: "no leader of group 1 (the controller)" in run(
            BIN / "kvctl", "--connect", addresses, "store", "list", code=None))
        until(lambda: f"{cluster.address(1)}: " in run(
            BIN / "kvctl", "--connect", addresses, "--timeout-ms", "1000", "member", "transfer",
            "--group", "1", code=None))

    def test_a_drain_that_succeeds_does_not_suggest_force(self):
        cluster = self.enterContext(Cluster(4))
        for store in (1, 2):
            output = cluster.ctl("store", "drain", store, "--wait")
            self.assertIn(f"store {store} is empty", output)
            self.assertNotIn("--force", output)
            cluster.ctl("store", "undrain", store)

    def test_a_controller_that_an_older_program_leads_has_a_leader(self):
        cluster = self.enterContext(Cluster(0))
        unpack = [SOURCE / "tests/released/programs.sh", "d46fcbf", cluster.home]
        if subprocess.call(unpack) == 77:
            self.skipTest("the released programs are missing")
        cluster.processes[1] = cluster.spawn(
            cluster.home / "kvd", "--bootstrap", *cluster.kvd(1)[1:], stderr=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL)
        until(lambda: "OK" in cluster.ctl("put", "k", "v", code=None))
        cluster.ctl("setting", "set", "auto-balance", 0)  # the controller stays on store 1
        cluster.start(2)
        kvctl = [BIN / "kvctl", "--connect", cluster.address(2)]
        until(lambda: "OK" in run(*kvctl, "put", "k", "v", code=None))
        health = run(*kvctl, "health", code=None)
        self.assertIn("upgrade-unfinished", health)
        self.assertNotIn("controller-without-leader", health)
        self.assertIn("incomplete: the controller's leader", health)
