// A value as text, JSON or a hex dump.
import { type Bytes, showValue, toHex, toText } from "./bytes";
import { indentJson } from "./json";

export const FORMATS = { text: "Text", json: "JSON", hex: "Hex" };
export const SHOWN_BYTES_MAX = 256 << 10;

export function guessFormat(value: Bytes): string {
  if (value.includes("\0") || toText(value) === undefined) return "hex";
  return /^\s*[[{]/.test(value) && formatValue(value, "json") ? "json" : "text";
}

function hexLine(part: Bytes, line: number): string {
  return `${(line * 16).toString(16).padStart(6, "0")} ${toHex(part, " ").padEnd(48)}  ${part.replace(/[^ -~]/g, ".")}`;
}

/** Of the first SHOWN_BYTES_MAX bytes. Undefined if they are not JSON, but should be. */
export function formatValue(value: Bytes, format: string): string | undefined {
  const shown = value.slice(0, SHOWN_BYTES_MAX);
  if (format === "hex") return (shown.match(/.{1,16}/gs) ?? []).map(hexLine).join("\n");
  const bytes = format === "json" ? indentJson(shown) : shown;
  return bytes && showValue(bytes, "\n\t");
}
