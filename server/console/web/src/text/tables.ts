// Splits the values of a table into cells.
import { dsvFormat } from "d3-dsv";
import { type Bytes, showValue } from "./bytes";
import { jsonFields } from "./json";

export interface Cells {
  columns: string[];
  rows: string[][];
}

const COLUMNS_MAX = 300;

/** A value may hold several rows. */
export function csvRows(value: Bytes, delimiter = ","): string[][] {
  const rows = dsvFormat(delimiter).parseRows(value);
  return rows.length > 0 ? rows.map((cells) => cells.map((cell) => showValue(cell))) : [[""]];
}

/** One row for each value. Undefined if cells would omit a part of some value. */
export function toCells(
  layout: { format: string; delimiter: string; columns: string[] },
  values: Bytes[],
): Cells | undefined {
  if (layout.format === "csv") {
    const rows = values.flatMap((value) => csvRows(value, layout.delimiter));
    const fit = rows.every((cells) => cells.length <= layout.columns.length);
    return fit && rows.length === values.length ? { columns: layout.columns, rows } : undefined;
  }
  if (layout.format !== "json") return undefined;
  const objects = values.flatMap((value) => jsonFields(showValue(value, "\r\n\t")) ?? []);
  const columns = [...new Set(objects.flatMap((fields) => [...fields.keys()]))];
  if (objects.length < values.length || columns.length > COLUMNS_MAX) return undefined;
  return { columns, rows: objects.map((fields) => columns.map((name) => fields.get(name) ?? "")) };
}

export function numericColumns({ columns, rows }: Cells): number[] {
  return [...columns.keys()].filter((column) =>
    rows.every((cells) => /^-?[\d.]*$/.test(cells[column] ?? "")),
  );
}
