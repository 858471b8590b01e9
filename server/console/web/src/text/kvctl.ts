// Writes kvctl commands for a POSIX shell.
import { type Bytes, toEditable, toHex } from "./bytes";

/** Keys and values are hexadecimal if any of them is not plain text. `before` is always text. */
export type Word = string | false | { data: Bytes; before?: string };

function quote(word: string): string {
  return /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

function isPlain(data: Bytes): boolean {
  // kvctl may take a leading dash for an option, and a terminal may expand a pasted tab.
  return !/^-|[\t\p{Cf}]/u.test(toEditable(data) ?? "-");
}

export function kvctl(...words: Word[]): string {
  const hex = words.some((word) => typeof word === "object" && !isPlain(word.data));
  const texts = words.flatMap((word) => {
    if (typeof word !== "object") return word === false ? [] : [word];
    return [(word.before ?? "") + (hex ? toHex(word.data) : toEditable(word.data))];
  });
  return `kvctl ${hex ? "--hex " : ""}${texts.map(quote).join(" ")}`;
}
