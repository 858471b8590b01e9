"""A schedule's whole life in a versioned bucket of MinIO. Requires minio and mc on the PATH."""
import os
import secrets
import subprocess
import types

import ports
from stores import run, until
from targets import Stores, TargetTest, allow

TARGET = "s3://backups/versioned"


class Minio(TargetTest):
    def setUp(self):
        port, secret = self.enterContext(ports.pair()), secrets.token_hex(20)
        self.server = types.SimpleNamespace(bucket="backups", region="us-east-1",
                                            endpoint=f"http://127.0.0.1:{port}")
        self.environment = os.environ | {
            "HOME": str(self.home), "MINIO_BROWSER": "off", "MINIO_UPDATE": "off",
            "MINIO_ROOT_USER": "tester", "MINIO_ROOT_PASSWORD": secret,
            "AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": secret,
            "MC_HOST_own": f"http://tester:{secret}@127.0.0.1:{port}"}
        minio = self.enterContext(subprocess.Popen(
            ["minio", "server", "--quiet", "--address", f"127.0.0.1:{port}", self.home / "minio"],
            env=self.environment, stdout=subprocess.DEVNULL))
        self.addCleanup(minio.kill)
        until(lambda: "success" in run("mc", "mb", "--with-versioning", "own/backups", code=None,
                                       env=self.environment))

    def cluster(self, size):
        return self.enterContext(Stores(size, *allow(self.server), "--backup-key-file",
                                        self.key_file, environment=self.environment))

    def test_retention_and_restore(self):
        source, other = self.cluster(3), self.cluster(1)
        source.fill("k/", 20_000, 1000)
        self.schedule(source, TARGET, "--keep", "3s")
        self.assertIn("holds backups of cluster", other.refusal("backup", "schedule", TARGET))
        for _ in range(3):
            source.fill("k/", 500)
            chain = source.json("backup", "create", TARGET, "--full")[-1]["timestamp"]
        until(lambda: int(source.status(TARGET).get("window", {}).get("oldest", 0)) == chain)
        # The bucket still lists the deleted chains, which must not expire again.
        verifications = set()
        for _ in range(15):
            source.await_backup(TARGET)
            verifications.add(source.status(TARGET)["verification"]["finished"])
        self.assertLessEqual(len(verifications), 2)
        self.assertEqual(source.problems(TARGET), set())
        other.ctl("restore", TARGET, "--cluster")
        self.assertTrue(other.ctl("scan") == source.ctl("scan"))
