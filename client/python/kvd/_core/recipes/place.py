"""A place in the line of a lock or barrier: a numbered key with its own lease."""
from kvd._core.connection.session import Session
from kvd._core.kv.leases import Lease
from kvd._core.kv.transact import transact
from kvd._core.kv.transaction import Transaction
from kvd._core.recipes.entries import numbered, parse_counter

EXCLUSIVE, SHARED, PARTY = b"x", b"s", b"p"


async def take_place(session: Session, name: bytes, value: bytes, lease: Lease) -> int:
    """Returns the number of the place."""
    counter = name + b"#"

    async def take(txn: Transaction) -> int:
        last = await txn.get(counter)
        if last is None:
            # A scan also conflicts with a counter that is created and deleted again.
            await txn.scan(start=counter, end=counter + b"\0")
        # A delete or a restore can lower the counter; the clock keeps numbers from repeating.
        millis, ticks = divmod(txn._snapshot.timestamp, 1 << 18)
        number = max(parse_counter(counter, last) + 1, millis * 1000 + min(ticks, 999))
        txn.put(counter, b"%d" % number)
        txn.put(numbered(name + b"/", number), value, lease=lease)
        return number

    return await transact(session, take)
