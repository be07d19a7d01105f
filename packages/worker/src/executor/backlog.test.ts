import { expect, it } from 'vitest';
import { virtualClock } from '@muster/rexi/testing';
import { runOf } from '../contract/dispatch.ts';
import { Backlog } from './backlog.ts';
import { TickScheduler } from './tick-scheduler.ts';

it.each([
  [{ timeLeft: 100 }, 70],
  [{ timeLeft: 10 }, 1],
  [{ timeLeft: 100, timedFromRun: true }, 100],
  [{}, -1],
])('A task with %j that waits for 30 ms in its executor begins with %i ms left', async (given, timeLeft) => {
  const clock = virtualClock();
  const begun: unknown[] = [];
  const handle = (message: unknown): void => void begun.push(message);
  const backlog = new Backlog({
    clock,
    tick: new TickScheduler(clock),
    handle,
    send: () => undefined,
    isWriting: () => false,
  });
  const empty = new Uint8Array();
  backlog.handle(runOf({ id: 1, job: 'job', ref: '', args: empty, shard: empty, ...given }, true, true));
  clock.advance(30);
  backlog.send({ type: 'fit', verdict: 'clean', why: '' });
  await clock.settle();
  expect(begun).toMatchObject([{ timeLeft }]);
});
