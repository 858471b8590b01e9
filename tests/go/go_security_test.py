"""TLS, passwords and permissions, on the cluster of the Python client's test."""
import pathlib

import pytest

import security_test
from drivers import go
from stores import Cluster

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
