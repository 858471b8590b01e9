"""Repeated measurements and their statistics."""
import statistics
import time
from collections.abc import Callable, Iterable, Sequence
from typing import Any, TypeVar

from driver.benchmark import note

Side = TypeVar("Side")
Value = TypeVar("Value")
Result = dict[str, Any]  # the JSON object of kvbench or another load generator

OTHERS_MAX = 0.10
TRIES = 3


def alternate(sides: Iterable[Side], rounds: int,
              measure: Callable[[Side], Value]) -> list[list[Value]]:
    """The results of each side. The sides take turns, because the machine's speed varies."""
    order = list(sides)
    turns = [[measure(side) for side in order] for _ in range(rounds)]
    return [list(results) for results in zip(*turns)]


def undisturbed(measure: Callable[[], Result], tries: int = TRIES) -> Result:
    """Repeats a measurement while other processes use more than a tenth of the machine."""
    for _ in range(tries):
        result = measure()
        # CPU time is counted in ticks, which are too coarse for a shorter measurement.
        result["busy"] = result["other_cpu_share"] > OTHERS_MAX and result["seconds"] > 0.2
        if not result["busy"]:
            break
        note(f"other processes used {result['other_cpu_share']:.0%} of the machine")
    return result


def values(results: Sequence[Result], field: str) -> list[float]:
    """A field of the undisturbed results, or of all if none is undisturbed."""
    quiet = [result for result in results if not result.get("busy")]
    return [(result | result.get("latency", {}))[field] for result in quiet or results]


def median(results: Sequence[Result], field: str) -> float:
    return statistics.median(values(results, field))


def spread(results: Sequence[Result], field: str) -> str:
    """The range of a field relative to its median, and whether all runs were disturbed."""
    figures = values(results, field)
    busy = ", busy" if all(result.get("busy") for result in results) else ""
    return f"{100 * (max(figures) - min(figures)) / (median(results, field) or 1):.0f} %{busy}"


def median_ratio(ours: Iterable[float], theirs: Iterable[float]) -> float:
    """The median over pairs of adjacent turns."""
    return statistics.median(a / b for a, b in zip(ours, theirs, strict=True))


def ratio_quartiles(ours: Iterable[float], theirs: Iterable[float]) -> str:
    """The same with the quartiles. Requires two turns."""
    low, middle, high = statistics.quantiles(a / b for a, b in zip(ours, theirs, strict=True))
    return f"{middle:.2f} ({low:.2f} to {high:.2f})"


def timed(function: Callable[..., object], *arguments: object) -> float:
    """The duration of a call in seconds."""
    began = time.monotonic()
    function(*arguments)
    return time.monotonic() - began
