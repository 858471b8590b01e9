"""Each subcommand of etcdctl 3.4 that speaks to a server, beside three real etcd members.

Those for users and roles are in auth_test.py, `check` is in etcdctl_check_test.py.
"""
import json
import unittest

from cluster import ON_ETCD
from side_by_side import Running, SideBySide
from stores import until

LEASE = [(r"\b[0-9a-f]{16}\b", "LEASE")]
LOCK_KEY = [(r"(lock|election)/[0-9a-f]+", r"\1/LEASE")]


def statuses(side):
    return [one["Status"] for one in json.loads(side.etcdctl("endpoint", "status", "-w", "json"))]


def revision(side):
    return json.loads(side.etcdctl("get", "-w", "json", "any"))["header"]["revision"]


class Etcdctl(SideBySide):
    def test_put_get_del(self):
        first = revision(self.reference) + 1
        self.all_same(f"""
            put k/b 2
            put k/a 3 -w json
            put k/c 1 -w fields
            put k/a 4 --prev-kv
            put k/b --ignore-value
            put k/b 5 --ignore-lease
            ! put k/none --ignore-value
            ! put '' empty
            ! put k/a 1 --lease 1234
            get k/a
            get k/none -w json
            get k/a k/c --hex
            get k/ --prefix -w json
            get k/ --prefix -w fields --limit 2
            get k/b --from-key --keys-only --limit 2
            get '' --prefix --keys-only
            get k/ --prefix --print-value-only --sort-by VALUE
            get k/ --prefix --sort-by MODIFY --order DESCEND
            get k/ --prefix --rev {first}
            ! get k/a --rev 1000000""")
        self.same("put k/input", text="two\nlines")
        self.soon_same("get k/ --prefix --consistency s")
        self.all_same("""
            del k/none
            del k/a --prev-kv
            del k/b k/c -w json
            del k/ --prefix --prev-kv -w fields""")

    def test_txn(self):
        script = 'mod("t/a") = "0"\nversion("t/b") < "1"\n\nput t/a 1\nget t/a\n\ndel t/a\n\n'
        for words in ("txn", "txn", "txn -w json", "txn -w fields", "txn --interactive"):
            self.same(words, text=script)
        self.same("txn", text='value("t/a") != "2"\n\nget t/ --prefix\n\n\n')
        self.same("txn", text="\nput t/a 1\nput t/a 2\n\n\n", code=1)

    def test_compaction(self):
        self.all_same("put c 1\nput c 2\nput c 3")
        last = revision(self.reference)
        self.all_same(f"""
            compaction {last - 1}
            ! compaction {last - 1}
            ! compaction {last + 1}
            ! get c --rev {last - 2}
            get c --rev {last - 1}
            compaction {last} --physical""")
        self.soon_same(f"get c --rev {last - 1} --consistency s", n=1)
        self.same(f"watch c --rev {last - 1}", code=5, n=1)

    def test_watch(self):
        start = f"--rev {revision(self.reference) + 1}"
        watches = [(self.start(f"watch w/a {start}"), 9),
                   (self.start(f"watch w/ --prefix --prev-kv {start}"), 16),
                   (self.start(f"watch w/b w/c {start} --hex"), 3),
                   (self.start(f"watch w/b {start} -- printenv ETCD_WATCH_REVISION"), 4)]
        interactive = self.start("watch -i", text=f"watch w/b {start}\n")
        self.all_same("put w/a 1\nput w/a 2\nput w/b 3\ndel w/a")
        for running, lines in [*watches, (interactive, 3)]:
            self.same_lines(running, lines)
        for one in interactive:
            print("progress", file=one.process.stdin, flush=True)
        self.assertIn("progress notify", self.same_lines(interactive, 4, [(r": \d+", "")]))

    def test_lease(self):
        ids = {side: side.etcdctl("lease", "grant", 500).split()[1] for side in self.sides}

        def on_lease(command):
            return lambda side: command.format(ids[side])
        self.same(on_lease("put l/a 1 --lease {}"))
        for command in ("lease timetolive {}", "lease timetolive {} --keys", "lease list"):
            self.soon_same(on_lease(command), masks=LEASE)
        self.same(on_lease("lease keep-alive --once {}"), masks=LEASE)
        keeping = [Running(side, f"lease keep-alive {ids[side]}") for side in self.sides]
        self.same_lines(keeping, 1, LEASE)
        for one in keeping:
            one.interrupt()
        self.same(on_lease("lease revoke {}"), masks=LEASE)
        self.same("get l/a -w json")
        self.soon_same(on_lease("lease timetolive {}"), masks=LEASE)
        self.same(on_lease("lease revoke {}"), code=1)
        self.same(on_lease("lease keep-alive --once {}"), code=2)
        self.same(on_lease("lease keep-alive {}"), masks=LEASE)
        self.same("lease grant 9000000001", code=1)

    def test_lock(self):
        self.same("lock lock echo held")
        holders = self.start("lock lock --ttl 300")
        self.same_lines(holders, 1, LOCK_KEY)
        waiters = self.start("lock lock --ttl 300")
        for side, holder, waiter in zip(self.sides, holders, waiters):
            until(lambda: side.etcdctl("get", "--prefix", "lock/").count("lock/") == 2)
            self.assertEqual(waiter.lines, [])
            holder.interrupt()
        self.same_lines(waiters, 1, LOCK_KEY)

    def test_elect(self):
        first = self.start("elect election one")
        self.same_lines(first, 2, LOCK_KEY)
        listening = self.start("elect --listen election")
        self.same_lines(listening, 2, LOCK_KEY)
        second = self.start("elect election two")
        for one in first:
            one.interrupt()
        self.same_lines(second, 2, LOCK_KEY)
        self.assertIn("two", self.same_lines(listening, 4, LOCK_KEY))
        for side, one in zip(self.sides, second):  # etcdctl leaves its lease behind
            one.interrupt()
            for lease in side.etcdctl("lease", "list").splitlines()[1:]:
                side.etcdctl("lease", "revoke", lease, code=None)

    def test_make_mirror(self):
        self.same("put from/a 1")
        for source, target in (self.sides, self.sides[::-1]):
            mirror = Running(source, "make-mirror --prefix from/ --dest-prefix to/ "
                             + target.endpoint())
            self.addCleanup(mirror.interrupt)
            until(lambda: target.etcdctl("get", "to/a"))
        self.same("put from/b 2")
        until(lambda: all(side.etcdctl("get", "to/b") for side in self.sides))
        self.same("get to/ --prefix")

    def test_endpoint(self):
        self.same("endpoint health")
        self.same("endpoint health --cluster", n=1)
        self.soon_same("endpoint status", any_order=True, masks=[
            (r", [0-9a-f]+, 3\.[45]\.\d+, [\d.]+ \w?B,", ", ID, VERSION, SIZE,"),
            (r" \d+,", " N,")])
        self.same("endpoint hashkv", masks=[(r", \d+", ", HASH")])
        hashes = f"endpoint hashkv --rev {revision(self.tested)}".split()
        until(lambda: len({line.split()[-1] for line in
                           self.tested.etcdctl(*hashes, code=None).splitlines()}) == 1)

    def test_member(self):
        self.same("member list", masks=[(r"(?m)^[0-9a-f]+, started, [^,]+,", "ID, started, NAME,")])
        member = f"{statuses(self.tested)[0]['header']['member_id']:x}"
        peer = f"--peer-urls=http://{self.tested.endpoint()}"
        for words in ([] if ON_ETCD else [("add", "new", peer), ("remove", member),
                                          ("update", member, peer), ("promote", member)]):
            self.assertIn("kvctl", self.tested.etcdctl("member", *words, code=1))

    def test_move_leader(self):
        def to_a_follower(side):
            ids = [one["header"]["member_id"] for one in statuses(side)
                   if one["header"]["member_id"] != one.get("leader")]
            return f"move-leader {ids[0]:x}"
        self.soon_same(to_a_follower, masks=[(r"(from|to) [0-9a-f]+", r"\1 ID")])
        for side in self.sides:
            side.await_health()

    def test_alarm_defrag_snapshot(self):
        self.all_same("alarm list\nalarm disarm\ndefrag")
        self.same(lambda side: f"snapshot save {side.home}/snapshot", n=1,
                  masks=[(r"at \S+/snapshot", "at FILE")])


if __name__ == "__main__":
    unittest.main()
