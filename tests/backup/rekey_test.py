"""The rotation of backup keys."""
from stores import until
from targets import TargetTest, new_key


class Rekey(TargetTest):
    def test_after_rekey_the_old_key_is_not_needed(self):
        source, other = self.enterContext(self.stores()), self.enterContext(self.stores())
        targets, new = self.each_kind("rotated"), new_key()
        self.schedule(source, targets[0], "--verify-every", "1s")
        until(lambda: targets[0].names("/hashes/"))
        source.ctl("backup", "schedule", targets[0], "--every", "1h", "--verify-every", "never")
        for n, keys in enumerate(([self.key], [new, self.key])):
            self.use_keys(*keys)
            source.fill(f"rotated/{n}/", 20)
            for target in targets:
                source.create(target)
        for target in targets:
            with self.subTest(str(target)):
                self.use_keys(new)
                other.refusal("backup", "verify", *target.words)
                self.use_keys(new, self.key)
                data = {name: target[name] for name in target.data()}
                source.ctl("backup", "rekey", *target.words)
                self.assertTrue(data.items() <= dict(target).items())
                self.use_keys(self.key)
                other.refusal("backup", "verify", *target.words)
                self.use_keys(new)
                if target is not targets[-1]:  # only the stores record hashes
                    other.ctl("backup", "verify", *target.words, "--deep")
                source.now()
                self.assertEqual(source.create(target)["kind"], "incremental")
                self.assert_restores(other, target, source.ctl("scan"))
