"""TLS, passwords and permissions, on the cluster of the Python client's test."""
import contextlib
import pathlib

import pytest

import security_test
from drivers import go
from stores import Cluster, until

cluster, environment = security_test.cluster, security_test.environment


def test_features_work_within_a_prefix(cluster: Cluster) -> None:
    with go(cluster.address()) as execute:
        assert execute("mirror", "@mirror", "app/k") is True
        assert execute("mirrored", "@mirror", execute("put", "app/k", "v")) == [["app/k", "v"]]
        assert execute("lock", "@lock", "app/lock") is True
        execute("push", "app/q", "item", 10)
        assert execute("take", "@item", "app/q", 60_000) == ["item", 1]
        assert execute("length", "app/q") == [0, 1, 0]
        assert execute("record_put", "app/c", "id", '{"n": 1}') is None
        assert execute("create_index", "app/c", "n", ["n"], False) is None
        assert execute("find", "app/c", "n", [1]) == [["id"]]
        for step in (["get", "other"], ["increment", "other", 1], ["values", "other"]):
            assert "other" in execute(*step)


def test_the_client_follows_its_password_file(cluster: Cluster, monkeypatch: pytest.MonkeyPatch,
                                              tmp_path: pathlib.Path) -> None:
    security_test.test_a_client_follows_its_password_file(cluster, monkeypatch, tmp_path, go)


def test_a_forbidden_dead_letter_queue_blocks_no_item(cluster: Cluster) -> None:
    security_test.test_a_forbidden_dead_letter_queue_blocks_no_item(cluster, go)


def test_a_certificate_names_the_user(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("KVD_USER")
    monkeypatch.delenv("KVD_PASSWORD_FILE")
    with go(cluster.address()) as execute:
        assert "certificate" in execute("increment", "other", 1)
    monkeypatch.setenv("KVD_TLS_DIR", str(cluster.certs / "user-admin"))
    with go(cluster.address()) as execute:
        assert execute("increment", "other", 1) == 1


def test_a_refused_login_is_named(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KVD_USER", "nobody")
    with go(cluster.address()) as execute:
        assert "password" in execute("put", "app/k", "v")


class Peer(Cluster):
    """A cluster with the CA of another one."""

    def __init__(self, other: Cluster):
        self.certs = other.certs
        super().__init__(1, tls=True)


def test_the_client_logs_in_at_the_new_primary(cluster: Cluster,
                                               monkeypatch: pytest.MonkeyPatch) -> None:
    """It replaces the cluster, so it must be the last test."""
    with contextlib.ExitStack() as stack:
        with monkeypatch.context() as administrator:
            administrator.delenv("KVD_USER")
            administrator.delenv("KVD_PASSWORD_FILE")
            standby = stack.enter_context(Peer(cluster))
        execute = stack.enter_context(go(f"{standby.address()},{cluster.address()}"))
        standby.ctl("standby", "follow", cluster.address(), env={})
        until(lambda: standby.json("standby", "status", env={})[0]["state"] == "FOLLOWING")
        assert execute("increment", "app/moved", 1) == 1
        assert execute("lock", "@lock", "app/moved-lock", {"ttl": 600_000}) is True
        standby.ctl("standby", "promote", "--planned", env={})
        assert execute("increment", "app/moved", 1) == 2
        assert execute("release", "@lock") is None
        assert standby.ctl("get", "app/moved", env={}).strip() == "2"
