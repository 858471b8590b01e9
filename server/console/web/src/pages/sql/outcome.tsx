// The progress and the result of a statement's job.
import { type ReactNode, useState } from "react";
import { call } from "../../api/client";
import { readOnly } from "../../api/session";
import { sleep } from "../../api/sleep";
import { ONCE, useQuery } from "../../state/query";
import { link } from "../../state/route";
import { plural, sentence } from "../../text/format";
import { Alert, Card, Loaded, PrefixLink } from "../../ui/blocks";
import { StatementError } from "../../ui/statement_error";
import { Result } from "../jobs/result";
import { elapsed, isOver, State, Warnings } from "../jobs/status";

const PAUSE_MS_MAX = 100;

export function drops(output?: v1.JobOutput): boolean {
  return output?.drop === "DROP_TABLE" || output?.drop === "DROP_VIEW";
}

function isSettled(job: v1.JobStatus): boolean {
  return isOver(job) || job.standing !== undefined;
}

/** The first load polls quickly, so that a short query needs no refresh. */
async function loadJob(job_id: string, signal: AbortSignal, first: boolean): Promise<v1.JobStatus> {
  for (let pause = 10; ; pause *= 1.4) {
    const { job } = await call("Jobs/GetJob", { job_id }, signal);
    if (!job) throw new Error(`there is no job ${job_id}`);
    if (!first || isSettled(job) || pause > PAUSE_MS_MAX) return job;
    await sleep(pause, signal);
  }
}

function Progress({ job }: { job: v1.JobStatus }): ReactNode {
  const [failure, setFailure] = useState("");
  const sum = (field: "tasks" | "tasks_done"): number =>
    job.phases.reduce((total, phase) => total + phase[field], 0);
  const cancel = (): void => {
    call("Jobs/CancelJob", { job_id: job.job_id }).catch((error) => setFailure(error.message));
  };
  return (
    <>
      <progress max={sum("tasks") || 1} value={sum("tasks_done")} />
      <header>
        <span>
          {sentence(job.reason) || `${sum("tasks_done")} of ${plural(sum("tasks"), "task")}`}
        </span>
        {!readOnly && (
          <button type="button" onClick={cancel}>
            Cancel
          </button>
        )}
      </header>
      {failure && <Alert>{failure}</Alert>}
    </>
  );
}

function Status({ job }: { job: v1.JobStatus }): ReactNode {
  const output = <PrefixLink of={atob(job.spec?.output?.prefix ?? "")} />;
  if (job.state === "FAILED")
    return <StatementError statement={job.spec?.query?.text} message={job.reason} />;
  if (job.state === "CANCELLED") return <p>The job was cancelled.</p>;
  if (!isSettled(job)) return <Progress job={job} />;
  if (job.standing?.failure) return <Alert>{job.reason || job.standing.failure}</Alert>;
  if (drops(job.spec?.output)) return <p>{output} is dropped.</p>;
  if (job.standing) return <p>The job keeps {output} up to date until it is cancelled.</p>;
  return (
    <p>
      {plural(job.output_records, "row")} {job.spec?.output?.prefix && <>written to {output} </>}
      in {elapsed(job)}
    </p>
  );
}

export function Outcome({ job_id }: { job_id: string }): ReactNode {
  const query = useQuery<v1.JobStatus>(
    [job_id],
    (signal, last) => loadJob(job_id, signal, !last),
    (job, signal) => sleep(isOver(job) ? ONCE : job.standing ? 3000 : 0, signal),
  );
  return (
    <Loaded query={query}>
      {(job) => (
        <>
          <Card
            title="Status"
            tools={
              <>
                <a href={link("jobs", { id: job_id })}>Job {job_id}</a>
                <State job={job} />
              </>
            }
          >
            <Status job={job} />
            <Warnings job={job} />
            {job.bad_count !== "0" && (
              <p className="note">Skipped {plural(job.bad_count, "bad record")}.</p>
            )}
          </Card>
          {(job.state === "DONE" || (job.standing && !isOver(job))) && !drops(job.spec?.output) && (
            <Result job={job} />
          )}
        </>
      )}
    </Loaded>
  );
}
