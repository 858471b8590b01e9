"""Runs each etcdctl command on real etcd and on the cluster under test, and compares outputs."""
import re
import shlex
import subprocess
import threading
import unittest

import cluster
from stores import until

# What differs by design: ids, terms, addresses, times, and the client's own log.
MASKS = [(r'(?m)^\{"level":.*\n', ""),
         (r'("(?:cluster_id|member_id|raft_term|ClusterID|MemberID|RaftTerm)" ?: ?)\d+', r"\1ID"),
         (r"127\.0\.0\.1:\d+", "ADDRESS"),
         (r"remaining\(\d+s\)", "remaining(TIME)"),
         (r"took = \S+", "took = TIME")]


def masked(text, masks=()):
    for pattern, replacement in [*MASKS, *masks]:
        text = re.sub(pattern, replacement, text)
    return text


class Running:
    """An etcdctl command that goes on until it is interrupted."""

    def __init__(self, side, command, text=""):
        self.process = side.spawn(*side.etcdctl_words(), *shlex.split(command), text=True,
                                  env=cluster.ENVIRONMENT, stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.process.stdin.write(text)
        self.process.stdin.flush()
        self.lines = []
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        for line in self.process.stdout:
            if not line.startswith('{"level"'):
                self.lines.append(line.rstrip("\n"))

    def first(self, count):
        """Waits for so many lines."""
        until(lambda: len(self.lines) >= count)
        return self.lines[:count]

    def interrupt(self):
        self.process.terminate()
        self.process.wait(60)


class SideBySide(unittest.TestCase):
    """`sides` has the reference and the cluster under test. Both get the same commands."""

    maxDiff = None
    options = {}
    reference_size = 3

    @classmethod
    def setUpClass(cls):
        cls.reference = cls.enterClassContext(cluster.Members(cls.reference_size, **cls.options))
        cls.tested = cls.enterClassContext(cluster.tested(3, **cls.options))
        cls.sides = (cls.reference, cls.tested)

    def outputs(self, command, text="", masks=(), any_order=False, n=None):
        """Of each side: both outputs and the exit code. `command` may be a function of the side."""
        results = []
        for side in self.sides:
            words = shlex.split(command(side) if callable(command) else command)
            done = subprocess.run([*map(str, side.etcdctl_words(n)), *words], input=text, text=True,
                                  errors="backslashreplace", env=cluster.ENVIRONMENT, timeout=300,
                                  capture_output=True, check=False)
            lines = masked(done.stdout + done.stderr, masks).splitlines()
            results.append("\n".join([*(sorted(lines) if any_order else lines),
                                      f"exit code {done.returncode}"]))
        return results

    def same(self, command, code=0, **options):
        want, got = self.outputs(command, **options)
        with self.subTest(command):
            self.assertEqual(want, got)
            self.assertIn(f"exit code {code}", want)
        return got

    def all_same(self, commands, **options):
        """A line that begins with ! has to fail."""
        for line in map(str.strip, commands.strip().splitlines()):
            self.same(line.lstrip("! "), **options, code=1 if line.startswith("!") else 0)

    def soon_same(self, command, **options):
        """For a read that a node may answer from its own state, which may lag."""
        try:
            until(lambda: len(set(self.outputs(command, **options))) == 1, 20)
        except AssertionError:
            self.same(command, **options)

    def start(self, command, text=""):
        running = [Running(side, command, text) for side in self.sides]
        for one in running:
            self.addCleanup(one.interrupt)
        return running

    def same_lines(self, running, count, masks=()):
        want, got = (masked("\n".join(one.first(count)), masks) for one in running)
        self.assertEqual(want, got)
        return got
