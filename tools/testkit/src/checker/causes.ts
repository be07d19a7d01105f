// The simulation's invariants about outcomes: errors are declared, jobs and sessions end only for a reason, and
// requests end in time.
import type { ErrorCode } from '@muster/rexi';
import { codes } from '@muster/rexi';
import { echo } from './bounds.ts';
import type { HistoryEvent } from '../history/history.ts';
import type { HistoryIndex, JobStory } from './history-index.ts';
import { msOf } from './history-index.ts';
import type { Finding } from './violation.ts';

/** Codes that neither simulated jobs nor faults can cause. */
const never: ReadonlySet<string> = new Set<ErrorCode>([
  'invalid_args',
  'unknown_job',
  'not_serializable',
  'bad_options',
  'protocol_error',
  'unauthorized',
  'version_mismatch',
  'limit',
  'poisoned',
]);
/** Codes with which a cast job can end. Their errors also contain its reference. */
const ran: ReadonlySet<string> = new Set<ErrorCode>(['job_failed', 'executor_lost', 'lease_lost']);
/** Codes of errors that happen at a node. These errors contain its name. */
const placed: ReadonlySet<string> = new Set<ErrorCode>([
  ...(ran as ReadonlySet<ErrorCode>),
  'maintenance',
  'overloaded',
]);

/** Every error that a caller gets has a declared code that is possible here, and says where it happened. */
export function declaredErrors(historyIndex: HistoryIndex): Finding[] {
  const asked = new Map(historyIndex.named('asked').map((event) => [event['request'], event]));
  return historyIndex.named('answered').flatMap((event) => {
    if (event['how'] !== 'error') return [];
    const code = String(event['code']);
    const name = `Request ${String(event['request'])}`;
    if (!Object.hasOwn(codes, code)) return [{ at: msOf(event), what: `${name} failed with ${code}.` }];
    const message = String(event['message']);
    const expected = asked.get(event['request'])?.['expected'] as readonly string[] | undefined;
    if (never.has(code) && expected?.includes(code) !== true)
      return [{ at: msOf(event), what: `${name} failed with ${code}: ${message}` }];
    if ((placed.has(code) && event.node === undefined) || (ran.has(code) && event.ref === undefined)) {
      return [
        { at: msOf(event), what: `${name} failed with ${code}, but the error has no node or reference: ${message}` },
      ];
    }
    return [];
  });
}

/** There are no uncaught exceptions and no unhandled rejections. */
export function nothingUncaught(historyIndex: HistoryIndex): Finding[] {
  return historyIndex.named('uncaught').map((event) => ({ at: msOf(event), what: String(event['what']) }));
}

/** A job dies only for a reason: it was killed, its session has ended, or its executor or node has died. */
export function noNeedlessKill(historyIndex: HistoryIndex): Finding[] {
  const given = new Map<string, number>();
  for (const event of ['kill', 'cancel', 'operator'].flatMap((name) => historyIndex.named(name))) {
    for (const ref of event.refs ?? [event.ref ?? '']) given.set(ref, msOf(event));
  }
  const timed = new Set(
    historyIndex.named('cast').flatMap((event) => (event['timed'] === true ? (event.refs ?? []) : [])),
  );
  // If a durable actor runs twice, the older instance stops and names the node of the other one.
  const moved = new Set(
    historyIndex.named('exit').flatMap(({ ref, detail }) => (String(detail).startsWith('home ') ? [ref] : [])),
  );
  return [...historyIndex.jobs.values()].flatMap((job) => {
    const { ref, over, how } = job;
    if (over === undefined || (how !== 'stopped' && how !== 'exited')) return [];
    if (moved.has(ref) || given.has(ref) || timed.has(ref) || job.died || hasReason(historyIndex, job, over)) return [];
    return [{ at: over, what: `${ref} (${job.job}) at ${job.node} ${how} without a reason.` }];
  });
}

function hasReason(historyIndex: HistoryIndex, { incarnation, node }: JobStory, over: number): boolean {
  const near = (event: HistoryEvent): boolean => event.on === node && msOf(event) <= over && msOf(event) > over - 3_000;
  const ended = historyIndex.named('session-ended').some((event) => near(event) && event.incarnation === incarnation);
  const failed = ['reap', 'lane-down', 'actor-crashed'].some((name) => historyIndex.named(name).some(near));
  return ended || failed || !historyIndex.calm([node, `x ${node}`], over - 2_000, over);
}

/**
 * Invariant: a session ends only for a reason. A short stall of its coordinator is none, because the guardian renews the lease.
 */
export function noNeedlessEnd(historyIndex: HistoryIndex): Finding[] {
  const closing = msOf(historyIndex.named('ending')[0]) || Infinity;
  const sides = [...historyIndex.named('session-down'), ...historyIndex.named('session-ended')];
  return sides.flatMap((event) => {
    const at = msOf(event);
    const node = event.event === 'session-down' ? (event.node ?? '') : event.on;
    const silent = historyIndex.silent.get(event.incarnation ?? '') ?? Infinity;
    if (at >= Math.min(closing, silent) || historyIndex.rested(event, node)) return [];
    if (mayEnd(historyIndex, event.incarnation, node, at)) return [];
    const why = String(event['why'] ?? event['by']);
    return [
      {
        at,
        what: `The session ${event.session} of ${event.incarnation} with ${node} ended (${why}) without a reason.`,
      },
    ];
  });
}

function mayEnd(historyIndex: HistoryIndex, incarnation: string | undefined, node: string, at: number): boolean {
  const from = at - echo;
  // Reset links are no reason, because sessions outlive them.
  if (historyIndex.hitting([node, `net ${node}`], from, at).some(({ kind }) => kind !== 'reset')) return true;
  const [whose, guarding] = historyIndex.coordinatorOf(incarnation);
  const coordinator = historyIndex.hitting([whose], from, at);
  const guardian = historyIndex.hitting([guarding], from, at);
  const short = ({ kind, ms }: { kind: string; ms: number }): boolean =>
    kind.startsWith('stall') && ms < historyIndex.constants.vouch - 2_000;
  if (coordinator.some((fault) => !short(fault)) || (coordinator.length > 0 && guardian.length > 0)) return true;
  if (overlapping(coordinator.map(({ at, until }) => [at, until]))) return true;
  const here = whose === 'c' ? 'c1' : whose;
  return historyIndex.named('fenced').some((event) => event.on === here && Math.abs(msOf(event) - at) < 1_000);
}

/** Whether several stalls look like one long stall to a guardian, because it gets no sign of life in between. */
function overlapping(spans: readonly (readonly [number, number])[]): boolean {
  return spans.some(([from], i) => spans.some(([, until], j) => i > j && from < until + 3_000));
}

/** Without faults, a request ends as expected for its kind. */
export function expectedOutcome(historyIndex: HistoryIndex): Finding[] {
  const asked = new Map(historyIndex.named('asked').map((event) => [event['request'], event]));
  const closing = msOf(historyIndex.named('ending')[0]) || Infinity;
  return historyIndex.named('answered').flatMap((event) => {
    const request = asked.get(event['request']);
    if (request === undefined || msOf(event) >= closing) return [];
    const how = event['how'] === 'error' ? String(event['code']) : String(event['how']);
    if ((request['expected'] as string[]).includes(how) || how === 'overloaded') return [];
    const troubled = historyIndex.faults.some(({ at, until }) => at <= msOf(event) && until + echo >= msOf(request));
    if (troubled) return [];
    return [
      {
        at: msOf(event),
        what: `Request ${String(event['request'])} (${String(request['kind'])}) ended with ${how}: ${String(event['message'])}`,
      },
    ];
  });
}

/** Every request ends, if its process was closed properly. */
export function everyRequestEnds(historyIndex: HistoryIndex): Finding[] {
  const closed = new Set(
    historyIndex.named('closed').flatMap((event) => (event['done'] === true ? [event['life']] : [])),
  );
  const answered = new Set(historyIndex.named('answered').map((event) => event['request']));
  return historyIndex
    .named('asked')
    .filter((event) => closed.has(event['life']) && !answered.has(event['request']))
    .map((event) => ({
      at: historyIndex.end,
      what: `Request ${String(event['request'])} (${String(event['kind'])}) was never answered.`,
    }));
}

/** The cluster handle closes in time, whatever the nodes do. */
export function closes(historyIndex: HistoryIndex): Finding[] {
  return historyIndex
    .named('closed')
    .filter((event) => event['done'] !== true)
    .map((event) => ({ at: msOf(event), what: 'The cluster handle did not close in time.' }));
}

/** The number of bytes that wait for one connection stays below the sum of its limits. */
export function queuesBounded(historyIndex: HistoryIndex): Finding[] {
  const { controlQueue, inFlightMax, frame } = historyIndex.constants;
  const bound = controlQueue + inFlightMax + frame;
  return historyIndex.named('over').flatMap((event) => {
    const peak = Number(event['peak'] ?? 0);
    return peak <= bound
      ? []
      : [{ at: msOf(event), what: `${peak} bytes waited for one connection, more than ${bound}.` }];
  });
}

/** Maximum time in ms of a request without faults: the slowest reader behind the longest queue. */
const patience = 40_000;

/** Without faults, every request ends in time. */
export function answeredInTime(historyIndex: HistoryIndex): Finding[] {
  const answers = new Map(historyIndex.named('answered').map((event) => [event['request'], msOf(event)]));
  return historyIndex.named('asked').flatMap((event) => {
    const from = msOf(event);
    const limit = from + patience;
    if (limit > historyIndex.end || (answers.get(event['request']) ?? Infinity) <= limit) return [];
    if (historyIndex.faults.some(({ at, until, hits }) => hits.length > 0 && at <= limit && until + echo >= from))
      return [];
    return [
      {
        at: limit,
        what: `Request ${String(event['request'])} (${String(event['kind'])}) had no answer for ${patience} ms.`,
      },
    ];
  });
}

/** Two leases after a core of the cluster has healed, requests to it succeed, whatever the other nodes do. */
export function coreLives(historyIndex: HistoryIndex): Finding[] {
  return historyIndex
    .named('canary')
    .filter((event) => event['how'] !== 'complete')
    .map((event) => ({
      at: msOf(event),
      what: `A test request to ${event.node} ended with ${String(event['how'])}, although its node and its coordinator had no fault.`,
    }));
}
