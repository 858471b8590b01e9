"""The gRPC channels of one client."""
import functools
import importlib
import os
import pathlib
import sys
import threading
import weakref
from typing import Any

import grpc

from kvd._core.connection import failure
from kvd._core.connection.failure import Failure
from kvd._core.connection.liveness import TRANSFER_BYTES_MIN
from kvd._core.io import Settings
from kvd._core.protocol import RESPONSE_TYPES, v1
from kvd._io.settings import read_file
from kvd._io.unary import Unary
from kvd.errors import ClientClosed, ForkError

OPTIONS = [
    ("grpc.enable_http_proxy", 0), ("grpc.enable_retries", 0),
    ("grpc.use_local_subchannel_pool", 1), ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.min_reconnect_backoff_ms", 2000), ("grpc.max_reconnect_backoff_ms", 1000),
    ("grpc.dns_min_time_between_resolutions_ms", 500), ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 10_000), ("grpc.max_send_message_length", -1),
    ("grpc.max_receive_message_length", 34 << 20), ("grpc.max_metadata_size", 64 << 10)]
UPLOAD_OPTIONS = [*(dict(OPTIONS) | {"grpc.keepalive_timeout_ms": 40_000}).items()]
"""A ping queues behind the megabytes that a socket buffers, and so would any small request."""
INLINE_OPTION = "SingleThreadedUnaryStream", 1
"""Such a call needs no thread switch. It is freed only at its end, so it suits no scan or watch."""
STREAMS_PER_CHANNEL = 500  # a store allows 1,024 calls on a connection
# gRPC reports only in its text that a call has never left. Any other text counts as sent.
NOT_SENT = ("failed to connect to all addresses", "DNS resolution failed", "errors resolving")
REFUSALS = (failure.INVALID_ARGUMENT, failure.NOT_FOUND, failure.PERMISSION_DENIED,
            failure.FAILED_PRECONDITION, failure.ABORTED, failure.OUT_OF_RANGE, failure.DATA_LOSS,
            failure.UNIMPLEMENTED, failure.UNAUTHENTICATED)


@functools.cache
def _enable_gevent() -> None:
    """gRPC's threads are greenlets then, and would otherwise block the whole process."""
    importlib.import_module("grpc.experimental.gevent").init_gevent()


@functools.cache
def _disable_polling_experiment() -> None:
    """Debian 13's build of gRPC 1.51 enables an experiment that blocks every later fork for ever.

    gRPC reads the variable at its first use. The user's entries follow, and take precedence."""
    if grpc.__version__.startswith("1.51."):
        chosen = os.environ.get("GRPC_EXPERIMENTS", "")
        os.environ["GRPC_EXPERIMENTS"] = f"-posix_event_engine_enable_polling,{chosen}"


class Channel:
    def __init__(self, channel: Any, files: list[bytes]) -> None:
        self.channel, self.files = channel, files
        self.streams: weakref.WeakSet[Any] = weakref.WeakSet()
        self._methods: dict[tuple[str, str], Any] = {}
        self.unary = Unary()

    def method(self, shape: str, name: str) -> Any:
        """The callable takes a serialised request."""
        if (shape, name) not in self._methods:
            self._methods[shape, name] = getattr(self.channel, shape)(
                f"/kvd.v1.{name}", response_deserializer=RESPONSE_TYPES[name].FromString)
        return self._methods[shape, name]


class Channels:
    _grpc_process = 0
    """The process that has started gRPC's threads, which do not survive a fork."""

    def __init__(self, settings: Settings, module: Any) -> None:
        """`module` is grpc or grpc.aio."""
        _disable_polling_experiment()
        self._tls_dir, self._module = settings.tls_dir, module
        self._channels: dict[tuple[str, str, bool], list[Channel]] = {}
        self._retired: list[Channel] = []
        self._mutex, self._closed = threading.Lock(), False

    def to(self, address: str, size: int = 0, spare: bool = False,
           inline: bool = False) -> Channel:
        """Large requests have their own connection, and so have the probes that need a `spare`.
        `inline`: the caller's thread reads each stream to its end."""
        purpose = "probes" if spare else "uploads" if size >= TRANSFER_BYTES_MIN else "calls"
        with self._mutex:
            if self._closed:
                raise ClientClosed("the client is closed")
            channels = self._channels.setdefault((address, purpose, inline), [])
            for channel in channels:
                if len(channel.streams) < STREAMS_PER_CHANNEL:
                    return channel
            options = UPLOAD_OPTIONS if purpose == "uploads" else OPTIONS
            channels.append(self._open(address, [*options, INLINE_OPTION] if inline else options))
            return channels[-1]

    def _tls_files(self) -> list[bytes]:
        if not self._tls_dir:
            return []
        paths = [pathlib.Path(self._tls_dir, name) for name in ("ca.crt", "tls.key", "tls.crt")]
        return [read_file(path, "tls_dir") for path in (paths if paths[2].exists() else paths[:1])]

    def _open(self, address: str, options: list[tuple[str, int]]) -> Channel:
        if Channels._grpc_process not in (0, os.getpid()):
            raise ForkError(
                "this process was forked after its parent had called kvd, and gRPC does not "
                "survive a fork: make the first call after the fork, or use "
                'multiprocessing.get_context("spawn")')
        Channels._grpc_process = os.getpid()
        monkey = sys.modules.get("gevent.monkey")
        if self._module is grpc and monkey and monkey.is_module_patched("threading"):
            _enable_gevent()
        if not (files := self._tls_files()):
            return Channel(self._module.insecure_channel(address, options), files)
        credentials = grpc.ssl_channel_credentials(*files)
        return Channel(self._module.secure_channel(address, credentials, options), files)

    def to_failure(self, address: str, error: Any) -> Failure:
        for name, value in error.trailing_metadata() or ():
            if name == "grpc-status-details-bin":
                status = v1.Status.FromString(value)
                if status.details or status.reason and status.code != failure.UNAVAILABLE:
                    return Failure.of(status)
        code, text = error.code().value[0], error.details() or ""
        sent = not (code == failure.UNAVAILABLE and text.startswith(NOT_SENT))
        if not sent:
            self._reload_certificates(address)
            if "Socket closed" in text or "reset by peer" in text:
                text += "; check tls_dir: the store may require TLS, or another certificate"
        return Failure(code, text, lost=code not in REFUSALS, sent=sent)

    def _reload_certificates(self, address: str) -> None:
        with self._mutex:
            for key in [key for key in self._channels if key[0] == address]:
                if (channels := self._channels[key]) and channels[0].files != self._tls_files():
                    self._retired += self._channels.pop(key)

    def after_fork(self) -> None:
        # Destroying the parent's channels could block, or write to its connections.
        self._retired += (channel for some in self._channels.values() for channel in some)
        self._channels, self._mutex = {}, threading.Lock()

    def close(self) -> list[Any]:
        """Refuses further calls, and returns the gRPC channels that the caller must close."""
        with self._mutex:
            self._closed = True
            if Channels._grpc_process != os.getpid():
                return []
            return [one.channel for some in (self._retired, *self._channels.values())
                    for one in some]
