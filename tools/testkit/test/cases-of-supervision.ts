import type { Case, Line } from './history.ts';
import { history } from './history.ts';

const end: Line = [120_000, 'world', 'over', { peak: 0 }];

const lane = { life: 'w', lane: 'brittle' };
const laneDown = (ms: number): Line => [ms, 'w1', 'lane-down', lane];
const laneUp = (ms: number): Line => [ms, 'w1', 'lane-up', lane];
/** This many executors die under the jobs of the lane, one each second. */
const deaths = (count: number): Line[] =>
  Array.from({ length: count }, (_, i) => [
    1_000 * (i + 1),
    'w1',
    'job-over',
    { life: 'w', ref: `c-${i}`, how: 'exited', died: 'brittle', executor: i },
  ]);
const inLane = (ms: number): Line => [ms, 'w1', 'job-begun', { ...lane, ref: 'c-99', job: 'brittle' }];

const tally = { ref: 'tally/a', life: 'w' };
const begun = (ms: number, task: number): Line => [
  ms,
  'w1',
  'actor-begun',
  { ...tally, task, maxRestarts: 2, withinMs: 4_000 },
];
const gone = (ms: number, task: number): Line => [ms, 'w1', 'actor-gone', { ...tally, task }];
const elsewhere: Line = [3_000, 'w2', 'actor-begun', { ...tally, life: 'x', task: 1 }];
const message = (ms: number, ref: string, facts: Readonly<Record<string, unknown>> = {}): Line => [
  ms,
  'w1',
  'job-begun',
  { ref, job: 'tally.add', life: 'w', actor: 1, alone: true, size: 3, waiting: 3, ...facts },
];
const handled = (ms: number, ref: string): Line => [ms, 'w1', 'job-over', { ref, how: 'reply', life: 'w' }];

const child = (ms: number, event: string, place: number, facts: Readonly<Record<string, unknown>> = {}): Line => [
  ms,
  'caller',
  event,
  { life: 1, of: 'front 2', child: `part ${place}`, place, run: 1, shutdown: 400, ...facts },
];
const restarted = (ms: number): Line =>
  child(ms, 'child-exited', 0, { restarts: true, maxRestarts: 2, withinMs: 5_000 });
const group = { of: 'service 1', child: 'front' };

const reloaded = (ms: number, has: boolean): Line => [ms, 'w1', 'reloaded', { life: 'w', has }];
/** What the coordinator believes, where the node has the job no more. */
const known = (ms: number, is: boolean): Line => [ms, 'faults', 'jobs-known', { node: 'w1', has: false, known: is }];
const nodeUp: Line = [1, 'w1', 'node-up', { life: 'w' }];
const seasonal = (ms: number): Line => [ms, 'w1', 'job-begun', { ref: 'c-1', job: 'seasonal', life: 'w' }];
const unknown: readonly Line[] = [
  [30_000, 'caller', 'asked', { request: 1, kind: 'seasonal' }],
  [30_100, 'caller', 'answered', { request: 1, how: 'error', code: 'unknown_job' }],
];
const monitored: Line = [1_000, 'caller', 'monitored', { monitor: 1, life: 1 }];
const told: Line = [2_000, 'caller', 'monitor-told', { monitor: 1, life: 1, reason: 'idle' }];
const linkTold: Line = [3_000, 'caller', 'link-told', { link: 1, left: 'tally/a', reason: 'crashed' }];
const closed: Line = [9_000, 'world', 'closed', { life: 1, done: true }];

/** Of restarts, lanes, actors, and the orders in which children come and go. */
export const casesOfSupervision: Readonly<Record<string, Case>> = {
  laneRespectsItsLimit: {
    holds: history(...deaths(11), laneDown(11_001), laneUp(12_001), end),
    breaks: history(...deaths(12), end),
  },
  downLaneStartsNothing: {
    holds: history(laneDown(1_000), laneUp(2_000), inLane(2_001)),
    breaks: history(laneDown(1_000), inLane(1_999), laneUp(2_000)),
  },
  downLaneReturns: {
    holds: history(laneDown(1_000), laneUp(2_000), laneDown(9_000), laneUp(11_000), end),
    breaks: history(laneDown(1_000), laneUp(2_000), laneDown(9_000), laneUp(11_500), end),
  },
  removedJobsDoNotStart: {
    holds: history(reloaded(1_000, false), reloaded(2_000, true), seasonal(2_001)),
    breaks: history(reloaded(1_000, false), seasonal(1_001)),
  },
  reloadsAreAnnounced: {
    holds: history(reloaded(1_000, false), known(6_000, false), reloaded(9_000, false), known(10_000, true)),
    breaks: history(reloaded(1_000, false), known(6_000, true)),
  },
  loadedJobsAreFound: {
    holds: history(nodeUp, reloaded(2_000, true), reloaded(25_500, false), ...unknown),
    breaks: history(nodeUp, reloaded(2_000, true), ...unknown),
  },
  monitorsReportOnce: {
    holds: history(monitored, told, closed),
    breaks: history(monitored, closed),
  },
  linkedActorsEndTogether: {
    holds: history(begun(1_000, 1), linkTold, gone(7_900, 1), end),
    breaks: history(begun(1_000, 1), linkTold, gone(8_100, 1), end),
  },
  oneActorPerName: {
    holds: history(begun(1_000, 1), gone(2_000, 1), begun(2_001, 2)),
    breaks: history(begun(1_000, 1), begun(1_999, 2), gone(2_000, 1)),
  },
  oneActorInTheCluster: {
    holds: history(begun(1_000, 1), gone(2_999, 1), elsewhere),
    breaks: history(begun(1_000, 1), elsewhere, gone(3_001, 1)),
  },
  oneMessageAtATime: {
    holds: history(
      message(1_000, 'c-1'),
      message(1_001, 'c-2', { alone: false }),
      handled(2_000, 'c-1'),
      message(2_000, 'c-3'),
    ),
    breaks: history(message(1_000, 'c-1'), message(1_001, 'c-2'), handled(2_000, 'c-1')),
  },
  mailboxLimited: {
    holds: history(message(1_000, 'c-1')),
    breaks: history(message(1_000, 'c-1', { waiting: 4 })),
  },
  actorRestartsLimited: {
    holds: history(begun(1_000, 1), begun(2_000, 2), begun(3_000, 3), begun(6_000, 4)),
    breaks: history(begun(1_000, 1), begun(2_000, 2), begun(3_000, 3), begun(4_000, 4)),
  },
  restartsLimited: {
    holds: history(restarted(1_000), restarted(2_000), restarted(6_000)),
    breaks: history(restarted(1_000), restarted(2_000), restarted(3_000)),
  },
  stopsInReverse: {
    holds: history(
      child(1_000, 'child-up', 0),
      child(1_001, 'child-up', 1),
      child(2_000, 'child-asked', 1),
      child(2_100, 'child-gone', 1),
      child(2_100, 'child-asked', 0),
    ),
    breaks: history(
      child(1_000, 'child-up', 0),
      child(1_001, 'child-up', 1),
      child(2_000, 'child-asked', 1),
      child(2_099, 'child-asked', 0),
      child(2_100, 'child-gone', 1),
    ),
  },
  stopsInTime: {
    holds: history(child(1_000, 'child-asked', 0), child(1_400, 'child-killed', 0), child(9_000, 'child-gone', 0), end),
    breaks: history(child(1_000, 'child-asked', 0), child(9_000, 'child-gone', 0), end),
  },
  endsAfterItsChildren: {
    holds: history(
      child(1_000, 'child-up', 0),
      child(1_001, 'child-up', 0, group),
      child(2_000, 'child-gone', 0),
      child(2_000, 'child-gone', 0, group),
    ),
    breaks: history(
      child(1_000, 'child-up', 0),
      child(1_001, 'child-up', 0, group),
      child(1_999, 'child-gone', 0, group),
      child(2_000, 'child-gone', 0),
    ),
  },
};
