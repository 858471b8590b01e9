"""The party that completes a round deletes its places, and records the last number."""
from kvd import errors
from kvd._core.connection.session import Session
from kvd._core.kv.keys import Keys
from kvd._core.kv.leases import Lease
from kvd._core.protocol import RequestItem
from kvd._core.recipes.entries import await_change, number_of, parse_counter, read_entries
from kvd.model import Condition, Operation

PARTIES_MAX = 1000


async def _try_to_open(session: Session, name: bytes, parties: int) -> None:
    while True:
        places, timestamp = await read_entries(session, name + b"/", parties)
        if len(places) < parties:
            return
        operations = [Operation.delete(place.key) for place in places]
        operations.append(Operation.put(name + b"!", b"%d" % number_of(places[-1])))
        unchanged = Condition.unchanged(places[0].key, places[-1].key + b"\0", timestamp)
        if (await Keys(session).batch(operations, when=unchanged, otherwise=[])).conditions_held:
            return


async def arrive(session: Session, lease: Lease, name: bytes, parties: int, wait: float) -> None:
    if not 0 < parties <= PARTIES_MAX:
        raise errors.LimitExceeded(f"parties is {parties}, it must be from 1 to {PARTIES_MAX}")
    until, line, keys = session.io.now() + wait, name + b"/", Keys(session)
    enter = RequestItem(acquire={"name": name, "lease_id": lease.id, "mode": "PARTY"})
    number = (await session.serve(enter)).number
    await _try_to_open(session, name, parties)
    while lease.alive:
        own, timestamp = await read_entries(session, line, 1, first=number, last=number)
        if not own:
            break
        if session.io.now() < until:
            await await_change(session, own[0].key, timestamp, until)
        elif await keys.delete(own[0].key):
            raise errors.WaitTimeout(f"barrier {name!r}: not all {parties} parties have arrived")
    if parse_counter(name + b"!", await keys.get(name + b"!")) < number or not lease.alive:
        raise errors.LeaseLost(f"barrier {name!r}: this party's place has expired or was deleted; "
                               "the others may have passed without it")
