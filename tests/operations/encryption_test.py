"""Stores that encrypt their files: what lies on the disk, keys, crashes and snapshots."""
import random
import shutil
import unittest

from stores import Cluster, run, until

CHANCE = random.Random(1)
OLD, NEW, SECRET = (CHANCE.randbytes(32).hex() for _ in range(3))


def fill(cluster, prefix, rows):
    lines = (f"{SECRET}/{prefix}{n}\t{CHANCE.randbytes(500).hex()}{SECRET}\n" for n in range(rows))
    cluster.ctl("import", "--format", "raw", "-", text="".join(lines))


def revealing(directory):
    """Kinds of files that show the secret."""
    files = (path for path in directory.rglob("*") if path.is_file() and path.name != "RESERVE")
    return {path.suffix or path.name for path in files if SECRET.encode() in path.read_bytes()}


class Encryption(unittest.TestCase):
    def test_a_store_without_a_key_is_reported_or_refused(self):
        keyed = ["--encryption-key-command", f"echo {OLD}"]
        cluster = self.enterContext(Cluster(1, *keyed))
        cluster.flags = []
        cluster.start(2)
        until(lambda: "store 2 has no encryption key" in cluster.ctl("health", code=None))
        until(lambda: "OK" in cluster.ctl("setting", "set", "require-encryption", 1, code=None))
        self.assertIn("require-encryption", run(*cluster.kvd(3), code=1))
        cluster.start(3, *keyed)

    def test_no_file_shows_the_data_and_only_the_right_key_opens_it(self):
        keyed = ["--encryption-key-command", f"echo {OLD}"]
        for flags, shown in (([], {".sst", ".log", ".data"}), (keyed, set())):
            cluster = self.enterContext(Cluster(1, *flags))
            fill(cluster, "a", 100)
            cluster.ctl("job", "run", "copy", "--input", "prefix:", "--output", "csv")
            before = cluster.ctl("scan")
            cluster.stop(1)
            # Blob files exist only if the new cluster's version has risen before the flush.
            optional = set() if flags else {".blob"}
            self.assertEqual(revealing(cluster.home / "1") - optional, shown)
            if not flags:
                self.assertIn("no file KEYS", run(*cluster.kvd(1), *keyed, code=2))
        cluster.flags, file = [], cluster.home / "key"
        self.assertIn("is encrypted: use", run(*cluster.kvd(1), code=2))
        cluster.flags = ["--encryption-key-file", file]
        for keys, refusal in ((NEW, "another key"), (OLD[1:], "64 hexadecimal"), ("", "64 hex"),
                              (f"{NEW}\r\n{OLD}\r\n", None), (OLD, "another key"), (NEW, None)):
            file.write_text(keys)
            if refusal:
                self.assertIn(refusal, run(*cluster.kvd(1), code=2))
                continue
            cluster.start(1)
            self.assertIn("data_key=2", cluster.log(1))
            self.assertEqual(cluster.ctl("scan"), before)
            self.assertEqual(cluster.ctl("job", "result", 1, "--format", "text"), before)
            cluster.stop(1)

    def test_crashes_a_torn_write_and_a_snapshot_lose_nothing(self):
        cluster = self.enterContext(Cluster(3, "--encryption-key-command", f"echo {OLD}",
                                            "--write-buffer-mb", 1, "--log-keep-mb", 1))
        for prefix in "ab":
            fill(cluster, prefix, 4000)
            for n in (1, 2, 3):
                cluster.kill(n)
            with open(max(cluster.home.glob("1/raft/*.log")), "ab") as log:
                log.write(b"torn")
            for n in (1, 2, 3):
                cluster.start(n)
                self.assertNotRegex(cluster.log(n), r"damaged|corrupt(ed)?\b")
            self.assertIn("never acknowledged", cluster.log(1))
        cluster.kill(3)
        shutil.rmtree(cluster.home / "3/data")
        cluster.start(3)
        until(lambda: cluster.spawn(*cluster.kvctl(), "verify").wait() == 0, 120)
        self.assertEqual(cluster.ctl("scan", "--count"), "8000\n")
        cluster.stop(3)
        self.assertEqual(revealing(cluster.home / "3"), set())
