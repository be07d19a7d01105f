import { virtualClock } from '@muster/base/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { EventsPage } from '../protocol.ts';
import type { Fact } from '../state/facts.ts';
import { Table } from '../state/table.ts';
import { packValue } from '../values.ts';
import { settingsOf } from './declaration.ts';
import { QueueActivation } from './activation.ts';

const settings = settingsOf({});

/** Begins an activation on this log at that time, and returns the fence of a new job. */
async function fenceOf(log: Fact[], time: string): Promise<number> {
  vi.setSystemTime(time);
  const table = new Table(settings);
  for (const fact of log) table.apply(fact);
  const activation = new QueueActivation(
    table,
    { name: 'fences', options: {}, settings, jobs: ['a'] },
    {
      key: 'queue',
      signal: new AbortController().signal,
      after: () => ({ cancel: () => undefined }),
      record: (facts) => void log.push(...facts),
      saved: async () => undefined,
      warn() {},
    },
  );
  await activation.add({ sender: time, serial: 1, jobs: [{ id: time, job: 'a', args: packValue(1, 'args') }] });
  const rest = {
    settled: 0,
    dying: 0,
    holds: [],
    killing: [],
    waiting: [],
    ready: [],
    ended: [],
    progress: [],
    wait: false,
  };
  const { start } = await activation.owner.work({ runner: time, node: 'n', serial: 1, jobs: ['a'], ...rest });
  await activation.close();
  return start[0]!.fence;
}

it('Fences go on rising when an older backup of the queue is restored, and when the clock is set back', async () => {
  onTestFinished(() => void vi.useRealTimers());
  const log: Fact[] = [];
  await fenceOf(log, '2027-01-01T01:00Z');
  const backup = [...log];
  const forgotten = await fenceOf(log, '2027-01-01T02:00Z');
  const restored = await fenceOf(backup, '2027-01-01T03:00Z');
  expect(restored).toBeGreaterThan(forgotten);
  expect(await fenceOf(backup, '2027-01-01T00:00Z')).toBe(restored + 1);
});

it('A deployment reports neither the old failures of a renamed queue, nor a new job whose runners may still come', async () => {
  const [clock, warn, args] = [virtualClock(), vi.fn<() => void>(), packValue(1, 'args')];
  const activation = new QueueActivation(
    new Table(settings),
    { name: 'news', options: {}, settings, jobs: ['a'] },
    {
      key: 'queue',
      signal: new AbortController().signal,
      after: (ms, run) => clock.after(ms, run),
      record() {},
      async saved() {},
      warn,
    },
  );
  onTestFinished(() => activation.close());
  const question = { op: 'events', after: undefined, ms: 0 } as const;
  const { next: after } = (await activation.owner.ask(question)) as EventsPage;
  await activation.takeOver([
    { id: 'old', job: 'a', args, problem: 'no', wasReported: true },
    { id: 'new', job: 'b', args },
  ]);
  expect(await activation.owner.ask({ ...question, after })).toMatchObject({ jobs: [{ id: 'new' }] });
  clock.advance(5_000);
  expect(warn).not.toHaveBeenCalled();
  clock.advance(20_000);
  expect(warn).toHaveBeenCalledOnce();
});
