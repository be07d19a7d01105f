import * as files from '@muster/base/files';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { NodeProcess } from './node-process.ts';

afterEach(() => void vi.restoreAllMocks());

describe('a node for which there is no process', () => {
  it('has ended, says why, and leaves no error that nobody catches', async () => {
    // Here the sources run, which have no program to start.
    vi.spyOn(files, 'ownFile').mockImplementation(String);
    const uncaught = vi.fn();
    process.on('unhandledRejection', uncaught);
    const { execPath } = process;
    try {
      process.execPath = '/nowhere/node';
      const node = new NodeProcess({ id: 'n1', dataDir: '/nowhere/n1', secretFile: '/nowhere/secret', jobs: 'j.mjs' });
      expect(await node.line(({ event }) => event === 'ready', 5_000)).toBeUndefined();
      expect([node.ended, node.errors]).toEqual([true, expect.stringMatching(/cannot be started: .*ENOENT/)]);
      await node.stop();
      await new Promise((resolve) => void setImmediate(resolve));
      expect(uncaught).not.toHaveBeenCalled();
    } finally {
      process.execPath = execPath;
      process.off('unhandledRejection', uncaught);
    }
  });
});

it('What a node cannot do on this system, or finds open to others, becomes a warning of the process that has started it', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'muster-'));
  const program = join(dir, 'node.cjs');
  const lines = [
    { msg: 'A session has ended.', code: 1006 },
    { msg: 'A job has failed.', code: 'limit' },
    { msg: 'No limits.', code: 'MUSTER_SYSTEM' },
    { msg: 'Not private.', code: 'MUSTER_PRIVACY' },
    { event: 'ready' },
  ];
  const text = lines.map((line) => `${JSON.stringify(line)}\n`).join('');
  writeFileSync(
    program,
    `require('node:fs').writeSync(4, ${JSON.stringify(text)}); process.on('message', () => process.exit());`,
  );
  vi.spyOn(files, 'ownFile').mockReturnValue(program);
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  const node = new NodeProcess({ id: 'n1', dataDir: join(dir, 'n1'), secretFile: 'secret', jobs: 'j.mjs' });
  await node.line(({ event }) => event === 'ready', 30_000);
  await node.stop();
  rmSync(dir, { recursive: true });
  expect(warn.mock.calls).toEqual([
    ['No limits.', { code: 'MUSTER_SYSTEM' }],
    ['Not private.', { code: 'MUSTER_PRIVACY' }],
  ]);
});
