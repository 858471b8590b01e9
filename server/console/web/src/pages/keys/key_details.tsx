// One key, live.
import type { ReactNode } from "react";
import { awaitChange, range } from "../../api/keys";
import { covers, storeNow, useCaller } from "../../api/session";
import { useCall } from "../../state/query";
import { useRoute } from "../../state/route";
import type { Bytes } from "../../text/bytes";
import { dateTime, duration, millisOf, size } from "../../text/format";
import { kvctl } from "../../text/kvctl";
import { showTupleKey } from "../../text/tuples";
import { FORMATS, formatValue, guessFormat, SHOWN_BYTES_MAX } from "../../text/values";
import { Action } from "../../ui/action";
import { Card, Empty, Facts, Loaded, Tabs } from "../../ui/blocks";
import { Command } from "../../ui/command";
import { DeleteDialog, EditDialog } from "./edit";
import { Versions } from "./versions";

function Value({
  version,
  value,
  format,
}: {
  version: v1.Version;
  value: Bytes;
  format: string;
}): ReactNode {
  const text = formatValue(value, format);
  const { expires_at } = version;
  return (
    <>
      <Facts
        facts={{
          Version: version.version,
          Written: dateTime(version.version),
          Size: size(value.length),
          TTL:
            expires_at === "0"
              ? "None"
              : `${duration(millisOf(expires_at) - storeNow())}, until ${dateTime(expires_at)}`,
          Lease: version.leased ? "Deleted when its lease ends" : "None",
        }}
      />
      {text ? (
        <pre className="value">{text}</pre>
      ) : (
        <Empty>{value ? "The value cannot be shown as JSON." : "The value is empty."}</Empty>
      )}
      {value.length > SHOWN_BYTES_MAX && (
        <small className="note">
          Only the first {size(SHOWN_BYTES_MAX)} are shown. Use kvctl to read or change the whole
          value.
        </small>
      )}
    </>
  );
}

export function KeyDetails({ name }: { name: Bytes }): ReactNode {
  const { admin, writable } = useCaller();
  const query = useCall("Kv/Get", { key: btoa(name) }, (read, signal) =>
    awaitChange(range(name, `${name}\0`), read.read_timestamp, signal),
  );
  const version = query.data?.version;
  const value = atob(version?.value ?? "");
  const format = useRoute().params.format ?? guessFormat(value);
  const mayWrite = query.data && (admin || covers(writable, name));
  const tuple = showTupleKey(name);
  const tools = (
    <>
      <Tabs param="format" current={format} options={FORMATS} />
      {mayWrite && version && (
        <Action label="Delete">
          <DeleteDialog name={name} version={version.version} />
        </Action>
      )}
      {mayWrite && value.length <= SHOWN_BYTES_MAX && (
        <Action label={version ? "Edit" : "Create"} primary>
          <EditDialog name={name} base={version} />
        </Action>
      )}
    </>
  );
  return (
    <>
      {tuple && (
        <Card title="Key as a tuple">
          <span className="key">{tuple}</span>
        </Card>
      )}
      <Card title="Value" tools={tools}>
        <Loaded query={query}>
          {() =>
            version ? (
              <Value version={version} value={value} format={format} />
            ) : (
              <Empty>The key does not exist.</Empty>
            )
          }
        </Loaded>
        <Command>{kvctl("get", { data: name })}</Command>
      </Card>
      {query.data && <Versions name={name} format={format} current={query.data.read_timestamp} />}
    </>
  );
}
