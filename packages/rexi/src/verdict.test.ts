import { expect, it } from 'vitest';
import { valueExpected } from './job-name.ts';
import type { AttemptEnd, Verdict } from './verdict.ts';
import { verdictOf } from './verdict.ts';

it.each<[string, AttemptEnd, Verdict]>([
  ['has a value', {}, 'succeeded'],
  ['threw', { code: 'job_failed' }, 'failed'],
  ['crashed', { code: 'executor_lost' }, 'failed'],
  ['exceeded a limit', { code: 'limit' }, 'failed'],
  ['exceeded a timeout', { code: 'deadline' }, 'failed'],
  ['met an actor that cannot start', { code: 'unavailable', detail: 'gave up' }, 'failed'],
  ['threw `later` outside a queue', { code: 'job_failed', thrown: { later: 5 } }, 'failed'],
  ['threw `later` in a queue', { code: 'job_failed', thrown: { later: 5 }, isQueued: true }, 'stopped'],
  [
    'passed on the `later` of a child',
    { code: 'job_failed', thrown: { name: 'JobError', cause: { later: 5 } }, isQueued: true },
    'stopped',
  ],
  ['named no job', { code: 'unknown_job' }, 'failed'],
  ['was cancelled', { code: 'cancelled' }, 'stopped'],
  ['was killed by an operator', { code: 'killed' }, 'stopped'],
  ['lost its service', { code: 'fenced' }, 'stopped'],
  ['was refused by a full node', { code: 'overloaded' }, 'stopped'],
  ['was refused by a draining node', { code: 'maintenance' }, 'stopped'],
  ['turned out to give rows', { code: 'job_failed', thrown: { code: valueExpected } }, 'own'],
  ['only looked for the log of an actor', { code: 'maintenance', detail: 'elsewhere' }, 'own'],
  ['is the wait of a queue', { code: 'deadline', isOwn: true }, 'own'],
])('An attempt that %s gets its verdict', (_how, end, verdict) => {
  expect(verdictOf(end)).toBe(verdict);
});
