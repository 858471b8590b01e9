"""Programs in their environment: files after a power loss, cgroups, addresses and terminals."""
import os
import pty
import re
import select
import socket
import subprocess
import termios
import unittest

from stores import Cluster, run, until

# Runs a command with the files in $0 in place of its cgroups, in a mount namespace of its own.
FAKE_CGROUPS = ["unshare", "--mount", "sh", "-ec", 'mount --bind "$0/fs" /sys/fs/cgroup; '
                'mount --bind "$0/cgroup" /proc/$$/cgroup; exec "$@"']


class Environment(unittest.TestCase):
    def test_the_shell_on_a_terminal_completes_commands_and_keeps_a_history(self):
        cluster = self.enterContext(Cluster(1))

        def type_lines(*lines, **locale):
            screen, terminal = pty.openpty()
            self.addCleanup(os.close, screen)
            shell = cluster.spawn(*cluster.kvctl(), "shell", stdin=terminal, stdout=terminal,
                                  stderr=terminal,
                                  env={"HOME": cluster.home, "TERM": "xterm", **locale})
            self.addCleanup(os.close, terminal)
            for line in (*lines, "exit"):
                shown = b""
                while b"kvctl> " not in shown.partition(b"\n")[2]:
                    self.assertTrue(select.select([screen], [], [], 60)[0], shown)
                    shown += os.read(screen, 4096)
                # The prompt can appear before the terminal stops interpreting the keys itself.
                until(lambda: not termios.tcgetattr(terminal)[3] & termios.ICANON)
                os.write(screen, line.encode() + b"\n")
            self.assertEqual(shell.wait(60), 0)
        type_lines("inc\t counter")
        self.assertEqual(cluster.ctl("get", "counter").strip(), "1")
        type_lines("\x10\x10")  # Ctrl-P twice: the line before the last session's "exit"
        self.assertEqual(cluster.ctl("get", "counter").strip(), "2")
        for locale in ({}, {"LC_ALL": "C.UTF-8"}, {"LANG": "xx_XX.UTF-8"}):
            type_lines("put city/1 Zürich", "put city/東京 2", "delete --prefix city/東", **locale)
            self.assertEqual(cluster.ctl("scan", "city/", "--keys-only"), "city/1\n")
            self.assertEqual(cluster.ctl("get", "city/1").strip(), "Zürich")
        type_lines("put city/東京 2", "\x10\x10\x10")  # the delete, from the history file
        self.assertEqual(cluster.ctl("scan", "city/", "--keys-only"), "city/1\n")

    def test_the_shell_reads_a_script_that_was_saved_on_windows(self):
        cluster = self.enterContext(Cluster(1))
        cluster.ctl("shell", text="\ufeffput a 1\r\n\r\nput b 2\r\ndelete b\r\n")
        self.assertEqual(cluster.ctl("scan"), "a\t1\n")

    def test_no_file_takes_the_place_of_a_closed_standard_stream(self):
        cluster = self.enterContext(Cluster(0))
        closed = ["sh", "-c", 'exec "$@" <&- >&- 2>&-', "sh"]
        cluster.processes[1] = cluster.spawn(*closed, *cluster.kvd(1))
        until(lambda: cluster.ctl("lease", "grant", "--ttl-ms", 9000, code=None).strip().isdigit())
        leader = cluster.spawn(*closed[:2], 'exec "$@" <&- 2>&-', "sh", *cluster.kvctl(), "elect",
                               "office", stdout=subprocess.PIPE)
        self.assertTrue(leader.stdout.readline())
        # Before main, gRPC may leave an unused eventfd in the place of standard input.
        for process, streams in ((cluster.processes[1], "12"), (leader, "2")):
            for stream in streams:
                self.assertEqual(os.readlink(f"/proc/{process.pid}/fd/{stream}"), "/dev/null")

    def test_an_empty_key_option_gives_a_warning(self):
        cluster = self.enterContext(Cluster(1, "--encryption-key-file", ""))
        self.assertIn("--encryption-key-file is empty", cluster.log(1))
        self.assertNotIn("--tls-dir is empty", cluster.log(1))
        self.assertIn("--key-file is empty", cluster.ctl(
            "backup", "create", cluster.home / "backups", "--key-file", "", code=None))

    def test_the_key_of_a_backup_can_come_from_a_pipe(self):
        cluster = self.enterContext(Cluster(1))
        backups, key = cluster.home / "backups", ["--key-file", "/dev/stdin"]
        cluster.ctl("put", "k", "secret")
        cluster.ctl("backup", "create", backups, *key, text="5a" * 32)
        cluster.ctl("delete", "k")
        self.assertIn("it is encrypted", cluster.ctl("restore", backups, code=None))
        cluster.ctl("restore", backups, *key, text="5a" * 32)
        self.assertEqual(cluster.ctl("scan"), "k\tsecret\n")

    def test_the_configuration_file_has_empty_arrays_and_arrays_of_several_lines(self):
        cluster = self.enterContext(Cluster(0))
        config = cluster.home / "kvd.toml"
        config.write_text('join = [ ]\nlabel = [  # place\n\n  "zone=a",\n  "rack=b",\n]\n')
        cluster.start(1, "--config", config)
        until(lambda: all(label in cluster.ctl("store", "list") for label in ("zone=a", "rack=b")))

    def test_a_manifest_that_ends_in_zeros_opens(self):
        for flags in ([], ["--encryption-key-command", f"echo {'5a' * 32}"]):
            cluster = self.enterContext(Cluster(1, *flags))
            for zeros in (3, 4096, 70_000):
                cluster.ctl("put", "k", zeros)
                cluster.stop(1)
                for database in (cluster.home / "1/raft", cluster.home / "1/data"):
                    with open(database / (database / "CURRENT").read_text().strip(), "ab") as file:
                        file.write(bytes(zeros))
                cluster.start(1)
                self.assertNotRegex(cluster.log(1), r"damaged|corrupt(ed)?\b")
                self.assertEqual(cluster.ctl("get", "k").strip(), str(zeros))

    def test_jobs_keep_to_the_memory_limit_of_any_cgroup(self):
        if subprocess.call(["unshare", "--mount", "true"], stderr=subprocess.DEVNULL) != 0:
            self.skipTest("needs permission to create a mount namespace")
        cluster = self.enterContext(Cluster(1, "--block-cache-mb", 8, "--write-buffer-mb", 8))
        cluster.ctl("import", "--format", "raw", "-",
                    text="".join(f"in/{n}\t{str(n) * 1500}\n" for n in range(1000, 1500)))

        def sorted_runs():
            """A map task that is short of memory sorts its output in several runs."""
            job = cluster.json("job", "submit", "sort-by-value", "--input", "prefix:in/",
                               "--output", "csv")[0]["job_id"]
            until(lambda: cluster.json("job", "show", job)[0]["state"] == "DONE")
            return int(cluster.json("job", "show", job)[0]["counters"].get("kvd.map_runs", 0))
        unlimited = sorted_runs()
        for version, (line, file) in enumerate((
                ("4:memory:/kvd", "memory/kvd/memory.limit_in_bytes"),
                ("0::/system.slice/kvd.service", "system.slice/memory.max")), 1):
            fake = cluster.home / f"v{version}"
            (fake / "fs" / file).parent.mkdir(parents=True)
            (fake / "fs" / file).write_text(f"{4 << 20}\n")
            (fake / "cgroup").write_text(line + "\n")
            cluster.stop(1)
            with open(cluster.home / "1.log", "w") as log:
                cluster.processes[1] = cluster.spawn(*FAKE_CGROUPS, fake, *cluster.kvd(1),
                                                     stdout=log, stderr=log)
            until(lambda: "serving address" in cluster.log(1))
            with self.subTest(version=version):
                self.assertGreater(sorted_runs(), unlimited)

    def test_the_capacities_keep_to_the_memory_limit_of_a_cgroup(self):
        if subprocess.call(["unshare", "--mount", "true"], stderr=subprocess.DEVNULL) != 0:
            self.skipTest("needs permission to create a mount namespace")
        cluster = self.enterContext(Cluster(1, "--memory-mb", 256))
        cluster.ctl("lease", "grant", "--ttl-ms", 600_000)

        def share_of_leases():
            page = run("curl", "-s", f"http://127.0.0.1:{cluster.port(1) + 1}/metrics")
            return re.findall(r'^kvd_client_held_limit{.*"leases".*} (\S+)$', page, re.M)
        expected = until(share_of_leases)
        (cluster.home / "fs").mkdir()
        (cluster.home / "fs/memory.max").write_text(f"{256 << 20}\n")
        (cluster.home / "cgroup").write_text("0::/\n")
        cluster.stop(1)
        words = [word for word in map(str, cluster.kvd(1)) if word not in ("--memory-mb", "256")]
        cluster.processes[1] = cluster.spawn(*FAKE_CGROUPS, cluster.home, *words,
                                             stderr=subprocess.DEVNULL)
        cluster.ctl("get", "k", code=1)
        self.assertEqual(until(share_of_leases), expected)

    def test_any_spelling_of_an_ipv6_address_matches_its_certificate(self):
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError:
            self.skipTest("needs IPv6 on loopback")
        cluster = self.enterContext(Cluster(0, tls=True))
        cluster.issue("--stores", "0:0:0:0:0:0:0:1")
        cluster.flags = ["--tls-dir", cluster.certs / "store-0:0:0:0:0:0:0:1"]
        cluster.address = lambda n=1: f"[0:0::000{'1' if n == 1 else '0:1'}]:{cluster.port(n)}"
        cluster.start(1, "--bootstrap")
        cluster.ctl("put", "k", "v")
        cluster.start(2, *cluster.invitation())
        until(lambda: cluster.ctl("status", code=None).count(" up ") == 2)


class Restarts(unittest.TestCase):
    """Stores that restart with other flags, addresses or resource limits."""

    def test_a_longer_election_timeout_is_recorded_until_its_promises_end(self):
        cluster = self.enterContext(Cluster(1, "--election-timeout-ms", 60_000))
        record = cluster.home / "1/PROMISE"
        cluster.flags = []
        for _ in range(2):
            cluster.kill(1)
            cluster.start(1)
            self.assertIn("does not vote for 60000 ms", cluster.log(1))
        cluster.ctl("put", "a sole voter", "does not wait")
        cluster.kill(1)
        record.unlink()
        cluster.start(1, "--election-timeout-ms", 1500)
        self.assertEqual(record.read_text().split()[0], "1500")
        cluster.kill(1)
        cluster.start(1)
        until(lambda: record.read_text().split()[0] == "600")

    def test_two_stores_exchange_their_addresses(self):
        cluster = self.enterContext(Cluster(3))
        for n in (2, 3):
            cluster.stop(n)
        cluster.ports[2], cluster.ports[3] = cluster.ports[3], cluster.ports[2]
        for n in (2, 3):
            cluster.start(n)

        def listed():
            return [line.split()[:2] for line in cluster.ctl("store", "list").splitlines()]

        until(lambda: all([str(n), cluster.address(n)] in listed() for n in (1, 2, 3)))
        cluster.kill(2)
        until(lambda: f'store 2 at "{cluster.address(2)}" has not responded'
              in cluster.ctl("health", code=None))

    def test_a_store_finds_a_controller_that_has_taken_its_address(self):
        cluster = self.enterContext(Cluster(3))

        def listed(n):
            rows = [line.split()[:2] for line in cluster.ctl("store", "list").splitlines()]
            return [str(n), cluster.address(n)] in rows

        for n in (2, 3):
            cluster.stop(n)
        cluster.ports[2], cluster.ports[3] = cluster.ports[3], cluster.ports[2]
        cluster.start(3)
        until(lambda: listed(3))
        cluster.ctl("member", "transfer", "--group", "1", "3")
        cluster.start(2)
        until(lambda: listed(2))

    def test_the_deepest_statements_do_not_depend_on_the_stack_limit(self):
        cluster = self.enterContext(Cluster(1))
        cluster.stop(1)
        words = cluster.kvd(1)
        cluster.kvd = lambda n: ["sh", "-c", 'ulimit -s 1024 && exec "$@"', "-", *words]
        cluster.start(1)
        for chain in ("+1" * 7999 + " " + "in(1)" * 9890, " isnull" * 9300,
                      " union select" * 5000, " from t" + " cross join t" * 5000):
            self.assertIn("nested too deeply", cluster.ctl("sql", "select 1" + chain, code=2))
