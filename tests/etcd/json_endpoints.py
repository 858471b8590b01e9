"""kvd and a real etcd, both reached through their JSON gateways."""
import base64
import contextlib
import http.client
import json
import os
import ssl

import ports
from stores import Cluster, run, until


def b64(text):
    return base64.b64encode(text if isinstance(text, bytes) else text.encode()).decode()


ALL = {"key": b64("\0"), "range_end": b64("\0")}


class Endpoint:
    """One client port. `certs`: a directory with ca.crt, and perhaps tls.crt and tls.key."""

    def __init__(self, port, certs=None):
        self.port, self.certs, self.headers = port, certs, {}
        self.url = f"http{'s' if certs else ''}://127.0.0.1:{port}"

    def tls(self):
        context = ssl.create_default_context(cafile=self.certs / "ca.crt")
        if (self.certs / "tls.crt").exists():
            context.load_cert_chain(self.certs / "tls.crt", self.certs / "tls.key")
        return context

    def connect(self):
        kind = http.client.HTTPSConnection if self.certs else http.client.HTTPConnection
        tls = {"context": self.tls()} if self.certs else {}
        return contextlib.closing(kind("127.0.0.1", self.port, timeout=60, **tls))

    def request(self, method, path, body=None, **headers):
        """The HTTP code and the body."""
        with self.connect() as connection:
            connection.request(method, path, body, {**self.headers, **headers})
            response = connection.getresponse()
            return response.status, response.read().decode()

    def call(self, route, **fields):
        code, body = self.request("POST", f"/v3/{route}", json.dumps(fields))
        assert code == 200, f"{route}: {code} {body}"
        return json.loads(body)

    @contextlib.contextmanager
    def stream(self, route, *requests):
        """Gives a function that reads the next object of the response."""
        with self.connect() as connection:
            connection.request("POST", f"/v3/{route}", "\n".join(map(json.dumps, requests)))
            response = connection.getresponse()
            yield lambda: json.loads(response.readline())

    def healthy(self):
        try:
            return self.request("GET", "/health")[0] == 200
        except OSError:
            return False

    def put(self, key, value="", **fields):
        return self.call("kv/put", key=b64(key), value=b64(value), **fields)

    def get(self, key):
        return self.call("kv/range", key=b64(key)).get("kvs")

    def contents(self):
        """The revision, all keys, and the granted TTL of each lease."""
        found = self.call("kv/range", **ALL)
        leases = {one["ID"]: self.call("lease/timetolive", **one).get("grantedTTL")
                  for one in self.call("lease/leases").get("leases", [])}
        return found["header"]["revision"], found.get("kvs", []), leases

    def etcdctl(self, *words, **options):
        files = {"--cacert": "ca.crt", "--cert": "tls.crt", "--key": "tls.key"}
        tls = [f"{flag}={self.certs / name}" for flag, name in files.items()] if self.certs else []
        return run("etcdctl", "--endpoints", self.url, "--dial-timeout=60s",
                   "--command-timeout=60s", *tls, *words, **options,
                   env={"PATH": os.environ["PATH"], "ETCDCTL_API": "3"})


class EtcdStores(Cluster):
    """Stores with --etcd-listen."""

    def kvd(self, n):
        return [*super().kvd(n), "--etcd-listen", self.address(f"etcd-{n}")]

    def settle(self):
        super().settle()
        for n in self.processes:
            until(self.endpoint(n).healthy)

    def endpoint(self, n=1, user=None):
        user = user or self.user
        return Endpoint(self.port(f"etcd-{n}"), user and self.certs / f"user-{user}")


def start_etcd(cluster, *flags, tls=False, port=None):
    """A real etcd that ends with the cluster. With `port`, one that was stopped starts again."""
    port = port or cluster.enter_context(ports.pair())
    etcd = Endpoint(port, cluster.certs / "user-admin" if tls else None)
    etcd.data = cluster.home / f"etcd-{port}"
    if tls:
        own = cluster.store_tls
        flags += ("--client-cert-auth", "--trusted-ca-file", own / "ca.crt",
                  "--cert-file", own / "tls.crt", "--key-file", own / "tls.key")
    with open(f"{etcd.data}.log", "w") as log:
        etcd.process = cluster.spawn(
            "etcd", "--data-dir", etcd.data, "--listen-client-urls", etcd.url,
            "--advertise-client-urls", etcd.url, "--listen-peer-urls",
            f"http://127.0.0.1:{port + 1}", "--heartbeat-interval", 20, "--election-timeout", 200,
            *flags, stdout=log, stderr=log, env={"PATH": os.environ["PATH"]})
    until(etcd.healthy)
    return etcd
