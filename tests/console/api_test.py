"""The HTTP API without TLS."""
import contextlib
import json
import random

import pytest

from http_api import Api, b64
from stores import Cluster, until


@pytest.fixture(scope="module")
def cluster():
    with Cluster(1, "--loops", 2) as cluster:
        cluster.ctl("put", "ready", "")
        yield cluster


def test_the_largest_value_passes_both_ways(cluster):
    value = b64(random.Random(1).randbytes(8 << 20))
    Api(cluster).call("Kv/Put", key=b64("large"), value=value)
    assert Api(cluster).call("Kv/Get", key=b64("large"))["version"]["value"] == value


@pytest.mark.parametrize("method, body, status, message", [
    ("Kv/Put", '{"key": "aw==", "ttl": 5}', 400, "ttl"),
    ("Kv/Get", '{"key": "not base64!"}', 400, "base64"),
    ("Kv/Get", "key=aw", 400, "expected a JSON object"),
    ("Kv/Get", '{"key": "aw=="} {}', 400, "GetRequest"),
    ("Kv/Get", b'{"\xff": 1}', 400, "GetRequest"),
    ("Kv/Get", '{"key":' + "[" * 100, 400, "64 levels"),
    ("Kv/Get", "{}", 400, "key"),
    ("Kv/DeleteRange?prefix=tmp/", '{"limit": 9}', 400, 'query parameter "prefix"'),
    ("Kv/DeleteRange?prefx=tmp/", "{}", 400, 'query parameter "prefx"'),
    ("Kv/Put?_=1&ttlMs=5", '{"key": "aw=="}', 400, 'query parameter "ttlMs"'),
    ("Kv/Scan?range%5Bstart%5D=a", "{}", 400, "query parameter"),
    ("Jobs/GetJob?_=1&trace=on", '{"job_id": 77}', 404, "no job 77"),
    ("Kv/Pipeline", "{}", 501, "needs gRPC"),
    ("Store/Call", "{}", 404, "not a method"),
    ("Jobs/FetchResult", '{"job_id": 77}', 404, "no job 77"),
])
def test_a_mistake_is_named(cluster, method, body, status, message):
    found, error = Api(cluster).post(method, body)
    assert found == status and message in error["message"]


@pytest.mark.parametrize("headers", [
    {"Origin": "http://other.example"}, {"Origin": "null"}, {"Origin": "http://127.0.0.1"},
    {"Host": "other.example", "Origin": "http://other.example"}, {"X-Forwarded-For": "192.0.2.1"}])
def test_foreign_requests_are_refused_but_get_metrics(cluster, headers):
    api = Api(cluster, headers=headers)
    assert api.post("Kv/Put", key=b64("foreign"))[0] == 403
    assert api.kv("PUT", "foreign", "v").status == api.kv("GET", "ready").status == 403
    cluster.ctl("get", "foreign", code=1)
    with api.open("/metrics") as response:
        assert response.status == 200 and response.will_close


def test_a_link_cannot_make_a_call(cluster):
    with Api(cluster).open("/api/v1/Kv/DeleteRange") as response:
        assert response.status == 405


def test_watches_are_limited_and_end_with_their_connections(cluster):
    api, request = Api(cluster), json.dumps({"range": {"start": b64("w")}})
    with contextlib.ExitStack() as stack:
        watches = [stack.enter_context(api.open("/api/v1/Kv/Watch", request)) for _ in range(128)]
        assert stack.enter_context(api.open("/api/v1/Kv/Watch", request)).status == 429
        assert api.post("Cluster/Health")[0] == 200
        assert stack.enter_context(api.open("/healthz")).status == 200
        cluster.ctl("put", "w", "1")
        for watch in watches:
            events = until(lambda: json.loads(watch.readline())["result"]["events"])
            assert events[0]["key"] == b64("w")
    until(lambda: api.post("Kv/Scan", range={"start": b64("w")}, limit=1)[0] == 200)


def test_a_store_stops_with_open_streams_and_obeys_the_flag():
    with Cluster(1) as cluster:
        api = Api(cluster)
        for n in range(4):
            cluster.ctl("put", f"k{n}", text="v" * (4 << 20))
        with api.open("/api/v1/Kv/Watch", "{}"), api.open("/api/v1/Kv/Scan", "{}"):
            cluster.stop(1)
        cluster.start(1, "--console", "read-only")
        for method in ("Kv/Put", "Kv/DeleteRange", "Kv/Txn", "Jobs/SubmitJob", "Controller/Begin",
                       "Controller/Pin", "Access/ChangeAccess", "Bulk/BeginChange", "Cluster/Join"):
            assert "--console read-only" in api.post(method)[1]["message"]
        assert api.post("Kv/Lease", action="KEEP_ALIVE", lease_ids=[1])[0] == 403
        until(lambda: api.post("Kv/Get", key=b64("k0"))[1].get("found"))
        for request in ("PUT k0", "PATCH k0?ttl=1", "DELETE k0", "DELETE k/?prefix", "POST k/"):
            assert "--console read-only" in api.kv(*request.split()).json()["message"]
        assert api.kv("HEAD", "k0").status == 200
        cluster.stop(1)
        cluster.start(1, "--console", "off")
        for path, status in (("/", 404), ("/api/v1/Kv/Scan", 404), ("/kv/k/", 404),
                             ("/metrics", 200)):
            with api.open(path, "") as response:
                assert response.status == status
