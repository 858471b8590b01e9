"""The pages of a large cluster stay small. `pytest -s` prints the time until each is complete."""
import threading
import time

import pytest

from http_api import Api
from large_cluster import LargeCluster
from stores import Cluster


@pytest.fixture(scope="module")
def cluster():
    with Cluster(1) as cluster, LargeCluster(Api(cluster)) as cluster.mock:
        (cluster.home / "t.csv").write_text("id,name\n" + "1,tenant\n" * 100_000)
        cluster.ctl("import", cluster.home / "t.csv", "--prefix", "tenant/")
        threading.Thread(target=cluster.mock.serve_forever, daemon=True).start()
        yield cluster
        cluster.mock.shutdown()


@pytest.mark.parametrize("name, params, texts", [
    ("overview", {}, ["Store 100", "Zone c", "p99"]),
    ("cluster", {"shard": "tenant/99990"}, ["Group 708", "lag 8,999", "tenant/99999"]),
    ("key-space", {}, ["tenant/9", "stays"]),
    ("keys", {"prefix": "tenant/"}, ["0000000051"]),
    ("jobs", {}, ["No jobs yet"]),
    ("access", {}, ["No leases"]),
])
def test_a_page_is_complete_and_fits_the_window(page, cluster, name, params, texts):
    page.url, began = cluster.mock.url, time.monotonic()
    page.visit(name, **params)
    page.shows(*texts)
    print(f"{name}: {time.monotonic() - began:.2f} s")
    assert page.execute_script("return document.querySelectorAll('*').length") < 4000
    assert page.execute_script("return document.documentElement.scrollWidth") <= 1280
