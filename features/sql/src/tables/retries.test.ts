import { ClusterError } from '@muster/base';
import { describe, expect, it } from 'vitest';
import { needsPlaces, type Places } from './decimal-places.ts';
import { PartsLost, Stale } from './messages.ts';
import { type Decision, type Failure, firstTry, next, type RetryState } from './retries.ts';

const stale = new Stale();
const lost = new PartsLost();
const unavailable = new ClusterError('unavailable', 'No replica answers.');
const sqlError = new ClusterError('bad_options', 'Conversion Error: x is no number', { detail: 'sql' });
const tooLarge = new ClusterError('limit', 'The rows are too many.', { detail: 'maxBytes' });
const otherLimit = new ClusterError('limit', 'A small table has grown.');
const unknown = new Error('Binder Error: no such column');
const price: Places = { table: 'orders', column: 'price', places: 12 };
const tooPrecise = needsPlaces(price);
const declined = { rewrite: 'a first plan', reason: 'earlier' };

const describing = (error: unknown): Failure => ({ step: 'describe', error });
const planning = (error: unknown, isCached = false): Failure => ({ step: 'plan', error, isCached });
const inPlain = (error: unknown): Failure => ({ step: 'gather', error, plan: { isPlain: true } });
const inRewritten = (error: unknown): Failure => ({ step: 'gather', error, plan: { isPlain: false } });
const inTentative = (error: unknown): Failure => ({
  step: 'gather',
  error,
  plan: { isPlain: false, isTentative: true },
});

const retry: Decision = { action: 'retry' };
const replan: Decision = { action: 'replan' };
const fail = (error: unknown): Decision => ({ action: 'fail', error });
const advise = (error: unknown): Decision => ({ action: 'fail', error, add: 'advice' });
const explain = (error: unknown): Decision => ({ action: 'fail', error, add: 'explanation' });

type Case = [name: string, before: Partial<RetryState>, Failure, Decision, changes: Partial<RetryState>];

const cases: Case[] = [
  ['retries a stale description', {}, describing(stale), retry, { tries: 2 }],
  ['gives up on stale descriptions at the fourth try', { tries: 4 }, describing(stale), fail(stale), {}],
  ['passes on any other error of a description', {}, describing(sqlError), fail(sqlError), {}],

  ['retries a plan that failed with cached descriptions', {}, planning(unknown, true), retry, { tries: 2 }],
  ['fails if a plan fails with fresh descriptions', {}, planning(unknown), advise(unknown), {}],
  ['does not blame a rewrite before there is a plan', {}, planning(sqlError), advise(sqlError), {}],
  ['has no plan to explain if planning exceeds maxBytes', {}, planning(tooLarge), fail(tooLarge), {}],

  ['retries stale shards at the third try', { tries: 3 }, inPlain(stale), retry, { tries: 4 }],
  ['gives up on stale shards at the fourth try', { tries: 4 }, inPlain(stale), advise(stale), {}],
  ['does not retry an unavailable shard', {}, inRewritten(unavailable), advise(unavailable), {}],
  [
    'counts lost parts, and retries even at the fourth try',
    { tries: 4 },
    inPlain(lost),
    retry,
    { tries: 5, losses: 1 },
  ],
  ['allows one more try for a loss', { tries: 4, losses: 1 }, inPlain(stale), retry, { tries: 5 }],
  ['allows one more try for a declined plan', { tries: 4, declined: [declined] }, inPlain(stale), retry, { tries: 5 }],
  ['allows one more try for a widened column', { tries: 4, places: [price] }, inPlain(stale), retry, { tries: 5 }],
  [
    'allows no more than that',
    { tries: 7, losses: 1, declined: [declined], places: [price] },
    inPlain(stale),
    advise(stale),
    {},
  ],

  [
    'widens a decimal column, even at the last try',
    { tries: 4 },
    inPlain(tooPrecise),
    replan,
    { tries: 5, places: [price] },
  ],
  [
    'widens a column before it blames a tentative plan',
    {},
    inTentative(tooPrecise),
    replan,
    { tries: 2, places: [price] },
  ],
  ...[{ places: 11 }, { column: 'tax' }, { table: 'refunds' }].map((other): Case => {
    const known = { ...price, ...other };
    const name = `widens a column after one with ${JSON.stringify(other)}`;
    return [name, { places: [known] }, inPlain(tooPrecise), replan, { tries: 2, places: [known, price] }];
  }),
  ['fails if the column already has those places', { places: [price] }, inPlain(tooPrecise), advise(tooPrecise), {}],

  [
    'drops the tentative rewrites after an error, even at the last try',
    { tries: 4, without: ['exchange'] },
    inTentative(sqlError),
    replan,
    {
      tries: 5,
      without: ['exchange', 'small', 'aggregates', 'database'],
      declined: [{ rewrite: 'a first plan', reason: sqlError.message }],
    },
  ],
  ['keeps a tentative plan if parts are lost', {}, inTentative(lost), retry, { tries: 2, losses: 1 }],
  ['fails if a shard of a tentative plan is unavailable', {}, inTentative(unavailable), advise(unavailable), {}],

  [
    'falls back to the plain plan after an SQL error in a rewritten one',
    { declined: [declined] },
    inRewritten(sqlError),
    replan,
    { tries: 2, fault: sqlError, declined: [declined, { rewrite: 'all', reason: sqlError.message }] },
  ],
  ['does not fall back at the last try', { tries: 4 }, inRewritten(sqlError), advise(sqlError), {}],
  ['fails after an SQL error in the plain plan', {}, inPlain(sqlError), advise(sqlError), {}],

  ['explains a plan that exceeds maxBytes', {}, inRewritten(tooLarge), explain(tooLarge), {}],
  ['passes on any other limit', {}, inRewritten(otherLimit), fail(otherLimit), {}],
  [
    'reports the first error if the fallback exceeds maxBytes',
    { fault: sqlError },
    inPlain(tooLarge),
    explain(sqlError),
    {},
  ],
  [
    'reports the first error if the fallback meets another limit',
    { fault: sqlError },
    inPlain(otherLimit),
    fail(sqlError),
    {},
  ],
  ['reports any other error of the fallback itself', { fault: sqlError }, inPlain(unknown), advise(unknown), {}],
];

describe('The decision after a failed try of a statement', () => {
  it.each(cases)('%s', (_, before, failure, decision, changes) => {
    const state = { ...firstTry(), ...before };
    expect(next(state, failure)).toEqual([{ ...firstTry(), ...before, ...changes }, decision]);
    expect(state).toEqual({ ...firstTry(), ...before });
  });
});
