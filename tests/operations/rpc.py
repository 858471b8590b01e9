"""Calls any method of kvd with plain gRPC. Messages are made from the .proto files."""
import pathlib
import tempfile

import grpc
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

from stores import SOURCE, run


def load_methods():
    with tempfile.NamedTemporaryFile() as out:
        run("protoc", "-I", SOURCE / "proto", "-o", out.name, "--include_imports",
            *SOURCE.glob("proto/**/*.proto"))
        files = descriptor_pb2.FileDescriptorSet.FromString(pathlib.Path(out.name).read_bytes())
    for file in files.file:
        POOL.Add(file)
        for service in file.service:
            for method in service.method:
                path = f"/{file.package}.{service.name}/{method.name}"
                yield f"{service.name}.{method.name}", (path, method)


POOL = descriptor_pool.DescriptorPool()
# Debian's Protobuf has only the method, and current versions have only the function.
CLASS_OF = (getattr(message_factory, "GetMessageClass", None)
            or message_factory.MessageFactory(POOL).GetPrototype)
METHODS = dict(load_methods())


class Caller:
    """With TLS if it has `ca`, a directory with ca.crt; `own` has tls.crt and tls.key."""

    timeout = 60

    def __init__(self, address, ca=None, own=None, token=None, server_name=None):
        options = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1),
                   ("grpc.max_receive_message_length", -1)]
        if server_name:
            options.append(("grpc.ssl_target_name_override", server_name))
        self.metadata = [("authorization", f"Bearer {token}")] if token else []
        if not ca:
            self.channel = grpc.insecure_channel(address, options)
            return
        files = [ca / "ca.crt", *([own / "tls.key", own / "tls.crt"] if own else [])]
        credentials = grpc.ssl_channel_credentials(*(file.read_bytes() for file in files))
        self.channel = grpc.secure_channel(address, credentials, options)

    def stream(self, name, requests):
        """The answers to requests, which are dicts. On the wire every call is a stream."""
        path, method = METHODS[name]
        request, response = (CLASS_OF(POOL.FindMessageTypeByName(full[1:]))
                             for full in (method.input_type, method.output_type))
        call = self.channel.stream_stream(path, request.SerializeToString, response.FromString)
        return call((request(**fields) for fields in requests), metadata=self.metadata,
                    timeout=self.timeout)

    def call(self, method, /, **fields):
        """The first answer."""
        return next(self.stream(method, [fields]), None)

    def code(self, method, /, **fields):
        """The name of the call's status code; of a pipeline, that of its first item."""
        try:
            answer = self.call(method, **fields)
        except grpc.RpcError as error:
            return error.code().name
        number = answer.items[0].error.code if method in ("Kv.Pipeline", "Kv.MultiWatch") else 0
        return next(code.name for code in grpc.StatusCode if code.value[0] == number)


def as_user(cluster, user, n=1):
    return Caller(cluster.address(n), cluster.certs, cluster.certs / f"user-{user}")
