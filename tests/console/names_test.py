"""The pages of queues and collections in a browser."""
from collections.abc import Iterable, Iterator

import pytest
from selenium.webdriver import Keys

from browser import Browser
from http_api import Api, b64
from stores import Cluster

MARKUP = "<img src=x><b id=injected>"
UNFINISHED = '[aria-label="Unfinished search"]'


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster() as cluster:
        cluster.ctl("put", "ready", "1")
        yield cluster


def put_all(api: Api, keys: Iterable[str], value: str) -> None:
    puts = [{"key": b64(key), "put": {"value": b64(value)}} for key in keys]
    for first in range(0, len(puts), 1000):
        api.call("Kv/Batch", operations=puts[first:first + 1000])


def test_queues_show_their_lengths_and_items(page: Browser, cluster: Cluster) -> None:
    api = Api(cluster)
    lease = api.call("Kv/Lease", action="GRANT", ttl_ms=600_000)["leases"][0]["lease_id"]
    for value, delay_ms in (("poison", 0), ("taken", 0), (MARKUP, 0), ("later", 600_000)):
        api.call("Kv/Push", name=b64("q/mail"), value=b64(value), delay_ms=delay_ms)
    poison = api.call("Kv/Take", name=b64("q/mail"), lease_id=lease, count=2)["items"][0]
    api.call("Kv/Finish", name=b64("q/mail"), receipt=poison["receipt"], action="RETRY",
             retry={"max_attempts": 1})
    # A queue of 0.4.0 has no mark. This one is longer than one count and one search can read.
    put_all(api, ["q/bulk#", *(f"q/bulk/{n:016}" for n in range(1, 33_001))], "33000")
    api.call("Kv/Push", name=b64("q/bulk/7"), value=b64("nested"))
    api.call("Kv/Acquire", name=b64("q/lock"), lease_id=lease)
    put_all(api, [f"q/plain/{1:016}"], "not an item")

    page.visit("queues", prefix="q/")
    page.shows("q/mail")
    rows = [row.split("\t") for row in page.texts("tbody tr")]
    assert [row[:4] + row[5:] for row in rows] == [["q/bulk", "33,000", "0", "0", "0"],
                                                   ["q/bulk/7", "1", "0", "0", "0"],
                                                   ["q/mail", "1", "1", "1", "1"]]
    assert page.texts(UNFINISHED) == []
    page.press("q/mail")
    page.shows(MARKUP, within="Queue")
    page.shows("poison", within="Dead letters")
    assert page.texts("#injected, main img") == []


def test_a_search_stops_and_continues(page: Browser, cluster: Cluster) -> None:
    api = Api(cluster)
    put_all(api, (f"s/data/{n:05}" for n in range(11_000)), "")
    for name in ("s/data/last", "s/later"):
        api.call("Kv/Push", name=b64(name), value=b64("item"))
    for button, names in (("Continue", ["s/data/last", "s/later"]), ("Skip s/data/", ["s/later"])):
        page.visit("queues")
        page.find('[aria-label="Search under a prefix"]').send_keys("s/", Keys.ENTER)
        page.shows("stopped at the key s/data/10000")
        page.press(button)
        page.shows("s/later\t1")
        assert page.texts("tbody a") == names and page.texts(UNFINISHED) == []


def test_collections_show_their_indexes_and_a_needed_repair(page: Browser,
                                                            cluster: Cluster) -> None:
    put_all(Api(cluster), (f"c/log/r/{n}" for n in range(11_000)), "{}")
    cluster.ctl("collection", "put", "c/log", "last", "{}")
    cluster.ctl("collection", "create-index", "c/users", "email", "contact.email", "--unique")
    cluster.ctl("collection", "put", "c/users", "ann", '{"contact": {"email": "a@example.com"}}')
    page.visit("collections", prefix="c/")
    page.shows("c/log\tNone", "c/users\temail\tcontact.email\tYes\tready")
    assert page.texts(f"[role=alert], {UNFINISHED}") == []

    cluster.ctl("put", "c/users/r/bob", "not JSON")
    page.visit("collections", prefix="c/")
    page.shows("bypassed the indexes of c/users", "needs repair", "collection repair c/users")
