"""A client of a test store's HTTP API."""
import base64
import contextlib
import http.client
import json
import ssl
from typing import Any, NamedTuple


def b64(text):
    return base64.b64encode(text if isinstance(text, bytes) else text.encode()).decode()


class Reply(NamedTuple):
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def json(self) -> Any:
        return json.loads(self.body)


class Api:
    def __init__(self, cluster, store=1, user=None, headers=None):
        self.port, self.headers, self.tls = cluster.port(store) + 1, headers or {}, None
        if cluster.user:
            self.tls = ssl.create_default_context(cafile=cluster.store_tls / "ca.crt")
        if user:
            files = cluster.certs / f"user-{user}"
            self.tls.load_cert_chain(files / "tls.crt", files / "tls.key")
        self.url = f"http{'s' if self.tls else ''}://127.0.0.1:{self.port}"

    @contextlib.contextmanager
    def open(self, path, body=None, method=None, headers=None):
        connection = (http.client.HTTPSConnection("127.0.0.1", self.port, context=self.tls)
                      if self.tls else http.client.HTTPConnection("127.0.0.1", self.port))
        connection.timeout = 60
        with contextlib.closing(connection):
            connection.request(method or ("GET" if body is None else "POST"), path, body,
                               self.headers | (headers or {}))
            yield connection.getresponse()

    def kv(self, method: str, target: str, body: Any = None, **headers: str) -> Reply:
        """A request to /kv/TARGET. An underscore in a header's name stands for a hyphen."""
        fields = {name.replace("_", "-"): value for name, value in headers.items()}
        with self.open(f"/kv/{target}", body, method, fields) as response:
            return Reply(response.status, response.headers, response.read())

    def post(self, method, body=None, **fields):
        """The HTTP status, and the first line of the response."""
        with self.open(f"/api/v1/{method}", body or json.dumps(fields)) as response:
            return response.status, json.loads(response.readline())

    def call(self, method, **fields):
        status, result = self.post(method, **fields)
        assert status == 200, result
        return result
