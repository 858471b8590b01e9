"""Each operation of each client succeeds although it begins just as a store freezes.

The benchmark `frozen` checks the seconds that each one takes.
"""
import base64
import concurrent.futures
import contextlib
import json
import pathlib
import signal
import threading
import time
import urllib.request

import pytest

import drivers
import kvd
from rpc import Caller
from stores import BIN, Cluster, run, until

CONTROLLER, LEADER, FOLLOWER = 1, 2, 3


def sdk_operations(key, version=0):
    """The steps before the freeze, those after it, and the last result. The key's value is 1."""
    return {
        "get": ([], [("get", key)], "1"),
        "increment": ([], [("increment", key, 1)], 2),
        "scan": ([], [("scan", key, key + "!")], [[key, "1"]]),
        "delete_range": ([], [("delete_range", key, key + "!")], 1),
        "transact": ([], [("transact", [["get", key], ["append", key, "x"]]), ("get", key)], "1x"),
        "watch": ([("watch", "w", version)], [("next", "w", 1)], [["frozen", ""]]),
        "lock": ([("lock", "first", key + "L")],
                 [("release", "first"), ("lock", "second", key + "L", {"wait": 60_000})], True),
        "queue": ([("push", key + "Q", "x", 0)], [("take", "item", key + "Q", 60_000)], ["x", 1])}


def long_sdk_operations(key):
    """As above, for the operations that consist of many calls."""
    return {
        "bulk": ([], [("bulk", [["b" + key, "2"]], False)], 1),
        "lease": ([("lease", "l")], [("revoke", "l"), ("get", key)], "1")}


def long_commands(key, home=pathlib.Path()):
    """As below. Standard input has a row."""
    return {"import": (["import", "-", "--prefix", key + "/", "--format", "csv"], ""),
            "job run": (["job", "run", "word-count", "--input", f"prefix:{key}"], "1\t1"),
            "sql --replace": (["sql", f'CREATE TABLE "{key}" AS SELECT 1', "--replace"], "1 row"),
            "backup": (["backup", "create", home / key], "full"),
            "diff": (["diff", key, "--since", "5m"], "added"),
            "changes": (["changes", key, "--to", home / key, "--after", "5m", "--limit", 1], ""),
            "lock": (["lock", key + "L", "--", "echo", "held"], "held")}


def commands(key, victim=0):
    """The arguments of kvctl, and a part of its output."""
    return {"increment": (["incr", key, 41], "42"), "scan": (["scan", key], key),
            "delete --prefix": (["delete", "--prefix", key], "1"),
            "sql": (["sql", f"SELECT value::bigint + 4710 FROM kv('{key}')"], "4711"),
            "status": (["status"], "127.0.0.1"), "health": (["health"], f"store {victim} at"),
            "shard list": (["shard", "list"], "GROUP")}


def etcd_commands(key):
    return {"get": (["get", key], key), "put": (["put", key, 2], "OK"),
            "lease": (["lease", "grant", 60], "granted")}


def requests(key):
    """The body of each HTTP call, and a part of its response."""
    start, end = (base64.b64encode(text.encode()).decode() for text in (key, key + "!"))
    return {"Kv/Get": ({"key": start}, '"MQ=="'),
            "Kv/Increment": ({"key": start, "delta": 41}, '"42"'),
            "Kv/Scan": ({"range": {"start": start, "end": end}}, '"MQ=="'),
            "Controller/ListStores": ({}, "127.0.0.1")}


class Trial:
    """Each method prepares an operation on its own connection, and runs it within `frozen`."""

    def __init__(self, cluster, victim):
        self.cluster, self.victim, self.healthy = cluster, victim, victim % 3 + 1
        self.addresses = ",".join(cluster.address((victim + n - 1) % 3 + 1) for n in range(3))
        self.ready, self.go, self.seconds = [], threading.Event(), {}

    @contextlib.contextmanager
    def frozen(self, client, name):
        self.ready.append(name)
        self.go.wait()
        began = time.monotonic()
        yield
        self.seconds.setdefault(client, {})[name] = round(time.monotonic() - began, 1)

    def sdk(self, key, name, driver):
        with driver(self.addresses) as execute:
            version = execute("put", key, "1")
            operations = sdk_operations(key, version) | long_sdk_operations(key)
            before, after, expected = operations[name]
            for step in before:
                execute(*step)
            with self.frozen(driver.__name__, name):
                assert [execute(*step) for step in after][-1] == expected, (driver, name)

    def kvctl(self, key, name):
        words, expected = (commands(key, self.victim) | long_commands(key, self.cluster.home))[name]
        self.cluster.ctl("put", key, 1)
        with self.frozen("kvctl", name):
            assert expected in run(BIN / "kvctl", "--timeout-ms", 60_000, "--connect",
                                   self.addresses, *words, text="id,n\n1,2\n",
                                   code=None if name in ("status", "health") else 0)

    def etcd(self, key, name):
        etcdctl = ["etcdctl", "--command-timeout", "60s", "--endpoints"]
        endpoint = f"127.0.0.1:{self.cluster.port(('etcd', self.healthy))}"
        until(lambda: "OK" in run(*etcdctl, endpoint, "put", key, 1, code=None))
        words, expected = etcd_commands(key)[name]
        with self.frozen("etcd", name):
            until(lambda: expected in run(*etcdctl, endpoint, *words, code=None))

    def http(self, key, name):
        body, expected = requests(key)[name]
        self.cluster.ctl("put", key, 1)
        url = f"http://127.0.0.1:{self.cluster.port(self.healthy) + 1}/api/v1/{name}"
        results = [expected]

        def post():
            try:
                with urllib.request.urlopen(url, json.dumps(body).encode()) as response:
                    return response.read().decode()
            except urllib.error.HTTPError as error:
                text = error.read().decode()
                if name == "Kv/Increment" and error.code == 500 and "outcome_unknown" in text:
                    # The leader has changed meanwhile, so this attempt may count too.
                    results.append(f'"{42 + body["delta"] * len(results)}"')
                else:
                    assert error.code == 503, text  # not executed: an election is in progress
                return None

        with self.frozen("http", name):
            response = until(post)
            assert any(result in response for result in results), response


class EtcdCluster(Cluster):
    def kvd(self, n):
        return [*super().kvd(n), "--etcd-listen", f"127.0.0.1:{self.port(('etcd', n))}"]


def short_cases(trial):
    return [*((trial.sdk, name, driver) for name in sdk_operations("")
              for driver in (drivers.cpp, drivers.blocking, drivers.go)),
            (trial.sdk, "watch", drivers.asynchronous),
            *((trial.kvctl, name) for name in commands("")),
            *((trial.http, name) for name in requests(""))]


def long_cases(trial):
    return [*((trial.sdk, name, driver) for name in long_sdk_operations("")
              for driver in (drivers.cpp, drivers.blocking, drivers.go)),
            *((trial.kvctl, name) for name in long_commands("")),
            *((trial.etcd, name) for name in etcd_commands(""))]


@contextlib.contextmanager
def three_groups():
    with EtcdCluster(3) as cluster:
        until(lambda: len(cluster.json("group", "list")[0]["groups"]) == 3, 120)
        cluster.settle()
        cluster.ctl("setting", "set", "auto-balance", 0)
        yield cluster


def run_beside_frozen_store(cluster, victim, table):
    """Returns the seconds of the operations, by client and name."""
    for group, store in ((1, CONTROLLER), (2, LEADER), (3, LEADER)):
        until(lambda: "OK" in cluster.ctl("member", "transfer", store, "--group", group, code=None))
    trial = Trial(cluster, victim)
    cases = table(trial)
    with concurrent.futures.ThreadPoolExecutor(len(cases)) as pool, \
            kvd.connect(trial.addresses, timeout=60) as db:
        # The watches cover lowercase keys only.
        tasks = [pool.submit(method, f"K{table.__name__}{victim}-{n:02}", *rest)
                 for n, (method, *rest) in enumerate(cases)]
        try:
            until(lambda: len(trial.ready) + sum(task.done() for task in tasks) == len(cases))
            cluster.processes[victim].send_signal(signal.SIGSTOP)
            trial.go.set()
            db.put("frozen", "")
            assert not concurrent.futures.wait(tasks, 120).not_done
        finally:
            trial.go.set()
            cluster.processes[victim].send_signal(signal.SIGCONT)
    for task in tasks:
        task.result()
    return trial.seconds


@pytest.fixture(scope="module")
def cluster():
    with three_groups() as cluster:
        yield cluster


@pytest.mark.parametrize("victim", [CONTROLLER, LEADER, FOLLOWER],
                         ids=["controller", "leader", "follower"])
@pytest.mark.parametrize("table", [short_cases, long_cases])
def test_operations_bypass_a_frozen_store(cluster, victim, table):
    run_beside_frozen_store(cluster, victim, table)


def test_a_resumed_controller_does_not_report_the_others_as_down(cluster):
    until(lambda: "OK" in cluster.ctl("member", "transfer", CONTROLLER, "--group", 1, code=None))
    caller = Caller(cluster.address(CONTROLLER))
    caller.call("Cluster.ListTroubles")
    cluster.processes[CONTROLLER].send_signal(signal.SIGSTOP)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            until(lambda: "store-down" in cluster.ctl("health", code=None))
            waiting = [pool.submit(caller.call, "Cluster.ListTroubles") for _ in range(3)]
            cluster.ctl("put", "meanwhile", 1)
        finally:
            cluster.processes[CONTROLLER].send_signal(signal.SIGCONT)
    for response in waiting:
        assert not [trouble for trouble in response.result().troubles
                    if "without-majority" in str(trouble)]
