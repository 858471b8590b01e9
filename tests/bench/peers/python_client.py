#!/usr/bin/python3 -B
"""Compares the Python client on three stores with python3-etcd3 on three members of etcd, and a
word count in Python on one store with the same functions in a plain process."""
import argparse
import asyncio
import collections
import concurrent.futures
import itertools
import os
import pathlib
import random
import runpy
import statistics
import subprocess
import sys
import time

import etcd3

from systems import BIN, TESTS, Etcd, Kvd

sys.path.append(str(TESTS.parent / "client/python"))
import kvd  # noqa: E402

VALUE = random.Random(1).randbytes(256)
KEYS = [f"key/{n:06}" for n in range(1000)]
WORD_COUNT = TESTS.parent / "mapreduce/examples/python/word_count.py"


def keys_until(end):
    return (random.choice(KEYS) for _ in iter(lambda: time.monotonic() < end, False))


def threads_rate(call, threads, seconds):
    began = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(threads) as pool:
        counts = pool.map(lambda _: sum(1 for _ in map(call, keys_until(began + seconds))),
                          range(threads))
    return sum(counts) / (time.monotonic() - began)


async def tasks_rate(call, tasks, seconds):
    async def work():
        return len([await call(key) for key in keys_until(began + seconds)])

    began = time.monotonic()
    return sum(await asyncio.gather(*(work() for _ in range(tasks)))) / (time.monotonic() - began)


def report(rounds, cells):
    """Each cell has two measurements, which alternate."""
    for name, (ours, peer) in cells.items():
        pairs = [(ours(), peer()) for _ in range(rounds)]
        medians = " | ".join(f"{statistics.median(column):,.5g}" for column in zip(*pairs))
        print(f"| {name} | {medians} | {statistics.median(a / b for a, b in pairs):.2f} |",
              flush=True)


def compare_clients(rounds, seconds):
    program = subprocess.check_output([TESTS / "bench/peers/etcd35.sh"], text=True).strip()
    with Kvd() as stores, Etcd(program) as members, asyncio.Runner() as loop:
        db, aio = kvd.connect(stores.address()), kvd.aio.connect(stores.address())
        etcd = etcd3.client("127.0.0.1", members.port(members.leader()))
        for client, key in itertools.product((db, etcd), KEYS):
            client.put(key, VALUE)

        def put(client):
            return lambda key: client.put(key, VALUE)

        def threads(call, *counts):
            return lambda: max(threads_rate(call, count, seconds) for count in counts)

        def tasks(call, count):
            return lambda: loop.run(tasks_rate(call, count, seconds))

        report(rounds, {
            "Puts per s, one at a time": (threads(put(db), 1), threads(put(etcd), 1)),
            "Gets per s, one at a time": (threads(db.get, 1), threads(etcd.get, 1)),
            "The same puts with asyncio": (tasks(put(aio), 1), threads(put(etcd), 1)),
            "The same gets with asyncio": (tasks(aio.get, 1), threads(etcd.get, 1)),
            "Puts per s, 1,000 tasks": (tasks(put(aio), 1000), threads(put(etcd), 16, 64, 256))})
        loop.run(aio.close())


def plain_word_count(text):
    functions, groups = runpy.run_path(str(WORD_COUNT)), collections.defaultdict(list)
    with text.open() as lines:
        for line in lines:
            for key, value in functions["map"]("", line):
                groups[key].append(value)
    return [pair for group in groups.items() for pair in functions["reduce"](*group)]


def compare_word_count(rounds, megabytes):
    chance, words = random.Random(1), pathlib.Path("/usr/share/dict/words").read_text().split()
    chance.shuffle(words)
    zipf = list(itertools.accumulate(1 / rank for rank in range(1, len(words) + 1)))
    with Kvd(BIN, "--cores", os.cpu_count(), "--pipe-program", f"python3={sys.executable}",
             size=1) as store:
        text, results = store.home / "text", {}
        text.write_text("".join(" ".join(chance.choices(words, cum_weights=zipf, k=11)) + "\n"
                                for _ in range(megabytes * 10_000)))
        store.ctl("import", text, "--prefix", "text/", "--format", "text")
        jobs = kvd.connect(store.address()).jobs

        def timed(name, function):
            def measure():
                began = time.monotonic()
                results[name] = function()
                return time.monotonic() - began
            return measure

        def job(**limits):
            return timed("job", lambda: dict(jobs.run(WORD_COUNT, input="text/", limits=limits)))

        plain = timed("plain", lambda: plain_word_count(text))
        report(rounds, {f"Word count of {text.stat().st_size / 1e6:.0f} MB, s": (job(), plain),
                        "The same, one task at a time": (job(concurrency=1), plain)})
        assert results["job"] == {word.encode(): b"%d" % count for word, count in results["plain"]}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=2, help="0 omits the clients")
    parser.add_argument("--text-mb", type=int, default=100, help="0 omits the word count")
    options = parser.parse_args()
    print("| Measurement | kvd | Peer | kvd / peer |\n|---|---|---|---|")
    if options.seconds:
        compare_clients(options.rounds, options.seconds)
    if options.text_mb:
        compare_word_count(options.rounds, options.text_mb)


if __name__ == "__main__":
    main()
