"""The Python client, and jobs in Python."""
import json
import textwrap

from model import DATA, Entry, under
from registry import KEYS, VALUES, step
from shell import line, require_equal
from steps.recipes import LOCKS, QUEUES, note_fence
from stores import SOURCE

JOB = "BINARY = True\ndef map(k, v): yield k, len(v)\ndef reduce(k, v): yield k, sum(v)"


def python(world, program):
    """Runs a program that has a client `db`, and returns its variable `result`."""
    text = (f"import json, kvd\ndb = kvd.connect(timeout=30)\n{textwrap.dedent(program)}\n"
            "print(json.dumps(result, default=bytes.decode))\ndb.close()")
    return json.loads(world.shell.run(line(
        "env", f"PYTHONPATH={SOURCE}/client/python", "/usr/bin/python3", "-B", "-c", text)).out)


@step("Kv.Scan, Jobs.SubmitJob", prefix=DATA)
def python_scan_and_job(world, prefix):
    expected = {key: entry.value for key, entry in under(world.data.keys, prefix).items()}
    rows, sizes = python(world, f"""
        code = kvd.Code("python", {JOB!r})
        job = db.jobs.run(map=code, reduce=code, input={prefix!r}, allow_empty=True)
        result = [*map(list, db.scan({prefix!r}))], list(job)""")
    require_equal(dict(rows), expected, "a scan in Python")
    require_equal(dict(sizes), {key: str(len(value.encode())) for key, value in expected.items()},
                  "the result of a job in Python")


@step("Kv.Pipeline", first=KEYS, second=KEYS)
def python_contended_appends(world, first, second):
    """Concurrent batches name two keys in both orders."""
    keys = sorted({first, second})
    python(world, f"""
        db.batch([kvd.Operation.put(key, "") for key in {keys!r}])
        import concurrent.futures
        def append(order):
            db.batch([kvd.Operation.append(key, "x") for key in {keys!r}[::order]])
        result = [*concurrent.futures.ThreadPoolExecutor(20).map(append, [1, -1] * 10)]""")
    world.data.apply([("put", key, "x" * 20) for key in keys])


@step("Kv.Pipeline", key=KEYS, value=VALUES)
def python_retried_work(world, key, value):
    """The second attempt of a work item writes a key, in a transaction with many reads."""
    attempt = python(world, f"""
        queue = db.queue("python-queue")
        queue.push({value!r})
        queue.take(ttl=60).retry(0.01)
        with queue.take(ttl=60) as work:
            db.transact(lambda txn: (
                txn.get_many(prefix + str(n) for prefix in {DATA!r} for n in range(200)),
                txn.put({key!r}, work.value), txn.delete("python-queue#"), work.done_in(txn)))
        result = work.attempt""")
    require_equal(attempt, 2, "the attempt count of a work item")
    world.data.keys[key] = Entry(value)


@step("Kv.Watch", prefix=DATA, value=VALUES)
def python_mirror(world, prefix, value):
    rows = python(world, f"""
        with db.mirror({prefix!r}) as mirror:
            mirror.wait_for(db.put("{prefix}k3", {value!r}))
            result = mirror.items()""")
    world.data.apply([("put", f"{prefix}k3", value)])
    expected = {key: entry.value for key, entry in under(world.data.keys, prefix).items()}
    require_equal(dict(rows), expected, "a mirror")


@step("Kv.CancelItem, Kv.GetQueue", queue=QUEUES)
def python_cancel_and_take_batch(world, queue):
    values = world.data.queues.setdefault(queue, [])
    values += ["kept"]
    found = python(world, f"""
        queue = db.queue({queue!r})
        cancelled = queue.push("cancelled")
        queue.push("kept")
        result = [queue.cancel(cancelled), queue.length().ready, queue.peek()[0].value]
        for work in queue.take_batch(2, wait=0, ttl=60):
            result.append(work.value)
            work.done()""")
    require_equal(found, [True, len(values), values[0], *values[:2]], "a queue in Python")
    del values[:2]


@step("Kv.Take, Kv.Finish")
def python_put_back(world):
    found = python(world, """
        queue, result = db.queue("python-returns", max_attempts=1), []
        db.transact(lambda txn: [queue.push_in(txn, value) for value in "ab"])
        queue.take(wait=0, ttl=60).put_back()
        for work in queue.take_batch(3, wait=0, ttl=60):
            result.append([work.value, work.attempt])
            work.done()""")
    require_equal(found, [["a", 1], ["b", 1]], "the items after one was put back")


@step("Kv.Acquire, Kv.Release, Kv.GetLeader", name=LOCKS)
def python_lead(world, name):
    number, leader = python(world, f"""
        try:
            with db.lead({name!r}, "python", wait=0.01, ttl=60) as lock:
                result = lock.number, db.leader({name!r}).number
        except kvd.WaitTimeout:
            result = 0, db.leader({name!r}).number""")
    require_equal(not number, name in world.model.held, "the refusal of a lock")
    if number:
        note_fence(world, name, number)
    require_equal(leader, world.model.fences[name], "the number of a leader")
