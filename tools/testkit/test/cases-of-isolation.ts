import type { Case, Line } from './history.ts';
import { history } from './history.ts';

const ref = 'c-1';
const end: Line = [120_000, 'world', 'over', { peak: 0 }];
const cast: Line = [
  1_000,
  'c1',
  'cast',
  { life: 1, incarnation: 'c', node: 'w1', session: 1, job: 'hang', refs: [ref] },
];
const begun: Line = [1_001, 'w1', 'job-begun', { ref, job: 'hang', life: 'w' }];
const over = (ms: number): Line => [ms, 'w1', 'job-over', { ref, how: 'stopped' }];
const child: Line = [1_002, 'w2', 'job-begun', { ref: 'c-2', job: 'hang', life: 'v', parent: ref }];
const childOver = (ms: number): Line => [ms, 'w2', 'job-over', { ref: 'c-2', how: 'stopped' }];
const slot = (ms: number, what: string, client: string, wait: number): Line => [
  ms,
  'w1',
  `slot-${what}`,
  { life: 'w', lane: 'default', priority: 128, client, wait },
];

/** What invariants about jobs, requests and clients that share a node say of a history that satisfies them and one that breaks them. */
export const casesOfIsolation: Readonly<Record<string, Case>> = {
  noChildOutlivesItsParent: {
    holds: history(cast, begun, child, over(2_000), childOver(2_500), end),
    breaks: history(cast, begun, child, over(2_000), childOver(4_000), end),
  },
  errorsReachTheirOwnJob: {
    holds: history([1_000, 'w1', 'job-blamed', { ref, by: ref }], end),
    breaks: history([1_000, 'w1', 'job-blamed', { ref, by: 'c-2' }], end),
  },
  cancelHarmsNoOtherJob: {
    holds: history([1_000, 'w1', 'job-over', { ref, how: 'exited', cause: 'grace of c-2' }], end),
    breaks: history([1_000, 'w1', 'job-over', { ref, how: 'exited', cause: 'blocked event loop of c-2' }], end),
  },
  idleActorsMakeRoom: {
    holds: history([9_000, 'w1', 'no-executor', { idle: 2, asked: 2 }], end),
    breaks: history([9_000, 'w1', 'no-executor', { idle: 3, asked: 2 }], end),
  },
  callbacksKeepTheirContext: {
    holds: history([1_100, 'caller', 'heard', { request: 1, what: 'onLog', within: 1 }], end),
    breaks: history([1_100, 'caller', 'heard', { request: 1, what: 'onLog', within: 2 }], end),
  },
  clientsTakeTurns: {
    holds: history(
      slot(1_000, 'wanted', 'b', 1),
      slot(1_001, 'given', 'a', 2),
      slot(1_002, 'given', 'b', 1),
      slot(1_003, 'given', 'a', 3),
      end,
    ),
    breaks: history(slot(1_000, 'wanted', 'b', 1), slot(1_001, 'given', 'a', 2), slot(1_002, 'given', 'a', 3), end),
  },
};
