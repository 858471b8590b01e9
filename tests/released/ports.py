"""Free ports for tests that run beside others.

  ports.py COMMAND ...    runs it with a free port in $PORT
"""
import contextlib
import os
import socket
import subprocess
import sys


def claim(port):
    """Keeps a port for this process, also while its store is down: a socket to be closed, or None.
    MiniCluster (tests/cluster/harness/mini_cluster.cc) claims its ports by the same names."""
    claimed = socket.socket(socket.AF_UNIX)
    try:
        claimed.bind(f"\0kvd-test-port-{port}")
        for used in (port, port + 1):
            with socket.socket() as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                probe.bind(("127.0.0.1", used))
    except OSError:
        claimed.close()
        return None
    return claimed


@contextlib.contextmanager
def pair():
    """A port that nothing listens on, with the next one free as well."""
    first = 10000 + os.getpid() * 38 % 9000
    for port in range(first, first + 4000, 2):
        claimed = claim(port)
        if claimed:
            with claimed:
                yield port
            return
    raise RuntimeError("no free ports")


def main():
    """Runs a command with a free port in $PORT; the next port is free as well."""
    with pair() as port:
        os.environ["PORT"] = str(port)
        return subprocess.call(sys.argv[1:])


if __name__ == "__main__":
    sys.exit(main())
