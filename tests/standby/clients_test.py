"""kvctl, and with it the C++ library, with the addresses of a primary and of its standby."""
import subprocess
import threading
import unittest

from sites import Site
from stores import run, until


class Clients(unittest.TestCase):
    def start(self, tls=False):
        self.primary = self.enterContext(Site(1, tls=tls))
        self.standby = Site(1, tls=False)
        if tls:
            self.standby.certs = self.primary.certs
            self.standby.flags, self.standby.user = self.primary.flags, "admin"
        self.enterContext(self.standby)
        self.primary.ctl("put", "order/1", "paid")
        self.standby.follow(self.primary)
        until(lambda: "standby of" in self.standby.ctl("status"))
        self.kvctl = [*self.primary.kvctl()[:-1],
                      f"{self.standby.addresses()},{self.primary.addresses()}"]

    def background(self, *words):
        return self.primary.spawn(*self.kvctl, *words, text=True, stdin=subprocess.PIPE,
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def test_writes_watches_and_locks_continue_through_a_planned_promotion(self):
        self.start(tls=True)
        primary, standby = self.primary, self.standby
        password = primary.home / "password"
        password.write_text("correct horse battery")
        primary.ctl("user", "add", "app", "--roles", "admin", "--new-password-file", password)
        primary.ctl("user", "add", "admin", "--roles", "admin")
        primary.ctl("auth", "enable")
        standby.catch_up(primary)
        self.kvctl += ["--user", "app", "--password-file", password]
        since = primary.now()
        shell = self.background("shell")
        watch = self.background("watch", "count", "--since", since)
        lock = self.background("lock", "leader", "--", "sh", "-c", "echo held; read line")
        self.assertEqual(lock.stdout.readline(), "held\n")
        promotion = threading.Thread(target=standby.ctl, args=["standby", "promote", "--planned"])
        count = 0
        while count < 20 or promotion.is_alive() or count % 20 != 0:
            print("incr count", file=shell.stdin, flush=True)
            count += 1
            self.assertEqual(shell.stdout.readline(), f"{count}\n")
            self.assertEqual(watch.stdout.readline(), f"put\tcount\t{count}\n")
            if count == 10:
                promotion.start()
        self.assertEqual(standby.ctl("get", "count"), str(count))
        self.assertIn("paid", run(*self.kvctl, "scan", "order/"))
        self.assertEqual(run(*self.kvctl, "sql", "--format", "csv", "SELECT 6 * 7 AS n"), "n\n42\n")
        self.assertIsNone(lock.poll())
        self.assertEqual((lock.communicate("\n")[0], lock.returncode), ("", 0))

    def test_a_watch_continues_through_quick_exchanges_of_the_roles(self):
        self.start()
        primary, standby = self.primary, self.standby
        watch = self.background("watch", "count", "--since", primary.now())
        for count in range(1, 4):
            self.assertNotIn("other primary", standby.ctl("standby", "promote", "--planned"))
            primary.ctl("standby", "follow", standby.addresses())
            standby.ctl("incr", "count")
            self.assertEqual(watch.stdout.readline(), f"put\tcount\t{count}\n")
            primary.catch_up(standby)
            primary, standby = standby, primary
        standby.ctl("standby", "promote", "--replace-primary")
        standby.ctl("put", "order/2", "paid")
        primary.follow(standby, "--discard")

    def test_a_forced_promotion_ends_locks_and_a_drill_moves_no_client(self):
        self.start()
        primary, standby = self.primary, self.standby
        self.assertIn("several clusters", run(*self.kvctl, "standby", "promote", code=2))
        lock = self.background("lock", "leader", "--ttl-ms", 600_000, "--", "sh", "-c",
                               "echo held; read line")
        self.assertEqual(lock.stdout.readline(), "held\n")
        standby.catch_up(primary)
        standby.ctl("standby", "promote")
        until(lambda: "two-primaries" in standby.troubles())
        run(*self.kvctl, "put", "order/2", "paid")
        self.assertEqual(primary.ctl("get", "order/2"), "paid")
        until(lambda: standby.role()["role"]["beside_peer"])
        primary.kill(1)
        impatient = [*self.kvctl[:2], 1000, *self.kvctl[3:]]
        until(lambda: "--replace-primary" in run(*impatient, "get", "order/1", code=None))
        self.assertIsNone(lock.poll())
        standby.ctl("standby", "promote", "--replace-primary")
        self.assertNotEqual(lock.wait(60), 0)
        run(*self.kvctl, "put", "order/3", "paid")
        self.assertEqual(standby.ctl("get", "order/3"), "paid")
