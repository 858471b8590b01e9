"""The counter that numbers a queue's items."""
import contextlib

from kvd import errors
from kvd._core.connection.session import Session
from kvd._core.kv.keys import Keys
from kvd.model import Condition


async def initial_count(session: Session, counter: bytes) -> int:
    """The value from which a missing counter counts. That is 0 for a new queue. If the retained
    history shows a deleted counter, an undo may bring back its items, so it is the Unix time in
    microseconds."""
    keys, since = Keys(session), 1
    # Each refusal names the beginning of the history, which may advance before the next attempt.
    while True:
        try:
            await keys.batch([], when=Condition.unchanged(counter, counter + b"\0", since))
            return 0
        except (errors.ConditionFailed, errors.HistoryDiscarded):
            pass
        except (errors.FailedPrecondition, errors.InvalidArgument):
            return 0  # a cluster below version 4 has neither the condition nor an undo
        try:
            await keys.get(counter, at=since)
        except errors.HistoryDiscarded as discarded:
            if discarded.oldest > since:
                since = discarded.oldest
                continue
        return int(session.io.wall_time() * 1e6)


async def increment_counter(session: Session, counter: bytes) -> int:
    """Increments the counter, which begins at `initial_count`, and returns its new value."""
    keys = Keys(session)
    while True:
        with contextlib.suppress(errors.ConditionFailed):
            return await keys.increment(counter, when=Condition.present(counter))
        initial = await initial_count(session, counter)
        with contextlib.suppress(errors.ConditionFailed):
            await keys.put(counter, b"%d" % initial, when=Condition.absent(counter))
