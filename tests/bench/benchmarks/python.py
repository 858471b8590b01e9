"""The Python client beside python3-etcd3, and a job in Python beside a plain process."""
import asyncio
import collections
import concurrent.futures
import itertools
import pathlib
import random
import runpy
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from driver import SOURCE, turns
from driver.benchmark import Cell, Rows, benchmark
from driver.systems import Etcd, Kvd, etcd_version

import kvd

Call = Callable[[str], Any]
Measurement = Callable[[], float]

VALUE = random.Random(1).randbytes(256)
KEYS = [f"key/{n:06}" for n in range(1000)]
WORD_COUNT = SOURCE / "mapreduce/examples/python/word_count.py"


def keys_until(end: float) -> Iterator[str]:
    return (random.choice(KEYS) for _ in iter(lambda: time.monotonic() < end, False))


def threads_rate(call: Call, threads: int, seconds: float) -> float:
    began = time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(threads) as pool:
        counts = pool.map(lambda _: sum(1 for _ in map(call, keys_until(began + seconds))),
                          range(threads))
    return sum(counts) / (time.monotonic() - began)


async def tasks_rate(call: Call, tasks: int, seconds: float) -> float:
    async def work() -> int:
        return len([await call(key) for key in keys_until(began + seconds)])

    began = time.monotonic()
    return sum(await asyncio.gather(*(work() for _ in range(tasks)))) / (time.monotonic() - began)


def compare(label: str, rounds: int, *sides: Measurement) -> list[Cell]:
    ours, theirs = turns.alternate(sides, rounds, lambda measure: measure())
    return [label, statistics.median(ours), statistics.median(theirs),
            turns.median_ratio(ours, theirs)]


@benchmark("Measurement", "kvd", "python3-etcd3", "Ratio", minutes=2,
           smoke={"rounds": 1, "seconds": 0.3})
def python_client(rounds: int = 3, seconds: float = 2.0) -> Rows:
    """Puts and gets on three stores, and with python3-etcd3 on three members of etcd."""
    import etcd3  # only this benchmark requires it

    def put(client: Any) -> Call:
        return lambda key: client.put(key, VALUE)

    def threads(call: Call, *counts: int) -> Measurement:
        return lambda: max(threads_rate(call, count, seconds) for count in counts)

    def tasks(call: Call, count: int) -> Measurement:
        return lambda: loop.run(tasks_rate(call, count, seconds))
    with (Kvd() as stores, Etcd() as members, asyncio.Runner() as loop,
          kvd.connect(stores.address()) as db):
        aio = kvd.aio.connect(stores.address())
        etcd = etcd3.client("127.0.0.1", members.ports[members.leader()])
        for client, key in itertools.product((db, etcd), KEYS):
            client.put(key, VALUE)
        for label, ours, theirs in (
                ("Puts per s, one at a time", threads(put(db), 1), threads(put(etcd), 1)),
                ("Gets per s, one at a time", threads(db.get, 1), threads(etcd.get, 1)),
                ("The same puts with asyncio", tasks(put(aio), 1), threads(put(etcd), 1)),
                ("The same gets with asyncio", tasks(aio.get, 1), threads(etcd.get, 1)),
                ("Puts per s, 1,000 asyncio tasks", tasks(put(aio), 1000),
                 threads(put(etcd), 16, 64, 256))):
            yield compare(label, rounds, ours, theirs)
        loop.run(aio.close())
    yield etcd_version()


def plain_word_count(text: pathlib.Path) -> dict[bytes, bytes]:
    functions, groups = runpy.run_path(str(WORD_COUNT)), collections.defaultdict(list)
    with text.open() as lines:
        for line in lines:
            for key, value in functions["map"]("", line):
                groups[key].append(value)
    return {word.encode(): b"%d" % count
            for group in groups.items() for word, count in functions["reduce"](*group)}


@benchmark("Measurement", "kvd, s", "Plain process, s", "Ratio", minutes=3,
           smoke={"rounds": 1, "text_mb": 1})
def python_job(rounds: int = 3, text_mb: int = 100) -> Rows:
    """A word count in Python on one store, and with the same functions in a plain process."""
    chance, words = random.Random(1), pathlib.Path("/usr/share/dict/words").read_text().split()
    chance.shuffle(words)
    zipf = list(itertools.accumulate(1 / rank for rank in range(1, len(words) + 1)))
    results: dict[str, dict[bytes, bytes]] = {}

    def plain() -> float:
        return turns.timed(lambda: results.update(plain=plain_word_count(text)))

    def job(**limits: int) -> Measurement:
        return lambda: turns.timed(lambda: results.update(
            job=dict(db.jobs.run(WORD_COUNT, input="text/", limits=limits))))
    with (Kvd(1, "--pipe-program", f"python3={sys.executable}") as store,
          kvd.connect(store.address()) as db):
        text = store.home / "text"
        text.write_text("".join(" ".join(chance.choices(words, cum_weights=zipf, k=11)) + "\n"
                                for _ in range(text_mb * 10_000)))
        store.ctl("import", text, "--prefix", "text/", "--format", "text")
        for label, ours in ((f"Word count of {text.stat().st_size / 1e6:.0f} MB", job()),
                            ("The same, one task at a time", job(concurrency=1))):
            yield compare(label, rounds, ours, plain)
            assert results["job"] == results["plain"]
