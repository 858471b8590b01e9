"""Separates a child process from the connections, the identity and the leases of its parent."""
import os
import weakref
from typing import Protocol


class Renewable(Protocol):
    def after_fork(self) -> None: ...


# These are the parts of clients, because a queue or a lock may outlive its client object.
_parts: weakref.WeakSet[Renewable] = weakref.WeakSet()


def renew_after_fork(*parts: Renewable) -> None:
    _parts.update(parts)


def _renew_all() -> None:
    for part in _parts:
        part.after_fork()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_renew_all)
