"""A PostgreSQL primary with two standbys and quorum commit, and pgbench."""
import contextlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile

from driver import SOURCE

import ports
from stores import run, until

VERSIONS = pathlib.Path("/usr/lib/postgresql")


class ReplicatedPostgres(contextlib.ExitStack):
    """Debian's build with its default settings. As in kvd, a commit is synced on two of three
    servers. All processes and files end with it."""

    def __enter__(self) -> "ReplicatedPostgres":
        with contextlib.ExitStack() as on_failure:
            on_failure.callback(self.close)
            self.start()
            on_failure.pop_all()
        return self

    def start(self) -> None:
        if not any(VERSIONS.glob("*/bin/postgres")):
            run(SOURCE / "deploy/install-packages.sh", "postgres")
        self.bin = max(VERSIONS.glob("*/bin"), key=lambda path: float(path.parent.name))
        self.home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="kvd-")))
        self.under: list[str] = []
        if os.getuid() == 0:  # PostgreSQL does not run as root
            self.under = ["setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups"]
            shutil.chown(self.home, "postgres")
        self.connection = ["-h", "127.0.0.1", "-p", self.enter_context(ports.pair()),
                           "-U", "postgres"]
        run(*self.under, self.bin / "initdb", "-D", self.home / "primary", "-A", "trust",
            "-U", "postgres", "--locale=C", cwd="/")
        self.serve("primary", "--listen_addresses=127.0.0.1", f"--port={self.connection[3]}",
                   "--synchronous_standby_names=ANY 1 (*)")
        until(lambda: self.sql("SELECT 1", code=None) == "1\n")
        for port, name in enumerate(("standby1", "standby2"), 1):
            run(*self.under, self.bin / "pg_basebackup", *self.connection, "-D", self.home / name,
                "--write-recovery-conf", "--checkpoint=fast", cwd="/")
            # A standby listens only on a socket in the directory, which its port names.
            self.serve(name, "--listen_addresses=", f"--port={port}")
        until(lambda: self.sql("SELECT sync_state FROM pg_stat_replication") == "quorum\n" * 2)

    def serve(self, name: str, *settings: str) -> None:
        server = self.enter_context(subprocess.Popen(
            [*self.under, self.bin / "postgres", "-D", self.home / name, "-k", self.home,
             *settings], cwd="/", stderr=subprocess.DEVNULL))
        self.callback(server.send_signal, signal.SIGQUIT)

    def sql(self, text: str, code: int | None = 0) -> str:
        return str(run(self.bin / "psql", *self.connection, "-qAtX", "-v", "ON_ERROR_STOP=1",
                       "-c", text, code=code))

    def rate(self, script: str, clients: int, seconds: int) -> float:
        """Runs of the script per second, with prepared statements."""
        report = run(self.bin / "pgbench", *self.connection, "--no-vacuum", "--protocol=prepared",
                     f"--client={clients}", f"--time={seconds}", "--file=-", "postgres",
                     text=script)
        found = re.search(r"^number of failed transactions: 0 .*^tps = (\S+)", report, re.M | re.S)
        assert found, report
        return float(found[1])

    def version(self) -> str:
        return f"PostgreSQL {self.sql('SHOW server_version').split()[0]}."
