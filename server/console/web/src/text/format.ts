// Formats quantities and times. 64-bit integers arrive as strings.

const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const short = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const clockTime = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
// This locale writes dates as ISO 8601 does.
const fullTime = new Intl.DateTimeFormat("sv-SE", { dateStyle: "short", timeStyle: "medium" });

export function count(value: string | number): string {
  return BigInt(value).toLocaleString("en");
}

export function plural(value: string | number, noun: string): string {
  return `${count(value)} ${noun}${Number(value) === 1 ? "" : "s"}`;
}

export function rate(value: number): string {
  return `${compact.format(Math.round(value * 100) / 100)}/s`;
}

export function size(value: string | number): string {
  const bytes = Number(value);
  const power = bytes < 1024 ? 0 : Math.floor(Math.log2(bytes) / 10);
  return power === 0
    ? `${Math.round(bytes)} B`
    : `${short.format(bytes / 1024 ** power)} ${"KMGTPE"[power - 1]}iB`;
}

export function duration(value: string | number): string {
  const ms = Math.max(0, Number(value));
  if (Number.isNaN(ms)) return "–";
  if (ms < 1000) return `${short.format(ms)} ms`;
  if (ms < 120_000) return `${short.format(ms / 1000)} s`;
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`;
  return ms < 172_800_000
    ? `${Math.round(ms / 3_600_000)} h`
    : `${Math.round(ms / 86_400_000)} days`;
}

export function millisOf(timestamp: string): number {
  return Number(BigInt(timestamp) >> 18n);
}

export function clock(ms: number): string {
  return clockTime.format(ms);
}

export function dateTime(timestamp = "0"): string {
  return timestamp === "0" ? "–" : fullTime.format(millisOf(timestamp));
}

export function sentence(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
