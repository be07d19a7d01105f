// Makes the fields of a log line safe to write: plain JSON, limited in size and depth, with secrets hidden.

import { types } from 'node:util';
import type { Facts } from './log.ts';

/** Maximum size of a value in bytes. Longer ones are truncated. */
const maxBytes = 2_048;

/** Values with such names are hidden. */
const confidential = /secret|passw|passphrase|token|credential|authorization|cookie|private.?key|api.?key/i;
/** Numbers with such names count the tokens of a language model: `inputTokens`, `total_tokens`, `promptTokenCount`. */
const tokenCount = /token(?:s|.?count)$/i;
const withheld = '[withheld]';

/** Maximum nesting of a value. Deeper parts are omitted. */
const maxDepth = 6;

/** Converts the context of a line to JSON values: truncated, and without secrets. */
export function tidy(facts: Facts): Record<string, unknown> {
  const tidied: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(facts)) {
    if (value !== undefined) tidied[name] = isSecret(name, value) ? withheld : shorten(value);
  }
  return tidied;
}

function isSecret(name: string, value: unknown): boolean {
  return confidential.test(typeof value === 'number' ? name.replace(tokenCount, '') : name);
}

/** Truncates text to 2 KiB, with `…` at the end. */
export function truncate(text: string): string {
  if (text.length * 3 <= maxBytes || Buffer.byteLength(text) <= maxBytes) return text;
  // Cuts only between characters.
  const bytes = Buffer.from(text.slice(0, maxBytes));
  let end = Math.min(bytes.length, maxBytes);
  while (end > 0 && ((bytes[end] ?? 0) & 0xc0) === 0x80) end -= 1;
  return `${bytes.toString('utf8', 0, end)}…`;
}

function shorten(value: unknown, hasStacks: boolean = true): unknown {
  if (typeof value === 'string') return truncate(value);
  const plain = toPlain(value, maxDepth, hasStacks);
  const json = JSON.stringify(plain) as string | undefined;
  if (json === undefined || Buffer.byteLength(json) <= maxBytes) return plain;
  return hasStacks && json.includes('"stack":') ? shorten(value, false) : truncate(json);
}

/** Converts any value to plain JSON. Values that were decoded contain no cycles, but the agent's own may. */
function toPlain(value: unknown, depth: number, hasStacks: boolean): unknown {
  if (typeof value === 'bigint' || typeof value === 'function' || typeof value === 'symbol')
    return truncate(String(value));
  if (typeof value === 'number') return Number.isFinite(value) ? value : String(value);
  if (typeof value === 'string') return truncate(value);
  if (typeof value !== 'object' || value === null) return value;
  if (types.isDate(value)) return Number.isNaN(value.getTime()) ? 'no date' : value.toISOString();
  if (ArrayBuffer.isView(value) || types.isAnyArrayBuffer(value)) return `[${value.byteLength} bytes]`;
  if (depth === 0) return '[…]';
  if (types.isNativeError(value)) {
    const stack = hasStacks && typeof value.stack === 'string' && { stack: value.stack.slice(0, maxBytes / 2) };
    return { name: value.name, message: truncate(value.message), ...code(value), ...stack };
  }
  if (Array.isArray(value) || types.isSet(value)) {
    return Array.from(value as Iterable<unknown>, (item) => toPlain(item, depth - 1, hasStacks));
  }
  const entries = types.isMap(value) ? [...value] : Object.entries(value);
  return Object.fromEntries(
    entries.map(([name, item]) => {
      const text = truncate(String(name));
      return [text, isSecret(text, item) ? withheld : toPlain(item, depth - 1, hasStacks)];
    }),
  );
}

function code(error: Error): { code?: string } {
  const { code } = error as { code?: unknown };
  return typeof code === 'string' ? { code } : {};
}
