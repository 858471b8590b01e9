"""`kvctl lock` with deletes, restores, signals and terminals."""
import os
import pathlib
import pty
import select
import signal
import subprocess
import unittest

from rpc import Caller
from stores import Cluster, until

# Notes its number, its key and the pids of itself, a child and a daemon. All ignore SIGTERM.
STUBBORN = """trap '' TERM; sleep 100 & child=$!; setsid sleep 100 &
echo $KVD_LOCK_NUMBER $KVD_LOCK_KEY $$ $child $! >"$0.new"; mv "$0.new" "$0"; wait"""


def stat(pid):
    """State, parent and the other fields behind the name; empty if there is no such process."""
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except (FileNotFoundError, ProcessLookupError):
        return []


def runs(pid):
    return stat(pid)[:1] not in ([], ["Z"])


class Holder:
    def __init__(self, test, name, *flags, script=STUBBORN):
        cluster = test.cluster
        note = cluster.home / f"holder-{os.urandom(4).hex()}"
        self.log = note.with_suffix(".log")
        with open(self.log, "w") as log:
            self.kvctl = cluster.spawn(*cluster.kvctl(), "lock", name, *flags, "sh", "-c", script,
                                       note, stdout=log, stderr=log, start_new_session=True)
        until(note.exists)
        number, self.key, *pids = note.read_text().split()
        self.number, self.pids = int(number), [int(pid) for pid in pids]
        test.addCleanup(lambda: [os.kill(pid, signal.SIGKILL) for pid in self.pids if runs(pid)])

    def await_exit_of_all(self):
        until(lambda: not any(map(runs, self.pids)), 30)


class Locks(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.ctl = cls.cluster.ctl

    def passes(self, key):
        self.ctl("delete", "fenced", code=None)
        self.ctl("txn", text=f"if {key} exists\nput fenced yes\n", code=None)
        return "yes" in self.ctl("scan", "fenced")

    def number(self, name):
        return int(self.ctl("lock", name, "--wait-ms", 0, "sh", "-c", "echo $KVD_LOCK_NUMBER"))

    def test_a_restore_ends_the_lock_and_does_not_bring_it_back(self):
        backups = self.cluster.home / "held"
        first = Holder(self, "app/lock", "--ttl-ms", 600_000)
        self.ctl("backup", "create", backups)
        self.assertTrue(self.passes(first.key))
        numbers = [first.number]
        for _ in range(2):
            self.ctl("restore", backups, "--prefix", "app/", "--replace")
            self.assertFalse(self.passes(first.key))
            numbers.append(self.number("app/lock"))
        self.assertEqual(numbers, sorted(set(numbers)))
        self.assertEqual(first.kvctl.wait(30), 128 + signal.SIGKILL)
        self.assertIn('lock "app/lock" was lost', first.log.read_text())
        self.assertFalse(any(map(runs, first.pids)))

    def test_a_backup_under_a_lock_is_restored_at_once(self):
        backups, caller = self.cluster.home / "locked", Caller(self.cluster.address())
        lease = int(self.ctl("lease", "grant", "--ttl-ms", 600_000))
        lookalike = "b/session/1800000000000000"
        self.ctl("put", lookalike, "secret", "--lease", lease)
        self.ctl("lock", "b/lock", *self.cluster.kvctl(), "backup", "create", backups)
        self.ctl("lease", "revoke", lease)
        grant = {"action": "GRANT", "lease_ids": [lease], "ttl_ms": 600_000}
        self.assertEqual(caller.code("Kv.Lease", **grant), "FAILED_PRECONDITION")
        self.ctl("restore", backups, "--replace")
        self.assertIn(lookalike, self.ctl("lease", "show", lease))
        self.assertEqual(self.ctl("scan", "b/lock/"), "")
        # Late copies of the first grant, and of that of the restore.
        restored_at = caller.call("Kv.Get", key=lookalike.encode()).version.version
        self.ctl("lease", "revoke", lease)
        for late in ({}, {"restore": {"ended_before": restored_at}}):
            self.assertEqual(caller.code("Kv.Lease", **grant, **late), "FAILED_PRECONDITION")

    def test_a_restore_recognises_a_holder_whose_counter_has_expired(self):
        backups = self.cluster.home / "long"
        Holder(self, "long/lock", "--ttl-ms", 600_000)
        self.ctl("delete", "long/lock#")
        self.ctl("backup", "create", backups)
        self.ctl("restore", backups, "--prefix", "long/", "--replace")
        self.assertEqual(self.ctl("scan", "long/"), "")

    def test_clients_that_only_increment_the_counter_are_excluded(self):
        def enqueue(number):
            self.ctl("put", "mixed#", number)
            self.ctl("put", f"mixed/{number:016}", "xearlier")
        enqueue(7)
        self.assertIn("earlier", self.ctl("lock", "mixed", "--wait-ms", 0, "true", code=3))
        self.ctl("delete", f"mixed/{7:016}")
        holder = Holder(self, "mixed")
        self.assertGreater(holder.number, 7)
        enqueue(int(self.ctl("get", "mixed#")) + 1)
        self.assertEqual(self.ctl("scan", "mixed/").split()[0], holder.key)
        self.assertRegex(holder.key, r"^mixed/\d{16}$")

    def test_a_loss_is_reported_if_the_command_exits_with_0(self):
        holder = Holder(self, "calm", "--kill-after-ms", 60_000, script="""trap 'exit 0' TERM
            sleep 100 & echo $KVD_LOCK_NUMBER $KVD_LOCK_KEY $! >"$0.new"; mv "$0.new" "$0"; wait""")
        self.ctl("delete", holder.key)
        self.assertEqual(holder.kvctl.wait(30), 5)
        self.assertFalse(runs(holder.pids[0]))
        # The loss can be noticed, and the command signalled, before the delete has exited.
        succeed = ("--", "sh", "-c", 'trap "" TERM; "$@"; exit 0', "sh")
        self.assertIn("was lost", self.ctl("lock", "brief", *succeed, *self.cluster.kvctl(),
                                           "delete", "--prefix", "brief", code=5))

    def test_no_lease_is_left_behind(self):
        Holder(self, "busy")
        ttl = ("--ttl-ms", 654_321)
        self.ctl("lock", "tidy", *ttl, "true")
        self.ctl("lock", "busy", *ttl, "--wait-ms", 0, "true", code=3)
        self.ctl("lock", "busy", *ttl, "--wait-ms", 50, "true", code=3)
        self.ctl("lock", "tidy", *ttl, "no-such-program", code=127)
        self.assertNotIn("654321", self.ctl("-o", "json", "lease", "list"))

    def test_the_command_dies_with_kvctl(self):
        for n, kill in enumerate((os.kill, os.killpg)):
            holder = Holder(self, f"killed{n}", "--ttl-ms", 600_000)
            kill(holder.kvctl.pid, signal.SIGKILL)
            holder.await_exit_of_all()

    def test_the_command_dies_with_its_parent(self):
        holder = Holder(self, "orphaned")
        os.kill(int(stat(holder.pids[0])[1]), signal.SIGKILL)
        holder.await_exit_of_all()
        self.assertNotEqual(holder.kvctl.wait(30), 0)

    def test_the_command_dies_while_kvctl_is_stopped(self):
        holder = Holder(self, "stopped", "--ttl-ms", 3000)
        holder.kvctl.send_signal(signal.SIGSTOP)
        holder.await_exit_of_all()
        holder.kvctl.send_signal(signal.SIGCONT)
        self.assertNotEqual(holder.kvctl.wait(30), 0)

    def test_a_signal_reaches_the_children_and_the_lock_is_released(self):
        holder = Holder(self, "ended", script=STUBBORN.replace("trap '' TERM;", ""))
        holder.kvctl.terminate()
        self.assertEqual(holder.kvctl.wait(30), 128 + signal.SIGTERM)
        holder.await_exit_of_all()
        self.assertFalse(self.passes(holder.key))

    def test_only_a_daemon_outlives_a_command_that_exits(self):
        script = STUBBORN.replace("; wait", '; while [ ! -e "$0.go" ]; do sleep 0.05; done; exit 9')
        holder = Holder(self, "left", script=script)
        _, child, daemon = holder.pids
        until(lambda: int(stat(daemon)[3]) == daemon)
        holder.log.with_suffix(".go").touch()
        self.assertEqual(holder.kvctl.wait(30), 9)
        self.assertEqual((runs(child), runs(daemon)), (False, True))
        self.assertIn("No such file", self.ctl("lock", "left", "no-such-program", code=127))

    def test_a_command_at_a_terminal_has_input_job_control_and_ctrl_c(self):
        terminal, other_end = pty.openpty()
        self.addCleanup(os.close, terminal)
        self.cluster.spawn("setsid", "--ctty", "bash", "--norc", "-i", stdin=other_end,
                           stdout=other_end, stderr=subprocess.STDOUT,
                           env={"PATH": os.environ["PATH"], "TERM": "dumb", "HISTFILE": ""})
        os.close(other_end)

        def enter(text, expected):
            os.write(terminal, text.encode())
            output = b""
            while expected.encode() not in output:
                self.assertTrue(select.select([terminal], [], [], 60)[0], output)
                output += os.read(terminal, 4096)
        kvctl = " ".join(map(str, self.cluster.kvctl()))
        pid = self.cluster.home / "pid"
        script = f"echo $$ >{pid}; echo up$((1+1)); while read line; do echo got-$line; done"
        enter(f"{kvctl} lock tty --ttl-ms 600000 sh -c '{script}'\n", "up2")
        enter("one\n", "got-one")
        enter("\x1a", "Stopped")
        # bash waits only for kvctl. Until the command has stopped too, it can still read input.
        stat = pathlib.Path(f"/proc/{int(pid.read_text())}/stat")
        until(lambda: stat.read_text().split()[2] == "T")
        enter("echo back$((1+1)); fg\n", "back2")
        enter("two\n", "got-two")
        os.write(terminal, b"\x03")
        until(lambda: self.ctl("scan", "tty/") == "")
        enter("echo code $?\n", "code 130")
        steps = self.cluster.home / "steps.sh"
        steps.write_text(f"{kvctl} lock tty cat {steps} -\nexit 3\n")
        enter(f"bash {steps}\n", "exit 3")
        os.write(terminal, b"\x03")
        until(lambda: self.ctl("scan", "tty/") == "")
        enter("echo script $?\n", "script 130")

    def test_a_command_under_nohup_survives_a_hangup(self):
        holder = self.cluster.spawn(
            "nohup", *self.cluster.kvctl(), "lock", "nohup", "sh", "-c", "echo $$; read x; exit 9",
            stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        for pid in (int(holder.stdout.readline()), holder.pid):
            os.kill(pid, signal.SIGHUP)
        holder.stdin.close()
        self.assertEqual(holder.wait(60), 9)
