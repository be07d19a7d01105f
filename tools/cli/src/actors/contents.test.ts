import { memoryLogs } from '@muster/log';
import { StoredActors } from '../../../../features/actor/src/node/agent/archive/log-archive.ts';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it, vi } from 'vitest';
import type { Terminal } from '../command.ts';
import { actors } from './actors.ts';
import * as move from './move.ts';

const dir = mkdtempSync(join(tmpdir(), 'muster-export-'));
afterAll(() => rmSync(dir, { recursive: true }));

/** Exports three actors. These logs leave the store when the first actor has been read. Returns what is printed. */
async function exportWhile(file: string, removed: readonly string[]): Promise<string> {
  const store = memoryLogs();
  await store.open('/store').append([Buffer.from('identity')]);
  for (const key of 'abc') await new StoredActors(store).write(`account/${key}`, [Buffer.from([1, 0])]);
  vi.spyOn(move, 'openStore').mockResolvedValue(store);
  const copy = vi.spyOn(StoredActors.prototype, 'copy');
  copy.mockImplementationOnce(async (actor, sink) => {
    copy.mockRestore();
    await new StoredActors(store).copy(actor, sink);
    for (const name of removed) await store.remove(name);
  });
  let printed = '';
  const terminal = { out: (text: string) => void (printed += text), end: new AbortController().signal };
  await actors.run(['export', file, '--logs', 'store.json'], terminal as Terminal);
  return printed;
}

it('An export goes on if an actor is deleted meanwhile', async () => {
  expect(await exportWhile(join(dir, 'deleted'), ['account/b'])).toMatch(/of 2 actors/);
});

it('An export writes no file if its store loses its data meanwhile', async () => {
  const file = join(dir, 'lost');
  await expect(exportWhile(file, ['/store', 'account/a', 'account/b', 'account/c'])).rejects.toThrow('lost its data');
  expect(existsSync(file)).toBe(false);
});
