import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import type { ActorLog } from './backup-file.ts';
import { readBackup, writeBackup } from './backup-file.ts';

const dir = mkdtempSync(join(tmpdir(), 'muster-backup-'));
afterAll(() => rmSync(dir, { recursive: true }));

const logs: ActorLog[] = [
  { actor: 'a/\ud800\n\u2028"', entries: [Buffer.from([6]), Buffer.from([1, 255])] },
  { actor: 'b/__proto__', entries: [Buffer.from([1])] },
];

async function* given(all: readonly ActorLog[], error?: Error): AsyncGenerator<ActorLog> {
  yield* all;
  if (error) throw error;
}

async function read(path: string): Promise<ActorLog[]> {
  const all: ActorLog[] = [];
  for await (const log of readBackup(path)) all.push({ ...log, entries: [...log.entries] });
  return all;
}

it.each([[logs], [[]]])('A backup gives back its logs, and only its owner can read it (%#)', async (all) => {
  const path = join(dir, 'whole');
  expect(await writeBackup(path, given(all))).toBe(all.length);
  expect([await read(path), statSync(path).mode & 0o777]).toEqual([all, 0o600]);
});

it('A log that is too large for memory comes back whole, and leaves nothing in the next one', async () => {
  const entries = Array.from({ length: 70 }, (_, n) => Buffer.alloc(250_000 + n, n));
  const all = [{ actor: 'uploads/queue', entries }, ...logs];
  await writeBackup(join(dir, 'large'), given(all));
  expect(await read(join(dir, 'large'))).toEqual(all);
});

it('A backup that lacks a line or its end is refused', async () => {
  const path = join(dir, 'cut');
  await writeBackup(path, given(logs));
  const lines = readFileSync(path, 'utf8').split('\n').slice(0, -1);
  for (const at of lines.keys())
    for (const rest of [lines.slice(0, at), lines.toSpliced(at, 1)]) {
      writeFileSync(path, rest.join('\n'));
      await expect(read(path)).rejects.toMatchObject({ code: 'bad_options' });
    }
});

it('An export that fails leaves the earlier backup as it is', async () => {
  const path = join(dir, 'kept');
  await writeBackup(path, given(logs));
  await expect(writeBackup(path, given(logs.slice(1), new Error('a node is away')))).rejects.toThrow('a node is away');
  expect([await read(path), existsSync(`${path}.partial`)]).toEqual([logs, false]);
});
