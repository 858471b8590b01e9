"""The decorator `transactional` of both clients."""
import inspect
from collections.abc import Callable
from typing import Any, ParamSpec, Protocol, TypeVar, overload

P = ParamSpec("P")
Result = TypeVar("Result", covariant=True)
Txn = TypeVar("Txn", contravariant=True)


class Transactional(Protocol[Txn, P, Result]):
    """A function whose first argument, a transaction, is optional."""

    @overload
    def __call__(self, txn: Txn, /, *args: P.args, **kwargs: P.kwargs) -> Result: ...

    @overload
    def __call__(self, *args: P.args, **kwargs: P.kwargs) -> Result: ...


def in_transaction(function: Callable[..., Any], kind: type,
                   transact: Callable[[Any], Any]) -> Callable[..., Any]:
    """Calls `function` with a new transaction, unless the caller passes one of type `kind`."""
    at = int(next(iter(inspect.signature(function).parameters), "") in ("self", "cls"))

    def call(*args: Any, **kwargs: Any) -> Any:
        if len(args) > at and isinstance(args[at], kind):
            return function(*args, **kwargs)
        return transact(lambda txn: function(*args[:at], txn, *args[at:], **kwargs))
    return call
