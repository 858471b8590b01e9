"""Executes the steps of conformance.txt with each client."""
import asyncio
import contextlib
import inspect
import json
import subprocess

import kvd
from kvd._io.blocking import run
from stores import BIN

ERRORS = {kvd.FailedPrecondition: "!precondition", kvd.InvalidArgument: "!invalid",
          kvd.NotFound: "!not found", kvd.WaitTimeout: "!wait", kvd.Aborted: "!aborted"}
LONG = 60


@contextlib.contextmanager
def cpp(address):
    with subprocess.Popen([BIN.parent / "tests/python/conformance_driver", address], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        def execute(*step):
            print(json.dumps(step), file=process.stdin, flush=True)
            return json.loads(process.stdout.readline())
        yield execute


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


class Steps:
    """For both forms of the Python client. A step without a method here calls the client's."""

    def __init__(self, db):
        self.db, self.handles = db, {}

    async def execute(self, name, *arguments):
        try:
            value = await self.call(getattr(self, name, None) or getattr(self.db, name), arguments)
        except tuple(ERRORS) as error:
            return next(text for kind, text in ERRORS.items() if isinstance(error, kind))
        return json.loads(json.dumps(value, default=bytes.decode))

    async def call(self, function, arguments):
        *arguments, options = arguments if isinstance(arguments[-1], dict) else [*arguments, {}]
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
        success, failure = ([getattr(kvd.Operation, kind)(*rest) for kind, *rest in branch]
                            for branch in branches)
        return (await result(self.db.batch(success, otherwise=failure, **options))).conditions_held

    async def transact(self, steps, timestamp=False):
        committed = []

        async def body(txn):
            async def increment_all(prefix, count):
                keys = [f"{prefix}{n}" for n in range(count)]
                old = [int(value or 0) for value in await result(txn.get_many(keys))]
                for key, value in zip(keys, old):
                    txn.put(key, str(value + 1))
                return sum(old)

            special = {
                "increment_all": increment_all,
                "scan": lambda start, end, limit: txn.scan(start=start, end=end, limit=limit),
                "require": lambda words: txn.require(self.condition(words)),
                "push": lambda name, text, ms: self.queue(name).push_in(txn, text, delay=ms / 1000),
                "done": lambda name: self.handles[name].done_in(txn)}
            txn.on_commit(committed.append)
            values = [await self.call(special.get(name) or getattr(txn, name), rest)
                      for name, *rest in steps]
            return [value for value in values if value is not None]

        function = (lambda txn: run(body(txn))) if isinstance(self.db, kvd.Client) else body
        reads = await result(self.db.transactional(function)())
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
