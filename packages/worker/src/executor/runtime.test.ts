import { virtualClock } from '@muster/rexi/testing';
import { describe, expect, it } from 'vitest';
import { loadJobs } from '../job/load.ts';
import { Runtime } from './runtime.ts';
import { TickScheduler } from './tick-scheduler.ts';

/** What an executor does before its turn ends, if it gets so many short jobs at once. */
async function beforeEndOfTurn(count: number, alone: boolean): Promise<string[]> {
  const clock = virtualClock();
  const done: string[] = [];
  const runtime = new Runtime({
    node: 'a',
    dataDir: '',
    clock,
    tick: new TickScheduler(clock),
    jobs: loadJobs({ short: async () => 1 }),
    quiet: { check: (tell) => tell('clean', '', false) },
    send: ({ type }) => void done.push(type),
    flush: () => void done.push('write'),
    congested: () => false,
  });
  const nothing = new Uint8Array(0);
  for (let task = 1; task <= count; task += 1)
    runtime.handle({ type: 'run', task, alone, timeLeft: -1, job: 'short', ref: 'r', shard: nothing, args: nothing });
  await Promise.resolve();
  return done;
}

describe('An executor', () => {
  it('writes the replies of shared jobs together, as soon as the last of them has ended', async () => {
    expect(await beforeEndOfTurn(2, false)).toEqual(['taken', 'taken', 'reply', 'reply', 'write']);
  });

  it('keeps the reply of an exclusive job until it knows what the job has left behind', async () => {
    expect(await beforeEndOfTurn(1, true)).toEqual(['taken', 'reply']);
  });
});
