#!/usr/bin/env python3
"""Prints the values that a key gets, each once: watch.py ADDRESSES KEY"""
import itertools
import sys
import time

import grpc
from kvd.v1 import common_pb2, kv_pb2, kv_pb2_grpc

PASSING = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED,
           grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.CANCELLED, grpc.StatusCode.UNKNOWN)
# A value may have 8 MiB. With gRPC's default limit of 4 MiB, the watch would be refused the same
# message again and again.
OPTIONS = [("grpc.max_receive_message_length", -1)]


def watch(addresses, start, end):
    """The changes of [start, end) from now on, at whichever store answers."""
    request = kv_pb2.WatchRequest(range=common_pb2.KeyRange(start=start, end=end))
    for address in itertools.cycle(addresses):
        try:
            with grpc.insecure_channel(address, OPTIONS) as channel:
                # A store that has become silent is left after a minute.
                for message in kv_pb2_grpc.KvStub(channel).Watch(request, timeout=60):
                    yield from message.events
                    request.resume = message.resume
        except grpc.RpcError as error:
            if error.code() not in PASSING:
                raise
            time.sleep(0.1)


if __name__ == "__main__":
    key = sys.argv[2].encode()
    for event in watch(sys.argv[1].split(","), key, key + b"\0"):
        print("deleted" if event.deleted else event.version.value.decode(), flush=True)
