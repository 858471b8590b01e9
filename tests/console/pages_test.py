"""Every page in a browser, against three stores."""
import http.client
import http.server
import os
import socket
import threading
import time

import pytest
from selenium.webdriver import ActionChains, Keys
from selenium.webdriver.support.select import Select

import kvd
from http_api import Api, b64
from stores import BIN, Cluster, run, until

MARKUP = "<img src=x onerror=alert(1)><b id=injected>"


@pytest.fixture(scope="module")
def cluster():
    with Cluster(3, "--cores", 4) as cluster:
        cluster.ctl("setting", "set", "auto-balance", 0)
        cluster.ctl("setting", "set", "auto-split", 0)
        (cluster.home / "s.csv").write_text("shop;qty\n" + '"Lima; Peru";2\nŌsaka;3\n' * 60)
        cluster.ctl("import", cluster.home / "s.csv", "--prefix", "sales/")
        yield cluster


@pytest.fixture
def db(cluster):
    with kvd.connect(cluster.address(), timeout=60) as client:
        yield client


def shell(command, **options):
    return run("sh", "-c", command, env={"PATH": f"{BIN}:{os.environ['PATH']}"}, **options)


def test_the_overview_shows_health_zones_charts_and_the_backup(page, cluster):
    cluster.ctl("store", "label", 2, "zone=north")
    cluster.ctl("backup", "create", cluster.home / "saved")
    page.visit("")
    page.shows("Healthy", "Zone north", f"ago, in {cluster.home}/saved", "p99")
    assert len(page.texts(".chart canvas")) == 7


def test_the_overview_shows_the_lag_of_a_standby(page):
    with Cluster() as primary, Cluster() as standby:
        standby.ctl("standby", "follow", primary.address())
        page.url = Api(standby).url
        page.visit("")
        page.shows("Standby, following", primary.address(), "Lag", "The writes up to")
        page.url = Api(primary).url
        page.visit("")
        page.shows("Replicated up to")
        standby.ctl("standby", "promote", "--planned")
        page.shows("Replaced by cluster")
        page.get("about:blank")


def test_a_split_a_move_and_a_refused_drain(page, cluster):
    page.visit("cluster")
    page.press("Drain", within="Store 2")
    assert page.submit()[1:] in shell(page.text("dialog code"), code=5)
    page.press("Close")
    page.press("Split a shard")
    page.fill("Key", "m")
    assert page.submit() == ""
    page.wait(lambda: len(page.texts('[aria-label="Shards"] tbody tr')) == 2)
    until(lambda: not cluster.json("op", "list")[0].get("operations"))
    page.visit("cluster", shard="sales/")
    page.press("Move")
    page.find('option[value="3"]').click()
    assert page.submit() == ""
    page.shows("Move shard 2 from group 2 to 3", "2\tm\t3")


def test_a_stream_is_listed_and_ended(page, cluster):
    with Api(cluster, store=2).open("/api/v1/Kv/Watch", "{}") as watch:
        with socket.socket(fileno=os.dup(watch.fileno())) as own:
            address = f"127.0.0.1:{own.getsockname()[1]}"
        page.visit("clients")
        page.shows(f"{address}\tanonymous\t1 Watch\t2")
        page.wait(lambda: page.execute_script(
            "const row = [...document.querySelectorAll('tr')]"
            ".find((one) => one.innerText.includes(arguments[0]));"
            "row?.querySelector('button').click(); return !!row", address))
        assert page.submit() == ""
        with pytest.raises((http.client.IncompleteRead, ConnectionError)):
            watch.read()
    page.visit("overview")
    page.shows("CPU of store 1", "Memory of store 1", "Disk of store 1")


def test_a_skewed_load_appears_at_its_place(page, db):
    def hottest_is(label):
        for n in range(20):
            db.get_many([f"heat/{n % 10}/{k}" for k in "ab"] + ["heat/7/hot"] * 20)
            db.put("heat/2/written", "")
        return label in page.text('[aria-label="Range"] dl')

    page.visit("key-space")
    page.wait(lambda: hottest_is("heat/7/hot"))
    page.shows("explain shard 1", within="Shard")
    brightest = page.execute_script("""
        const canvas = document.querySelector(".cells canvas"), {width, height} = canvas;
        const greens = canvas.getContext("2d").getImageData(0, 0, width, height).data
            .filter((_, index) => index % 4 == 1);
        const row = Math.floor(greens.indexOf(Math.max(...greens)) / width);
        return document.querySelectorAll(".heat a")[row].ariaCurrent""")
    assert brightest == "true"
    page.press("Zoom in")
    page.wait(lambda: all(row.startswith("heat/") for row in page.texts(".heat a")))
    page.press("Reset zoom")
    page.press("Writes")
    page.wait(lambda: hottest_is("heat/2/written"))
    ActionChains(page).drag_and_drop_by_offset(page.find(".cells"), 200, 100).perform()
    assert "from=" in page.current_url and "start=" in page.current_url


def test_tables_are_paged_and_live(page, db, cluster):
    page.visit("keys")
    page.press("sales/", within="Prefixes")
    page.shows("Key\tshop\tqty", "0000000002\tLima; Peru\t2", "Ōsaka")
    page.press("Next")
    page.shows("0000000052", "0000000101")
    db.put("sales/s.csv/0000000060", "Quito;2")
    page.shows("Quito")
    assert shell(page.text(".command code")).count("\n") == 1 + 50
    (cluster.home / "e.jsonl").write_text('{"id": 9007199254740993, "tags": ["a", {}]}\n')
    cluster.ctl("import", cluster.home / "e.jsonl", "--prefix", "events/")
    page.visit("keys", prefix="events/")
    page.shows('9007199254740993\t["a",{}]')


def test_a_conflicting_edit_is_refused_and_an_edit_keeps_the_lease(page, db):
    with db.lease(600) as lease:
        db.put("edited", "first", lease=lease)
        page.visit("keys", key="edited")
        page.press("Edit")
        page.fill("Value", "mine")
        db.put("edited", "theirs", lease=lease)
        page.wait(lambda: page.text(".value") == "theirs")
        assert "Nothing was written" in page.submit()
        assert db.get("edited") == b"theirs"
        page.press("Close")
        page.press("Edit")
        page.fill("Value", "mine")
        assert page.submit() == ""
        assert db.get("edited") == b"mine"
    page.shows("The key does not exist", "deleted", "- mine")


@pytest.mark.parametrize("key, shown, value", [
    (b"it's $(a) key", "it's $(a) key", b"two\nlines `x`"), (b"-k", "-k", b"-"),
    (b"b\xff\\\0", r"b\xff\\\x00", b"\xef\xbb\xbfa\r\n")])
def test_the_dialogs_and_their_commands_preserve_all_bytes(page, db, key, shown, value):
    db.put(key, value, ttl=3600)
    for confirm in (page.submit, lambda: shell(page.text("dialog code"))):
        before = next(db.scan(key))
        page.visit("keys", key=shown)
        page.press("Edit")
        confirm()
        after = next(db.scan(key))
        assert after.value == value and after.version > before.version and after.expires_at
    page.visit("keys", key=shown)
    page.press("Delete")
    command = page.text("dialog code")
    shell(command)
    db.put(key, "later")
    shell(command, code=1)
    assert "Nothing was written" in page.submit() and db.get(key) == b"later"


def test_versions_continue_across_a_delete(page, db):
    db.put("doc", '{"id":9007199254740993,"n":1}')
    second = db.put("doc", '{"id":9007199254740993,"n":2}')
    db.delete("doc")
    db.put("doc", "{}")
    page.visit("keys", key="doc", version=second)
    page.shows('"id": 9007199254740993,', within="Retained versions")
    assert len(page.texts('[aria-label="Versions"] a')) == 4
    assert (page.text("del"), page.text("ins")) == ('-   "n": 1\n', '+   "n": 2\n')
    page.press("Hex")
    page.shows("7b 7d")


def test_a_job_is_run_and_its_result_read(page, db):
    page.visit("jobs")
    page.press("Run a job")
    assert page.submit() == "Enter an input prefix"
    page.fill("Input prefix", "sales/")
    page.fill("select", "shop, sum(")
    assert page.submit() != ""
    page.fill("select", "shop, sum(qty)")
    assert "Ōsaka\t180" in shell(page.text("dialog code"))
    assert page.submit() == ""
    page.shows("Ōsaka\t180", within="Result")
    page.find(".lane .map.done")
    db.put("words/1", "one")
    page.visit("jobs")
    page.press("Run a job")
    page.fill("select", "unused")
    Select(page.find("select")).select_by_visible_text("word-count")
    page.fill("Input prefix", "words/")
    page.fill("Output prefix", "counts/")
    page.find("[type=checkbox]").click()
    assert page.submit() == ""
    page.shows("counts/one\t1")
    db.put("words/2", "one")
    page.shows("counts/one\t2")
    page.visit("jobs")
    page.shows("Up to date", within="Continuous jobs")
    page.press("word-count")
    page.press("Cancel job")
    assert page.submit() == ""
    page.shows("cancelled", within="Status")
    assert page.texts('[aria-label="Result"]') == []


def test_sql_is_run_explained_and_saved(page):
    page.visit("sql", q="SELECT shop,\n  nothing FROM sales")
    page.shows("qty bigint", within="Tables")
    page.press("Run")
    page.shows("(line 2, column 3)", within="Error")
    assert page.texts("mark") == ["nothing"]
    page.fill("Statement", f"SELECT sum(qty), NULL, '', '{MARKUP}, \"x\"' FROM sales")
    page.find("textarea").send_keys(Keys.CONTROL, Keys.ENTER)
    page.shows(f'300\tNULL\t\t{MARKUP}, "x"', within="Result")
    assert page.texts("#injected, main img") == []
    page.press("Explain")
    page.shows("sales/", within="Plan")
    page.fill("Statement", "CREATE TABLE totals AS SELECT sum(qty) FROM sales")
    page.press("Run")
    assert page.submit() == ""
    page.shows("1 row written to totals/", within="Status")
    page.find('[aria-label="Status"] header a').click()
    page.shows("CREATE TABLE totals", within="Status")
    page.shows("300", within="Result")


def test_markup_stays_text(page, db):
    db.put(MARKUP, MARKUP)
    job = db.jobs.submit(input="<", name=MARKUP, map=kvd.Code(
        "lua", "function map(key, value) print(value) error(value) end"))
    with db.lock("markup", owner=MARKUP):
        for name, params, within in (("keys", {}, "Keys"), ("keys", {"key": MARKUP}, "Value"),
                                     ("access", {}, "Locks"), ("jobs", {}, "All jobs"),
                                     ("jobs", {"id": job.id}, "Log")):
            page.visit(name, **params)
            page.shows(MARKUP, within=within)
            assert page.texts("#injected, main img") == []
    page.find(".lane .failed.retry")


def test_revoking_a_lease_releases_its_lock(page, db):
    db.lock("nightly", owner="worker-7", ttl=600).acquire()
    db.delete("nightly#")  # the counter may expire while the lock is held
    page.visit("access")
    page.shows("nightly\tholder\tworker-7")
    page.press("Revoke")
    assert page.submit() == ""
    page.shows("No lock is held", "No leases")


def test_more_windows_than_connections_stay_live(page, db):
    first = page.current_window_handle
    for n in range(7):
        page.switch_to.new_window("window")
        page.visit("keys", key="windows")
        db.put("windows", f"window {n}")
        page.shows(f"window {n}", within="Value")
    for window in set(page.window_handles) - {first}:
        page.switch_to.window(window)
        page.shows("window 6", within="Value")
        page.close()
    page.switch_to.window(first)


def test_tuple_keys_are_decoded_and_link_to_their_bytes(page, db):
    shown = {
        # Packed by fdb-tuple 1.0.0 from npm.
        "02c3a92200ff3c623e00152a12feff141d090100000000000000000bf6feffffffffffffffff":
            rf'("é\"\x00<b>", 42, -256, 0, {2**64}, {-2**64})',
        "27000500ff052600000100ffff6100": r'(true, null, (null, (false)), b"\x00\xffa")',
        "214007ffffffffffff21c00000000000000021be7ad7f29abcaf4821000fffffffffffff20bdcccccd":
            "(-1.5, 2.0, 1e-07, -inf, float(0.1))",
        "30000102030405060708090a0b0c0d0e0f": "(uuid(00010203-0405-0607-0809-0a0b0c0d0e0f))",
        "33000102030405060708090a0b": "(versionstamp(000102030405060708090a0b))",
        # A prefix without a separator, and keys that are not tuples.
        "c3a91501": "é(1)", "26": "&", "0261": r"\x02a", "1500": r"\x15\x00",
        "02ff00": r"\x02\xff\x00", "05" * 4000: r"\x05" * 4000}
    for packed in shown:
        db.put(b"tuples/" + bytes.fromhex(packed), f"value of {packed[:8]}")
    page.visit("keys", prefix="tuples/")
    page.wait(lambda: page.texts("td a") == [f"tuples/{shown[key]}" for key in sorted(shown)])
    page.press("tuples/é(1)")
    page.shows("Key as a tuple", "tuples/é(1)", "value of c3a91501")


def test_another_web_page_cannot_write(page, db):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0),
                                         http.server.BaseHTTPRequestHandler) as other:
        threading.Thread(target=other.serve_forever, daemon=True).start()
        page.get(f"http://127.0.0.1:{other.server_port}/")
        assert page.execute_script(
            "return fetch(arguments[0], {method: 'POST', mode: 'no-cors', body: arguments[1]})"
            ".then(response => response.type)",
            f"{page.url}/api/v1/Kv/Put", f'{{"key": "{b64("forged")}"}}') == "opaque"
        db.put("script.js", "window.ran = true")
        assert page.execute_script(
            "return new Promise(done => document.head.append(Object.assign("
            "document.createElement('script'), {src: arguments[0], onload: done, onerror: done})))"
            ".then(event => event.type)", f"{page.url}/kv/script.js") == "error"
        page.execute_script("return fetch(arguments[0], {method: 'POST', mode: 'no-cors'})"
                            ".catch(() => null)", f"{page.url}/kv/forged/")
        other.shutdown()
    assert list(db.scan(prefix="forged")) == []
    page.get_log("browser")  # has the refusals


def test_a_stored_page_can_be_fetched_but_is_not_rendered(page):
    page.visit("")
    assert page.execute_script(
        "return fetch('/kv/page.html', {method: 'PUT', body: arguments[0],"
        " headers: {'Content-Type': 'text/html'}})"
        ".then(() => fetch('/kv/page.html')).then(response => response.text())", MARKUP) == MARKUP
    page.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "deny"})
    for target in ("page.html", "page.html?prefix"):
        page.get(f"{page.url}/kv/{target}")
        assert page.texts("#injected") == []
    assert page.execute_script("return window.origin") == "null"
    page.get_log("browser")  # has the refusals


def test_lost_stores_appear_and_the_history_survives(page, cluster):
    def complete_steps(store):
        steps = Api(cluster, store).call("Monitor/GetLoad")["steps"]
        return {step["end_ms"] for step in steps if step["stores"] == 3}

    recorded = until(lambda: complete_steps(1))
    page.visit("overview")
    page.shows("serving", within="Store 3")
    cluster.kill(3)
    killed = time.monotonic()
    page.shows("unreachable", within="Store 3")
    page.shows("store-", within="Health")
    print(f"a killed store appeared after {time.monotonic() - killed:.1f} s")
    cluster.start(3)
    until(lambda: complete_steps(3) >= recorded)
    cluster.kill(2)
    cluster.kill(3)
    page.visit("overview")
    page.shows("Critical", "kvctl", "p99", "Unreachable stores\n2, 3")
    page.press("Key space")
    page.find(".cells")
    page.press("Cluster")
    page.shows("no leader", within="Replicas")
    page.shows("group 1", within="Shards")
    cluster.kill(1)
    page.shows("Not up to date", within="Replicas")
