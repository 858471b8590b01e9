"""TLS on both ports, certificates that change, invitations, and the way there from no TLS."""
import re
import shutil
import socket
import ssl
import unittest

from rpc import Caller, as_user
from stores import BIN, Cluster, run, until


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff


def serial_at(cluster, port):
    context = ssl.create_default_context(cafile=cluster.certs / "ca.crt")
    context.set_alpn_protocols(["h2"])
    with context.wrap_socket(socket.create_connection(("127.0.0.1", port)),
                             server_hostname="127.0.0.1") as connection:
        return connection.getpeercert()["serialNumber"]


class Tls(unittest.TestCase):
    def test_ports_want_tls_1_2_and_a_certificate(self):
        cluster = self.enterContext(Cluster(1, tls=True))
        for port in (cluster.port(1), cluster.port(1) + 1):
            for version, code in (("-tls1_1", 1), ("-tls1_2", 0), ("-tls1_3", 0)):
                run("openssl", "s_client", "-connect", f"127.0.0.1:{port}", version, "-alpn", "h2",
                    "-cipher", "DEFAULT@SECLEVEL=0", code=code, errors="replace")
        own, http = cluster.certs / "user-admin", f"127.0.0.1:{port}"
        curl = ["curl", "-s", "--noproxy", "*", "--cacert", own / "ca.crt"]
        self.assertIn("requires HTTPS", run(*curl, f"http://{http}/metrics"))
        self.assertIn("requires a client certificate", run(*curl, f"https://{http}/metrics"))
        until(lambda: run(*curl, f"https://{http}/healthz") == "serving\n")
        self.assertIn("kvd_certificate_end_timestamp_seconds", run(
            *curl, "--cert", own / "tls.crt", "--key", own / "tls.key", f"https://{http}/metrics"))
        self.assertEqual(Caller(cluster.address(), own).code("Kv.Get", key=b"k"), "UNAUTHENTICATED")
        self.assertEqual(as_user(cluster, "admin").code("Stores.Call"), "PERMISSION_DENIED")
        cluster.stop(1)
        cluster.start(1, "--tls-anonymous")
        anonymous = Caller(cluster.address(), own)
        until(lambda: anonymous.code("Kv.Get", key=b"k") == "OK")
        self.assertEqual(anonymous.code("Stores.Call"), "PERMISSION_DENIED")

    def test_mistakes_are_named(self):
        secure, plain = self.enterContext(Cluster(1, tls=True)), self.enterContext(Cluster(1))
        foreign = ["--tls-dir", plain.certs / "user-admin"]
        for cluster, flags, cause in ((secure, [], "requires TLS"),
                                      (plain, foreign, "does not use TLS"),
                                      (secure, foreign, "is not accepted with")):
            # kvctl gives up looking for the cause if the store is slow to answer.
            until(lambda: cause in run(BIN / "kvctl", "--connect", cluster.address(), *flags,
                                       "--timeout-ms", 200, "get", "k", code=3))
        plain.issue("--stores", "elsewhere")
        for directory, cause in (("user-admin", "a store's must be kvd-store"),
                                 ("store-elsewhere", "not valid for 127.0.0.1"),
                                 ("missing", "ca.crt cannot be read")):
            self.assertIn(cause, run(*plain.kvd(2), "--tls-dir", plain.certs / directory, code=2))
        self.assertIn("--tls-dir", plain.ctl("auth", "enable", code=5))
        self.assertIn("exists", plain.ctl("cert", "ca", plain.certs, code=5))

    def test_new_certificates_are_loaded_and_broken_ones_are_not(self):
        cluster = self.enterContext(Cluster(1, tls=True))
        ports = (cluster.port(1), cluster.port(1) + 1)
        first = serial_at(cluster, ports[0])
        shutil.copy(cluster.certs / "user-admin/tls.key", cluster.store_tls)
        until(lambda: "tls.key does not match tls.crt" in cluster.ctl("health", code=None))
        self.assertEqual([serial_at(cluster, port) for port in ports], [first, first])
        cluster.issue("--stores", "127.0.0.1", "--days", 3)
        until(lambda: all(serial_at(cluster, port) != first for port in ports))
        self.assertIn("certificate-expires", cluster.ctl("health", code=1))

    def test_an_invitation_lets_one_store_in(self):
        cluster = self.enterContext(Cluster(3, tls=True))
        self.assertIn("needs a join token", run(*cluster.kvd(4), code=1))
        used = ["--invitation-file", cluster.home / "invitation"]
        self.assertIn("another store has used", run(*cluster.kvd(4), *used, code=1))
        self.assertNotIn(used[1].read_text().strip(), cluster.log(1))
        cluster.kill(3)
        shutil.rmtree(cluster.home / "3")
        cluster.start(3)  # in its own place it needs none

    def test_the_join_token_flag_has_two_names(self):
        cluster = self.enterContext(Cluster(1, tls=True))
        cluster.start(2, *cluster.invitation())
        used, config = cluster.home / "invitation", cluster.home / "kvd.toml"
        for name in ("join-token-file", "invitation-file"):
            config.write_text(f'{name} = "{used}"\n')
            for flags in ([f"--{name}", used], ["--config", config]):
                self.assertIn("another store has used", run(*cluster.kvd(3), *flags, code=1))
        cluster.start(3, "--join-token-file", cluster.invitation()[1])

    def test_only_older_clusters_listen_beyond_loopback_unasked(self):
        cluster = self.enterContext(Cluster(1))

        def exposed(n):
            return [BIN / "kvd", "--listen", f"0.0.0.0:{cluster.port(n)}", "--advertise",
                    cluster.address(n), "--data-dir", cluster.home / str(n)]
        self.assertIn("--insecure", run(*exposed(2), "--bootstrap", code=2))
        self.assertIn("--insecure", run(*exposed(2), "--join", cluster.address(), code=1))
        cluster.stop(1)
        self.assertIn("--insecure", run(*exposed(1), code=2))
        identity = cluster.home / "1/KVD"
        older = re.sub(r"(strict|users|checksum) .*\n", "", identity.read_text())
        identity.write_text(f"{older}checksum {crc32c(older.encode())}\n")
        cluster.spawn(*exposed(1))
        until(lambda: "without-tls" in cluster.ctl("health", code=None))

    def test_a_running_cluster_gets_tls_and_users(self):
        cluster = self.enterContext(Cluster(3))
        writes = 0
        for mode in ("accept", "prefer", "require"):
            for n in (1, 2, 3):
                cluster.stop(n)
                cluster.ctl("incr", "writes")  # needs both other stores, whatever their modes
                writes += 1
                cluster.start(n, "--tls-dir", cluster.store_tls, "--tls-mode", mode)
            cluster.user = "admin"
        cluster.ctl("auth", "enable")
        self.assertEqual(int(cluster.ctl("get", "writes")), writes)
        until(lambda: "authentication is enabled" in cluster.log(1))
        cluster.stop(1)
        self.assertIn("authentication is enabled in this cluster", run(*cluster.kvd(1), code=2))
