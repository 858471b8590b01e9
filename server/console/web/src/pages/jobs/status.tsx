// Describes the status of a job.
import type { ReactNode } from "react";
import { storeNow } from "../../api/session";
import type { Tone } from "../../api/stores";
import { showKey } from "../../text/bytes";
import { duration, millisOf } from "../../text/format";
import { Alert, Badge, PrefixLink } from "../../ui/blocks";

const TONES: Partial<Record<v1.JobStatus.State, Tone>> = {
  RUNNING: "info",
  PUBLISHING: "info",
  DONE: "good",
  FAILED: "bad",
};

export function isOver({ state }: v1.JobStatus): boolean {
  return state === "DONE" || state === "FAILED" || state === "CANCELLED";
}

function isIdle(job: v1.JobStatus): boolean {
  return job.state === "PENDING" && job.reason === "waiting for its input to change";
}

export function State({ job }: { job: v1.JobStatus }): ReactNode {
  if (job.standing?.failure && !isOver(job)) return <Badge tone="bad">retrying</Badge>;
  return isIdle(job) ? (
    <Badge tone="good">idle</Badge>
  ) : (
    <Badge tone={TONES[job.state] ?? "neutral"}>{job.state.toLowerCase()}</Badge>
  );
}

export function Warnings({ job }: { job: v1.JobStatus }): ReactNode {
  return job.warnings.map((warning) => <Alert key={warning}>{warning}</Alert>);
}

export function Inputs({ job }: { job: v1.JobStatus }): ReactNode {
  return job.spec?.inputs.map(({ prefix = "", range }, index) => (
    <div key={index}>
      {range ? (
        <span className="key">
          {showKey(atob(range.start))}..{showKey(atob(range.end))}
        </span>
      ) : (
        <PrefixLink of={atob(prefix)} />
      )}
    </div>
  ));
}

export function elapsed(job: v1.JobStatus): string {
  return duration((isOver(job) ? millisOf(job.ended) : storeNow()) - millisOf(job.submitted));
}

/** The age of the input that the output of a continuous job reflects. */
export function lag(job: v1.JobStatus): string {
  if (!job.standing) return "No output yet";
  return isIdle(job) ? "Up to date" : duration(storeNow() - millisOf(job.standing.current));
}
