"""What the logs of the stores tell of requests, and of changes to the cluster."""
import contextlib
import os
import re
import signal
import time
import unittest

from stores import Cluster, until


class Log(unittest.TestCase):
    def test_a_write_and_a_split_can_be_followed_on_all_replicas(self):
        cluster = self.enterContext(Cluster(3, "--log-level", "debug"))
        # A store logs no operation that was over when it first looked at its controller's replica.
        for n in (1, 2, 3):
            until(lambda: "group=1 leader=store" in cluster.log(n))
        told = cluster.ctl("put", "k", "a secret", code=None, env=os.environ | {"KVD_TRACE": "1"})
        request, = set(re.findall(r"sending (request=\S+ )", told))
        cluster.ctl("shard", "split", "m")
        for n in (1, 2, 3):
            until(lambda: "applied " + request in cluster.log(n))
            until(lambda: "kind=split phase=done by=operator" in cluster.log(n))
        logs = "".join(map(cluster.log, (1, 2, 3)))
        self.assertIn("received " + request, logs)
        self.assertRegex(logs, "by=controller group=1 .*adds_store=3")
        self.assertNotIn("a secret", logs)
        self.assertRegex(logs, r"elected group=1 term=1 cause=start without_leader_ms=\d+")

    def test_a_store_serves_and_exits_while_its_log_is_not_read(self):
        cluster = self.enterContext(Cluster(0))
        reader, writer = os.pipe()
        self.addCleanup(os.close, reader)
        os.set_blocking(writer, False)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(writer, b"x" * 4096)
        os.set_blocking(writer, True)
        store = cluster.processes[1] = cluster.spawn(*cluster.kvd(1), stderr=writer)
        os.close(writer)
        cluster.ctl("put", "k", "v")
        store.send_signal(signal.SIGHUP)
        self.assertEqual(cluster.ctl("get", "k"), "v")
        store.terminate()
        self.assertEqual(store.wait(60), 0)

    def test_a_crash_leaves_a_stack_trace(self):
        cluster = self.enterContext(Cluster(0))
        for fatal in signal.SIGSEGV, signal.SIGABRT:
            cluster.start(1)
            cluster.processes[1].send_signal(fatal)
            self.assertEqual(cluster.processes[1].wait(60), -fatal)
            self.assertIn(f"received {fatal.name} in thread", cluster.log(1))
            self.assertRegex(cluster.log(1), r"#\d+ kvd::server::RunProgram\(\) \(kvd\+0x")

    def test_a_frozen_store_blames_the_machine(self):
        cluster = self.enterContext(Cluster(1))

        def freeze():
            cluster.processes[1].send_signal(signal.SIGSTOP)
            time.sleep(0.8)
            cluster.processes[1].send_signal(signal.SIGCONT)
            health = cluster.ctl("health", code=None)
            return re.search(r"stalled \d+ times .*cause: machine", health)
        until(freeze)
        until(lambda: re.search(r'stall loop="store loop" ms=\d+ cause=machine state=frozen',
                                cluster.log(1)))
