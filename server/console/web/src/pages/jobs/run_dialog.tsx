// Submits a job from a template. The form follows the template's parameters.
import { type ReactNode, useState } from "react";
import { call, type Request } from "../../api/client";
import { ONCE, useCall } from "../../state/query";
import { link } from "../../state/route";
import { parseKey } from "../../text/bytes";
import { sentence } from "../../text/format";
import { kvctl, type Word } from "../../text/kvctl";
import { ActionDialog } from "../../ui/action";
import { Alert, Check, Field } from "../../ui/blocks";

const MAIN_PARAMETERS = ["select", "where", "value"];

interface Form {
  recipe: string;
  inputs: string[];
  parameters: [string, string][];
  output: string;
  continuous: boolean;
}

function commandOf(form: Form): string {
  const prefix = (text: string): Word => ({ before: "prefix:", data: parseKey(text) });
  return kvctl(
    "job",
    "run",
    form.recipe,
    ...form.inputs.flatMap((input) => ["--input", prefix(input)]),
    ...form.parameters.flatMap((pair) => ["-p", pair.join("=")]),
    ...(form.output ? ["--output", prefix(form.output)] : []),
    form.continuous && "--continuous",
  );
}

async function submit(form: Form): Promise<void> {
  if (form.inputs.includes("")) throw new Error("enter an input prefix");
  if ([...form.inputs, form.output].some((text) => text.startsWith("prefix:")))
    throw new Error('enter a prefix without "prefix:", such as sales/');
  const spec: Request<v1.JobSpec> = {
    recipe: form.recipe,
    inputs: form.inputs.map((input) => ({ prefix: btoa(parseKey(input)) })),
    parameters: Object.fromEntries(form.parameters),
    output: form.output ? { kind: "REPLACE", prefix: btoa(parseKey(form.output)) } : undefined,
    standing: form.continuous,
  };
  const { job_id } = await call("Jobs/SubmitJob", { spec });
  location.assign(link("jobs", { id: job_id }));
}

export function RunDialog(): ReactNode {
  const catalog = useCall("Jobs/ListFunctions", {}, ONCE);
  const [recipe, setRecipe] = useState("query");
  const [input, setInput] = useState("");
  const [second, setSecond] = useState("");
  const [output, setOutput] = useState("");
  const [continuous, setContinuous] = useState(false);
  const [values, setValues] = useState<Record<string, string>>({});
  const template = catalog.data?.recipes.find(({ name }) => name === recipe);
  const joins = template?.parameters.some(({ name }) => name === "left");
  // The store derives `left` and `right` from the two inputs.
  const parameters =
    template?.parameters.filter(({ name }) => name !== "left" && name !== "right") ?? [];
  const form: Form = {
    recipe,
    inputs: joins ? [input, second] : [input],
    parameters: Object.entries(values).filter(
      ([name, value]) => value && parameters.some((known) => known.name === name),
    ),
    output,
    continuous: continuous && output !== "",
  };
  const fields = (main: boolean): ReactNode[] =>
    parameters
      .filter(({ name, required }) => (required || MAIN_PARAMETERS.includes(name)) === main)
      .map(({ name, help, fallback }) => (
        <Field
          key={name}
          label={name}
          help={help}
          placeholder={fallback}
          value={values[name] ?? ""}
          onChange={(value) => setValues({ ...values, [name]: value })}
        />
      ));
  return (
    <ActionDialog title="Run a job" verb="Run" command={commandOf(form)} run={() => submit(form)}>
      {catalog.error && <Alert>{catalog.error.message}</Alert>}
      <label>
        Template
        <select name="Template" value={recipe} onChange={(event) => setRecipe(event.target.value)}>
          {catalog.data?.recipes.map(({ name }) => (
            <option key={name}>{name}</option>
          ))}
        </select>
        <small>{sentence(template?.help ?? "")}</small>
      </label>
      <Field label="Input prefix" value={input} onChange={setInput} />
      {joins && <Field label="Right input prefix" value={second} onChange={setSecond} />}
      {fields(true)}
      {fields(false).length > 0 && (
        <details>
          <summary>More parameters</summary>
          <div className="stack">{fields(false)}</div>
        </details>
      )}
      <Field
        label="Output prefix"
        help="Optional. The rows replace those of earlier jobs under this prefix."
        value={output}
        onChange={setOutput}
      />
      {output && (
        <Check
          label="Continuous: keep the output up to date"
          value={continuous}
          onChange={setContinuous}
        />
      )}
    </ActionDialog>
  );
}
