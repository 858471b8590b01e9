"""Executes the steps of conformance.txt with each client."""
import asyncio
import contextlib
import inspect
import json
import struct
import subprocess
import uuid
from functools import partial

import kvd
from kvd._io.blocking import run
from stores import BIN

ERRORS = {kvd.FailedPrecondition: "!precondition", kvd.InvalidArgument: "!invalid",
          kvd.NotFound: "!not found", kvd.WaitTimeout: "!wait", kvd.Aborted: "!aborted",
          kvd.UniqueViolation: "!exists", kvd.OutcomeUnknown: "!unknown"}
LONG = 60


@contextlib.contextmanager
def program(folder, address):
    with subprocess.Popen([BIN.parent / folder / "conformance_driver", address], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        def execute(*step):
            print(json.dumps(step), file=process.stdin, flush=True)
            return json.loads(process.stdout.readline())
        yield execute


def cpp(address):
    return program("tests/python", address)


def go(address):
    return program("tests/go", address)


@contextlib.contextmanager
def blocking(address):
    with kvd.connect(address, timeout=LONG) as db:
        steps = Steps(db)
        yield lambda *step: run(steps.execute(*step))


@contextlib.contextmanager
def asynchronous(address):
    with asyncio.Runner() as runner:
        steps = Steps(kvd.aio.connect(address, timeout=LONG))
        try:
            yield lambda *step: runner.run(steps.execute(*step))
        finally:
            runner.run(steps.db.close())


async def result(value):
    return await value if inspect.isawaitable(value) else value


async def pairs(rows):
    return [[*row] async for row in rows] if hasattr(rows, "__aiter__") else [*map(list, rows)]


# Tuple elements that JSON lacks are {TAG: TEXT}. Floating-point numbers are their bits.
ELEMENTS = {
    "int": (int, int, str),
    "bytes": (bytes, bytes.fromhex, bytes.hex),
    "uuid": (uuid.UUID, uuid.UUID, lambda value: value.hex),
    "double": (float, lambda text: struct.unpack(">d", bytes.fromhex(text))[0],
               lambda value: struct.pack(">d", value).hex()),
    "float": (kvd.tuples.Float32,
              lambda text: kvd.tuples.Float32(*struct.unpack(">f", bytes.fromhex(text))),
              lambda value: struct.pack(">f", value).hex())}


def to_element(value):
    if isinstance(value, dict):
        (tag, text), = value.items()
        return ELEMENTS[tag][1](text)
    return tuple(map(to_element, value)) if isinstance(value, list) else value


def from_element(value):
    for tag, (kind, _, to_text) in ELEMENTS.items():
        if type(value) is kind:
            return {tag: to_text(value)}
    return [*map(from_element, value)] if isinstance(value, tuple) else value


class Steps:
    """For both forms of the Python client. A step without a method here calls the client's."""

    def __init__(self, db):
        self.db, self.handles = db, {}

    async def execute(self, name, *arguments):
        try:
            value = await self.call(getattr(self, name, None) or getattr(self.db, name), arguments)
        except kvd.Error as error:
            names = (text for kind, text in ERRORS.items() if isinstance(error, kind))
            return next(names, f"!{error!r}")
        return json.loads(json.dumps(value, default=bytes.decode))

    async def call(self, function, arguments):
        *arguments, options = arguments if isinstance(arguments[-1], dict) else [*arguments, {}]
        if getattr(function, "__name__", "") in ("set_ttl", "extend_ttl"):
            arguments[1] /= 1000
        convert = {"when": lambda conditions: map(self.condition, conditions),
                   "lease": self.handles.get,
                   **dict.fromkeys(("ttl", "wait", "stale"), lambda ms: ms / 1000)}
        return await result(function(*arguments, **{
            name.replace("stale", "max_staleness"): convert.get(name, lambda same: same)(value)
            for name, value in options.items()}))

    def condition(self, words):
        if words[0] == "held":
            return self.handles[words[1]].still_held
        return getattr(kvd.Condition, words[0])(*words[1:])

    def queue(self, name):
        return self.db.queue(name, max_attempts=3)

    async def expires(self, key):
        return (await result(self.db.get_entry(key))).expires_at is not None

    def scan(self, start, end, **options):
        return pairs(self.db.scan(start=start, end=end, **options))

    def delete_range(self, start, end):
        return self.db.delete_range(start=start, end=end)

    async def batch(self, *branches, **options):
        success, failure = [[await self.call(getattr(kvd.Operation, kind), rest)
                             for kind, *rest in branch] for branch in branches]
        return (await result(self.db.batch(success, otherwise=failure, **options))).conditions_held

    async def transact(self, steps, timestamp=False, ordered_key=None):
        """Returns the results of the reads, the commit timestamp, or the nth ordered key."""
        committed, ordered = [], []

        async def body(txn):
            async def increment_all(prefix, count):
                keys = [f"{prefix}{n}" for n in range(count)]
                old = [int(value or 0) for value in await result(txn.get_many(keys))]
                for key, value in zip(keys, old):
                    txn.put(key, str(value + 1))
                return sum(old)

            async def push(name, text, ms):
                await result(self.queue(name).push_in(txn, text, delay=ms / 1000))

            ordered.clear()
            special = {
                **{name: partial(getattr(self, name), txn=txn)
                   for name in ("record_put", "record_get", "record_delete", "find")},
                "put_ordered": lambda *row: ordered.append(txn.put_ordered(*row)),
                "increment_all": increment_all,
                "scan": lambda start, end, limit, **options: txn.scan(
                    start=start, end=end, limit=limit, **options),
                "require": lambda words: txn.require(self.condition(words)),
                "push": push,
                "done": lambda name: self.handles[name].done_in(txn)}
            txn.on_commit(committed.append)
            values = [await self.call(special.get(name) or getattr(txn, name), rest)
                      for name, *rest in steps]
            return [value for value in values if value is not None]

        function = (lambda txn: run(body(txn))) if isinstance(self.db, kvd.Client) else body
        reads = await result(self.db.transactional(function)())
        if ordered_key is not None:
            return ordered[ordered_key].key
        return committed[0] if timestamp else reads

    async def watch(self, name, after):
        self.handles[name] = await result(self.db.watch(start="a", after=after or None))

    async def next(self, name, count):
        advance = next if isinstance(self.db, kvd.Client) else anext
        changes = [await result(advance(self.handles[name])) for _ in range(count)]
        return [[change.key, change.value] for change in changes]

    async def lease(self, name):
        self.handles[name] = await result(self.db.lease(LONG))

    def revoke(self, name):
        return self.handles[name].revoke()

    async def lock(self, name, key, wait=0, **options):
        lock = self.handles[name] = self.db.lock(key, ttl=LONG, wait=wait, owner=name, **options)
        await result(lock.acquire())
        return lock.held

    def release(self, name):
        return self.handles[name].release()

    async def leader(self, key):
        return (await result(self.db.await_leader(key, wait=0))).owner

    def barrier(self, key, parties, wait=0):
        return self.db.barrier(key, parties, wait=wait, ttl=LONG)

    def push(self, queue, value, ms):
        return self.queue(queue).push(value, delay=ms / 1000)

    async def take(self, name, queue, ms):
        work = self.handles[name] = await result(self.queue(queue).take(wait=ms / 1000, ttl=LONG))
        return [work.value, work.attempt]

    def done(self, name):
        return self.handles[name].done()

    def retry(self, name, ms):
        return self.handles[name].retry(ms / 1000)

    async def bulk(self, rows, replace):
        writer = self.db.bulk(start="a", end="z", replace=replace)
        for row in rows:
            writer.put(*row)
        return (await result(writer.commit())).rows

    async def job(self, source):
        code = kvd.Code("python", source)
        job = await result(self.db.jobs.run(input=("a", "z"), map=code, reduce=code))
        return {key.decode(): value for key, value in await pairs(job)}

    async def ttl(self, key):
        """In hours, rounded to the nearest."""
        try:
            remaining = await result(self.db.ttl(key))
        except kvd.NotFound:
            return "missing"
        return remaining and round(remaining / 3600)

    async def values(self, prefix):
        return [value for _, value in await pairs(self.db.scan(prefix))]

    async def scan_page(self, prefix, limit, **options):
        rows, token = await result(self.db.scan_page(prefix, limit=limit, **options))
        return [[row.key for row in rows], token]

    def pack(self, elements):
        return kvd.tuples.pack(to_element(elements)).hex()

    def unpack(self, text):
        return from_element(kvd.tuples.unpack(bytes.fromhex(text)))

    async def mirror(self, name, prefix):
        self.handles[name] = await result(self.db.mirror(prefix))

    async def mirrored(self, name, timestamp):
        await result(self.handles[name].wait_for(timestamp, wait=LONG))
        return self.handles[name].items()

    def record_put(self, name, id, text, txn=None):
        return self.db.collection(name).put(id, json.loads(text), txn=txn)

    def record_get(self, name, id, txn=None):
        return self.db.collection(name).get(id, txn=txn)

    def record_delete(self, name, id, txn=None):
        return self.db.collection(name).delete(id, txn=txn)

    async def records(self, name):
        return [row.id for row in (await result(self.db.collection(name).scan())).rows]

    def create_index(self, name, index, fields, unique):
        return self.db.collection(name).create_index(index, fields, unique=unique)

    def drop_index(self, name, index):
        return self.db.collection(name).drop_index(index)

    async def find(self, name, index, values, **options):
        """The IDs of each page. The default limit is 100."""
        pages, token = [], None
        while token or not pages:
            rows, token = await result(
                self.db.collection(name).find(index, *values, page_token=token, **options))
            pages.append([row.id for row in rows])
        return pages

    async def verify(self, name, repair):
        report = await result(self.db.collection(name).verify(repair=repair))
        return [report.records, report.missing, report.stale, report.invalid]

    async def length(self, queue):
        length = await result(self.queue(queue).length())
        return [length.ready, length.taken, length.delayed]

    async def peek(self, queue, count):
        return [[item.id, item.value] for item in await result(self.queue(queue).peek(count))]

    def cancel(self, queue, id):
        return self.queue(queue).cancel(id)

    def item_id(self, name):
        return self.handles[name].id

    async def take_batch(self, names, queue, ms):
        batch = await result(self.queue(queue).take_batch(len(names), wait=ms / 1000, ttl=LONG))
        self.handles.update(zip(names, batch))
        return [[work.value, work.attempt] for work in batch]
