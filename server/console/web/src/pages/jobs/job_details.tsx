// One job.
import type { ReactNode } from "react";
import { call } from "../../api/client";
import { sleep } from "../../api/sleep";
import { ONCE, useCall, useQuery } from "../../state/query";
import { link } from "../../state/route";
import { showValue } from "../../text/bytes";
import { clock, count, dateTime, duration, plural, sentence } from "../../text/format";
import { kvctl } from "../../text/kvctl";
import { Action, ActionDialog } from "../../ui/action";
import { Alert, Card, Empty, Facts, Heading, KeyLink, Loaded, PrefixLink } from "../../ui/blocks";
import { StatementError } from "../../ui/statement_error";
import { Paged, Table } from "../../ui/table";
import { Result } from "./result";
import { elapsed, Inputs, isOver, lag, State, Warnings } from "./status";
import { Timeline } from "./timeline";

function Summary({ job }: { job: v1.JobStatus }): ReactNode {
  const output = atob(job.spec?.output?.prefix ?? "");
  const parameters = Object.entries({
    ...job.spec?.reduce?.parameters,
    ...job.spec?.map?.parameters,
  }).sort();
  const query = job.spec?.query;
  for (const [index, { text }] of query?.parameters.entries() ?? [])
    parameters.push([`$${index + 1}`, text === undefined ? "NULL" : `'${showValue(atob(text))}'`]);
  return (
    <Card title="Status" tools={<State job={job} />}>
      {job.reason &&
        (job.state === "FAILED" ? (
          <StatementError statement={query?.text} message={job.reason} />
        ) : (
          <p>{sentence(job.reason)}</p>
        ))}
      <Warnings job={job} />
      {query && <pre>{query.text}</pre>}
      <Facts
        facts={{
          Input: <Inputs job={job} />,
          Output: output && <PrefixLink of={output} />,
          "Time zone": query?.time_zone,
          User: job.spec?.submitter,
          Submitted: dateTime(job.submitted),
          Duration: elapsed(job),
          Remaining: job.left_ms !== "0" && `about ${duration(job.left_ms)}`,
          Lag: job.spec?.standing && !isOver(job) && lag(job),
          ...Object.fromEntries(
            job.phases.map(({ name, tasks, tasks_done }) => [
              sentence(name.toLowerCase()),
              <>
                {tasks_done} of {plural(tasks, "task")}
                <progress max={tasks || 1} value={tasks_done} />
              </>,
            ]),
          ),
        }}
      />
      {parameters.length > 0 && (
        <details>
          <summary>Parameters</summary>
          <pre>{parameters.map((pair) => pair.join(" = ")).join("\n")}</pre>
        </details>
      )}
    </Card>
  );
}

function Log({ job }: { job: v1.JobStatus }): ReactNode {
  const { job_id } = job;
  const query = useQuery(
    [job_id, isOver(job)],
    (signal) => call("Jobs/FetchLog", { job_id }, signal),
    isOver(job) ? ONCE : 5000,
  );
  return (
    <Card title="Log">
      <Loaded query={query}>
        {({ lines, missing_store_ids: missing }) => (
          <>
            {missing.length > 0 && (
              <Alert>{`The lines of these stores are missing: ${missing.join(", ")}`}</Alert>
            )}
            {lines.length === 0 ? (
              <Empty>The stores have no log lines of this job.</Empty>
            ) : (
              <Paged param="log" items={lines} size={500}>
                {(shown) => (
                  <pre>
                    {shown
                      .map(({ millis, task, text }) => `${clock(Number(millis))} ${task} ${text}\n`)
                      .join("")}
                  </pre>
                )}
              </Paged>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function JobDetails({ job_id }: { job_id: string }): ReactNode {
  const query = useCall("Jobs/GetJob", { job_id, attempts: true }, ({ job }, signal) =>
    sleep(job && isOver(job) ? ONCE : job?.standing ? 3000 : 0, signal),
  );
  const job = query.data?.job;
  return (
    <>
      <Heading
        title={
          <>
            <a href={link("jobs")}>Jobs</a>
            <span className="path">
              {job_id} · {job?.spec?.name}
            </span>
          </>
        }
      >
        {job?.spec?.query && (
          <a className="button" href={link("sql", { q: job.spec.query.text })}>
            Edit statement
          </a>
        )}
        {/* Cancelling a failed continuous job removes its health problem. */}
        {job && (!isOver(job) || (job.state === "FAILED" && job.spec?.standing)) && (
          <Action label="Cancel job">
            <ActionDialog
              title={`Cancel job ${job_id}`}
              verb="Cancel job"
              danger
              command={kvctl("job", "cancel", job_id)}
              run={() => call("Jobs/CancelJob", { job_id })}
            />
          </Action>
        )}
      </Heading>
      <Loaded query={query}>
        {({ job, attempts }) =>
          job && (
            <>
              <Summary job={job} />
              <Timeline job={job} attempts={attempts} />
              {(job.state === "DONE" || (job.standing && !isOver(job))) && <Result job={job} />}
              {job.bad_records.length > 0 && (
                <Card title={plural(job.bad_count, "skipped record")}>
                  <Table
                    columns={["Key", "Cause"]}
                    rows={job.bad_records.map(({ key, reason }) => [
                      <KeyLink of={atob(key)} />,
                      reason,
                    ])}
                  />
                </Card>
              )}
              <div className="columns">
                <Card title="Counters">
                  <Table
                    columns={["Name", "Value"]}
                    numeric={[1]}
                    empty="No counters."
                    rows={Object.entries(job.counters)
                      .sort()
                      .map(([name, value]) => [name, count(value)])}
                  />
                </Card>
                <Log job={job} />
              </div>
            </>
          )
        }
      </Loaded>
    </>
  );
}
