"""The cost of TLS, authentication, the audit log and encryption."""
import contextlib
import socket
import ssl
import statistics
import subprocess

from driver import turns, usage
from driver.benchmark import Rows, benchmark
from driver.systems import Kvd, until

COLUMNS = ("Pipelined puts", "Relative rate", "Compared with")


def put_rate(stores: Kvd, keys: int, value_bytes: int = 256) -> float:
    under = ["env", f"KVD_TLS_DIR={stores.certs}/user-app"] if stores.user else []
    return float(stores.fill(keys=keys, value_bytes=value_bytes, under=under)["ops_per_second"])


@benchmark(*COLUMNS, minutes=2, smoke={"rounds": 2, "keys": 1000})
def tls(rounds: int = 15, keys: int = 50_000) -> Rows:
    """Puts on three stores: plain, with TLS and authentication, and with the audit log."""
    with (Kvd(cores=1) as plain, Kvd(cores=1, tls=True) as secure,
          Kvd(3, "--audit-log", "{store}.audit", cores=1, tls=True) as audited):
        for stores in (secure, audited):
            stores.issue("--users", "app")
            stores.ctl("role", "grant", "app", "read,write", "")
            stores.ctl("user", "add", "app", "--roles", "app")
            stores.ctl("auth", "enable")
        rates = turns.alternate((plain, secure, audited), rounds, lambda one: put_rate(one, keys))
    yield ["With TLS and authentication", turns.ratio_quartiles(rates[1], rates[0]),
           f"{statistics.median(rates[0]):,.0f}/s without them"]
    yield ["The same with the audit log", turns.ratio_quartiles(rates[2], rates[1]),
           "without the audit log"]


@benchmark(*COLUMNS, minutes=2, smoke={"rounds": 2, "scale": 0.02})
def encryption(rounds: int = 15, scale: float = 1.0) -> Rows:
    """Puts on one store with and without encryption at rest."""
    for label, keys, size in (("256 B", 60_000, 256), ("4 KiB", 10_000, 4096)):
        with (Kvd(1, "--encryption-key-command", "openssl rand -hex 32", cores=1) as encrypted,
              Kvd(1, cores=1) as plain):
            rates = turns.alternate((encrypted, plain), rounds,
                                    lambda store: put_rate(store, int(keys * scale), size))
        yield [f"Encrypted, {label}", turns.ratio_quartiles(*rates), "without encryption"]


@benchmark("Server", "CPU time per connection, ms", minutes=1, smoke={"count": 20})
def handshakes(count: int = 2000) -> Rows:
    """The CPU time to accept a mutual TLS connection."""
    with Kvd(1, cores=1, tls=True) as store:
        own = store.store_tls
        peer = store.spawn("openssl", "s_server", "-accept", store.address(2), "-quiet", "-rev",
                           "-cert", own / "tls.crt", "-key", own / "tls.key", "-CAfile",
                           own / "ca.crt", "-Verify", 1, "-alpn", "h2", stderr=subprocess.DEVNULL)
        context = ssl.create_default_context(cafile=own / "ca.crt")
        context.load_cert_chain(own / "tls.crt", own / "tls.key")
        context.set_alpn_protocols(["h2"])

        def connect(n: int) -> bytes:
            with contextlib.suppress(ConnectionRefusedError):
                tcp = socket.create_connection(("127.0.0.1", store.port(n)))
                tcp.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                with context.wrap_socket(tcp, server_hostname="127.0.0.1") as connection:
                    connection.send(b"PRI * HTTP/2.0\r\n")
                    return connection.recv(1)
            return b""
        for n, name, process in ((1, "kvd", store.processes[1]), (2, "`openssl s_server`", peer)):
            until(lambda: connect(n))
            before = usage.cpu_seconds(process.pid)
            assert all(connect(n) for _ in range(count))
            yield [name, (usage.cpu_seconds(process.pid) - before) / count * 1e3]
