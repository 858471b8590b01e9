"""A client of a test store's HTTP API."""
import base64
import contextlib
import http.client
import json
import ssl


def b64(text):
    return base64.b64encode(text if isinstance(text, bytes) else text.encode()).decode()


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
    def open(self, path, body=None):
        connection = (http.client.HTTPSConnection("127.0.0.1", self.port, context=self.tls)
                      if self.tls else http.client.HTTPConnection("127.0.0.1", self.port))
        connection.timeout = 60
        with contextlib.closing(connection):
            connection.request("GET" if body is None else "POST", path, body, self.headers)
            yield connection.getresponse()

    def post(self, method, body=None, **fields):
        """The HTTP status, and the first line of the response."""
        with self.open(f"/api/v1/{method}", body or json.dumps(fields)) as response:
            return response.status, json.loads(response.readline())

    def call(self, method, **fields):
        status, result = self.post(method, **fields)
        assert status == 200, result
        return result
