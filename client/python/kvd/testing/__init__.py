"""A throw-away store for tests. For pytest, see `kvd.testing.fixtures`."""
from __future__ import annotations

import contextlib
import os
import pathlib
import shutil
import socket
import subprocess
import tempfile
import time
import weakref

import kvd

__all__ = ["Store"]

START_SECONDS = 60


def _stop(process: subprocess.Popen[bytes], directory: pathlib.Path, owner: int) -> None:
    if os.getpid() == owner:
        process.kill()
        process.wait()
        shutil.rmtree(directory, ignore_errors=True)


class Store:
    """Starts `kvd` on a free port of the loopback interface, with a temporary directory. The
    program is `program`, or else in the directory $KVD_BIN, or else on the PATH."""

    def __init__(self, *flags: str, program: str | os.PathLike[str] | None = None) -> None:
        found = program or shutil.which("kvd", path=os.environ.get("KVD_BIN"))
        if not found:
            raise FileNotFoundError("the program kvd was not found: install it, or set KVD_BIN to "
                                    "its directory")
        directory = pathlib.Path(tempfile.mkdtemp(prefix="kvd-test-"))
        self._log = directory / "log"
        # A bound socket that does not listen reserves the port until the store has it.
        with socket.socket() as reserved, self._log.open("wb") as log:
            reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            reserved.bind(("127.0.0.1", 0))
            self.address = f"127.0.0.1:{reserved.getsockname()[1]}"
            defaults = {"--http-listen": "none", "--cores": "1", "--write-buffer-mb": "4",
                        "--disk-reserve-mb": "96", "--pipe-program": "python3=/usr/bin/python3"}
            given = {flag.partition("=")[0] for flag in flags}
            process = subprocess.Popen(
                [found, "--listen", self.address, "--data-dir", directory / "data", *flags,
                 *(f"{name}={value}" for name, value in defaults.items() if name not in given)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env={name: value for name, value in os.environ.items() if name[:4] != "KVD_"})
            self._stop = weakref.finalize(self, _stop, process, directory, os.getpid())
            with contextlib.ExitStack() as on_failure:
                on_failure.callback(self.close)
                self._await_ready(process)
                on_failure.pop_all()

    def _await_ready(self, process: subprocess.Popen[bytes]) -> None:
        deadline = time.monotonic() + START_SECONDS
        while process.poll() is None and time.monotonic() < deadline:
            # A new cluster starts with version 1, which lacks most features.
            with contextlib.suppress(kvd.Timeout), self.connect(timeout=0.2) as db:
                if "serving address" in self.log() and db.status()["cluster_version"] > 1:
                    db.get("ready")
                    return
            time.sleep(0.05)
        raise kvd.Error(f"kvd has not started:\n{self.log()}")

    def connect(self, *, timeout: float = 10) -> kvd.Client:
        """A client that ignores the credentials of the environment."""
        return kvd.connect(self.address, timeout=timeout, tls_dir="", user="", password="")

    def log(self) -> str:
        return self._log.read_text(errors="replace")

    def close(self) -> None:
        """Stops the store and deletes its data."""
        self._stop()

    def __enter__(self) -> Store:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
