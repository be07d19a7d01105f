// A queue with values of many sizes, for the tests that follow those through its log.
import { openLogs, type LogStoreConfig } from '@muster/log';
import type { Queue } from '@muster/queue';
import type { Cluster } from 'muster';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { Lab } from './lab.ts';
import { moduleWith } from './queues.ts';
import { until } from './wait.ts';
import type { Worker } from './worker.ts';

interface Started {
  readonly node: Worker;
  readonly cluster: Cluster;
  readonly queue: Queue<unknown>;
}

const jobsIn = (lab: Lab): string =>
  moduleWith(
    lab,
    { work: { backoff: { first: 1 } } },
    `import { text } from 'node:stream/consumers';
  export async function read({ file, body, failures }, { queued }) {
    const found = [file.name, await file.text(), (await text(body)).length];
    if (queued.attempt <= failures) throw new Error('once more');
    return found;
  }
  export const report = async ({ args }) => [await args.file.text(), (await text(args.body)).length];`,
  );

/** Sizes around those at which a value leaves memory, or needs another piece of the log. */
export const sizes: readonly number[] = [10, 300, 70_000, 262_144, 600_000, 2_000];
const textOf = (size: number): string => Array.from({ length: size / 5 }, (_, n) => (size + n).toString(36)).join();

export async function start(lab: Lab, id: string, options: Parameters<Lab['node']>[1] = {}): Promise<Started> {
  const node = await lab.node(id, {
    jobs: jobsIn(lab),
    ...options,
    args: [...(options.args ?? []), '--peers', 'none'],
  });
  onTestFinished(() => stop(node));
  const cluster = await lab.cluster([node.address]);
  onTestFinished(() => cluster.close());
  return { node, cluster, queue: cluster.queue('work', { timeout: 120_000 }) };
}

export async function stop(node: Worker, signal: 'SIGKILL' | 'SIGTERM' = 'SIGKILL'): Promise<void> {
  node.signal(signal);
  await node.gone('the node', 60_000);
}

/** Leaves a completed and a waiting job of each size in a paused queue. */
export async function fill(queue: Queue<unknown>): Promise<string[]> {
  const add = () => Promise.all(sizes.map((size) => queue.add('echo', textOf(size))));
  const completed = await add();
  await Promise.all(completed.map((job) => job.result()));
  await queue.pause();
  return [...completed, ...(await add())].map(({ id }) => id);
}

export async function expectWhole(queue: Queue<unknown>, ids: readonly string[]): Promise<void> {
  await queue.resume();
  const found = ids.map(async (id, at) => {
    const text = textOf(sizes[at % sizes.length] as number);
    return (await queue.result(id)) === text && (await queue.get(id))?.args === text;
  });
  expect(await Promise.all(found)).toEqual(ids.map(() => true));
}

/** Removes `count` large jobs, and waits until a snapshot has taken them out of the log, and moved all other values. */
export async function compact(queue: Queue<unknown>, config: LogStoreConfig, count = 1): Promise<void> {
  const removed = Array.from({ length: count }, () => Buffer.alloc(6_000_000, 'removed'));
  for (const { id } of await Promise.all(removed.map((value) => queue.add('echo', value)))) {
    await queue.cancel(id);
    await queue.remove(id);
  }
  const store = await openLogs(config);
  const log = store.open('work/queue');
  const isGone = async (): Promise<boolean> => {
    for await (const { value } of log.read()) if (Buffer.from(value).includes('removedremoved')) return false;
    return true;
  };
  await until('the log no longer has the value', () => isGone().catch(() => false), 90_000).finally(() =>
    store.close(),
  );
}

export function argsFor(lab: Lab, name: string, config: LogStoreConfig): string[] {
  const file = join(lab.dir, `${name}.json`);
  writeFileSync(file, JSON.stringify(config), { mode: 0o600 });
  return ['--logs', file];
}

export async function expectKeptIn(lab: Lab, config: LogStoreConfig): Promise<void> {
  const args = argsFor(lab, config.kind, config);
  const { node, queue } = await start(lab, config.kind, { args });
  const ids = await fill(queue);
  await compact(queue, config);
  expect((await queue.get(ids[4] as string))?.result === textOf(600_000)).toBe(true);
  await stop(node);
  await expectWhole((await start(lab, config.kind, { args })).queue, ids);
}
