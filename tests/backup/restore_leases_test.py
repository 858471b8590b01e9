"""A restored lease outlives the writing of its keys, however long that takes."""
import signal
import subprocess

from stores import until
from targets import SharedFolder, TargetTest

KEYS = 2000


class RestoreLeases(TargetTest):
    def back_up(self, ttl_ms):
        """Returns a target with the keys of one lease, and an empty cluster."""
        source, other = (self.enterContext(self.stores()) for _ in range(2))
        lease = int(source.ctl("lease", "grant", "--ttl-ms", ttl_ms))
        source.spawn(*source.kvctl(), "lease", "keep", lease)
        source.ctl("shell", text="".join(f"put k/{n} v --lease {lease}\n" for n in range(KEYS)))
        target = SharedFolder(self.shared / self.id())
        source.create(target)
        return target, other

    def start_restore(self, cluster, target):
        """Returns when the first key is written."""
        restore = cluster.spawn(*cluster.kvctl(), "restore", target, "--prefix", "k/", text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        until(lambda: cluster.ctl("scan", "k/", "--limit", 1))
        return restore

    def test_a_slow_restore_keeps_the_lease_alive(self):
        target, other = self.back_up(ttl_ms=12_000)
        restore = self.start_restore(other, target)

        def left_ms():
            return int(other.json("lease", "list")[0]["left_ms"])
        restore.send_signal(signal.SIGSTOP)
        unfinished = int(other.ctl("scan", "k/", "--count")) < KEYS
        until(lambda: left_ms() < 8000)
        restore.send_signal(signal.SIGCONT)
        if unfinished:
            until(lambda: left_ms() > 8000)
        self.assertIn("omitted as expired: 0", restore.communicate()[0])
        self.assertEqual(int(other.ctl("scan", "k/", "--count")), KEYS)
