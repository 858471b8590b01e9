"""Locks and queues of the blocking client."""
from kvd import aio
from kvd._blocking.facade import Attribute, Context, Facade, blocking, returning
from kvd._blocking.handles import Transaction
from kvd._core.arguments import Data, Duration
from kvd._io.blocking import run
from kvd.model import Condition


class Lock(Context[aio.Lock]):
    __doc__ = aio.Lock.__doc__
    held = Attribute[bool]()
    still_held = Attribute[Condition]()
    number = Attribute[int]()
    acquire = blocking(aio.Lock.acquire)
    release = blocking(aio.Lock.release)


class Work(Context[aio.Work]):
    __doc__ = aio.Work.__doc__
    id = Attribute[str]()
    value = Attribute[bytes]()
    attempt = Attribute[int]()
    held = Attribute[bool]()
    still_held = Attribute[Condition]()
    number = Attribute[int]()
    done = blocking(aio.Work.done)
    retry = blocking(aio.Work.retry)
    put_back = blocking(aio.Work.put_back)

    def done_in(self, txn: Transaction) -> None:
        self._core.done_in(txn._core)

    done_in.__doc__ = aio.Work.done_in.__doc__


def _wrap_batch(batch: list[aio.Work]) -> list[Work]:
    return [Work(work) for work in batch]


class Queue(Facade[aio.Queue]):
    __doc__ = aio.Queue.__doc__
    push = blocking(aio.Queue.push)
    take = returning(Work, blocking(aio.Queue.take))
    take_batch = returning(_wrap_batch, blocking(aio.Queue.take_batch))
    length = blocking(aio.Queue.length)
    peek = blocking(aio.Queue.peek)
    cancel = blocking(aio.Queue.cancel)

    def push_in(self, txn: Transaction, value: Data, *, delay: Duration = 0) -> str:
        """Adds an item when the transaction commits, and returns its ID."""
        return run(self._core.push_in(txn._core, value, delay=delay))
