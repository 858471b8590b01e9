"""The Python worker of shared_recipes_test.py: shared_worker.py ADDRESSES.

It runs with the package of each release from 0.3.0 on.
"""
import contextlib
import json
import sys

import kvd

PATIENT = {"ttl": 120, "wait": 120}


def write(users, id, record):
    with contextlib.suppress(kvd.UniqueViolation, kvd.OutcomeUnknown):
        users.delete(id) if record is None else users.put(id, record)


def main():
    with kvd.connect(sys.argv[1], timeout=60) as db:
        queue = db.queue("mail")
        for item, id, record in map(str.split, sys.stdin):
            with db.lock("lock", **PATIENT) as lock:
                db.append("log", f"{lock.number} {item}\n")
                queue.push(item)
                db.append("log", f"{lock.number} {item}\n")
            with queue.take(**PATIENT) as work:
                if hasattr(db, "collection"):
                    write(db.collection("users"), id, json.loads(record))
            print(work.value.decode(), flush=True)


if __name__ == "__main__":
    main()
