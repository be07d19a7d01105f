import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'muster';
import { expect, it, onTestFinished } from 'vitest';
import { startPool } from '@muster/worker/pool';
import { NodeTree } from '../../packages/worker/src/node/tree.ts';
import { program } from '../harness/root.ts';

const jobsOf = (version: number): string => `
  export const version = async () => ${version};
  export async function* rows() { yield* [1, 2, 3]; }
  export async function spin(_, ctx) {
    ctx.progress(process.pid);
    await new Promise((resolve) => setTimeout(resolve, 20));
    for (;;);
  }
  export async function until(file, ctx) {
    const { existsSync } = await import('node:fs');
    ctx.progress('began');
    while (!existsSync(file)) await new Promise((resolve) => setTimeout(resolve, 10));
    return 'finished';
  }`;

it('A node without actors and queues answers a call and a scatter, kills a job, reloads and drains', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'muster-bare-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }));
  const [jobs, secret] = [join(dataDir, 'jobs.mjs'), 'a secret of some length'];
  writeFileSync(jobs, jobsOf(1));
  const executors = await startPool({ program, jobs, node: 'a', dataDir, spares: 0, lease: 60_000 });
  const options = { id: 'a', listen: 'ws://127.0.0.1:0', secret, jobs, dataDir, seams: { executors } };
  const node = new NodeTree(options, { program, extend: () => [] });
  await node.start();
  onTestFinished(() => node.close());
  const cluster = await connect({ nodes: [node.listener.address], secret });
  onTestFinished(() => cluster.close());

  expect(await cluster.call('version')).toBe(1);
  const rows: unknown[] = [];
  for await (const row of cluster.scatter('rows', undefined)) rows.push(row);
  expect(rows).toEqual([1, 2, 3]);

  const abort = new AbortController();
  let pid = 0;
  const onProgress = (value: unknown): void => ((pid = value as number), abort.abort());
  await expect(cluster.call('spin', undefined, { signal: abort.signal, onProgress })).rejects.toBeInstanceOf(Error);
  await node.agent.jobs.table.idle();
  expect(() => process.kill(pid, 0)).toThrow('ESRCH');

  writeFileSync(jobs, jobsOf(2));
  await node.reload();
  expect(await cluster.call('version')).toBe(2);

  const go = join(dataDir, 'go');
  const drain = (): void => (void node.drain(30_000), writeFileSync(go, ''));
  expect(await cluster.call('until', go, { onProgress: drain })).toBe('finished');
  expect(await node.ended).toBeUndefined();
}, 60_000);
