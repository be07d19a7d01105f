import { describe, expect, it } from 'vitest';
import type { Effect, ExecutionEvent } from './execution.ts';
import { Execution } from './execution.ts';
import { planOf } from './plan.ts';
import type { CheckpointOptions } from './registration.ts';
import { Registrations } from './registration.ts';
import { Progress } from './progress.ts';

function execution(given: Readonly<Record<string, CheckpointOptions>>, options = {}, pauseBefore?: string) {
  const registrations = new Registrations();
  for (const [name, each] of Object.entries(given)) registrations.add(name, each);
  const checkpoints = registrations.checkpoints();
  const plan = planOf({ checkpoints, completed: [], codeOf: () => ({ code: '' }) }, { pauseBefore });
  const retries = new Map(checkpoints.map(({ name, retry }) => [name, retry]));
  const made = new Execution({ plan, retries, stopOnError: true, concurrency: 8, ...options });
  const say = (effect: Effect): string =>
    effect.do === 'end'
      ? ['end', effect.status, ...effect.failed].join(' ')
      : `${effect.do} ${effect.name} ${effect.attempt}`;
  const take = (event: ExecutionEvent) => made.take(event).map(say);
  return {
    take,
    begin: () => take({ is: 'begin' }),
    complete: (name: string) => [...take({ is: 'returned', name }), ...take({ is: 'committed', name })],
    fail: (name: string, again = false) => take({ is: 'failed', name, again }),
    stopped: (name: string) => take({ is: 'stopped', name }),
  };
}

const parallel = { parallel: true };

describe('An execution', () => {
  it('commits what has returned, and then starts what waits for it', () => {
    const { begin, complete } = execution({ a: {}, b: {}, c: parallel, d: {} });
    expect(begin()).toEqual(['start a 1']);
    expect(complete('a')).toEqual(['commit a 1', 'start b 1', 'start c 1']);
    expect(complete('c')).toEqual(['commit c 1']);
    expect(complete('b')).toEqual(['commit b 1', 'start d 1']);
    expect(complete('d')).toEqual(['commit d 1', 'end completed']);
  });

  it('tries a failed checkpoint as often as it may, and starts nothing more after that', () => {
    const { begin, fail, complete } = execution({ a: { retry: 1 }, b: parallel, c: {} });
    begin();
    expect(fail('a')).toEqual(['start a 2']);
    expect(fail('a')).toEqual([]);
    expect(complete('b')).toEqual(['commit b 1', 'end failed a']);
  });

  it('repeats a checkpoint whose node was lost three times', () => {
    const { begin, fail } = execution({ a: {} });
    begin();
    expect([1, 2, 3, 4].map(() => fail('a', true))).toEqual([
      ['start a 2'],
      ['start a 3'],
      ['start a 4'],
      ['end failed a'],
    ]);
  });

  it('goes on after a failure if it is told to, but not with what waits for it', () => {
    const { begin, fail, complete } = execution({ a: {}, b: { after: [] }, c: {} }, { stopOnError: false });
    begin();
    expect(fail('a')).toEqual([]);
    expect(complete('b')).toEqual(['commit b 1', 'start c 1']);
    expect(complete('c')).toEqual(['commit c 1', 'end failed a']);
  });

  it('stops all that runs when it is cancelled, also the last checkpoint', () => {
    const { begin, take, stopped } = execution({ a: {}, b: parallel });
    begin();
    expect(take({ is: 'cancel' })).toEqual(['stop a 1', 'stop b 1']);
    expect([stopped('a'), stopped('b')]).toEqual([[], ['end cancelled']]);
  });

  it('never completes a checkpoint that returns while it is being stopped', () => {
    const { begin, take } = execution({ a: {} });
    begin();
    take({ is: 'cancel' });
    expect(take({ is: 'returned', name: 'a' })).toEqual(['end cancelled']);
  });

  it('waits for a commit that had begun when it was cancelled', () => {
    const { begin, take } = execution({ a: {}, b: {} });
    begin();
    take({ is: 'returned', name: 'a' });
    expect(take({ is: 'cancel' })).toEqual([]);
    expect(take({ is: 'committed', name: 'a' })).toEqual(['end cancelled']);
  });

  it('lets everything that runs complete when it pauses', () => {
    const { begin, take, complete } = execution({ a: {}, b: {} });
    begin();
    expect(take({ is: 'pause' })).toEqual([]);
    expect(complete('a')).toEqual(['commit a 1', 'end paused']);
  });

  it('ends before a planned pause, after all that does not wait for it', () => {
    const { begin, complete } = execution({ a: {}, b: {}, c: parallel, d: { after: ['b'] } }, {}, 'b');
    begin();
    expect(complete('a')).toEqual(['commit a 1', 'start c 1']);
    expect(complete('c')).toEqual(['commit c 1', 'end paused']);
  });

  it('starts at most as many at a time as it may', () => {
    const { begin, complete } = execution({ a: {}, b: parallel, c: parallel }, { concurrency: 2 });
    expect(begin()).toEqual(['start a 1', 'start b 1']);
    expect(complete('b')).toEqual(['commit b 1', 'start c 1']);
  });

  it('has nothing to do if all is completed', () => {
    expect(execution({}).begin()).toEqual(['end completed']);
  });
});

it('The progress of a run counts estimates, and never goes back', () => {
  const progress = new Progress([
    { name: 'a', estimate: 3 },
    { name: 'b', estimate: 1 },
  ]);
  expect([progress.take('a', 50), progress.take('a', 10), progress.take('b', 100)]).toEqual([37.5, 37.5, 37.5]);
  expect([progress.take('a', 100), progress.take('a', 500)]).toEqual([100, 100]);
});
