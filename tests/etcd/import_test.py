"""kvctl etcd import, from a real etcd and from snapshot files."""
import concurrent.futures
import hashlib
import random
import signal
import subprocess
import threading
import unittest

import ports
from json_endpoints import ALL, EtcdStores, b64, start_etcd
from stores import Cluster, run, until


def fill(etcd, keys=3000):
    """Keys with versions, deletions, large values and leases; one lease has no key."""
    for first in range(0, keys, 100):
        etcd.call("kv/txn", success=[{"request_put": {"key": b64(f"k{n}"), "value": b64("v" * n)}}
                                     for n in range(first, first + 100)])
    for lease in (5, 6, -7):
        etcd.call("lease/grant", ID=lease, TTL=900 + lease)
    etcd.put("k1", "again", lease=5)
    etcd.put(b"\0", b"\xff\0", lease=-7)
    etcd.put(b"\xff" * 4090, "the longest key")
    etcd.put("large", random.Random(1).randbytes(1_000_000))
    etcd.call("kv/deleterange", key=b64("k2"), range_end=b64("k3"))
    etcd.put("k20", "created anew")


def write(etcd, seed, stop):
    """Until `stop` is set: puts, deletions, transactions, and leases that begin and end."""
    rand = random.Random(seed)
    while not stop.is_set():
        keys = [f"k{n}" for n in rand.sample(range(4000), 3)]
        lease = etcd.call("lease/grant", TTL=900)["ID"]
        etcd.put(keys[0], "leased", lease=lease)
        etcd.call("kv/txn", success=[{"request_put": {"key": b64(keys[1]), "value": b64("t")}},
                                     {"request_delete_range": {"key": b64(keys[2])}}])
        if rand.random() < 0.9:
            etcd.call("lease/revoke", ID=lease)


class Base(unittest.TestCase):
    STORES, TLS = 1, False

    def setUp(self):
        self.cluster = self.enterContext(EtcdStores(self.STORES, tls=self.TLS))
        self.kvd = self.cluster.endpoint()
        self.etcd = start_etcd(self.cluster, tls=self.TLS)

    def load(self, *words, **options):
        return self.cluster.ctl("etcd", "import", *words, **options)

    def follow(self):
        """An import that has caught up."""
        log = self.cluster.home / "import.log"
        with open(log, "w") as file:
            process = self.cluster.spawn(*self.cluster.kvctl(), "etcd", "import", "--follow",
                                         self.etcd.url, stdout=file, stderr=subprocess.STDOUT)
        process.log = log.read_text
        until(lambda: "following the source" in process.log() or process.poll() is not None)
        self.assertIsNone(process.poll(), process.log())
        return process

    def end(self, process):
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(120), 0, process.log())

    def writers(self):
        """Starts them; gives a function that stops them."""
        stop = threading.Event()
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        self.addCleanup(stop.set)
        running = [pool.submit(write, self.etcd, seed, stop) for seed in range(2)]
        return lambda: (stop.set(), [writer.result() for writer in running])

    def assert_copied(self, source=None):
        ours, theirs = self.kvd.contents(), source or self.etcd.contents()
        self.assertEqual((ours[0], ours[2]), (theirs[0], theirs[2]))
        self.assertTrue(ours[1] == theirs[1], "the keys differ")


class Live(Base):
    def test_a_copy_keeps_revisions_and_leases(self):
        fill(self.etcd)
        self.assertRegex(self.load(self.etcd.url), "imported 1893 keys and 3 leases at revision 37")
        self.assert_copied()
        self.kvd.call("lease/grant", ID=99, TTL=900)
        self.assertEqual(self.kvd.put("next")["header"]["revision"], "38")
        self.etcd.call("lease/revoke", ID=5)
        self.etcd.put("other")
        told = self.cluster.json("etcd", "import", "--replace", self.etcd.url[len("http://"):])
        self.assertEqual((told[0]["keys"], told[0]["revision"]), (1893, 39))
        self.assertTrue(self.kvd.contents()[1:] == self.etcd.contents()[1:], "the copy differs")
        self.kvd.call("lease/revoke", ID=-7)
        self.assertIsNone(self.kvd.get(b"\0"))

    def test_it_ends_at_a_revision_of_a_busy_source(self):
        fill(self.etcd)
        stop = self.writers()
        revision = self.cluster.json("etcd", "import", self.etcd.url)[0]["revision"]
        stop()
        self.assertTrue(self.kvd.call("kv/range", **ALL)["kvs"]
                        == self.etcd.call("kv/range", **ALL, revision=revision)["kvs"])

    def test_leases_live_while_it_follows_and_expire_afterwards(self):
        process = self.follow()
        self.etcd.call("lease/grant", ID=1, TTL=4)
        self.etcd.put("kept", lease=1)
        until(lambda: self.kvd.get("kept"))
        self.etcd.call("lease/grant", ID=2, TTL=7)
        self.etcd.put("ends", lease=2)
        until(lambda: self.kvd.get("ends"))
        until(lambda: self.etcd.call("lease/keepalive", ID=1) and not self.kvd.get("ends"))
        self.assertTrue(self.kvd.get("kept"))
        self.end(process)
        until(lambda: not self.kvd.get("kept"))

    def test_leases_that_began_and_ended_while_it_lagged_are_gone_at_its_end(self):
        process = self.follow()
        self.etcd.put("followed")
        until(lambda: self.kvd.get("followed"))
        process.send_signal(signal.SIGSTOP)
        for lease in range(1, 101):
            self.etcd.call("lease/grant", ID=lease, TTL=900)
            self.etcd.put("leased", lease=lease)
            self.etcd.call("lease/revoke", ID=lease)
        process.send_signal(signal.SIGINT)
        process.send_signal(signal.SIGCONT)
        self.assertEqual(process.wait(120), 0, process.log())
        self.assert_copied()

    def test_a_compaction_of_needed_revisions_is_reported(self):
        process = self.follow()
        process.send_signal(signal.SIGSTOP)
        self.etcd.process.kill()
        self.etcd.process.wait()
        self.etcd = start_etcd(self.cluster, port=self.etcd.port)
        for _ in range(3):
            self.etcd.put("a")
        self.etcd.call("kv/compaction", revision=4)
        process.send_signal(signal.SIGCONT)
        self.assertNotEqual(process.wait(120), 0)
        self.assertIn("the source has compacted revision 2", process.log())

    def test_wrong_sources_and_targets(self):
        closed = f"127.0.0.1:{self.enterContext(ports.pair())}"
        words = [self.cluster.kvctl()[0], "--timeout-ms", 1000, "--connect", self.cluster.address()]
        self.assertIn("check the endpoints", run(*words, "etcd", "import", closed, code=3))
        self.assertIn("neither a file nor a list of endpoints", self.load("missing.db", code=2))
        self.kvd.put("mine", "1")
        self.kvd.put("mine", "2")
        self.assertIn("missing.db does not exist", self.load("backups/missing.db", code=2))
        self.assertIn("--replace", self.load(self.etcd.url, code=5))
        self.assertIn("is the target cluster itself",
                      self.load("--replace", self.kvd.url, code=2))
        self.assertTrue(self.kvd.call("kv/range", key=b64("mine"), revision=2)["kvs"])
        self.etcd.put("k" * 4091)
        self.assertIn("has 4091 bytes; kvd's limit is 4090",
                      self.load("--replace", self.etcd.url, code=2))
        plain = self.enterContext(Cluster())
        self.assertIn("need --etcd-listen", plain.ctl("etcd", "import", self.etcd.url, code=5))
        self.assertIn("does not serve etcd's v3 API", self.load(plain.address(), code=2))


class Failures(Base):
    STORES = 3

    def test_it_follows_writers_through_restarts_of_both_sides(self):
        fill(self.etcd)
        stop = self.writers()
        process = self.follow()
        for n in (1, 2, 3):
            self.cluster.kill(n)
            self.etcd.put(f"without {n}")
            other = self.cluster.endpoint(n % 3 + 1)
            until(lambda: other.healthy() and other.get(f"without {n}"))
            self.cluster.start(n)
            until(self.cluster.endpoint(n).healthy)
        stop()
        self.etcd.process.kill()
        self.etcd.process.wait()
        self.etcd = start_etcd(self.cluster, port=self.etcd.port)
        self.etcd.call("kv/deleterange", key=b64("k1"), range_end=b64("k2"))
        self.etcd.call("lease/grant", TTL=900)
        self.end(process)
        self.assert_copied()


class Secured(Base):
    TLS = True

    def test_certificates_and_a_password(self):
        fill(self.etcd, 100)
        source = self.etcd.contents()
        certs, password = self.etcd.certs, self.cluster.home / "password"
        words = [self.etcd.url, "--source-cacert", certs / "ca.crt", "--source-cert",
                 certs / "tls.crt", "--source-key", certs / "tls.key"]
        self.etcd.etcdctl("user", "add", "root:secret")
        self.etcd.etcdctl("auth", "enable")
        self.assertIn("permission denied", self.load(*words, code=8))
        self.assertIn("only the name", self.load(*words, "--source-user", "root:secret", code=2))
        words += ["--source-user", "root", "--source-password-file", password]
        password.write_text("wrong")
        self.assertIn("authentication failed", self.load(*words, code=2))
        password.write_text("secret\n")
        self.load(*words)
        self.assert_copied(source)


class Files(Base):
    def save(self, endpoint, name):
        endpoint.etcdctl("snapshot", "save", self.cluster.home / name)
        return self.cluster.home / name

    def load_bytes(self, content, *words, **options):
        (self.cluster.home / "file").write_bytes(content)
        return self.load(self.cluster.home / "file", *words, **options)

    def test_snapshots_of_etcd_and_of_kvd(self):
        fill(self.etcd)
        self.etcd.put("k" * 5000, "too long, but deleted")
        last = self.etcd.call("kv/deleterange", key=b64("k" * 5000))["header"]["revision"]
        source = self.etcd.contents()
        self.load(self.save(self.etcd, "etcd.db"))
        self.assert_copied()
        ours = self.save(self.kvd, "kvd.db")
        self.etcd.call("kv/compaction", revision=last, physical=True)
        database = self.etcd.data / "member/snap/db"
        self.assertIn("in use by a running etcd", self.load(database, code=5))
        self.etcd.process.terminate()
        self.etcd.process.wait()
        for file in (ours, database):
            self.cluster = self.enterContext(EtcdStores())
            self.kvd = self.cluster.endpoint()
            self.load(file)
            self.assert_copied(source)

    def test_damaged_and_foreign_files_change_nothing(self):
        fill(self.etcd, 100)
        self.kvd.put("mine")
        before = self.kvd.contents()
        theirs, ours = (self.save(one, "s").read_bytes() for one in (self.etcd, self.kvd))
        for whole in (theirs, ours):
            flipped = whole[:-40] + bytes([whole[-40] ^ 1]) + whole[-39:]
            half = whole[:len(whole) // 1024 * 512 or 512]
            for content in (flipped, whole[:-1], half, whole + b"\n"):
                self.assertIn("is corrupt", self.load_bytes(content, "--replace", code=6))
        endless = ours[:20] + b"\xff" * 492
        self.assertIn("the limit is", self.load_bytes(endless + hashlib.sha256(endless).digest(),
                                                      "--replace", code=6))
        for content in (b"", b"text\n" * 10_000):
            self.assertIn("is not an etcd or kvd snapshot",
                          self.load_bytes(content, "--replace", code=2))
        self.assertIn("member/snap/db", self.load(self.etcd.data, code=2))
        self.assertIn("needs a live etcd", self.load_bytes(theirs, "--follow", code=2))
        self.assertEqual(self.kvd.contents(), before)

    def test_a_database_with_random_damage_is_imported_or_refused(self):
        for n in range(30):
            self.etcd.put(f"k{n}", "v" * 50 * n)
        self.etcd.call("lease/grant", TTL=900)
        database = self.save(self.etcd, "etcd.db").read_bytes()[:-32]
        rand, refused = random.Random(1), 0
        for _ in range(100):
            damaged = bytearray(database)
            for _ in range(3):
                at = rand.randrange(len(damaged) // 4096) * 4096 + rand.randrange(64)
                damaged[at] = rand.choice([0, 1, 2, 255, rand.randrange(20), rand.randrange(256)])
            told = self.load_bytes(damaged, "--replace", "--force", code=None)
            self.assertRegex(
                told, "imported |is corrupt: |is not an etcd or kvd snapshot|not etcd's")
            refused += "is corrupt" in told
        self.assertGreater(refused, 0)
