// Lays out JSON from its tokens, because JSON.parse rounds large numbers and drops repeated fields.

const DEPTH_MAX = 40;

function tokensOf(text: string): string[] | undefined {
  try {
    JSON.parse(text);
    return text.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\[\s*\]|\{\s*\}|[{}[\],:]|[^\s{}[\],:]+/g) ?? [];
  } catch {
    return undefined;
  }
}

function depthChange(token: string): number {
  return Number(token === "{" || token === "[") - Number(token === "}" || token === "]");
}

/** Undefined unless the text is JSON. */
export function indentJson(text: string): string | undefined {
  let depth = 0;
  return tokensOf(text)
    ?.map((token) => {
      const change = depthChange(token);
      depth += change;
      const newLine = `\n${"  ".repeat(Math.min(depth, DEPTH_MAX))}`;
      if (change < 0) return newLine + token;
      if (change > 0 || token === ",") return token + newLine;
      return token === ":" ? ": " : token;
    })
    .join("");
}

/** The fields of an object: strings without quotes, and other values as JSON. */
export function jsonFields(text: string): Map<string, string> | undefined {
  const tokens = tokensOf(text);
  if (tokens?.shift() !== "{") return undefined;
  const fields = new Map<string, string>();
  let start = 0;
  let depth = 0;
  for (const [index, token] of tokens.entries()) {
    depth += depthChange(token);
    if (depth > 0 || (depth === 0 && token !== ",")) continue;
    const value = tokens.slice(start + 2, index).join("");
    fields.set(JSON.parse(tokens[start] ?? ""), value.startsWith('"') ? JSON.parse(value) : value);
    start = index + 1;
  }
  return fields;
}
