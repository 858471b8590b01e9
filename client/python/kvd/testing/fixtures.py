"""Fixtures for pytest. In conftest.py: `pytest_plugins = ["kvd.testing.fixtures"]`."""
from collections.abc import Iterator

import pytest

import kvd
from kvd.testing import Store


@pytest.fixture(scope="session")
def kvd_store() -> Iterator[Store]:
    """One store for all tests."""
    with Store() as store:
        yield store


@pytest.fixture
def kvd_client(kvd_store: Store) -> Iterator[kvd.Client]:
    """A client of that store, which has no keys, leases or running jobs."""
    with kvd_store.connect() as db:
        for job in db.jobs.list(open=True):
            db.jobs.get(job.id).cancel("the test has ended")
        for lease in db.leases():
            db.revoke(lease)
        db.delete_range(start="")
        yield db
