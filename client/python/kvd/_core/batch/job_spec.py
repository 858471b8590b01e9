"""Builds the specification of a job."""
from __future__ import annotations

import os
import pathlib
import tokenize
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal, Union

from kvd._core.arguments import Data, to_bytes
from kvd._core.protocol import Message, v1
from kvd.errors import InvalidArgument
from kvd.job import defines

Input = Union[Data, tuple[Data, Data]]

ORDERS = {"none": "NO_ORDER", "partition": "WITHIN_PARTITION", "total": "TOTAL"}
AGGREGATORS = {name: name.upper() for name in ("sum", "count", "min", "max", "topk", "hll")}


@dataclass(frozen=True)
class Code:
    """One function of a job. `text` is a name, a script's source or a command line."""

    kind: Literal["builtin", "lua", "python", "native", "pipe"]
    text: str
    params: Mapping[str, object] | None = None


def read_source(path: str | os.PathLike[str]) -> str:
    with tokenize.open(path) as file:
        return file.read()


def to_parameters(params: Mapping[str, object] | None) -> dict[str, str]:
    for name, value in (params or {}).items():
        if value is None or isinstance(value, (list, tuple, set, dict)):
            raise TypeError(f"parameter {name} must be text or a number, not {value!r:.60}")
    return {name: str(value).lower() if isinstance(value, bool)
            else value.decode() if isinstance(value, bytes) else str(value)
            for name, value in (params or {}).items()}


def _choice(name: str, value: str | None, choices: dict[str, str]) -> str | None:
    if value is not None and value not in choices:
        raise InvalidArgument(f"{name} is {value!r}, it must be one of: {', '.join(choices)}")
    return value and choices[value]


def job_limits(limits: Mapping[str, int] | None) -> dict[str, int]:
    for limit in limits or {}:
        _choice("a limit's name", limit, dict.fromkeys(v1.JobLimits.DESCRIPTOR.fields_by_name, ""))
    return dict(limits or {})


def job_spec(job: str | os.PathLike[str] | None = None, *, input: Input | list[Input],
             output: Data | None = None, params: Mapping[str, object] | None = None,
             map: Code | None = None, combine: Code | None = None, reduce: Code | None = None,
             partition: Code | None = None, aggregator: str | None = None, top: int = 0,
             order: str | None = None, reducers: int = 0, name: str = "", at: int | None = None,
             merge: bool = False, replace: bool = False, continuous: bool = False,
             allow_empty: bool = False, priority: int = 0, split_bytes: int = 0,
             limits: Mapping[str, int] | None = None) -> Message:
    """`job` is a .py file or the name of a template. `input` is a prefix, a pair (start, end), or a
    list of these. `output` is a prefix; without it, the stores keep the rows as files. `limits` has
    fields of kvd.v1.JobLimits. The other arguments match the options of `kvctl job run`."""
    for argument, value in (("input", input), ("output", output)):
        if isinstance(value, str) and (value.startswith("prefix:") or argument == "output"
                                       and value in ("csv", "json", "inline")):
            raise InvalidArgument(f"{argument} is {value!r}, which is kvctl's notation: give a key "
                                  'prefix such as "results/", or bytes for exactly this prefix')
    spec = v1.JobSpec(
        name=name, parameters=to_parameters(params), top=top, reducers=reducers, timestamp=at,
        aggregator=_choice("aggregator", aggregator, AGGREGATORS), priority=priority,
        order=_choice("order", order, ORDERS), standing=continuous, allow_empty=allow_empty,
        slice_bytes=split_bytes, limits=job_limits(limits),
        output={"kind": "MERGE" if merge else "JSON_LINES" if output is None else "REPLACE",
                "prefix": to_bytes(output or b"", "output"), "replace_all": replace})
    for one in input if isinstance(input, list) else [input]:
        if isinstance(one, tuple):
            start, end = (to_bytes(bound, "input") for bound in one)
            spec.inputs.add(range={"start": start, "end": end})
        else:
            spec.inputs.add(prefix=to_bytes(one, "input"))
    codes = {"map": map, "combine": combine, "reduce": reduce, "partition": partition}
    if isinstance(job, str) and not job.endswith(".py"):
        spec.recipe = job
    elif job is not None:
        source, spec.name = read_source(job), name or pathlib.Path(job).stem
        for role in codes:
            if not codes[role] and (role == "map" or defines(source, role)):
                codes[role] = Code("python", source)
    elif not name:
        spec.name = map.kind if isinstance(map, Code) else "job"
    for role, code in codes.items():
        if code is None:
            continue
        if not isinstance(code, Code):
            raise TypeError(f"{role} must be a kvd.Code, not {code!r}: put Python functions into a "
                            "file, and pass its path")
        getattr(spec, role).CopyFrom(
            v1.Code(parameters=to_parameters(code.params), **{code.kind: code.text}))
    return spec
