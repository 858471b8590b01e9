#!/usr/bin/env python3
"""Moves 1 from one key to another, exactly once each time: transfer.py ADDRESSES FROM TO TIMES"""
import sys

from counter import Client
from kvd.v1 import kv_pb2


def unchanged(key, item):
    """That the key still is as it was read."""
    if not item.found:
        return kv_pb2.Condition(key=key, absent=True)
    return kv_pb2.Condition(key=key, version_equals=item.version.version)


def put(key, number):
    value = kv_pb2.BatchOperation.Put(value=str(number).encode())
    return kv_pb2.BatchOperation(key=key, put=value)


def transfer(client, source, target):
    keys = [source, target]  # of whichever groups
    while True:
        items = client.call("MultiGet", kv_pb2.MultiGetRequest(keys=keys)).items
        there, here = (int(item.version.value or b"0") for item in items)
        if there < 1:
            raise ValueError(f"nothing is left of {source.decode()}")
        commit = kv_pb2.TxnRequest(compare=map(unchanged, keys, items),
                                   success=[put(source, there - 1), put(target, here + 1)])
        if client.write("Txn", commit).succeeded:  # else another client was faster
            return there - 1


if __name__ == "__main__":
    client = Client(sys.argv[1].split(","))
    for _ in range(int(sys.argv[4])):
        print(transfer(client, sys.argv[2].encode(), sys.argv[3].encode()), flush=True)
