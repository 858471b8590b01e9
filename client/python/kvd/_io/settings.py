"""The arguments of `connect`, with their defaults from the environment."""
import codecs
import functools
import os
import pathlib
import re
from collections.abc import Callable, Iterable
from typing import ParamSpec

from kvd._core.arguments import Data, Duration, seconds, to_bytes
from kvd._core.io import Settings, T
from kvd.errors import InvalidArgument

P = ParamSpec("P")

ADDRESS = re.compile(r"(\[[0-9a-fA-F:.]+\]|[\w.-]+):([0-9]{1,5})")


def read_file(path: pathlib.Path, name: str) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        raise InvalidArgument(f"{name}: {error}") from None


def _password_from_file(path: str) -> bytes:
    data = read_file(pathlib.Path(path), "KVD_PASSWORD_FILE") if path else b""
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        raise InvalidArgument(f"{path} is UTF-16: save it as UTF-8")
    return b"".join(data.removeprefix(codecs.BOM_UTF8).splitlines()[:1])


def _reread_password(path: str) -> bytes:
    try:
        return _password_from_file(path) if os.path.isfile(path) else b""
    except InvalidArgument:
        return b""


def read_settings(addresses: str | Iterable[str] | None = None, *, timeout: Duration | None = 10,
                  tls_dir: str | os.PathLike[str] | None = None, user: str | None = None,
                  password: Data | None = None, cluster_id: int = 0) -> Settings:
    """Returns a client. The first call opens the connection.

    `addresses` has the HOST:PORT of at least one store, as a list or separated by commas. `tls_dir`
    has ca.crt, and optionally tls.crt and tls.key. The defaults are the variables KVCTL_CONNECT (or
    127.0.0.1:7480), KVD_TLS_DIR, KVD_USER and KVD_PASSWORD_FILE."""
    if addresses is None:
        addresses = os.environ.get("KVCTL_CONNECT") or "127.0.0.1:7480"
    listed = [str(one).strip()
              for one in (addresses.split(",") if isinstance(addresses, str) else addresses)]
    for address in listed or [""]:
        if not (match := ADDRESS.fullmatch(address)) or not 0 < int(match[2]) < 65536:
            raise InvalidArgument(f"address {address!r} is not of the form HOST:PORT")
    path = os.environ.get("KVD_PASSWORD_FILE", "") if password is None else ""
    settings = Settings(
        listed, seconds(timeout, "timeout"), cluster_id,
        os.environ.get("KVD_TLS_DIR", "") if tls_dir is None else os.fspath(tls_dir),
        os.environ.get("KVD_USER", "") if user is None else user,
        _password_from_file(path) if password is None else to_bytes(password, "password"),
        functools.partial(_reread_password, os.path.abspath(path)) if path else None)
    if bool(settings.user) != bool(settings.password):
        raise InvalidArgument("give both user and password, or neither")
    if settings.user and not settings.tls_dir:
        raise InvalidArgument("a password is sent only over TLS: give tls_dir")
    if settings.tls_dir:
        read_file(pathlib.Path(settings.tls_dir, "ca.crt"), "tls_dir")
    return settings


def connector(read: Callable[P, Settings], make: Callable[[Settings], T]) -> Callable[P, T]:
    @functools.wraps(read, assigned=["__doc__"])
    def connect(*args: P.args, **kwargs: P.kwargs) -> T:
        return make(read(*args, **kwargs))
    return connect
