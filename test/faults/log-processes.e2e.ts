import { testFolder } from '@muster/rigs/cleanup';
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { lacks, startRedis } from '@muster/rigs/servers';

interface User {
  readonly child: ChildProcessWithoutNullStreams;
  /** Resolves when it has printed this. */
  readonly says: (text: string) => Promise<void>;
  /** All that it has printed, when it has ended. */
  readonly lines: Promise<string[]>;
}

function user(config: object, ...steps: string[]): User {
  const program = join(import.meta.dirname, '../fixtures/log-user.mjs');
  const child = spawn(process.execPath, [program, JSON.stringify(config), ...steps]);
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  child.stdout.on('data', (bytes: Buffer) => (output += String(bytes)));
  const says = (text: string): Promise<void> => vi.waitFor(() => expect(output).toContain(text), 30_000);
  return { child, says, lines: once(child, 'close').then(() => output.trim().split('\n')) };
}

function directory(): { readonly shared: object; readonly alone: object } {
  const root = testFolder('logs-');
  const shared = { kind: 'lmdb', directory: join(root, 'logs') };
  return { shared, alone: { ...shared, alone: true } };
}

it('A process that is alone with its logs keeps others out until it is killed, and they find its entries', async () => {
  const { shared, alone } = directory();
  const first = user(alone, 'open', 'append', 'end', 'append', 'wait');
  await first.says('append: 2');
  for (const config of [alone, shared]) expect(await user(config, 'open').lines).toEqual(['open: bad_options']);
  first.child.kill('SIGKILL');
  await first.lines;
  for (const config of [shared, alone]) expect(await user(config, 'open', 'end').lines).toEqual(['open: ok', 'end: 2']);
});

it('A process that only follows a log on disk waits for the entry of another one, which cannot be alone', async () => {
  const { shared, alone } = directory();
  const follower = user(shared, 'open', 'follow');
  await follower.says('open: ok');
  expect(await user(alone, 'open').lines).toEqual(['open: bad_options']);
  await user(shared, 'open', 'append').lines;
  expect(await follower.lines).toEqual(['open: ok', 'follow: 1']);
});

it.skipIf(lacks('redis-server'))('A process whose Redis is away lives until its append has failed', async () => {
  const server = await startRedis();
  const writer = user({ kind: 'redis', url: server.url, timeout: 2_000 }, 'open', 'wait', 'append');
  await writer.says('open: ok').finally(() => server.stop());
  writer.child.stdin.end();
  expect(await writer.lines).toEqual(['open: ok', 'wait: ok', 'append: unavailable']);
});

it('A process ends when it exits while it trims a log on disk', async () => {
  const { shared } = directory();
  expect(await user(shared, 'open', 'append', 'append', 'exitWhileTrimming').lines).toContain('append: 2');
});

it('A follower lets its process exit with `keepAlive: false`, and one that alone keeps it alive names that option', async () => {
  const { shared } = directory();
  expect(await user(shared, 'open', 'followAside').lines).toEqual(['open: ok', 'followAside: ok']);
  expect(String(await once(user(shared, 'open', 'follow').child.stderr, 'data'))).toContain('keepAlive: false');
});
