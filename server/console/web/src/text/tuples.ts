// Shows keys in FoundationDB's tuple encoding, in kvctl's notation: users/("ann", 42).
import { type Bytes, showKey, showValue, textPrefix, toHex, toText } from "./bytes";

const DEPTH_MAX = 100;
const CODE = {
  null: 0x00,
  bytes: 0x01,
  text: 0x02,
  nested: 0x05,
  longNegative: 0x0b,
  zero: 0x14,
  longPositive: 0x1d,
  float: 0x20,
  double: 0x21,
  false: 0x26,
  true: 0x27,
  uuid: 0x30,
  versionstamp: 0x33,
};

/** The shortest text that identifies the number and does not look like an integer. */
function showFloat(value: number, round: (value: number) => number): string {
  if (Number.isNaN(value)) return "nan";
  if (value < 0 || Object.is(value, -0)) return `-${showFloat(-value, round)}`;
  if (!Number.isFinite(value)) return "inf";
  let digits = 1;
  while (round(Number(value.toPrecision(digits))) !== value) digits++;
  const shortest = Number(value.toPrecision(digits));
  const scientific = shortest.toExponential().replace(/([+-])(\d)$/, "$10$2");
  const fixed = String(Number.isInteger(value) ? BigInt(value) : shortest);
  if (fixed.includes("e") || fixed.length > scientific.length) return scientific;
  return Number.isInteger(value) ? `${fixed}.0` : fixed;
}

class TupleReader {
  private valid = true;

  constructor(private rest: Bytes) {}

  /** Undefined unless all bytes are the canonical encoding of a tuple. */
  show(): string | undefined {
    const elements: string[] = [];
    while (this.valid && this.rest) elements.push(this.element(this.take(1), 0));
    return this.valid ? `(${elements.join(", ")})` : undefined;
  }

  private take(count: number): Bytes {
    const taken = this.rest.slice(0, count);
    this.rest = this.rest.slice(count);
    if (taken.length < count) this.valid = false;
    return taken.padEnd(count, "\0");
  }

  /** Converts each item up to a NUL. A NUL that is followed by 0xff is an item. */
  private terminated(convert: (first: Bytes) => string): string[] {
    const items: string[] = [];
    while (this.valid) {
      const first = this.take(1);
      if (first === "\0" && !this.rest.startsWith("\xff")) break;
      if (first === "\0") this.take(1);
      items.push(convert(first));
    }
    return items;
  }

  private element(first: Bytes, depth: number): string {
    const code = first.charCodeAt(0);
    if (code >= CODE.longNegative && code <= CODE.longPositive) return this.integer(code);
    switch (code) {
      case CODE.null:
        return "null";
      case CODE.bytes:
        return `b${this.quoted().replace(/[^ -~]/g, (byte) => toHex(byte, "\\x"))}`;
      case CODE.text:
        return this.text();
      case CODE.nested:
        if (depth === DEPTH_MAX) break;
        return `(${this.terminated((next) => this.element(next, depth + 1)).join(", ")})`;
      case CODE.float:
        return `float(${showFloat(this.floatBits(4).getFloat32(0), Math.fround)})`;
      case CODE.double:
        return showFloat(this.floatBits(8).getFloat64(0), Number);
      case CODE.false:
      case CODE.true:
        return String(code === CODE.true);
      case CODE.uuid:
        return `uuid(${[4, 2, 2, 2, 6].map((count) => toHex(this.take(count))).join("-")})`;
      case CODE.versionstamp:
        return `versionstamp(${toHex(this.take(12))})`;
    }
    this.valid = false;
    return "";
  }

  private quoted(): Bytes {
    return `"${this.terminated((byte) => byte.replace(/["\\]/, "\\$&")).join("")}"`;
  }

  private text(): string {
    const bytes = this.quoted();
    if (toText(bytes) === undefined) this.valid = false;
    return showValue(bytes);
  }

  private integer(code: number): string {
    const mask = code < CODE.zero ? 0xff : 0;
    const long = code === CODE.longNegative || code === CODE.longPositive;
    const count = long ? this.take(1).charCodeAt(0) ^ mask : Math.abs(code - CODE.zero);
    const bytes = Array.from(this.take(count), (byte) => byte.charCodeAt(0) ^ mask);
    if (bytes[0] === 0 || (long && count <= 8)) this.valid = false;
    const magnitude = bytes.reduce((sum, byte) => sum * 256n + BigInt(byte), 0n);
    return String(mask ? -magnitude : magnitude);
  }

  /** The encoding inverts all bits of a negative number, and the sign bit of any other. */
  private floatBits(count: number): DataView {
    const bytes = this.take(count);
    const masks = bytes < "\x80" ? Array<number>(count).fill(0xff) : [0x80];
    const bits = Uint8Array.from(bytes, (byte, index) => byte.charCodeAt(0) ^ (masks[index] ?? 0));
    return new DataView(bits.buffer);
  }
}

/** Undefined unless the key is a tuple after an optional text prefix. Plain text is never a tuple. */
export function showTupleKey(key: Bytes): string | undefined {
  const textEnd = textPrefix(key).length;
  if (textEnd === key.length) return undefined;
  // Some type codes are printable, so the tuple may start inside the text.
  for (let start = 0; start <= textEnd; start++) {
    if (start > 0 && start < textEnd && !/[/:]/.test(key.charAt(start - 1))) continue;
    const tuple = new TupleReader(key.slice(start)).show();
    if (tuple) return showKey(key.slice(0, start)) + tuple;
  }
  return undefined;
}
