// Where the newest outline of an actor lies in its log; see executor/outlines.ts. The pointer has a small log of its
// own, since the actor's log cannot be read backwards. It may be lost or outdated, as its reader checks the digest.
import { createHash } from 'node:crypto';
import type { LogStore } from '@muster/log';
import { newestOf, withLog } from './whole-log.ts';

export interface OutlinePointer {
  readonly position: number;
  readonly length: number;
  readonly digest: string;
}

export const digestOf = (outline: Uint8Array): string => createHash('sha256').update(outline).digest('base64');

const logOf = (actor: string): string => `/outline/${actor}`;

/** Returns its JSON. Empty: there is none. */
export async function readPointer(store: LogStore, actor: string): Promise<Uint8Array> {
  // Another activation may trim it meanwhile.
  const newest = await withLog(store, logOf(actor), newestOf).catch(() => undefined);
  return newest?.value ?? new Uint8Array(0);
}

export function writePointer(store: LogStore, actor: string, position: number, outline: Uint8Array): Promise<void> {
  const pointer: OutlinePointer = { position, length: outline.length, digest: digestOf(outline) };
  return withLog(store, logOf(actor), async (log) => {
    const end = await log.append([Buffer.from(JSON.stringify(pointer))]);
    if (end > 1) await log.trim(end - 1);
  });
}
