"""The console and its API with TLS and users."""
import json
import socket

import pytest

import rpc
from http_api import Api, b64
from stores import Cluster, until

SECRET = b64("secret/k")
RANGE = {"start": b64("app/"), "end": b64("z")}
SPEC = {"recipe": "word-count", "inputs": [{"prefix": b64("secret/")}]}
# A request for each method that takes keys or a job. All other methods receive an empty one.
REQUESTS = {
    **dict.fromkeys(["Get", "Put", "Append", "Delete", "Increment"], {"key": SECRET}),
    **dict.fromkeys(["Scan", "Watch", "DeleteRange"], {"range": RANGE}),
    **dict.fromkeys(["GetJob", "WatchJob", "CancelJob", "FetchResult", "FetchLog"], {"job_id": 1}),
    "MultiGet": {"keys": [SECRET]}, "Txn": {"gets": [SECRET]},
    "Batch": {"conditions": [{"key": SECRET, "absent": True}]},
    "SubmitJob": {"spec": SPEC}, "DryRun": {"spec": SPEC}, "ExplainQuery": {"spec": SPEC},
    "BeginChange": {"ranges": [{"range": RANGE}]},
}
# They return no data of other users, or act only on the user's own bulk change or password.
FOR_ALL_USERS = {"Login", "GetCaller", "Locate", "Members", "Health", "ListJobs", "ListFunctions",
                 "ListJobSettings", "PrepareQuery", "StageBlocks", "KeepChange", "CommitChange",
                 "CancelChange", "ChangePassword", "ListQuotas"}


@pytest.fixture(scope="module")
def cluster():
    with Cluster(3, "--audit-log", "{store}.audit", tls=True) as cluster:
        (cluster.home / "password").write_text("long enough é")
        cluster.ctl("auth", "enable")
        cluster.ctl("role", "grant", "app", "read,write,job", "app/")
        for user, role in (("app", "app"), ("root", "admin")):
            cluster.ctl("user", "add", user, "--roles", role,
                        "--new-password-file", cluster.home / "password")
        cluster.ctl("put", "secret/k", "classified")
        cluster.ctl("put", "app/k", "permitted")
        cluster.ctl("job", "run", "word-count", "--input", "prefix:secret/")
        yield cluster


@pytest.fixture(scope="module")
def app(cluster):
    token = Api(cluster).call("Access/Login", user="app", password=b64("long enough é"))["token"]
    return Api(cluster, headers={"Authorization": f"Bearer {token}"})


def log_in(page, user, password="long enough é"):
    page.fill("user", user)
    page.fill("password", password + "\n")


@pytest.mark.parametrize("method", sorted(set(rpc.METHODS) - {"Kv.Pipeline", "Kv.MultiWatch"}))
def test_no_route_leads_to_another_prefix(cluster, app, method):
    route, name = method.replace(".", "/"), method.split(".")[1]
    if not rpc.METHODS[method][0].startswith("/kvd.v1."):
        assert app.post(route)[0] == 404
        return
    assert Api(cluster).post(route, **REQUESTS.get(name, {}))[0] == 401
    status, response = app.post(route, **REQUESTS.get(name, {}))
    assert status == 403 or name in FOR_ALL_USERS, response
    assert b64("secret") not in json.dumps(response)


def test_a_user_cannot_pose_as_a_store(app):
    assert app.post("Kv/Get", key=SECRET, header={"forwarded": True})[0] == 403


def test_the_audit_log_names_the_http_client(cluster, app):
    app.call("Kv/Put", key=b64("app/audited"))
    Api(cluster, user="admin").call("Kv/Put", key=b64("admin/audited"))
    for user in ("app", "admin"):
        line, = until(lambda: [line for line in (cluster.home / "1.audit").read_text().splitlines()
                               if f"{user}/audited" in line])
        assert json.loads(line)["user"] == user and "127.0.0.1:" in line


@pytest.mark.parametrize("line", [
    "GET {}/raw", "HEAD {}/raw", "GET {}/raw?ttl", "PUT {}/raw", "PATCH {}/raw?ttl=1h",
    "DELETE {}/raw", "GET {}/?prefix", "GET {}/?prefix&count", "POST {}/log/",
    "DELETE {}/log/?prefix"])
def test_raw_keys_need_the_same_permissions(cluster, app, line):
    app.kv("PUT", "app/raw")
    anonymous = Api(cluster).kv(*line.format("app").split())
    assert anonymous.status == 401 and anonymous.headers["WWW-Authenticate"].startswith("Bearer")
    assert app.kv(*line.format("secret").split()).status == 403
    assert app.kv(*line.format("app").split()).status in (200, 201, 204)


def test_a_raw_write_is_forwarded_and_audited(cluster):
    for store in (1, 2, 3):
        assert Api(cluster, store, "admin").kv("PUT", f"through/{store}").status == 204
        log = cluster.home / f"{store}.audit"
        until(lambda: any(f"through/{store}" in line and json.loads(line)["user"] == "admin"
                          for line in log.read_text().splitlines()))


def test_a_user_with_a_rate_limit_and_no_read_permission_deletes_a_prefix(cluster):
    cluster.ctl("role", "grant", "inbox", "write", "inbox/")
    cluster.ctl("user", "add", "sender", "--roles", "inbox", "--requests-per-second", 1)
    cluster.issue("--users", "sender")
    api = Api(cluster, user="sender")

    def reply_with(status, *request):
        return until(lambda: (reply := api.kv(*request)).status == status and reply)
    reply_with(204, "PUT", "inbox/k")
    assert int(reply_with(429, "PUT", "inbox/k").headers["Retry-After"]) >= 1
    assert reply_with(200, "DELETE", "inbox/?prefix").json()["deleted"] is None
    cluster.ctl("get", "inbox/k", code=1)


def test_a_half_closed_tls_connection_gets_its_response(cluster):
    api = Api(cluster, user="admin")
    with api.tls.wrap_socket(socket.create_connection(("127.0.0.1", api.port), 60),
                             server_hostname="127.0.0.1") as connection:
        connection.sendall(b"PUT /kv/half HTTP/1.1\r\nHost: localhost\r\n\r\n")
        socket.socket.shutdown(connection, socket.SHUT_WR)  # SSLSocket's method would end TLS
        assert connection.makefile("rb").readline() == b"HTTP/1.1 204 No Content\r\n"


def test_anonymous_tls_reaches_no_data_beyond_loopback():
    with Cluster(1, "--tls-anonymous", tls=True) as cluster:
        remote = {"Host": "kvd.example"}
        until(lambda: Api(cluster).post("Kv/Get", key=SECRET)[0] == 200)
        assert Api(cluster, user="admin", headers=remote).post("Kv/Get", key=SECRET)[0] == 200
        for headers in (remote, {**remote, "Authorization": "Bearer invented"}):
            assert Api(cluster, headers=headers).post("Kv/Get", key=SECRET)[0] == 401


def test_users_see_only_what_their_roles_allow(page):
    page.visit("")
    log_in(page, "app", "mistyped")
    page.shows("Wrong user or password")
    log_in(page, "app")
    page.press("app/")
    page.shows("permitted")
    assert page.texts("aside a") == ["Keys", "Collections", "Queues", "SQL", "Jobs", "Access"]
    for name, params, text in (("keys", {"key": "secret/k"}, "app"), ("jobs", {"id": 1}, "job 1"),
                               ("keys", {"prefix": "secret/"}, "administrator"),
                               ("key-space", {}, "role admin")):
        page.visit(name, **params)
        page.wait(lambda: text in page.text("[role=alert], .empty") or page.texts(".chips"))
        assert "classified" not in page.text()
    page.press("Log out")
    log_in(page, "root")
    page.press("Access")
    page.shows("app\tapp/\tread, write, job", "root\tadmin\tSet")


def test_the_search_for_queues_covers_the_readable_keys(page, cluster):
    for name in ("app/mail", "secret/mail"):
        Api(cluster, user="admin").call("Kv/Push", name=b64(name), value=b64("hello"))
    page.visit("")
    page.execute_script("sessionStorage.clear()")
    page.visit("queues")
    log_in(page, "app")
    page.shows("app/mail\t1\t0\t0", "only the keys that your roles allow")
    assert "secret" not in page.text() and page.texts("[role=alert]") == []


def test_an_edit_survives_a_password_change_and_a_rate_limit(page, cluster):
    password = cluster.home / "password"
    cluster.ctl("user", "add", "slow", "--roles", "app", "--new-password-file", password,
                "--requests-per-second", 2)
    page.visit("")
    page.execute_script("sessionStorage.clear()")
    page.visit("keys", key="app/k")
    log_in(page, "slow")
    page.shows("+ permitted")
    page.press("Edit")
    page.fill("Value", "draft")
    password.write_text("another password")
    cluster.ctl("user", "set", "slow", "--new-password-file", password)
    log_in(page, "slow", "another password")
    page.wait(lambda: len(page.texts("dialog")) == 1)
    assert page.submit() == ""
    assert cluster.ctl("get", "app/k").strip() == "draft"
