// An error, and the place in an SQL statement that it refers to.
import type { ReactNode } from "react";
import { splitAtError } from "../text/sql";
import { Alert } from "./blocks";

export function StatementError(props: { statement?: string; message: string }): ReactNode {
  const parts = props.statement && splitAtError(props.statement, props.message);
  return (
    <>
      <Alert>{props.message}</Alert>
      {parts && (
        <pre>
          {parts[0]}
          <mark>{parts[1]}</mark>
          {parts[2]}
        </pre>
      )}
    </>
  );
}
