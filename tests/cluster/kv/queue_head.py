#!/usr/bin/env python3
"""Measures reads of the first and the last live key beside many deleted ones, as of a queue.

    queue_head.py [--jobs N] ADDRESS

ADDRESS is a store of an empty cluster. deploy/install-packages.sh test installs what it needs.
"""
import argparse
import pathlib
import subprocess
import sys
import tempfile
import time

import grpc

ROOT = pathlib.Path(__file__).resolve().parents[3]
PER_BATCH = 1000


def load_messages():
    made = tempfile.mkdtemp()
    subprocess.run(f"protoc -I {ROOT}/proto --python_out={made} --grpc_python_out={made} "
                   "--plugin=protoc-gen-grpc_python=$(command -v grpc_python_plugin) "
                   "kvd/v1/common.proto kvd/v1/kv.proto", shell=True, check=True)
    sys.path.insert(0, made)
    from kvd.v1 import kv_pb2, kv_pb2_grpc
    return kv_pb2, kv_pb2_grpc


def write(kv, messages, jobs, operation):
    for start in range(0, len(jobs), PER_BATCH):
        batch = messages.BatchRequest()
        for key in jobs[start:start + PER_BATCH]:
            operation(batch.operations.add(key=key))
        kv.Batch(batch)


def measure(name, read, then=lambda: None):
    times = []
    for _ in range(500):
        began = time.perf_counter()
        read()
        times.append(1000 * (time.perf_counter() - began))
        then()
    first, times = times[0], sorted(times[1:])
    print(f"{name}: once {first:.1f} ms, then median {times[250]:.2f} ms, "
          f"p99 {times[-5]:.2f} ms, at most {times[-1]:.2f} ms")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--jobs", type=int, default=100_000)
    parser.add_argument("address")
    args = parser.parse_args()
    messages, services = load_messages()
    kv = services.KvStub(grpc.insecure_channel(args.address))
    jobs = [b"q/%08d" % i for i in range(args.jobs + 1000)]
    write(kv, messages, jobs, lambda op: setattr(op.put, "value", b"a job of some bytes"))
    write(kv, messages, jobs[1:args.jobs], lambda op: op.delete.SetInParent())

    def read(start, end, reverse=False):
        request = messages.ScanRequest(range={"start": start, "end": end}, limit=1, reverse=reverse)
        return [row.key for page in kv.Scan(request) for row in page.rows][0]

    last = jobs[args.jobs]
    measure("among live keys, for comparison", lambda: read(last, b"q0"))
    measure("first live key behind the deleted ones", lambda: read(jobs[1], b"q0"))
    measure("last live key before them", lambda: read(b"q/", last, reverse=True))
    heads = []
    measure("the head, each one deleted once read", lambda: heads.append(read(jobs[1], b"q0")),
            lambda: kv.Delete(messages.DeleteRequest(key=heads[-1])))
    assert heads == jobs[args.jobs:args.jobs + len(heads)]


if __name__ == "__main__":
    main()
