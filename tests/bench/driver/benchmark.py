"""The declaration of a benchmark: a generator of table rows, whose parameters are its options."""
import dataclasses
import importlib
import inspect
import pkgutil
import sys
from collections.abc import Callable, Iterator, Sequence
from typing import Any

Cell = str | float | None
# A list is a row of the table. A string is a remark below it, such as the version of a peer.
Rows = Iterator[list[Cell] | str]
Function = Callable[..., Rows]
Sizes = Sequence[int]


@dataclasses.dataclass(frozen=True)
class Benchmark:
    function: Function
    columns: tuple[str, ...]
    minutes: int  # an estimate of a full run on two cores
    smoke: dict[str, Any]  # the options of the smallest run
    requires: str  # an option that has no usable default, or ""

    @property
    def name(self) -> str:
        return self.function.__name__.replace("_", "-")

    @property
    def topic(self) -> str:
        return self.function.__module__.rpartition(".")[2]

    def defaults(self) -> dict[str, Any]:
        parameters = inspect.signature(self.function).parameters
        return {name: parameter.default for name, parameter in parameters.items()}

    def parse(self, option: str, text: str) -> Any:
        """Converts the text to the type of the option's default. Raises ValueError."""
        default = self.defaults()[option]
        if isinstance(default, bool):
            return bool(("no", "yes").index(text))
        if isinstance(default, tuple):
            return tuple(map(type(default[0]), text.split(",")))
        return type(default)(text)


_declared: dict[str, Benchmark] = {}


def benchmark(*columns: str, minutes: int, smoke: dict[str, Any],
              requires: str = "") -> Callable[[Function], Function]:
    def declare(function: Function) -> Function:
        one = Benchmark(function, columns, minutes, smoke, requires)
        assert one.name not in _declared and smoke.keys() <= one.defaults().keys(), one.name
        _declared[one.name] = one
        return function
    return declare


def all_benchmarks() -> dict[str, Benchmark]:
    for module in pkgutil.iter_modules(importlib.import_module("benchmarks").__path__):
        importlib.import_module(f"benchmarks.{module.name}")
    return _declared


def figure(cell: Cell) -> str:
    """A whole number in full, and any other number with at least three significant digits."""
    if cell is None or isinstance(cell, str):
        return cell or ""
    if isinstance(cell, int) or abs(cell) >= 99.95:
        return f"{cell:,.0f}"
    return f"{cell:.1f}" if abs(cell) >= 9.995 else f"{cell:#.3g}"


def note(*cells: Cell) -> None:
    """Prints progress or a detail that is not part of the table."""
    print(" ", *map(figure, cells), file=sys.stderr, flush=True)
