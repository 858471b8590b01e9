"""Random requests of several users go to two JSON gateways with authentication, which must respond
alike. docs/internals/testing/testing-etcd.md lists the requests that are left out."""
import base64
import contextlib
import http.client
import json
import random
import socket

from cluster import Members
from json_endpoints import Endpoint, b64
from stores import until

USERS = ("ann", "bob")


def comparable(text):
    """Leaves out the fields that differ between clusters, and etcd 3.4's copy of a message."""
    def strip(fields):
        return {name: value for name, value in fields.items()
                if name not in ("cluster_id", "member_id", "raft_term")
                and (name, value) != ("error", fields.get("message"))}
    return json.loads(text, object_hook=strip)


class Side(contextlib.ExitStack):
    """A cluster, with the tokens that it has issued."""

    def __init__(self, server):
        super().__init__()
        self.endpoints = [Endpoint(int(server.endpoint(n).split(":")[1]), server.certs)
                          for n in server.nodes()]
        self.connections = [self.enter_context(one.connect()) for one in self.endpoints]
        self.tokens = {"stranger": "abcdefgh.1"}
        self.is_etcd = isinstance(server, Members)

    def encode(self, fields):
        """Debian's build of etcd 3.5 miscounts the padding of base64 with line breaks."""
        text = json.dumps(fields)
        return text.replace("\\r", "").replace("\\n", "") if self.is_etcd else text

    def post(self, node, user, route, fields):
        connection = self.connections[node % len(self.connections)]
        headers = {"Authorization": self.tokens[user]} if user in self.tokens else {}
        connection.request("POST", f"/v3/{route}", self.encode(fields), headers)
        response = connection.getresponse()
        body = comparable(response.read())
        if route == "auth/authenticate" and response.status == 200:
            self.tokens[fields["name"]] = body.pop("token")
        if route.startswith("auth/"):
            body.pop("header", None)
        # kvd has 3.4's status for FAILED_PRECONDITION.
        return 400 if response.status == 412 else response.status, body

    def converse(self, node, user, route, requests):
        """Sends each request in a chunk, after the response to the previous one. etcd responds
        only at the end of the body, so it gets all requests at once."""
        endpoint = self.endpoints[node % len(self.endpoints)]
        plain = socket.create_connection(("127.0.0.1", endpoint.port), 60)
        with endpoint.tls().wrap_socket(plain, server_hostname="127.0.0.1") as connection:
            connection.sendall(f"POST /v3/{route} HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked"
                               f"\r\nAuthorization: {self.tokens[user]}\r\n\r\n".encode())
            response, results = http.client.HTTPResponse(connection), []
            chunks = [f"{len(text):x}\r\n{text}\r\n" for text in map(self.encode, requests)]
            if self.is_etcd:
                whole = "".join(map(self.encode, requests))
                chunks = [f"{len(whole):x}\r\n{whole}\r\n0\r\n\r\n", *[""] * (len(chunks) - 1)]
            for chunk in chunks:
                connection.sendall(chunk.encode())
                response.begin()
                results.append(comparable(response.readline()))
            response.close()
        return results


class Comparison:
    def __init__(self, sides, seed):
        self.sides, self.seed, self.chance = sides, seed, random.Random(seed)
        self.passwords = {}
        self.leases = {user: [] for user in USERS}
        self.lease_ids = iter(range(1, 10**9))
        self.outcomes = set()

    def same(self, user, route, fields, method=Side.post):
        node = self.chance.randrange(3)
        want, got = (method(side, node, user, route, fields) for side in self.sides)
        assert want == got, f"seed {self.seed}: {user}: {route} {fields}\netcd: {want}\nkvd:  {got}"
        return want

    def manage(self, route, **fields):
        assert self.same("root", f"auth/{route}", fields)[0] == 200, (route, fields)

    def log_in(self, user):
        self.same(None, "auth/authenticate", {"name": user, "password": self.passwords[user]})

    def set_up(self):
        for user in ("root", *USERS):
            self.passwords[user] = f"password of {user}"
            self.manage("user/add", name=user, password=self.passwords[user])
            if user != "root":
                self.manage("role/add", name=user)
                self.permit(user, user, "READWRITE")
            self.manage("user/grant", user=user, role=user)
        self.manage("enable")
        for side in self.sides:
            for node in range(3):
                until(lambda: side.post(node, None, "kv/range", {"key": "aw=="})[0] != 200)
        for user in self.passwords:
            self.log_in(user)

    def permit(self, role, owner, kind):
        self.manage("role/grant", name=role, perm={
            "permType": kind, "key": b64(f"{owner}/"), "range_end": b64(f"{owner}0")})

    def encoded(self, data):
        """Base64, sometimes with the line breaks of coreutils or of MIME."""
        text = base64.encodebytes(data).decode()
        return text.replace("\n", self.chance.choice(["", "", "\n", "\r\n"]))

    def key(self, user):
        owner = user if user in USERS and self.chance.random() < 0.7 else self.chance.choice(USERS)
        return f"{owner}/{'k' * self.chance.choice([1, 2, 80])}".encode()

    def range(self, user):
        key = self.key(user)
        end = self.chance.choice([b"", b"", key[:3] + b"0", b"\0"])
        return {"key": self.encoded(key), "range_end": self.encoded(end)}

    def put(self, user):
        value = self.chance.randbytes(self.chance.choice([0, 5, 200]))
        return {"key": self.encoded(self.key(user)), "value": self.encoded(value),
                "prev_kv": self.chance.random() < 0.3}

    def use_keys(self, user):
        operations = [("put", "request_put", self.put(user)),
                      ("range", "request_range", self.range(user)),
                      ("deleterange", "request_delete_range", self.range(user))]
        route, _, fields = self.chance.choices(operations, [4, 4, 1])[0]
        if self.chance.random() < 0.25:
            # In a transaction, etcd returns a put's previous value without the read permission.
            put = operations[0][2]
            put["prev_kv"] &= base64.b64decode(put["key"]).startswith(f"{user}/".encode())
            route, fields = "txn", {
                "compare": [{"key": self.encoded(self.key(user)), "version": 0}],
                **{branch: [dict([self.chance.choice(operations)[1:]])]
                   for branch in ("success", "failure")}}
        self.outcomes.add(self.same(user, f"kv/{route}", fields)[0])

    def use_leases(self, user):
        own = self.leases[user]
        if len(own) < 3:
            own.append(next(self.lease_ids))
            self.same(user, "lease/grant", {"ID": own[-1], "TTL": 5000 + own[-1]})
            self.same(user, "kv/put", {"key": b64(f"{user}/leased"), "lease": own[-1]})
        elif self.chance.random() < 0.4:
            self.same(user, "lease/revoke", {"ID": own.pop(self.chance.randrange(3))})
        self.renew(user)

    def renew(self, user):
        ids = self.chance.choices(self.leases[user], k=3) if self.leases[user] else []
        if ids:
            self.same(user, "lease/keepalive", [{"ID": one} for one in ids], Side.converse)

    def watch(self, user):
        own = {"create_request": {"key": self.encoded(f"{user}/idle".encode())}}
        self.same(user, "watch", [own, own, {"cancel_request": {"watch_id": 1}}], Side.converse)

    def change_permission(self, user):
        other = USERS[user == USERS[0]]
        if self.chance.random() < 0.6:
            self.permit(user, other, self.chance.choice(["READ", "WRITE", "READWRITE"]))
        else:
            self.same("root", "auth/role/revoke",
                      {"role": user, "key": b64(f"{other}/"), "range_end": b64(f"{other}0")})

    def change_password(self, user):
        """The old token then renews the user's leases, and does nothing else."""
        self.passwords[user] = self.chance.choice([self.passwords[user], "another password"])
        self.manage("user/changepw", name=user, password=self.passwords[user])
        self.use_keys(user)
        self.renew(user)
        self.log_in(user)

    def check_previous_value_is_protected(self):
        self.permit("ann", "bob", "WRITE")
        put = {"key": b64("bob/k"), "prev_kv": True}
        for side in (one for one in self.sides if not one.is_etcd):
            assert side.post(0, "ann", "kv/txn", {"success": [{"request_put": put}]})[0] == 403

    def run(self, steps):
        self.set_up()
        for _ in range(steps):
            step, = self.chance.choices([self.use_keys, self.use_leases, self.watch,
                                         self.change_permission, self.change_password],
                                        [80, 8, 3, 3, 1])
            others = ["root", "stranger", None] * (step == self.use_keys)
            step(self.chance.choice([*USERS * 4, *others]))
        for side in self.sides:
            for route in ("cluster/member/list", "maintenance/status"):
                assert side.post(0, None, route, {})[0] == 200, route
        self.check_previous_value_is_protected()
        assert self.outcomes >= {200, 400, 401, 403}, self.outcomes


def compare(reference, tested, seed, steps):
    with Side(reference) as first, Side(tested) as second:
        Comparison((first, second), seed).run(steps)
