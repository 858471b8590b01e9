"""The faults and checkers of the Python client's tests, with the workloads of driver/load.go."""
import types

import faults_test
import kvd
from drivers import cpp, go
from faults_test import ACCOUNTS, LISTS, inject_faults
from stores import Cluster, until
from watchers import replay

cluster = faults_test.cluster


def test_transactions_and_watches_under_faults(cluster: Cluster) -> None:
    def await_progress() -> None:
        before = execute("commits")
        until(lambda: execute("commits") > before + 60)

    with go(",".join(map(cluster.address, (1, 2, 3)))) as execute:
        assert execute("start_load", ACCOUNTS, LISTS) is None
        inject_faults(cluster, types.SimpleNamespace(await_progress=await_progress))
        result = execute("stop_load")
        state = dict(execute("scan", "t", "u", {"at": result["end"]}))

    assert sum(int(state[key]) for key in ACCOUNTS) == 0
    first, second = ([tuple(change) for change in stream if change[0] <= result["end"]]
                     for stream in result["streams"])
    assert first == second == sorted(set(first)) and replay({}, first) == state
    with cpp(cluster.address()) as execute:
        assert execute("check", result["history"]) is None
        result["history"][-1]["reads"][0][1].reverse()
        assert execute("check", result["history"])


def test_a_scan_continues_at_a_store_that_the_client_has_discovered(cluster: Cluster) -> None:
    keys, seen = [f"big/{n:03}" for n in range(240)], []
    with kvd.connect(cluster.address(1), timeout=60) as db, db.pipeline() as pipeline:
        for key in keys:
            pipeline.put(key, bytes(100_000))
    with go(cluster.address(1)) as execute:
        assert execute("open_scan", "@scan", "big/")
        for n in (1, 2, 3):
            cluster.kill(n)
            assert execute("delete_range", "big/", "big0") == (len(keys) if n == 1 else 0)
            seen += execute("read_scan", "@scan", 60)
            cluster.start(n)
        assert seen + execute("read_scan", "@scan", 1000) == keys
