"""Programs as map functions: their results, their failures, and their sandbox."""
import ctypes
import shlex
import unittest

from stores import Cluster

LANDLOCK_CREATE_RULESET = 444
PROGRAMS = ("awk", "cat", "grep", "head", "perl", "python3", "sed", "sort")


@unittest.skipIf(ctypes.CDLL(None).syscall(LANDLOCK_CREATE_RULESET, 0, 0, 1) < 1, "no Landlock")
class Pipe(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        flags = [f"--pipe-program={name}=/usr/bin/{name}" for name in PROGRAMS]
        cls.cluster = cls.enterClassContext(Cluster(1, *flags, "--pipe-program=own={store}.sh"))
        cls.cluster.home.chmod(0o755)
        # More than the socket's buffers hold.
        cls.rows = "".join(f"in/{n:04}\t{'aé'[n % 2]} {n} {'x' * 3000}\n" for n in range(1000))
        cls.cluster.ctl("import", "--format", "raw", "-", text=cls.rows)

    def job(self, command, *words, **options):
        return self.cluster.ctl("job", "run", "--input", "prefix:in/", "--map", "pipe:" + command,
                                *words, **options)

    def test_programs_give_the_same_sums(self):
        script = self.cluster.home / "1.sh"
        script.write_text("#!/bin/sh\nexec /usr/bin/awk -v 'OFS=\\t' '{print $1, $2}'\n")
        script.chmod(0o755)
        for command in (r"""awk '{print $1 "\t" $2}'""", r'sed "s/ x.*//; s/ /\t/"', "own",
                        r"""perl -lane 'print "$F[0]\t$F[1]"'""",
                        "python3 -c 'import json, sys\n"
                        "for line in sys.stdin: print(*line.split()[:2], sep=chr(9))'"):
            with self.subTest(command):
                self.assertEqual(self.job(command, "--aggregator", "sum"), "a\t249500\né\t250000\n")

    def test_programs_print_early_late_or_never(self):
        for command in ("cat", "sort"):
            self.assertTrue(self.job(command, "-p", "keys=true") == self.rows)
        self.assertEqual(self.job("head -c 3"), "a 0\t\n")
        self.assertEqual(self.job("grep nowhere", "-p", "exit-code-max=1"), "")

    def test_failures_name_their_cause(self):
        for cause, *words in (
                ("--pipe-program", "/bin/sh"), ("no shell", "cat | sort"), ("quotes", "awk '{"),
                ("exit code 1", "grep nowhere"), ("ZeroDivisionError", "python3 -c 1/0"),
                ("as KEY TAB VALUE", "cat", "--aggregator", "sum"),
                ("not true or false", "cat", "-p", "keys=maybe"),
                ("cannot be a pipe", "cat", "--partition", "pipe:cat"),
                ("CPU time", "awk 'BEGIN {while (1);}'", "--cpu-s", 1),
                ("MemoryError", "python3 -c 'bytearray(1 << 30)'"),
                ("a line of more than", "python3 -c 'print(chr(97) * (9 << 20))'"),
                ("neither read input nor used CPU time",
                 "python3 -c 'import select; select.poll().poll()'",
                 "--attempts", 1)):
            with self.subTest(cause):
                self.assertIn(cause, self.job(*words, code=None))

    def test_the_sandbox_denies_files_sockets_and_processes(self):
        public = self.cluster.home / "public"
        public.write_text("text")
        public.chmod(0o666)
        for code in (f"open('{public}')", f"open('{public}', 'w')", f"os.truncate('{public}', 0)",
                     f"os.listdir('{public.parent}')", "socket.socket()", "os.fork()",
                     "os.kill(os.getppid(), 0)"):
            with self.subTest(code):
                command = shlex.join(["python3", "-c", "import os, socket; " + code])
                self.assertIn("PermissionError", self.job(command, code=1))
