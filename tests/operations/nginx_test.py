"""The manual's nginx configuration, in front of a store with TLS and authentication."""
import base64
import contextlib
import functools
import http.client
import json
import os
import re
import socket
import ssl
import unittest

import ports
from stores import SOURCE, Cluster, until


def b64(data):
    return base64.b64encode(data).decode()


class NamedStore(Cluster):
    """nginx verifies host names, but not addresses."""

    @functools.cached_property
    def store_tls(self):
        self.issue("--stores", "localhost")
        return self.certs / "store-localhost"

    def address(self, n=1):
        return f"localhost:{self.port(n)}"


class Nginx(unittest.TestCase):
    def setUp(self):
        self.store = store = self.enterContext(NamedStore(1, tls=True))
        (store.home / "password").write_text("a-password")
        store.ctl("role", "grant", "app", "read,write", "")
        store.ctl("user", "add", "app", "--roles", "app", "--new-password-file",
                  store.home / "password")
        store.ctl("auth", "enable")
        self.port, self.headers = self.enterContext(ports.pair()), {}
        self.start_nginx()
        login = json.dumps({"user": "app", "password": b64(b"a-password")})
        token = json.load(self.request("POST", "/api/v1/Access/Login", login))["token"]
        self.headers = {"Authorization": f"Bearer {token}"}

    def start_nginx(self):
        store, home = self.store, self.store.home
        page = (SOURCE / "docs/guides/http.md").read_text()
        text, = re.findall(r"```nginx\n(.*?)```", page, re.S)
        for name, value in {"kvd1:7481": f"localhost:{store.port(1) + 1}",
                            "listen 443": f"listen 127.0.0.1:{self.port}",
                            "/etc/nginx/tls": store.store_tls, "/etc/kvd": store.certs}.items():
            self.assertIn(name, text)
            text = text.replace(name, str(value))
        folders = "".join(f"{kind}_temp_path {home}/{kind};"
                          for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (home / "nginx.conf").write_text(f"daemon off; master_process off; pid {home}/nginx.pid; "
                                         f"events {{}} http {{ access_log off; {folders} {text} }}")
        nginx = store.spawn("/usr/sbin/nginx", "-e", "stderr", "-c", home / "nginx.conf")

        def listens():
            self.assertIsNone(nginx.poll())
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.port)) == 0
        until(listens)
        until(lambda: self.request("GET", "/readyz").status == 200)

    def request(self, method, path, body=None):
        tls = ssl.create_default_context(cafile=self.store.certs / "ca.crt")
        connection = self.enterContext(contextlib.closing(
            http.client.HTTPSConnection("localhost", self.port, context=tls, timeout=60)))
        connection.request(method, path, body, self.headers)
        return connection.getresponse()

    def test_keys_values_and_watches_pass_unchanged(self):
        watch = self.request("POST", "/api/v1/Kv/Watch", '{"range": {"start": "dw=="}}')
        watch.readline()
        key, value = b"w//a/./%\xff+", os.urandom(8 << 20)
        path = "/kv/w//a%2F.%2F%25%FF+"
        self.assertEqual(self.request("PUT", path, b"first").status, 204)
        line = next(line for line in watch if b64(b"first").encode() in line)
        self.assertIn(b64(key), line.decode())
        watch.close()
        self.assertEqual(self.request("PUT", path, value).status, 204)
        self.assertEqual(self.request("GET", path).read(), value)
        long = "/kv/" + "%C3%A9" * 2000
        created = self.request("POST", long + "/", b"1").headers["Location"]
        self.assertEqual(self.request("GET", created).read(), b"1")
        self.headers = {}
        self.assertEqual(self.request("GET", path).status, 401)
