// Reads the rows and the error positions of SQL statements.
import { type Bytes, fromText } from "./bytes";

const NUMBER_TYPES = ["bigint", "numeric", "double precision"];
const CONTEXT_MAX = 60;

/** Splits a row of CSV. An empty field without quotes is NULL. */
export function sqlCells(row: Bytes): (Bytes | null)[] {
  const cells: (Bytes | null)[] = [];
  for (let start = 0; start <= row.length;) {
    const quoted = row[start] === '"';
    let end = start;
    while (row[end] === '"') end = row.indexOf('"', end + 1) + 1 || row.length;
    end = row.indexOf(",", end);
    const field = row.slice(start, end < 0 ? undefined : end);
    cells.push(quoted ? field.slice(1, -1).replaceAll('""', '"') : field || null);
    start += field.length + 1;
  }
  return cells;
}

export function numberColumns(types: string[]): number[] {
  return [...types.keys()].filter((column) => NUMBER_TYPES.includes(types[column] ?? ""));
}

/** The text before, at and after the position at the end of a message. Columns count code points. */
export function splitAtError(
  statement: string,
  message: string,
): [string, string, string] | undefined {
  const [, line, column] = /\(line (\d+), column (\d+)\)$/.exec(message) ?? [];
  const text = statement.split("\n")[Number(line) - 1];
  if (text === undefined) return undefined;
  const characters = Array.from(text);
  const at = Number(column) - 1;
  const rest = characters.slice(at, at + CONTEXT_MAX).join("");
  const word = /^[\p{L}\p{N}_]+|^./u.exec(rest)?.[0] ?? " ";
  return [
    characters.slice(Math.max(0, at - CONTEXT_MAX), at).join(""),
    word,
    rest.slice(word.length),
  ];
}

/** How a statement names the table at a prefix. A quoted name has at most 59 bytes. */
export function tableName(prefix: string): string {
  return /[/:]$/.test(prefix) && fromText(prefix).length < 60
    ? `"${prefix.replaceAll('"', '""')}"`
    : `table_at('${prefix.replaceAll("'", "''")}')`;
}
