"""TLS, passwords and permissions."""
import asyncio
import shutil

import pytest

import kvd
from drivers import LONG, blocking, cpp
from stores import Cluster


@pytest.fixture(scope="module")
def cluster():
    with Cluster(1, tls=True) as cluster:
        (cluster.home / "password").write_text("\ufefflong enough\r\n")
        (cluster.home / "trust").mkdir()
        shutil.copy(cluster.certs / "user-admin/ca.crt", cluster.home / "trust")
        cluster.ctl("auth", "enable")
        cluster.ctl("role", "grant", "app", "read,write", "app/")
        cluster.ctl("user", "add", "app", "--roles", "app",
                    "--new-password-file", cluster.home / "password")
        yield cluster


@pytest.fixture(autouse=True)
def environment(cluster, monkeypatch):
    for name, value in {"KVCTL_CONNECT": cluster.address(), "KVD_TLS_DIR": cluster.home / "trust",
                        "KVD_USER": "app", "KVD_PASSWORD_FILE": cluster.home / "password"}.items():
        monkeypatch.setenv(name, str(value))


def test_all_features_work_within_a_prefix():
    with kvd.connect(timeout=LONG) as db, db.watch(key="app/bulk/k") as watch, \
            db.lock("app/lock"):
        with db.bulk("app/bulk/") as writer:
            writer.put("app/bulk/k", "v")
        assert next(watch).value == b"v"
        db.queue("app/q").push("item", delay=0.01)
        db.queue("app/q").take().done()
        for denied in (db.get, db.increment, db.count, db.watch, db.clear):
            with pytest.raises(kvd.PermissionDenied, match="other"):
                denied("other")


def test_a_denied_call_does_not_fail_concurrent_ones():
    async def main():
        async with kvd.aio.connect(timeout=LONG) as db:
            return await asyncio.gather(*map(db.increment, ["other"] + ["app/n"] * 200),
                                        return_exceptions=True)

    denied, *sums = asyncio.run(main())
    assert isinstance(denied, kvd.PermissionDenied) and sorted(sums) == list(range(1, 201))


def test_a_revoked_token_is_replaced(cluster, monkeypatch):
    with kvd.connect(timeout=LONG) as db:
        db.put("app/k", "v")
        monkeypatch.delenv("KVD_USER")
        monkeypatch.delenv("KVD_PASSWORD_FILE")
        cluster.ctl("user", "set", "app", "--new-password-file", cluster.home / "password")
        assert db.append("app/k", "v") == 2


@pytest.mark.parametrize("client", [blocking, cpp])
def test_a_client_follows_its_password_file(cluster, monkeypatch, tmp_path, client):
    file, user = tmp_path / "password", client.__name__

    def administer(*words):
        cluster.ctl("user", *words, "--new-password-file", file, env={})

    file.write_text("the first password")
    administer("add", user, "--roles", "app")
    monkeypatch.setenv("KVD_USER", user)
    monkeypatch.setenv("KVD_PASSWORD_FILE", str(file))
    with client(cluster.address()) as execute:
        assert execute("increment", f"app/{user}", 1) == 1
        file.write_text("the second password")
        assert execute("increment", f"app/{user}", 1) == 2
        # A scan is a new call, so the client tries the second password too early.
        assert execute("scan", f"app/{user}", f"app/{user}!") == [[f"app/{user}", "2"]]
        administer("set", user)
        assert execute("increment", f"app/{user}", 1) == 3


@pytest.mark.parametrize("client", [blocking, cpp])
def test_a_forbidden_dead_letter_queue_blocks_no_item(cluster, client):
    name = f"limited-{client.__name__}"
    cluster.ctl("role", "grant", "app", "read,write", "--range", name, f"{name}/A", env={})
    with client(cluster.address()) as execute:
        for value in ("failed", "next"):
            id = execute("push", name, value, 0)
            if value == "failed":
                execute("put", f"{name}!#{id[:16]}", "3!")
        try:
            refusal = execute("take", "@a", name, 0)
        except kvd.PermissionDenied as error:
            refusal = str(error)
        assert "dead-letter queue" in refusal and f"{name}/dead" in refusal
        assert execute("take", "@a", name, 0) == ["next", 1]
        assert len(execute("scan", f"{name}/@", f"{name}/A")) == 1


def test_a_certificate_names_the_user(cluster):
    with kvd.connect(tls_dir=cluster.certs / "user-admin", user="", password="") as db:
        assert db.status()["cluster_id"]


@pytest.mark.parametrize("options, error, message", [
    ({"password": "not the password"}, kvd.Unauthenticated, "password"),
    ({"user": "", "password": ""}, kvd.Unauthenticated, "certificate"),
    ({"tls_dir": ""}, kvd.InvalidArgument, "only over TLS"),
    ({"cluster_id": 1}, kvd.FailedPrecondition, "cluster"),
    ({"tls_dir": "", "user": "", "password": "", "timeout": 2}, kvd.Timeout, "tls_dir")])
def test_wrong_credentials_are_named(options, error, message):
    with pytest.raises(error, match=message), kvd.connect(**{"timeout": LONG, **options}) as db:
        db.put("app/k", "v")
