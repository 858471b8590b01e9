// The attempts of a job over time, by store.
import type { ReactNode } from "react";
import { clock, duration } from "../../text/format";
import { Card, Empty } from "../../ui/blocks";
import { Paged, Table } from "../../ui/table";

type Attempt = v1.GetJobResponse.Attempt;

/** Concurrent attempts get separate lanes. `attempts` are in the order of their starts. */
function lanesOf(attempts: Attempt[]): Attempt[][] {
  const lanes: Attempt[][] = [];
  for (const attempt of attempts) {
    const free = lanes.find((lane) => Number(lane.at(-1)?.end_ms) <= Number(attempt.start_ms));
    if (free) free.push(attempt);
    else lanes.push([attempt]);
  }
  return lanes;
}

function taskOf({ phase, task }: Attempt): string {
  return `${phase.toLowerCase()}-${task}`;
}

function traitsOf({ state, retry, speculative }: Attempt): string[] {
  return [
    state.toLowerCase(),
    ...(retry ? ["retry"] : []),
    ...(speculative ? ["speculative"] : []),
  ];
}

function Lanes({ attempts }: { attempts: Attempt[] }): ReactNode {
  const from = Number(attempts[0]?.start_ms);
  const span = Math.max(1, ...attempts.map(({ end_ms }) => Number(end_ms) - from));
  const stores = [...new Set(attempts.map(({ store_id }) => store_id))].sort(
    (a, b) => Number(a) - Number(b),
  );
  const bar = (attempt: Attempt, index: number): ReactNode => {
    const took = Number(attempt.end_ms) - Number(attempt.start_ms);
    const traits = traitsOf(attempt);
    return (
      <span
        key={index}
        className={["attempt", attempt.phase.toLowerCase(), ...traits].join(" ")}
        title={`${taskOf(attempt)}: ${traits.join(", ")}, ${duration(took)}`}
        style={{
          left: `${(100 * (Number(attempt.start_ms) - from)) / span}%`,
          width: `${(100 * took) / span}%`,
        }}
      >
        {took > span / 14 && taskOf(attempt)}
      </span>
    );
  };
  return (
    <div className="timeline">
      {stores.map((store) => (
        <div key={store} className="track">
          <small>Store {store}</small>
          <div>
            {lanesOf(attempts.filter(({ store_id }) => store_id === store)).map((lane, index) => (
              <div key={index} className="lane">
                {lane.map(bar)}
              </div>
            ))}
          </div>
        </div>
      ))}
      <div className="track">
        <div className="axis">
          {[0, 1, 2, 3, 4].map((part) => (
            <small key={part}>{part === 0 ? clock(from) : `+${duration((span * part) / 4)}`}</small>
          ))}
        </div>
      </div>
    </div>
  );
}

export function Timeline({ job, attempts }: { job: v1.JobStatus; attempts: Attempt[] }): ReactNode {
  const legend = ["map", "reduce", "failed", "cancelled", "retry", "speculative"].map((kind) => (
    <span key={kind} className="legend">
      <i className={`attempt ${kind}`} />
      {kind}
    </span>
  ));
  const unusual = attempts.filter(
    ({ state, speculative }) => speculative || state === "FAILED" || state === "CANCELLED",
  );
  const incomplete =
    job.phases.reduce((done, phase) => done + phase.tasks_done, 0) > attempts.length;
  return (
    <Card title="Tasks" tools={legend}>
      {attempts.length > 0 ? (
        <Lanes attempts={attempts} />
      ) : (
        <Empty>No attempts are recorded.</Empty>
      )}
      {incomplete && (
        <small>
          Earlier attempts are missing: only the controller's current leader keeps them, up to
          5,000.
        </small>
      )}
      <Paged param="attempts" items={unusual} size={5}>
        {(shown) => (
          <Table
            columns={["Task", "Store", "Attempt", "Error"]}
            rows={shown.map((attempt) => [
              taskOf(attempt),
              attempt.store_id,
              traitsOf(attempt).join(", "),
              attempt.error,
            ])}
          />
        )}
      </Paged>
    </Card>
  );
}
