// The tables that a statement can read.
import type { ReactNode } from "react";
import { Code, hasCode } from "../../api/client";
import { listTables } from "../../api/tables";
import { useQuery } from "../../state/query";
import { showKey, toText } from "../../text/bytes";
import { tableName } from "../../text/sql";
import { Card, Empty, Loaded } from "../../ui/blocks";

export function TableList(props: { choose: (statement: string) => void }): ReactNode {
  const query = useQuery([], listTables, 10_000);
  const select = (prefix: string): void =>
    props.choose(`SELECT * FROM ${tableName(toText(prefix) ?? showKey(prefix))} LIMIT 100`);
  return (
    <Card title="Tables">
      {hasCode(query.error, Code.permissionDenied) ? (
        <Empty>You have no permission to list all tables.</Empty>
      ) : (
        <Loaded query={query}>
          {({ tables, more }) => (
            <div className="stack scroll tall">
              {tables.length === 0 && <Empty>No tables yet. kvctl import creates one.</Empty>}
              {tables.map(({ prefix, columns }) => (
                <div key={prefix}>
                  <button type="button" className="key" onClick={() => select(prefix)}>
                    {showKey(prefix) || "(all keys)"}
                  </button>
                  <p>
                    <small>{columns.join(", ")}</small>
                  </p>
                </div>
              ))}
              {more && <small>kvctl table list shows the remaining tables.</small>}
            </div>
          )}
        </Loaded>
      )}
    </Card>
  );
}
