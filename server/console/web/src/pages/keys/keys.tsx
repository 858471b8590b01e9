import { Fragment, type ReactNode } from "react";
import { listPrefixes } from "../../api/keys";
import { covers, prefixesOf, useCaller } from "../../api/session";
import { useQuery } from "../../state/query";
import { link, useRoute } from "../../state/route";
import { type Bytes, parseKey, showKey } from "../../text/bytes";
import { Action } from "../../ui/action";
import { Card, Empty, Heading, Search } from "../../ui/blocks";
import { EditDialog } from "./edit";
import { KeyDetails } from "./key_details";
import { KeyList } from "./key_list";

function Path({ of }: { of: Bytes }): ReactNode {
  const parts = of.match(/[^/]*\/|[^/]+/g) ?? [];
  return (
    <>
      <a href={link("keys")}>Keys</a>
      <span className="key path">
        {parts.map((part, index) =>
          index === parts.length - 1 ? (
            <Fragment key={index}>{showKey(part)}</Fragment>
          ) : (
            <a
              key={index}
              href={link("keys", { prefix: showKey(parts.slice(0, index + 1).join("")) })}
            >
              {showKey(part)}
            </a>
          ),
        )}
      </span>
    </>
  );
}

function Chips(props: { prefixes: Bytes[]; parent: Bytes; children?: ReactNode }): ReactNode {
  return (
    <nav className="chips" aria-label="Prefixes">
      {props.prefixes.map((prefix) => (
        <a key={prefix} className="button key" href={link("keys", { prefix: showKey(prefix) })}>
          {showKey(prefix.slice(props.parent.length))}
        </a>
      ))}
      {props.children}
    </nav>
  );
}

/** Errors are left to the list of keys, which reads the same range. */
function Prefixes({ prefix, from }: { prefix: Bytes; from: Bytes }): ReactNode {
  const { data } = useQuery([prefix, from], (signal) => listPrefixes(prefix, from, signal), 30_000);
  if (!data?.prefixes.length) return null;
  return (
    <Chips prefixes={data.prefixes} parent={prefix}>
      {data.next && (
        <a href={link("keys", { prefix: showKey(prefix), from: showKey(data.next) })}>More…</a>
      )}
    </Chips>
  );
}

function Browser({ prefix, from }: { prefix: Bytes; from: Bytes }): ReactNode {
  const { admin, readable } = useCaller();
  if (admin || covers(readable, prefix))
    return (
      <>
        <Prefixes prefix={prefix} from={from} />
        <KeyList prefix={prefix} from={from} />
      </>
    );
  return (
    <Card title="Your roles allow reading only these prefixes">
      {readable.length === 0 && <Empty>None. An administrator can grant permissions.</Empty>}
      <Chips prefixes={readable.flatMap(prefixesOf)} parent="" />
    </Card>
  );
}

export function Keys(): ReactNode {
  const { admin, writable } = useCaller();
  const { params } = useRoute();
  const key = parseKey(params.key);
  const prefix = parseKey(params.prefix);
  const from = parseKey(params.from);
  return (
    <>
      <Heading title={<Path of={key || prefix} />}>
        <Search
          label="Go to a prefix"
          value={params.prefix}
          target={(text) => link("keys", { prefix: text })}
        />
        {!key && (admin || writable.length > 0) && (
          <Action label="New key" primary>
            <EditDialog name={prefix} />
          </Action>
        )}
      </Heading>
      {key ? (
        <KeyDetails name={key} />
      ) : (
        <Browser prefix={prefix} from={from.startsWith(prefix) ? from : prefix} />
      )}
    </>
  );
}
