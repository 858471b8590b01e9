// Writes one key, only if it still has the version that the user saw.
import { type ReactNode, useState } from "react";
import { call, type Request } from "../../api/client";
import { link } from "../../state/route";
import {
  type Bytes,
  fromHex,
  fromText,
  parseKey,
  showKey,
  toEditable,
  toHex,
} from "../../text/bytes";
import { dateTime } from "../../text/format";
import { indentJson } from "../../text/json";
import { kvctl, type Word } from "../../text/kvctl";
import { guessFormat } from "../../text/values";
import { ActionDialog } from "../../ui/action";
import { Check, Field } from "../../ui/blocks";

const ARGUMENT_BYTES_MAX = 4096;

/** Without `version`, the key must not exist. */
async function compareAndSet(
  name: Bytes,
  version: string | undefined,
  operation: Request<v1.BatchOperation>,
): Promise<void> {
  const key = btoa(name);
  const condition = version ? { key, version_equals: version } : { key, absent: true };
  const { conditions_held, current_version } = await call("Kv/Batch", {
    conditions: [condition],
    operations: [{ key, ...operation }],
  });
  if (conditions_held) return;
  if (!version) throw new Error("the key already exists. Nothing was written.");
  const change = current_version === "0" ? "deleted" : `changed at ${dateTime(current_version)},`;
  throw new Error(`the key was ${change} after you opened this dialog. Nothing was written.`);
}

function ttlMillis(seconds: string): string | undefined {
  const millis = Math.ceil(Number(seconds) * 1000);
  return millis > 0 && Number.isSafeInteger(millis) ? String(millis) : undefined;
}

export function EditDialog({ name, base }: { name: Bytes; base?: v1.Version }): ReactNode {
  const before = atob(base?.value ?? "");
  const [keyText, setKeyText] = useState(showKey(name));
  const [hex, setHex] = useState(toEditable(before) === undefined);
  const [text, setText] = useState(() => toEditable(before) ?? toHex(before, " ").trim());
  const [ttl, setTtl] = useState("");
  const key = parseKey(keyText);
  const value = hex ? fromHex(text) : fromText(text);
  const converted =
    value === undefined ? undefined : hex ? toEditable(value) : toHex(value, " ").trim();
  const ttl_ms = ttlMillis(ttl);
  const keep_lifetime = Boolean(base && (base.leased || base.expires_at !== "0"));

  const words: Word[] =
    value !== undefined && value.length <= ARGUMENT_BYTES_MAX
      ? [{ data: value }]
      : ["--file", "FILE"];
  words.push(
    ...(base ? ["--if-version", base.version] : ["--if-absent"]),
    keep_lifetime && "--keep-lifetime",
  );
  if (ttl) words.push("--ttl-ms", ttl_ms ?? "MILLISECONDS");
  const save = async (): Promise<void> => {
    if (value === undefined)
      throw new Error("the value must consist of pairs of hexadecimal digits");
    if (ttl && !ttl_ms)
      throw new Error(
        `the TTL is ${ttl}, it must be a number of seconds, above 0 and at most 10 years`,
      );
    await compareAndSet(key, base?.version, { put: { value: btoa(value), ttl_ms, keep_lifetime } });
    if (!base) location.assign(link("keys", { key: showKey(key) }));
  };
  return (
    <ActionDialog
      title={base ? `Edit ${keyText}` : "New key"}
      verb="Save"
      command={kvctl("put", { data: key }, ...words)}
      run={save}
    >
      {!base && (
        <Field
          label="Key"
          help="Write other bytes as \xNN, and a backslash as \\."
          required
          value={keyText}
          onChange={setKeyText}
        />
      )}
      <label>
        {hex ? "Value, hexadecimal" : "Value"}
        <textarea
          name="Value"
          rows={9}
          spellCheck={false}
          value={text}
          onChange={(event) => setText(event.target.value)}
        />
      </label>
      {converted !== undefined && (
        <Check
          label="Hexadecimal"
          value={hex}
          onChange={(checked) => {
            setHex(checked);
            setText(converted);
          }}
        />
      )}
      {guessFormat(before) === "json" && !indentJson(value ?? "") && (
        <small className="note">The value is no longer valid JSON.</small>
      )}
      {!base && <Field label="TTL in seconds" placeholder="None" value={ttl} onChange={setTtl} />}
      {keep_lifetime && <small>The key keeps its TTL and its lease.</small>}
    </ActionDialog>
  );
}

export function DeleteDialog({ name, version }: { name: Bytes; version: string }): ReactNode {
  return (
    <ActionDialog
      title={`Delete ${showKey(name)}`}
      verb="Delete"
      danger
      command={kvctl("delete", { data: name }, "--if-version", version)}
      run={() => compareAndSet(name, version, { delete: {} })}
    />
  );
}
