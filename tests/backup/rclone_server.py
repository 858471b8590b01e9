"""A real S3 server on loopback: `rclone serve s3`, with the attributes of S3Mock that tests use."""
import contextlib
import os
import pathlib
import secrets
import signal
import socket
import subprocess
import tempfile

import ports
from stores import until


class RcloneServer(contextlib.ExitStack):
    """Serves a temporary directory. Requires rclone on the PATH."""
    bucket = "backups"
    region = "us-east-1"

    def __enter__(self):
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            self.home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="s3-")))
            (self.home / "root" / self.bucket).mkdir(parents=True)
            self.port = self.enter_context(ports.pair())
            self.endpoint = f"http://127.0.0.1:{self.port}"
            self.access_key, self.secret_key = secrets.token_hex(10), secrets.token_hex(20)
            self.process = self.enter_context(subprocess.Popen(
                ["rclone", "serve", "s3", self.home / "root", "--addr", f"127.0.0.1:{self.port}",
                 "--auth-key", f"{self.access_key},{self.secret_key}", "--config", os.devnull,
                 "--cache-dir", self.home / "cache", "--log-file", self.home / "log"]))
            self.callback(self.process.kill)
            until(self.listens)
            on_failure.pop_all()
        return self

    def listens(self):
        assert self.process.poll() is None, (self.home / "log").read_text()
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def environment(self):
        return {"AWS_ENDPOINT_URL": self.endpoint, "AWS_REGION": self.region,
                "AWS_ACCESS_KEY_ID": self.access_key, "AWS_SECRET_ACCESS_KEY": self.secret_key}

    def _set_down(self, down):
        # Unlike S3, a killed rclone could leave a partial object.
        self.process.send_signal(signal.SIGSTOP if down else signal.SIGCONT)

    down = property(fset=_set_down, doc="While it is true, requests get no response.")
