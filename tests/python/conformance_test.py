"""The cases of conformance.txt with each client, and with clients that take turns."""
import concurrent.futures
import contextlib
import json
import pathlib
import re
import string

import pytest

import kvd
from drivers import asynchronous, blocking, cpp, go

TEXT = pathlib.Path(__file__).with_name("conformance.txt").read_text()
CASES = {name: steps for name, *steps in
         (case.strip().splitlines() for case in TEXT.split("\n== ")[1:])}
CLIENTS = [[cpp], [blocking], [asynchronous], [go], [cpp, blocking, go], [go, asynchronous, cpp]]
ALL = [cpp, blocking, asynchronous, go]


@pytest.fixture
def address(two_groups):
    with kvd.connect(two_groups.address(), timeout=60) as db:
        db.delete_range(start="a")
        # A commit in both groups aligns their clocks.
        db.batch([kvd.Operation.delete("a"), kvd.Operation.delete("z")])
    return two_groups.address()


@pytest.mark.parametrize("clients", CLIENTS, ids=lambda some: "+".join(f.__name__ for f in some))
@pytest.mark.parametrize("case", CASES)
def test_case(address, case, clients):
    with contextlib.ExitStack() as stack:
        drivers = [stack.enter_context(client(address)) for client in clients]
        saved, owners = {}, {}
        for number, line in enumerate(CASES[case]):
            step, _, expected = line.partition(" => ")
            name, arguments = string.Template(step).substitute(saved).split(" ", 1)
            execute = drivers[number % len(drivers)]
            for handle in re.findall(r'"@[a-z]\w*"', step):
                execute = owners.setdefault(handle, execute)
            found = execute(name, *json.loads(f"[{arguments}]"))
            if expected and expected[0] != "$":
                assert found == json.loads(string.Template(expected).substitute(saved)), line
            else:
                assert not str(found).startswith("!"), line
                saved[expected[1:]] = found


def test_concurrent_clients_share_a_barrier_a_lock_and_a_queue(address):
    def work(client):
        with client(address) as execute:
            assert execute("barrier", "start", len(ALL), {"wait": 60_000}) is None
            taken = []
            for _ in range(15):
                assert execute("lock", "@lock", "lock", {"wait": 60_000}) is True
                count = int(execute("get", "count") or 0)
                execute("put", "count", str(count + 1))
                execute("release", "@lock")
                execute("push", "q", str(count), 0)
                taken.append(int(execute("take", "@work", "q", 60_000)[0]))
                assert execute("done", "@work") is None
            return taken

    with concurrent.futures.ThreadPoolExecutor() as pool:
        assert sorted(sum(pool.map(work, ALL), [])) == list(range(15 * len(ALL)))


def test_concurrent_clients_share_a_collection(address):
    """They compete for unique values, while each builds an index that the others must maintain."""
    def work(client):
        with client(address) as execute:
            assert execute("create_index", "c", "n", ["n"], True) is None
            won = []
            for n in range(20):
                if n == 4 * ALL.index(client):
                    assert execute("create_index", "c", client.__name__, ["half"], False) is None
                id = f"{client.__name__}-{n}"
                outcome = execute("record_put", "c", id, json.dumps({"n": n, "half": n / 2}))
                assert outcome in (None, "!exists")
                won += [] if outcome else [(n, id)]
            return won

    with concurrent.futures.ThreadPoolExecutor() as pool:
        numbers, ids = zip(*sorted(sum(pool.map(work, ALL), [])))
    assert numbers == tuple(range(20))
    for client in ALL:
        with client(address) as execute:
            assert execute("verify", "c", False) == [20, 0, 0, 0]
            for builder in ALL:
                assert execute("find", "c", builder.__name__, []) == [list(ids)]
