import os
import sys
from unittest import mock

import pytest

from failures import keep_log, pytest_exception_interact  # noqa: F401 (a hook of pytest)
from kvd.testing import Store
from stores import BIN, SOURCE, Cluster, run

pytest_plugins = ["kvd.testing.fixtures"]


@pytest.fixture(scope="module")
def two_groups():
    """One store, on which the keys from "m" on are in a second group."""
    with Cluster(1, "--cores", 8, "--pipe-program", "python3=/usr/bin/python3") as cluster:
        cluster.spread("m")
        yield cluster


@pytest.fixture(autouse=True, scope="session")
def logs_of_test_stores():
    """Keeps the logs of the stores that kvd.testing starts."""
    await_ready = Store._await_ready

    def keep_and_await(store, process):
        keep_log(store._log)
        await_ready(store, process)
    with mock.patch.object(Store, "_await_ready", keep_and_await):
        yield


@pytest.fixture
def db(kvd_client):
    return kvd_client


@pytest.fixture
def kvctl(kvd_store):
    return lambda *words, **options: run(BIN / "kvctl", "--connect", kvd_store.address, *words,
                                         **options)


@pytest.fixture
def python(kvd_store):
    """Runs another interpreter, which finds the package and the store."""
    environment = {**os.environ, "PYTHONPATH": SOURCE / "client/python",
                   "KVCTL_CONNECT": kvd_store.address}
    return lambda *words, **options: run(sys.executable, "-B", *words, env=environment, **options)
