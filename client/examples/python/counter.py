#!/usr/bin/env python3
"""Counts in kvd, each step exactly once: counter.py 127.0.0.1:7480,127.0.0.1:7490 KEY STEPS"""
import itertools
import random
import sys
import time

import grpc
from kvd.v1 import common_pb2, kv_pb2, kv_pb2_grpc

OPTIONS = [("grpc.max_receive_message_length", 17 << 20)]  # else answers over 4 MiB are refused
SILENCE = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)
PASSING = ("not_leader", "shard_moved", "busy", "outcome_unknown")


def reason_of(error):
    """The kind of a failure and its fields, as in kvd.v1.ErrorDetail; None if no store has told."""
    detail = common_pb2.ErrorDetail()
    for name, value in error.trailing_metadata() or ():
        if name == "grpc-status-details-bin":
            for packed in common_pb2.Status.FromString(value).details:
                packed.Unpack(detail)
    kind = detail.WhichOneof("detail")
    return kind, getattr(detail, kind) if kind else None


class Client:
    def __init__(self, addresses):
        self.addresses, self.stubs = addresses, {}
        self.writer = kv_pb2.Writer(client_id=random.randrange(1, 1 << 64))
        # Each answer has a token. With one, a store can tell a write that comes again.
        self.call("Get", kv_pb2.GetRequest(key=b"any"))

    def write(self, method, request):
        self.writer.sequence += 1
        request.header.writer.CopyFrom(self.writer)
        return self.call(method, request)

    def call(self, method, request, seconds=30):
        end, unknown = time.monotonic() + seconds, False
        for tries in itertools.count():
            address = self.addresses[0]
            if address not in self.stubs:
                self.stubs[address] = kv_pb2_grpc.KvStub(grpc.insecure_channel(address, OPTIONS))
            try:
                answer = getattr(self.stubs[address], method)(request, timeout=3)
                self.writer.token = max(self.writer.token, answer.header.token)
                return answer
            except grpc.RpcError as error:
                kind, reason = reason_of(error)
                silent = kind is None and error.code() in SILENCE
                if silent or kind == "outcome_unknown":  # it may have been carried out, or will be
                    unknown = True
                    request.header.writer.attempt = tries + 2
                expired = kind == "session_expired" and not unknown  # the client was idle for long
                if expired:
                    request.header.writer.token = reason.fresh_token
                if time.monotonic() > end or not (silent or expired or kind in PASSING):
                    if unknown and (kind or silent):
                        raise RuntimeError("the write may have been carried out") from error
                    raise
            # Where the leader is said to be, else at the next address; at once only the first time.
            hint = getattr(reason, "leader_address", "")
            others = (hint, *self.addresses[1:], address)
            self.addresses = [a for a in dict.fromkeys(others) if a]
            pause = max(getattr(reason, "retry_after_ms", 0) / 1000, min(0.01 * 2**tries, 0.5))
            time.sleep(0 if hint and tries == 0 else pause)


if __name__ == "__main__":
    client = Client(sys.argv[1].split(","))
    for _ in range(int(sys.argv[3])):
        step = kv_pb2.IncrementRequest(key=sys.argv[2].encode(), delta=1)
        print(client.write("Increment", step).counter, flush=True)
