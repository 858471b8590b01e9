"""Submits MapReduce jobs and reads their results."""
from __future__ import annotations

import contextlib
import inspect
import warnings
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from typing import Any, Concatenate, ParamSpec

from kvd import errors
from kvd._core.arguments import Data, Duration, prefix_end, seconds, to_bytes
from kvd._core.batch.data_frame import to_data_frame, typed_data_frame
from kvd._core.batch.job_spec import job_spec
from kvd._core.batch.sql_values import row_parser
from kvd._core.connection.resuming_stream import ResumingStream
from kvd._core.connection.session import Session
from kvd._core.io import T
from kvd._core.kv.keys import Keys
from kvd._core.protocol import Message, to_dict, v1
from kvd.model import JobStatus

P = ParamSpec("P")

POLL_SECONDS_MIN, POLL_SECONDS_MAX = 0.02, 1.0
WATCH_SECONDS = 3.0


def _to_status(message: Message) -> JobStatus:
    fields = to_dict(message)
    return JobStatus(fields.pop("job_id"), message.spec.name, fields.pop("state"),
                     fields.pop("reason"), fields.pop("counters"), fields)


class Job:
    """A submitted job. Iteration waits for it, and yields its output as (key, value)."""

    def __init__(self, session: Session, id: int) -> None:
        self._session, self.id = session, id
        self._owner, self._warned = session.failover.cluster, False

    async def _call(self, method: str, request: Message, **options: Any) -> Message:
        return await self._session.call(method, request, owner=self._owner, **options)

    async def status(self) -> JobStatus:
        request = v1.GetJobRequest(job_id=self.id)
        return _to_status((await self._call("Jobs/GetJob", request)).job)

    async def wait(self, wait: Duration | None = None) -> JobStatus:
        """Waits until the job is done, or a continuous job has published its first output. Raises
        JobFailed, or WaitTimeout after `wait`."""
        io = self._session.io
        began, limit = io.now(), seconds(wait, "wait")
        while True:
            status = await self.status()
            if status.state in ("failed", "cancelled"):
                raise errors.JobFailed(f"job {self.id} {status.state}: {status.reason}")
            if status.state == "done" or status.details["standing"]["runs"]:
                self._warn(status)
                return status
            if (elapsed := io.now() - began) >= limit:
                raise errors.WaitTimeout(f"job {self.id} is still {status.state}")
            await io.sleep(min(max(elapsed / 20, POLL_SECONDS_MIN), POLL_SECONDS_MAX))

    def _warn(self, status: JobStatus) -> None:
        if not self._warned:
            self._warned = True
            for text in status.details["warnings"]:
                warnings.warn(f"job {self.id}: {text}", errors.ResultWarning, stacklevel=2)

    async def _watch_briefly(self) -> None:
        """Sees the end of a short job without the delay of polling."""
        io, request = self._session.io, v1.GetJobRequest(job_id=self.id)
        until, timeout = io.now() + WATCH_SECONDS, self._session.timeout(None) + WATCH_SECONDS
        stream = ResumingStream(self._session, "Jobs/WatchJob", request, owner=self._owner)
        with contextlib.closing(stream):
            while io.now() < until:
                update = await stream.read(timeout, until - io.now(), may_end=True)
                if update is None or update.job.standing.runs:
                    return

    async def _wait_or_cancel(self, watch: bool = False) -> JobStatus:
        try:
            if watch:
                await self._watch_briefly()
            return await self.wait()
        except BaseException as error:
            if not isinstance(error, Exception):
                with contextlib.suppress(errors.Error):
                    await self.cancel("the client was interrupted")
            raise

    async def cancel(self, reason: str = "") -> None:
        request = v1.CancelJobRequest(job_id=self.id, reason=reason)
        await self._call("Jobs/CancelJob", request, changes=True)

    async def logs(self) -> list[str]:
        """The lines that the job's code has printed, each preceded by its task."""
        log = await self._call("Jobs/FetchLog", v1.FetchLogRequest(job_id=self.id), takes=5)
        return [f"{line.task}: {line.text}" for line in log.lines]

    async def __aiter__(self) -> AsyncIterator[tuple[bytes, bytes]]:
        status = await self.wait()
        if prefix := status.details["spec"]["output"]["prefix"]:
            # A later job may have replaced the keys.
            at = status.details["output_timestamp"] if status.state == "done" else 0
            try:
                async for row in Keys(self._session).scan(prefix, at=at or None):
                    yield row.key[len(prefix):], row.value
            except errors.HistoryDiscarded as error:
                error.args = (f"the output of job {self.id} is older than the retained history; "
                              f"scan({prefix!r}) returns the current keys",)
                raise
            return
        async for page in self._pages():
            for item in page:
                yield item.key, item.value

    async def _pages(self) -> AsyncIterator[list[Message]]:
        """The rows of a finished job whose output is not in keys."""
        partition, partitions = 0, 1
        while partition < partitions:
            request = v1.FetchResultRequest(job_id=self.id, partition=partition)
            stream = ResumingStream(self._session, "Jobs/FetchResult", request, owner=self._owner)
            delivered = position = opened = 0
            while page := await stream.read(self._session.timeout(None), may_end=True):
                # A new stream repeats the partition from its first row.
                if opened != stream.opened:
                    opened, position = stream.opened, 0
                yield page.rows[delivered - position:]
                position += len(page.rows)
                delivered, partitions = max(delivered, position), page.partitions
            partition += 1

    async def to_pandas(self) -> Any:
        """The output as a DataFrame: a query's columns, or else `key` and `value`. If all values
        are JSON objects, their fields replace `value`."""
        rows = [row async for row in self]
        details = (await self.status()).details
        if not details["output_types"]:
            return to_data_frame(rows, details["output_columns"])
        parse = row_parser(details["output_types"])
        return typed_data_frame([parse(value) for _, value in rows], details["output_columns"])


def _taking(build: Callable[P, Message], method: Callable[[Any, Message], Awaitable[T]],
            ) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """Gives a method the parameters of `build`, in place of its result."""
    async def call(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await method(self, build(*args, **kwargs))

    call.__name__, call.__doc__ = method.__name__[1:], f"{method.__doc__}\n\n    {build.__doc__}"
    setattr(call, "__signature__", inspect.Signature([
        inspect.signature(call).parameters["self"], *inspect.signature(build).parameters.values()]))
    return call


class Jobs:
    def __init__(self, session: Session) -> None:
        self._session = session

    async def _submit(self, spec: Message) -> Job:
        """Starts a job."""
        request = v1.SubmitJobRequest(spec=spec, nonce=self._session.io.random() | 1)
        response = await self._session.call("Jobs/SubmitJob", request, takes=30, changes=True)
        return self.get(response.job_id)

    async def _run(self, spec: Message) -> Job:
        """Starts a job and waits for it. Ctrl-C or task cancellation cancels the job."""
        job = await self._submit(spec)
        await job._wait_or_cancel()
        return job

    async def _dry_run(self, spec: Message) -> dict[str, Any]:
        """Runs a job on its first ten records, and returns the fields of kvd.v1.DryRunResponse."""
        result = await self._session.call("Jobs/DryRun", v1.DryRunRequest(spec=spec), takes=60)
        if result.error:
            raise errors.JobFailed(result.error)
        return to_dict(result)

    submit = _taking(job_spec, _submit)
    run = _taking(job_spec, _run)
    dry_run = _taking(job_spec, _dry_run)

    def get(self, id: int) -> Job:
        return Job(self._session, id)

    async def functions(self) -> dict[str, Any]:
        """The built-in functions and templates, as the fields of kvd.v1.ListFunctionsResponse."""
        return to_dict(await self._session.call("Jobs/ListFunctions", v1.ListFunctionsRequest()))

    async def views(self, prefix: Data = b"") -> list[dict[str, Any]]:
        """The materialized views with keys under the prefix, as the fields of
        kvd.v1.ListViewsResponse.View. `warning` is empty unless the view has failed or lags."""
        start = to_bytes(prefix, "prefix")
        request = v1.ListViewsRequest(range={"start": start, "end": prefix_end(start)})
        response = await self._session.call("Jobs/ListViews", request)
        return [to_dict(view) for view in response.views if not view.dropped]

    async def list(self, *, open: bool = False, limit: int = 100,
                   before: int = 0) -> list[JobStatus]:
        """The newest first. `open`: only unfinished jobs. `before`: only lower IDs."""
        request = v1.ListJobsRequest(open=open, limit=limit, before=before)
        response = await self._session.call("Jobs/ListJobs", request)
        return [_to_status(job) for job in response.jobs]
