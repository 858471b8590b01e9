"""Runs SQL statements."""
from __future__ import annotations

from collections.abc import AsyncIterator, Mapping, Sequence
from typing import Any

from kvd import errors
from kvd._core.batch.data_frame import typed_data_frame
from kvd._core.batch.job_spec import job_limits
from kvd._core.batch.jobs import Job, Jobs
from kvd._core.batch.sql_values import Row, row_parser, to_parameter
from kvd._core.connection.failure import NOT_SUPPORTED
from kvd._core.connection.session import Session
from kvd._core.protocol import Message, v1
from kvd.model import JobStatus


class SqlResult:
    """The result of a statement. Iteration streams its rows as tuples; CREATE has none."""

    def __init__(self, job: Job | None, status: JobStatus | None, plan: Sequence[str] = ()) -> None:
        self._status, self._plan = status, plan
        details = status.details if status else {}
        self.job = job
        """None for EXPLAIN. Cancel it to stop the maintenance of a materialized view."""
        self.columns: list[str] = details.get("output_columns", ["QUERY PLAN"])
        self.types: list[str] = details.get("output_types", ["text"])
        """The SQL type of each column."""
        self.row_count: int = details.get("output_records", len(plan))
        """The rows that a SELECT returns, or that a CREATE TABLE has written."""
        self.skipped: int = details.get("bad_count", 0)
        """The bad records that were skipped."""
        self.warnings: list[str] = details.get("warnings", [])
        """Reasons to doubt the rows, such as a stale view. Each is also a `kvd.ResultWarning`."""

    async def __aiter__(self) -> AsyncIterator[Row]:
        for line in self._plan:
            yield (line,)
        if self.job and self._status and not self._status.details["spec"]["output"]["prefix"]:
            parse = row_parser(self.types)
            async for page in self.job._pages():
                for row in page:
                    yield parse(row.value)

    async def all(self) -> list[Row]:
        return [row async for row in self]

    async def to_pandas(self) -> Any:
        """The rows as a DataFrame. Values of the type numeric remain `Decimal`."""
        return typed_data_frame(await self.all(), self.columns)


def to_query(statement: str, parameters: Sequence[object], time_zone: str) -> Message:
    query = v1.Query(text=statement, time_zone=time_zone)
    for number, value in enumerate(parameters, 1):
        query.parameters.add(text=to_parameter(value, number))
    return query


async def execute(session: Session, query: Message, *, at: int | None, replace: bool, name: str,
                  priority: int, limits: Mapping[str, int] | None) -> SqlResult:
    options = v1.JobSpec(name=name, timestamp=at, priority=priority, limits=job_limits(limits))
    try:
        prepared = await session.call("Jobs/PrepareQuery", v1.PrepareQueryRequest(query=query))
    except errors.FailedPrecondition as error:
        if str(error) == NOT_SUPPORTED:
            error.args = (f"SQL needs cluster version 12; {error}",)
        raise
    spec = prepared.spec
    spec.MergeFrom(options)
    if replace:
        if not spec.output.prefix:
            raise errors.InvalidArgument(
                "replace applies only to CREATE TABLE and CREATE MATERIALIZED VIEW")
        spec.output.replace_all = True
    if prepared.explain:
        plan = await session.call("Jobs/ExplainQuery", v1.ExplainQueryRequest(spec=spec), takes=25)
        return SqlResult(None, None, list(plan.lines))
    while True:
        cluster = session.failover.cluster
        try:
            job = await Jobs(session)._submit(spec)
            return SqlResult(job, await job._wait_or_cancel(watch=True))
        except (errors.OutcomeUnknown, errors.Aborted, errors.JobFailed):
            # A job does not move with the client, but a query without an output can run again.
            if spec.output.prefix or cluster is session.failover.cluster:
                raise
