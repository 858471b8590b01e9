// Converts keys and values between bytes and text.

/** One character for each byte, as `atob` returns it. Compares as keys do. */
export type Bytes = string;

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const INVISIBLE = /[\p{C}\p{Zl}\p{Zp}]/u;
const NOT_PLAIN =
  /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -~]/g;

export function fromText(text: string): Bytes {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");
}

/** Undefined unless the bytes are UTF-8. */
export function toText(bytes: Bytes): string | undefined {
  const array = new Uint8Array(bytes.length).map((_, index) => bytes.charCodeAt(index));
  try {
    return decoder.decode(array);
  } catch {
    return undefined;
  }
}

/** Undefined unless a text field and a shell preserve the bytes. They change CR and NUL. */
export function toEditable(bytes: Bytes): string | undefined {
  const text = toText(bytes);
  return text === undefined || /[^\P{Cc}\n\t]/u.test(text) ? undefined : text;
}

export function toHex(bytes: Bytes, before = ""): string {
  return Array.from(
    bytes,
    (byte) => before + byte.charCodeAt(0).toString(16).padStart(2, "0"),
  ).join("");
}

export function fromHex(text: string): Bytes | undefined {
  const digits = text.replace(/\s/g, "");
  if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)) return undefined;
  return digits.replace(/../g, (pair) => String.fromCharCode(Number.parseInt(pair, 16)));
}

/** Writes invisible characters and invalid UTF-8 as \xNN, except for the characters of `kept`. */
export function showValue(bytes: Bytes, kept = ""): string {
  return bytes.replace(NOT_PLAIN, (part) => {
    if (kept.includes(part)) return part;
    const text = part.length > 1 ? toText(part) : undefined;
    return text === undefined || INVISIBLE.test(text) ? toHex(part, "\\x") : text;
  });
}

/** The bytes before the first control character of ASCII or invalid UTF-8. */
export function textPrefix(bytes: Bytes): Bytes {
  for (const { 0: part, index } of bytes.matchAll(NOT_PLAIN))
    if (part.length === 1 || toText(part) === undefined) return bytes.slice(0, index);
  return bytes;
}

export function preview(bytes: Bytes): string {
  return showValue(bytes.slice(0, 300)) + (bytes.length > 300 ? "…" : "");
}

/** The inverse of `parseKey`. */
export function showKey(key: Bytes): string {
  return showValue(key.replaceAll("\\", "\\\\")).replace(/^ | $/g, "\\x20");
}

export function parseKey(text = ""): Bytes {
  return fromText(text).replace(
    /\\(?:x([0-9a-fA-F]{2})|\\)/g,
    (_, hex?: string) => (hex && fromHex(hex)) || "\\",
  );
}

/** The first key after all keys with the prefix; empty if there is none. */
export function prefixEnd(prefix: Bytes): Bytes {
  const stem = prefix.replace(/\xff+$/, "");
  return stem && stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1);
}
