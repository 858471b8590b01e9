"""An encrypted target reveals nothing, and no output or file contains a credential or a key."""
import os

from rpc import Caller
from stores import until
from targets import Bucket, LocalFolder, TargetTest, new_key


def revealed(secrets, contents):
    return {(what, where) for what, secret in secrets.items()
            for where, content in contents.items() if secret in content}


class Secrets(TargetTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.s3.session_token = new_key()
        cls.source = cls.enterClassContext(cls.stores(
            "--backup-key-command", f"cat {cls.key_file}", "--log-level", "debug",
            "--audit-log", "{store}.audit", "--disk-reserve-mb", 96, "--write-buffer-mb", 1,
            encrypted=False))

    def test_an_encrypted_target_has_no_plaintext(self):
        source, user = self.source, new_key()[:20]
        # Compression leaves random bytes as they are.
        secrets = {"key": b"k" + os.urandom(32), "value": os.urandom(4000), "user": user.encode()}
        source.ctl("user", "add", user, "--new-password-file", "-", text="long enough")
        secrets["password hash"] = next(one.password_hash for one in source.access().users
                                        if one.name == user)
        source.ctl("--hex", "shard", "split", secrets["key"].hex())
        plain, targets = LocalFolder(self.home / "plain"), self.each_kind("encrypted")
        for _ in ("full", "incremental"):
            source.ctl("--hex", "put", secrets["key"].hex(), secrets["value"].hex())
            for target in (plain, *targets):
                source.create(target)
        self.schedule(source, targets[0], "--verify-every", "1s")
        until(lambda: targets[0].names("/hashes/"))
        self.assertEqual({what for what, _ in revealed(secrets, plain)}, set(secrets))
        for target in targets:
            self.assertEqual(revealed(secrets, target), set(), target)

    def test_credentials_and_keys_are_in_no_output_or_file(self):
        source, s3, target = self.source, self.s3, Bucket(self.s3, "quiet")
        secrets = {"access key": s3.access_key, "secret key": s3.secret_key,
                   "session token": s3.session_token, "backup key": self.key[:60]}
        secrets = {what: text.encode() for what, text in secrets.items()}
        secrets["binary backup key"] = bytes.fromhex(self.key)
        outputs = []

        def collect():
            outputs.append(source.metrics())
            outputs.append(str(Caller(source.address()).call("Backups.ListSchedules")))
            for command in ("backup status", "-o json backup status", "health", "status",
                            "debug bundle", f"backup verify {target}", f"backup schedule {target}"):
                outputs.append(source.ctl(*command.split(), code=None))
        self.schedule(source, target)
        collect()
        # The server's error messages repeat the credentials that it rejects.
        for attribute, code in (("access_key", "InvalidAccessKeyId"),
                                ("session_token", "InvalidToken")):
            valid = getattr(s3, attribute)
            setattr(s3, attribute, "replaced")
            try:
                until(lambda: code in source.status(target)["error"])
                collect()
            finally:
                setattr(s3, attribute, valid)
        self.use_keys(self.key[:-1])
        collect()
        source.stop(1)
        files = {str(file): file for file in source.home.rglob("*") if file.name != "RESERVE"}
        contents = {name: file.read_bytes() for name, file in files.items() if file.is_file()}
        self.use_keys(self.key)
        source.start(1)
        contents |= {output: output.encode() for output in outputs}
        self.assertEqual(revealed(secrets, contents | dict(target)), set())
