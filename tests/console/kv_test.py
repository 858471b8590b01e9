"""Raw keys and values at /kv, on one store with two data groups."""
import concurrent.futures
import datetime
import http.client
import random
import re
import socket
import time
from collections.abc import Iterator
from typing import Any
from urllib.parse import quote, urlencode

import pytest

from http_api import Api, b64
from stores import Cluster, run, until

HOUR_MS = 3_600_000


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(1, "--cores", 8) as cluster:
        cluster.spread("spread/3")
        until(lambda: Api(cluster).kv("GET", "z").status == 404)
        yield cluster


@pytest.fixture
def api(cluster: Cluster) -> Api:
    return Api(cluster)


def send(api: Api, line: str, rest: str = "\r\n") -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", api.port), 60)
    connection.sendall(f"{line} HTTP/1.1\r\nHost: localhost\r\n{rest}".encode())
    return connection


def pages(api: Api, prefix: str, **parameters: Any) -> Iterator[str]:
    """For each page, its keys without the prefix."""
    token = ""
    while token is not None:
        page = api.kv("GET", f"{prefix}?prefix&page_token={token}&{urlencode(parameters)}").json()
        yield "".join(row["key"].removeprefix(prefix) for row in page["rows"])
        token = page.get("next_page_token")


def test_all_methods_share_a_connection(api: Api) -> None:
    connection = http.client.HTTPConnection("127.0.0.1", api.port, timeout=60)

    def ask(method: str, body: Any = None, **headers: str) -> tuple[int, Any, bytes]:
        connection.request(method, "/kv/user/123", body, headers)
        response = connection.getresponse()
        assert not response.will_close
        return response.status, response.headers["Content-Length"], response.read()
    assert ask("HEAD")[0] == 404
    assert ask("PUT", iter([b"a=", b"%31"])) == (204, None, b"")
    assert ask("HEAD") == (200, "5", b"")
    assert ask("GET", **{"If-None-Match": "*"}) == (304, None, b"")
    assert ask("GET") == (200, "5", b"a=%31")
    assert ask("PUT")[0] == 204 and ask("GET") == (200, "0", b"")
    assert [ask(method)[0] for method in ("DELETE", "DELETE", "GET")] == [204, 404, 404]
    connection.close()


@pytest.mark.parametrize("path, key", [
    ("a+b%20c", b"a+b c"), ("a%2fb%2525", b"a/b%25"), ("/a//../b/", b"/a//../b/"),
    pytest.param(quote(bytes(range(256)) * 16), bytes(range(256)) * 16, id="longest")])
def test_the_path_is_decoded_once(api: Api, path: str, key: bytes) -> None:
    etag = api.kv("PUT", path, key).headers["ETag"]
    stored = api.call("Kv/Get", key=b64(key))["version"]
    assert (stored["value"], f'"{stored["version"]}"') == (b64(key), etag)


@pytest.mark.parametrize("framing", [[], ["-H", "Transfer-Encoding: chunked"]])
def test_curl_uploads_the_largest_value(api: Api, cluster: Cluster, framing: list[str]) -> None:
    file, value = cluster.home / "value", random.Random(len(framing)).randbytes(8 << 20)
    curl = ["curl", "-si", "--noproxy", "*", "-T", file, *framing, f"{api.url}/kv/large"]
    file.write_bytes(value)
    assert re.match(r"HTTP/1.1 100 Continue\s+HTTP/1.1 204", run(*curl))
    for extra in (b"x", value + b"x"):
        file.write_bytes(value + extra)
        assert re.search("(?s)HTTP/1.1 413.*the limit is 8388608", run(*curl))
    assert api.kv("GET", "large").body == value


@pytest.mark.parametrize("match, none_match, get, put, put_if_missing", [
    ('"V"', None, 200, 204, 412), ('"7"', None, 412, 412, 412), ("*", None, 200, 204, 412),
    ('"7", "a,b" ,, "V"', None, 200, 204, 412), ('W/"V"', None, 412, 412, 412),
    ('"0V", "0"', None, 412, 412, 412), (f'"{2**64 - 1}"', None, 412, 412, 412),
    (None, "*", 304, 412, 201), (None, '"7", W/"V"', 304, 412, 201), (None, '"7"', 200, 204, 201),
    ("*", '"7"', 200, 204, 412), ('"V"', '"V"', 304, 412, 412), ('"7"', '"V"', 412, 412, 412)])
def test_preconditions(api: Api, match: str | None, none_match: str | None, get: int, put: int,
                       put_if_missing: int) -> None:
    for method, query, present, missing in (
            ("GET", "", get, 404), ("PUT", "", put, put_if_missing), ("DELETE", "", put, 404),
            ("PUT", "?ttl=keep", put, put_if_missing), ("PATCH", "?ttl=1h", put, 404)):
        etag = api.kv("PUT", "guarded", "old").headers["ETag"]
        headers = {name: tags.replace("V", etag.strip('"'))
                   for name, tags in (("If_Match", match), ("If_None_Match", none_match)) if tags}
        reply = api.kv(method, "guarded" + query, **headers)
        after = api.kv("HEAD", "guarded").headers["ETag"]
        assert (reply.status, reply.headers["ETag"]) == (present, after), (method, reply.body)
        assert (after != etag) == (present == 204)
        api.kv("DELETE", "guarded")
        assert api.kv(method, "guarded" + query, **headers).status == missing, method
        assert api.kv("HEAD", "guarded").status == (200 if missing == 201 else 404)


def test_concurrent_updates_lose_nothing(api: Api) -> None:
    def increment(decoy: str) -> None:
        status = 412
        while status == 412:
            read = api.kv("GET", "counter")
            status = api.kv("PUT", "counter", str(int(read.body) + 1),
                            If_Match=decoy + read.headers["ETag"]).status
        assert status == 204
    api.kv("PUT", "counter", "0")
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(increment, ["", '"7", '] * 20))
    assert api.kv("GET", "counter").body == b"40"


def test_ttls(api: Api) -> None:
    def hours_after(method: str, query: str, body: str | None = None) -> int | None:
        assert api.kv(method, f"session?{query}", body).status == 204
        left = api.kv("GET", "session?ttl").json()["ttl_ms"]
        return left and round(left / HOUR_MS)
    assert hours_after("PUT", "ttl=3600", "first") == 1
    expiry = api.kv("HEAD", "session").headers["Kvd-Expires-At"]
    left = datetime.datetime.fromisoformat(expiry) - datetime.datetime.now(datetime.timezone.utc)
    assert round(left / datetime.timedelta(hours=1)) == 1
    assert api.kv("GET", "session?prefix").json()["rows"][0]["expires_at"] == expiry
    assert hours_after("PATCH", "extend_ttl=2h") == 3
    assert hours_after("PUT", "ttl=keep", "second") == 3
    assert hours_after("PATCH", "ttl=none") is None
    assert hours_after("PATCH", "extend_ttl=2h") is None
    assert hours_after("PATCH", "ttl=1d") == 24
    assert api.kv("GET", "session").body == b"second"
    assert hours_after("PUT", "") is None
    api.kv("PATCH", "session?ttl=1ms")
    until(lambda: api.kv("GET", "session?ttl").status == 404)
    assert api.kv("PATCH", "session?ttl=1h").status == 404


def test_a_prefix_is_listed_deleted_and_restored_across_groups(api: Api, cluster: Cluster) -> None:
    for key in ("spread", "spread0", *(f"spread/{n}" for n in range(6))):
        api.kv("PUT", key, "v")
    assert list(pages(api, "spread/", limit=2)) == ["01", "23", "45"]
    assert list(pages(api, "spread/", limit=4, reverse=True)) == ["5432", "10"]
    assert list(pages(api, "spread/", limit=3, start="spread/2", reverse=False)) == ["234", "5"]
    assert list(pages(api, "spread/", start="spread/1", end="spread/4", reverse=1)) == ["321"]
    assert list(pages(api, "spread/", start="spread/1", end="spread/1")) == [""]
    assert api.kv("GET", "?prefix&count&start=spread&end=spread1").json() == {"count": 8}
    assert api.kv("DELETE", "spread/?prefix&dry_run").json() == {"count": 6}
    result = api.kv("DELETE", "spread/?prefix").json()
    assert result["deleted"] == 6 and list(pages(api, "spr")) == ["eadead0"]
    cluster.ctl("undo", "spread/", "--to", result["undo_to"], "--until", result["version"])
    assert list(pages(api, "spread/")) == ["012345"]
    for deleted in (8, 0):
        assert api.kv("DELETE", "spread?prefix&force").json()["deleted"] == deleted


def test_writes_during_shard_moves_are_retried_and_applied_once(api: Api, cluster: Cluster) -> None:
    created = 0
    for group in (2, 3):
        move = cluster.spawn(*cluster.kvctl(), "shard", "move", 2, group)
        while move.poll() is None:
            started = time.monotonic()
            reply = api.kv("POST", "zone/")
            # Only a stalled machine exhausts the store's retries.
            assert reply.status == 201 or time.monotonic() - started >= 5, reply.body
            created += reply.status == 201
        assert move.returncode == 0
    assert api.kv("GET", "zone/?prefix&count").json() == {"count": created}


def test_rows_are_text_or_base64(api: Api) -> None:
    text = "".join(map(chr, range(300)))
    first = api.kv("PUT", "rows/a%20b", b"\xff").headers["ETag"].strip('"')
    second = api.kv("PUT", "rows/%FF", text.encode()).headers["ETag"].strip('"')
    assert api.kv("GET", "rows/?prefix&start=rows/a+b").json() == {"rows": [
        {"key": "rows/a b", "value_base64": "/w==", "version": first},
        {"key_base64": b64(b"rows/\xff"), "value": text, "version": second}]}
    assert set(api.kv("GET", "rows/?prefix&keys_only").json()["rows"][0]) == {"key", "version"}


def test_large_values_end_a_page_early(api: Api) -> None:
    for n, size in enumerate((600_000, 600_000, 3_000_000, 1, 1)):
        api.kv("PUT", f"wide/{n}", "v" * size)
    assert list(pages(api, "wide/")) == ["01", "2", "34"]


def test_posts_create_ordered_keys(api: Api) -> None:
    keys = [api.kv("POST", "log/", str(n)).json()["key"] for n in range(5)]
    assert [(row["key"], row["value"]) for row in api.kv("GET", "log/?prefix").json()["rows"]] \
        == list(zip(keys, "01234"))
    created = api.kv("POST", "a/../%0D%0A%FF%3F?prefix&ttl=1h", "odd")
    found = run("curl", "-si", "--noproxy", "*", api.url + created.headers["Location"])
    assert created.status == 201 and found.endswith("odd")
    assert created.headers["ETag"] in found and "Kvd-Expires-At" in found


@pytest.mark.parametrize("line, options, status, message", [
    ("PUT safe/k?tll=5", {}, 400, '"tll"'), ("PUT safe/k?ttl=1&ttl=2", {}, 400, "repeated"),
    ("PUT safe/k?ttl=", {}, 400, "not a duration"), ("PUT safe/k?ttl=0", {}, 400, "minimum"),
    ("PATCH safe/k?ttl=3651d", {}, 400, "maximum"), ("PATCH safe/k", {}, 400, "exactly one"),
    ("PATCH safe/k?ttl=1", {"body": "v"}, 400, "no body"), ("GET safe/k?ttl=5", {}, 400, "PATCH"),
    ("DELETE safe/k?ttl", {}, 400, '"ttl"'), ("DELETE safe/k?dry_run", {}, 400, '"dry_run"'),
    ("PUT safe/100%", {}, 400, "%25"), ("GET safe/?%FF", {}, 400, "\\xff"),
    pytest.param("PUT " + "k" * 4097, {}, 414, "4096", id="long key"),
    ("POST safe/k", {}, 405, "PUT"), ("PUT safe/?prefix", {}, 405, "POST"),
    ("POST ?prefix", {}, 400, "0 bytes"), ("DELETE ", {}, 400, "empty"),
    ("DELETE safe/", {}, 404, "?prefix"), ("DELETE safe?prefix", {}, 400, "force"),
    ("DELETE ?prefix&force", {}, 400, "empty"), ("DELETE ?prefix=safe/", {}, 400, "/kv/PREFIX"),
    ("DELETE safe/?prefix&limit=1", {}, 400, '"limit"'),
    ("DELETE safe/?prefix", {"body": "dry_run"}, 400, "no body"),
    ("DELETE safe/?prefix", {"If_Match": "*"}, 400, "If-Match"),
    ("GET safe/?prefix&limit=0", {}, 400, "limit"), ("GET safe/?prefix&start=k", {}, 400, "whole"),
    ("GET safe/?prefix&page_token=x", {}, 400, "token"),
    ("GET ?prefix&start=b&end=a", {}, 400, "start"),
    *(("PUT safe/k", {"If_Match": tags}, 400, "quotes") for tags in ("7", "", '"7', '"7" "8"')),
    ("PUT safe/k", {"Content_Encoding": "gzip"}, 415, "gzip"),
    ("PUT safe/k", {"Content_Range": "bytes 1-2/3"}, 400, "Content-Range"),
    ("PUT safe/k", {"If_Unmodified_Since": "Sun, 06 Nov 1994 08:49:37 GMT"}, 400, "If-Match"),
    ("GET safe/k", {"Sec_Fetch_Site": "same-site"}, 403, "other web pages")])
def test_a_mistake_is_named_and_changes_nothing(api: Api, line: str, options: dict[str, str],
                                                status: int, message: str) -> None:
    api.kv("PUT", "safe/k", "v")
    before = api.kv("GET", "safe/?prefix").body
    reply = api.kv(*line.split(" "), **options)
    assert reply.status == status and message in reply.json()["message"]
    assert ("Allow" in reply.headers) == (status == 405)
    assert api.kv("GET", "safe/?prefix").body == before


def test_responses_are_inert_in_a_browser(api: Api) -> None:
    api.kv("PUT", "page.html", "<script></script>", Content_Type="text/html")
    for target, kind in (("page.html", "octet-stream"), ("page?prefix", "json"), ("<b>", "json")):
        headers = api.kv("GET", target).headers
        assert headers["Content-Type"] == f"application/{kind}"
        assert headers["X-Content-Type-Options"] == "nosniff"
        assert headers["Content-Security-Policy"].startswith("sandbox;")


@pytest.mark.parametrize("line, body, expected", [
    ("POST /kv/half/", "v", b'"key"'), ("GET /kv/half/?prefix", "", b'"rows"'),
    ("POST /api/v1/Kv/Put", '{"key": "aw=="}', b'"applied":true'), ("GET /metrics", "", b"kvd_"),
    ("POST /api/v1/Kv/Scan", '{"limit": 1, "keys_only": true}', b'"done":true')])
def test_a_half_closed_connection_gets_its_response(api: Api, line: str, body: str,
                                                    expected: bytes) -> None:
    with send(api, line, f"Content-Length: {len(body)}\r\n\r\n{body}") as connection:
        connection.shutdown(socket.SHUT_WR)
        response = http.client.HTTPResponse(connection)
        response.begin()
        assert expected in response.read()


def test_an_upload_outlasts_the_timeout_unless_it_stalls(api: Api) -> None:
    header = "Content-Length: 1000001\r\n\r\n"
    with send(api, "PUT /kv/slow", header + "v" * 1_000_000) as slow:
        with send(api, "PUT /kv/stalled", header + "v") as stalled:
            assert b" 408 " in stalled.makefile("rb").readline()
        slow.sendall(b"v")
        assert b" 204 " in slow.makefile("rb").readline()
    assert api.kv("GET", "stalled").status == 404
