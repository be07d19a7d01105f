import { readFileSync } from 'node:fs';
import type { Message } from '../src/message/message.ts';

/** An entry of a golden file: a line that starts with `@`, an optional line of JSON, and bytes in hexadecimal. */
export interface Vector {
  readonly title: string;
  readonly json: unknown;
  /** Its byte strings, which are separated by lines of dashes. */
  readonly bytes: readonly Buffer[];
}

const folder = new URL('./golden/', import.meta.url);

/** The text of a golden file. */
export function golden(file: string): string {
  return readFileSync(new URL(file, folder), 'utf8');
}

/** Parses a golden file. `#` starts a comment, and spaces between bytes are ignored. */
export function vectors(file: string): Vector[] {
  return golden(file).split(/^@ /m).slice(1).map(vector);
}

function vector(block: string): Vector {
  const [title = '', ...lines] = block.split('\n');
  const json = lines[0]?.startsWith('{') ? (JSON.parse(lines.shift() as string) as unknown) : undefined;
  const hex = lines.map((line) => line.replace(/#.*/, '').replaceAll(/\s/g, ''));
  return {
    title,
    json,
    bytes: hex
      .join('\n')
      .split('--')
      .map((text) => Buffer.from(text.replaceAll('\n', ''), 'hex')),
  };
}

/** Formats a message as in golden files, with bytes as `{"hex": "…"}`. */
export function messageOf(json: unknown): Message {
  return JSON.parse(JSON.stringify(json), (_name, value: unknown) => {
    const { hex } = (value ?? {}) as { hex?: unknown };
    return typeof hex === 'string' ? Buffer.from(hex, 'hex') : value;
  }) as Message;
}
