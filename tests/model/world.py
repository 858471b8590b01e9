"""A cluster, its model, and the means by which steps and checks reach the cluster."""
import json

import grpc

import rpc
from model import Model
from shell import Fault, Raw, eventually, line
from watchers import Watchers

DENIED = 8  # kvctl's exit code
RETRIED = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.RESOURCE_EXHAUSTED)


class World:
    def __init__(self, shell):
        self.shell, self.model = shell, Model()
        self.names = 0
        self.callers = {}
        shell.run("start_cluster")
        self.watchers = Watchers(self)

    @property
    def data(self):
        return self.model.data

    @property
    def store(self):
        """A store that runs."""
        return 2 if self.model.stopped == 1 else 1

    def name(self, kind):
        """A new name for a shell variable or a file."""
        self.names += 1
        return f"{kind}{self.names}"

    def words(self, user, *words):
        return line(*([] if user == "admin" else ["as", user]), *words)

    def kvctl(self, *words, user="admin", codes=(0,)):
        return self.shell.run(self.words(user, "kvctl", *words), codes)

    def json(self, *words, **options):
        """An object for each line of kvctl's output."""
        return [json.loads(text)
                for text in self.kvctl("-o", "json", *words, **options).out.splitlines()]

    def etcd(self, *words, user="admin", codes=(0,)):
        return self.shell.run(self.words(user, "etcd", self.store, *words), codes)

    def sdk(self, *words, codes=(0,), record=True):
        result = self.shell.run(line("sdk", *words), codes, record)
        return None if result.code else json.loads(result.out)

    def variable(self, name):
        return Raw(f'"${name}"')

    def pick(self, items, number):
        """One of the items, by a number that a step has drawn; None if there is none."""
        return list(items)[number % len(items)] if items else None

    def stream(self, method, user="admin", **fields):
        """All responses to a read by plain gRPC, which is not part of the transcript."""
        def attempt():
            place = (user, self.store)
            if place not in self.callers:
                certs = self.shell.home / "certs"
                self.callers[place] = rpc.Caller(f"127.0.0.1:{self.shell.ports[self.store - 1]}",
                                                 certs, certs / f"user-{user}")
            try:
                return list(self.callers[place].stream(method, [fields]))
            except grpc.RpcError as error:
                if error.code() not in RETRIED:
                    raise
                del self.callers[place]  # a new channel has no reconnection delay
                raise Fault("a read fails", f"{method}: {error.details()}") from error
        return eventually(attempt)

    def call(self, method, user="admin", **fields):
        return self.stream(method, user, **fields)[0]

    def permits(self, method, user, **fields):
        try:
            self.stream(method, user, **fields)
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.PERMISSION_DENIED:
                raise
            return False
        return True

    def scan(self):
        """The version of every key in the cluster."""
        return {row.key.decode(errors="replace"): row.version
                for page in self.stream("Kv.Scan") for row in page.rows}
