// The retained versions of a key, and the difference that one of them made.
import { diffArrays } from "diff";
import { type ReactNode, useMemo } from "react";
import { type KeyVersion, listVersions } from "../../api/versions";
import { ONCE, useQuery } from "../../state/query";
import { linkWith, useRoute } from "../../state/route";
import type { Bytes } from "../../text/bytes";
import { dateTime, size } from "../../text/format";
import { kvctl } from "../../text/kvctl";
import { formatValue, SHOWN_BYTES_MAX } from "../../text/values";
import { Card, Empty, Loaded } from "../../ui/blocks";
import { Command } from "../../ui/command";
import { Pager } from "../../ui/table";

// A diff can take quadratic time.
const LINES_MAX = 1000;

function linesOf(value: Bytes, format: string): string[] {
  return value ? (formatValue(value, format) ?? formatValue(value, "text") ?? "").split("\n") : [];
}

function Diff({
  before = "",
  after = "",
  format,
}: {
  before?: Bytes;
  after?: Bytes;
  format: string;
}): ReactNode {
  return useMemo(() => {
    const old = linesOf(before, format);
    const current = linesOf(after, format);
    const partial =
      Math.max(old.length, current.length) > LINES_MAX ||
      Math.max(before.length, after.length) > SHOWN_BYTES_MAX;
    return (
      <div className="stack">
        {partial && (
          <small className="note">Only the beginnings of these large values are compared.</small>
        )}
        <pre className="diff">
          {diffArrays(old.slice(0, LINES_MAX), current.slice(0, LINES_MAX)).map(
            ({ added, removed, value }, index) => {
              const [Tag, mark] = added
                ? (["ins", "+"] as const)
                : removed
                  ? (["del", "-"] as const)
                  : (["span", " "] as const);
              return <Tag key={index}>{value.map((line) => `${mark} ${line}\n`).join("")}</Tag>;
            },
          )}
        </pre>
      </div>
    );
  }, [before, after, format]);
}

function History({
  versions,
  more,
  format,
}: {
  versions: KeyVersion[];
  more: boolean;
  format: string;
}): ReactNode {
  const { version } = useRoute().params;
  if (versions.length === 0) return <Empty>No versions are retained.</Empty>;
  const listed = more ? versions.slice(0, -1) : versions;
  const selected = Math.max(
    0,
    listed.findIndex(({ timestamp }) => timestamp === version),
  );
  // A selection fixes the page, so that new versions do not push it away.
  const newest = versions[0]?.timestamp;
  return (
    <div className="versions">
      <nav aria-label="Versions">
        {listed.map(({ timestamp, value }, index) => (
          <a
            key={timestamp}
            title={`Version ${timestamp}`}
            href={linkWith({ version: timestamp, newest })}
            aria-current={index === selected}
          >
            {dateTime(timestamp)}
            <small>{value === undefined ? "deleted" : size(value.length)}</small>
          </a>
        ))}
      </nav>
      <Diff
        before={versions[selected + 1]?.value}
        after={versions[selected]?.value}
        format={format}
      />
    </div>
  );
}

/** `current` changes with the key. */
export function Versions({
  name,
  format,
  current,
}: {
  name: Bytes;
  format: string;
  current: string;
}): ReactNode {
  const { newest } = useRoute().params;
  const query = useQuery(
    [name, newest],
    (signal) => listVersions(name, newest ?? "0", signal),
    ONCE,
    newest ?? current,
  );
  return (
    <Card
      title="Retained versions"
      tools={
        <Pager
          param="newest"
          next={query.data?.more ? query.data.versions.at(-1)?.timestamp : undefined}
        />
      }
    >
      <Loaded query={query}>{(page) => <History {...page} format={format} />}</Loaded>
      <Command>{kvctl("history", { data: name })}</Command>
    </Card>
  );
}
