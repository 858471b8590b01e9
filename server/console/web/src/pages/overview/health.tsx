// The health verdict, and each problem with its remedy.
import type { ReactNode } from "react";
import type { Store, Tone } from "../../api/stores";
import { useCall } from "../../state/query";
import { dateTime, duration, plural, sentence } from "../../text/format";
import { Badge, Facts, Loaded } from "../../ui/blocks";
import { Command } from "../../ui/command";
import { Paged } from "../../ui/table";

type Problem = v1.ListTroublesResponse.Trouble;

const TONES: Record<Problem["severity"], Tone> = {
  SEVERITY_UNSPECIFIED: "neutral",
  NOTICE: "info",
  WARNING: "warning",
  CRITICAL: "bad",
};

function verdictOf({ troubles, whole }: v1.ListTroublesResponse): [string, Tone] {
  const worst = troubles[0]?.severity;
  if (worst === "CRITICAL") return ["Critical", "bad"];
  if (worst === "WARNING") return ["At risk", "warning"];
  return whole ? ["Healthy", "good"] : ["Unknown", "neutral"];
}

const ago = (seconds: string): string => `${duration(Number(seconds) * 1000)} ago`;

function ProblemRow({ problem }: { problem: Problem }): ReactNode {
  return (
    <article className="problem">
      <Badge tone={TONES[problem.severity]}>{problem.severity.toLowerCase()}</Badge>
      <div>
        <b>{sentence(problem.what)}</b> <small className="key">{problem.name}</small>
        <p>{sentence(problem.meaning)}</p>
        {problem.command && <Command>{problem.command}</Command>}
      </div>
    </article>
  );
}

function Verdict({
  health,
  stale,
  stores,
}: {
  health: v1.ListTroublesResponse;
  stale: boolean;
  stores: Store[];
}): ReactNode {
  const [verdict, tone] = stale ? ["Unknown", "neutral"] : verdictOf(health);
  const { troubles, whole, last_backup: backup, last_verification: verification } = health;
  const noBackup = whole ? "None" : "Unknown";
  return (
    <>
      <div className={`verdict ${tone}`}>
        <output>
          <strong>{verdict}</strong>
          {troubles.length > 0 ? plural(troubles.length, "finding") : "No problems found"}
          {!whole && ", without the controller's view"}
        </output>
        <Facts
          facts={{
            "Unreachable stores": stores
              .flatMap(({ tone, store_id }) => (tone === "bad" ? store_id : []))
              .join(", "),
            "Last backup": backup ? `${ago(backup.seconds)}, in ${backup.name}` : noBackup,
            "Restorable up to": backup ? dateTime(backup.timestamp) : "",
            "Last verification": verification
              ? `${health.verification_error ? "Failed" : "Passed"} ${ago(verification.seconds)}`
              : backup && "None",
          }}
        />
      </div>
      <Paged param="problems" items={troubles} size={5}>
        {(problems) =>
          problems.map((problem, index) => <ProblemRow key={index} problem={problem} />)
        }
      </Paged>
    </>
  );
}

export function Health({ stores = [] }: { stores?: Store[] }): ReactNode {
  const query = useCall("Cluster/ListTroubles", {});
  return (
    <section className="card" aria-label="Health">
      <Loaded query={query}>
        {(health) => <Verdict health={health} stores={stores} stale={Boolean(query.error)} />}
      </Loaded>
    </section>
  );
}
