"""`restore --only` restores users, roles and settings without the keys."""
from targets import Bucket, TargetTest


def state(cluster):
    access = cluster.access()
    return {"users": {user.name: user for user in access.users},
            "roles": {role.name: role for role in access.roles},
            "settings": cluster.settings(), "keys": cluster.ctl("scan")}


class RestoreOnly(TargetTest):
    def setUp(self):
        self.cluster = self.enterContext(self.stores())
        self.target = Bucket(self.s3, self.id())
        self.apply("put k saved", "role grant shop read shop/", "role grant gone write gone/",
                   "role grant empty read e/", "role revoke empty read e/",
                   "user add web --roles shop --new-password-file -",
                   "user add left --roles shop --requests-per-second 9 --new-password-file -",
                   "user add plain", "setting set store-down-s 77",
                   "job setting set jobs-at-once 2", password="first password")
        self.saved, self.first = state(self.cluster), self.cluster.create(self.target)
        self.apply("put k changed", "role remove gone", "role remove empty", "user remove left",
                   "role grant added read added/", "user add added --roles added",
                   "user set web --add-roles added --bytes-per-second 99999 --new-password-file -",
                   "user set plain --new-password-file -", "setting set store-down-s 88",
                   "setting set moves-at-once 1", "job setting set jobs-at-once 4",
                   "job setting set job-history 5", password="second password")
        self.changed = state(self.cluster)

    def apply(self, *commands, password=""):
        for command in commands:
            self.cluster.ctl(*command.split(), text=password)

    def restore(self, only, *flags):
        self.cluster.ctl("restore", self.target, "--only", only, *flags)
        return state(self.cluster)

    def test_without_replace_it_adds_what_is_missing(self):
        saved, expected = self.saved, self.changed
        self.assertEqual(self.restore("users,roles,settings", "--dry-run"), expected)
        for kind in ("roles", "users"):
            expected[kind] = saved[kind] | expected[kind]
            self.assertEqual(self.restore(kind), expected)
        expected["settings"] |= {"store-down-s": 77, "jobs-at-once": 2}
        self.assertEqual(self.restore("settings"), expected)
        for flags in (["keys"], [""], ["users", "--keys-only"], ["users", "--prefix", "k"]):
            self.cluster.ctl("restore", self.target, "--only", *flags, code=2)

    def test_with_replace_it_makes_them_equal_to_the_backup(self):
        self.apply("role grant shop write more/")
        changed = state(self.cluster)
        self.cluster.create(self.target)
        first = ["--replace", "--at", self.first["timestamp"]]
        self.assertEqual(self.restore("users,roles,settings", *first, "--dry-run"), changed)
        self.assertEqual(self.restore("settings", *first),
                         changed | {"settings": self.saved["settings"]})
        self.assertEqual(self.restore("users,roles", *first),
                         self.saved | {"keys": changed["keys"]})
        self.assertEqual(self.restore("settings,roles,users", "--replace"), changed)
        between = self.cluster.attempt("restore", self.target, "--only", "users", "--dry-run",
                                       "--at", self.first["timestamp"] + 1)
        self.assertIn(f"the previous backup has --at {self.first['timestamp']}", between.stderr)

        other = self.enterContext(self.stores())
        other.ctl("restore", self.target, "--only", "users,roles,settings")
        self.assertEqual(state(other), changed | {"keys": ""})

    def test_the_caller_loses_a_role_that_is_newer_than_the_backup(self):
        cluster = self.stores()
        cluster.flags += ["--tls-dir", cluster.store_tls]
        cluster.user = "admin"
        self.enterContext(cluster)
        target = Bucket(self.s3, "caller")
        cluster.ctl("user", "add", "admin", "--roles", "admin")
        cluster.ctl("auth", "enable")
        cluster.create(target)
        saved = cluster.ctl("user", "list"), cluster.ctl("role", "list")
        cluster.ctl("role", "grant", "newer", "read", "n/")
        cluster.ctl("user", "set", "admin", "--add-roles", "newer", "--bytes-per-second", 9_999_999)
        cluster.ctl("restore", target, "--only", "users,roles", "--replace")
        self.assertEqual((cluster.ctl("user", "list"), cluster.ctl("role", "list")), saved)
