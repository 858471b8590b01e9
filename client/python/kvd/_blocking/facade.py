"""Derives blocking methods from the core's, with the same signatures and documentation."""
from __future__ import annotations

import functools
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, Concatenate, Generic, ParamSpec, TypeVar

from kvd._core.io import T
from kvd._io.blocking import run

C = TypeVar("C")
R = TypeVar("R")
P = ParamSpec("P")
Entered = TypeVar("Entered", bound="Context[Any]")


class Facade(Generic[C]):
    def __init__(self, core: C) -> None:
        self._core = core


class Context(Facade[C]):
    def __enter__(self: Entered) -> Entered:
        run(self._core.__aenter__())
        return self

    def __exit__(self: Context[Any], *exception: object) -> None:
        run(self._core.__aexit__(*exception))


class Attribute(Generic[T]):
    """Reads the core's attribute of the same name."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, facade: Facade[Any], owner: type) -> T:
        value: T = getattr(facade._core, self._name)
        return value


def returning(convert: Callable[[T], R], method: Callable[Concatenate[Any, P], T],
              ) -> Callable[Concatenate[Any, P], R]:
    @functools.wraps(method)
    def call(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return convert(method(self, *args, **kwargs))
    return call


def plain(method: Callable[Concatenate[Any, P], T]) -> Callable[Concatenate[Any, P], T]:
    @functools.wraps(method)
    def call(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return method(self._core, *args, **kwargs)
    return call


def blocking(method: Callable[Concatenate[Any, P], Awaitable[T]],
             ) -> Callable[Concatenate[Any, P], T]:
    @functools.wraps(method)
    def call(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return run(method(self._core, *args, **kwargs))
    return call


def advance(iterator: AsyncIterator[T]) -> T:
    try:
        return run(iterator.__anext__())
    except StopAsyncIteration:
        raise StopIteration from None
