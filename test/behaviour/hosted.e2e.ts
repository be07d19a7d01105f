import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { Cluster } from 'muster';
import { afterAll, expect, it } from 'vitest';
import { Lab } from '../harness/lab.ts';

const lab = new Lab();
afterAll(() => lab.close());

const script = fileURLToPath(new URL('../fixtures/cluster/hosted.mjs', import.meta.url));

/** The first line that Node prints with these arguments. */
async function lineOf(...words: readonly string[]): Promise<string> {
  const child = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'], env: lab.env });
  const ended = once(child, 'close');
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const { value = '' } = (await lines.next()) as { readonly value?: string };
  // It would wait for a change.
  if (words.includes('--watch')) child.kill();
  await ended;
  return value;
}

it('Under node --watch, a service starts an object server and a node with a queue', async () => {
  expect(await lineOf('--watch', '--watch-preserve-output', script, 'watched')).toBe('"ok"');
});

it('Nodes in the workers of node:cluster share neither an address nor a data directory', async () => {
  const [first, second, third] = JSON.parse(await lineOf(script, 'clustered')) as string[];
  expect([first, second]).toEqual([expect.stringMatching(/^ws:/), expect.stringMatching(/^ws:/)]);
  expect(first).not.toBe(second);
  expect(third).toBe('bad_options');
});

it('A node with relative paths keeps its data, and starts executors, after its service has changed directory', async () => {
  expect(JSON.parse(await lineOf(script, 'moving'))).toEqual({ sums: [1, 2], strays: [] });
});

it('A jobs module that starts a cluster with itself is refused', async () => {
  const jobs = new URL('../fixtures/jobs/starts-itself.mjs', import.meta.url);
  await expect(Cluster.local({ jobs, nodes: 1 })).rejects.toThrow(/calls Cluster\.local while it loads/);
});
