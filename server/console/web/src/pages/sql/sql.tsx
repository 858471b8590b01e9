// Runs and explains SQL statements. A link fills the editor, but never runs a statement.
import { type KeyboardEvent, type ReactNode, useEffect, useState } from "react";
import { call } from "../../api/client";
import { readOnly } from "../../api/session";
import { link, useRoute } from "../../state/route";
import { showKey } from "../../text/bytes";
import { kvctl } from "../../text/kvctl";
import { ActionDialog, useShowDialog } from "../../ui/action";
import { Card, Check, Heading } from "../../ui/blocks";
import { StatementError } from "../../ui/statement_error";
import { drops, Outcome } from "./outcome";
import { TableList } from "./table_list";

/** A response that needs no job. */
type Reply = { plan: string[] } | { statement: string; message: string };

async function submit(spec: v1.JobSpec): Promise<void> {
  const { job_id } = await call("Jobs/SubmitJob", { spec });
  location.assign(link("sql", { q: spec.query?.text, job: job_id }));
}

function CreateDialog({ spec, output }: { spec: v1.JobSpec; output: v1.JobOutput }): ReactNode {
  const [replace, setReplace] = useState(false);
  const prefix = showKey(atob(output.prefix));
  return (
    <ActionDialog
      title={`Create the ${spec.standing ? "materialized view" : "table"} ${prefix}`}
      verb={replace ? "Replace" : "Create"}
      danger={replace}
      command={kvctl("sql", spec.query?.text ?? "", replace && "--replace")}
      run={() => submit({ ...spec, output: { ...output, replace_all: replace } })}
    >
      <Check label={`Replace all keys under ${prefix}`} value={replace} onChange={setReplace} />
    </ActionDialog>
  );
}

function DropDialog({ spec, output }: { spec: v1.JobSpec; output: v1.JobOutput }): ReactNode {
  const kind = output.drop === "DROP_VIEW" ? "materialized view" : "table";
  return (
    <ActionDialog
      title={`Drop the ${kind} ${showKey(atob(output.prefix))}`}
      verb="Drop"
      danger
      command={kvctl("sql", spec.query?.text ?? "")}
      run={() => submit(spec)}
    />
  );
}

function Response({ reply }: { reply: Reply }): ReactNode {
  return "plan" in reply ? (
    <Card title="Plan">
      <pre>{reply.plan.join("\n")}</pre>
    </Card>
  ) : (
    <Card title="Error">
      <StatementError {...reply} />
    </Card>
  );
}

export function Sql(): ReactNode {
  const { q = "", job } = useRoute().params;
  const showDialog = useShowDialog();
  const [text, setText] = useState(q);
  const [reply, setReply] = useState<Reply>();
  const [busy, setBusy] = useState(false);
  // biome-ignore lint/correctness/useExhaustiveDependencies: a new job replaces the reply
  useEffect(() => {
    setText(q);
    setReply(undefined);
  }, [q, job]);
  const start = async (explainOnly: boolean): Promise<void> => {
    if (busy) return;
    setBusy(true);
    try {
      const { spec, explain } = await call("Jobs/PrepareQuery", { query: { text } });
      if (!spec) throw new Error("the store has returned no job");
      if (explain || explainOnly)
        setReply({ plan: (await call("Jobs/ExplainQuery", { spec })).lines });
      else if (spec.output && drops(spec.output))
        showDialog(<DropDialog spec={spec} output={spec.output} />);
      else if (spec.output?.prefix) showDialog(<CreateDialog spec={spec} output={spec.output} />);
      else await submit(spec);
    } catch (error) {
      setReply({ statement: text, message: (error as Error).message });
    }
    setBusy(false);
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    start(readOnly);
  };
  return (
    <>
      <Heading title="SQL" />
      <div className="with-details">
        <div className="stack">
          <Card
            title="Statement"
            tools={
              <>
                <small>Ctrl-Enter</small>
                {!readOnly && (
                  <button
                    type="button"
                    className="primary"
                    disabled={busy}
                    onClick={() => start(false)}
                  >
                    Run
                  </button>
                )}
                <button type="button" disabled={busy} onClick={() => start(true)}>
                  Explain
                </button>
              </>
            }
          >
            <textarea
              name="Statement"
              aria-label="SQL statement"
              placeholder="SELECT shop, sum(amount) FROM sales GROUP BY shop"
              rows={7}
              spellCheck={false}
              value={text}
              onChange={(event) => setText(event.target.value)}
              onKeyDown={onKeyDown}
            />
          </Card>
          {reply ? (
            <Response reply={reply} />
          ) : (
            job && /^\d{1,18}$/.test(job) && <Outcome key={job} job_id={job} />
          )}
        </div>
        <TableList choose={setText} />
      </div>
    </>
  );
}
