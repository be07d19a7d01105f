// Detects deadlocks between actors: finds cycles of jobs that wait for each other's requests, and fails one request in
// each.
import { badOptions, type ClusterError } from '@muster/base';
import type { ChildRequest } from './child-request.ts';
import type { Parent, Parents } from './parents.ts';
import { nameOf } from './parents.ts';

/** One job waits for another through a request. */
interface Step {
  readonly from: Parent;
  readonly request: ChildRequest;
  readonly to: Parent;
  /** True: the request waits in the mailbox of the actor that `to` holds. False: `to` runs for the request. */
  readonly isQueued: boolean;
  /** It waits for the actor's move, not in its mailbox. */
  readonly isMoving?: true;
}

/** An error names at most this many calls at each end of a cycle. */
const maxNamed = 6;

/**
 * Ends each cycle of waiting jobs that this wait has closed, by failing its newest message that waits in a mailbox. Later
 * waits are left to their own checks.
 */
export function breakCycles(parents: Parents, parent: Parent, wait: number): void {
  for (let cycle = find(parents, parent, wait); cycle !== undefined; cycle = find(parents, parent, wait)) {
    // Jobs and their children form a tree, so each cycle leads through a mailbox.
    const last = cycle
      .filter(({ isQueued }) => isQueued)
      .reduce((one, other) => ((other.request.wait ?? 0) > (one.request.wait ?? 0) ? other : one));
    const after = cycle.indexOf(last) + 1;
    last.request.fail(errorFor(last, [...cycle.slice(after), ...cycle.slice(0, after - 1)]));
  }
}

/** Whether a job is the other one, or has open requests that lead to it. */
export function waitsFor(parents: Parents, one: Parent, other: Parent): boolean {
  const reached = new Set([one]);
  for (const from of reached) {
    if (from === other) return true;
    for (const request of from.requests.values()) for (const { to } of stepsOf(parents, from, request)) reached.add(to);
  }
  return false;
}

/** The shortest way from a job back to itself that begins with this wait. */
function find(parents: Parents, start: Parent, wait: number): Step[] | undefined {
  const reached = new Map<Parent, Step | undefined>([[start, undefined]]);
  for (const from of reached.keys()) {
    for (const request of from.requests.values()) {
      if (request.wait === undefined || (from === start ? request.wait !== wait : request.wait > wait)) continue;
      for (const step of stepsOf(parents, from, request)) {
        if (step.to === start) return wayTo(step, reached);
        if (!reached.has(step.to)) reached.set(step.to, step);
      }
    }
  }
  return undefined;
}

function wayTo(last: Step, reached: ReadonlyMap<Parent, Step | undefined>): Step[] {
  const way = [last];
  for (let step = reached.get(last.from); step !== undefined; step = reached.get(step.from)) way.push(step);
  return way.toReversed();
}

function* stepsOf(parents: Parents, from: Parent, request: ChildRequest): Generator<Step> {
  const { job, actor } = request.target;
  let isSent = false;
  for (const { node, counters } of request.casts) {
    for (const counter of counters) {
      if (!node.session.casts.has(counter)) continue;
      isSent = true;
      const running = parents.find(node, counter);
      const holder = actor && parents.holderOf(node, actor);
      if (running !== undefined) yield { from, request, to: running, isQueued: false };
      // Messages start in the order of their counters. An earlier one has had its turn, and its reply is under way.
      else if (holder !== undefined && holder.counter < counter && holder.holds?.concurrent.includes(job) === false)
        yield { from, request, to: holder, isQueued: true };
    }
  }
  const mover = actor && !isSent && !request.over ? parents.holderOfMove(actor) : undefined;
  if (mover !== undefined) yield { from, request, to: mover, isQueued: true, isMoving: true };
}

/**
 * Builds the deadlock error. Its code is one that all releases know, since they report an unknown one as a protocol
 * error.
 */
function errorFor(last: Step, before: readonly Step[]): ClusterError {
  const calls = before.map(
    ({ request, to, isQueued }) => calledBy(request) + (isQueued ? ` (behind ${heldBy(to)})` : ''),
  );
  const all = [heldBy(last.to), ...calls, calledBy(last.request)];
  const named = all.length > 2 * maxNamed ? [...all.slice(0, maxNamed), '…', ...all.slice(-maxNamed)] : all;
  const { job, actor } = last.request.target;
  const isMoving = [last, ...before].some((step) => step.isMoving);
  const advice = isMoving
    ? 'One of these actors is moving, and then even its concurrent messages wait; try again, or pass the data in the arguments.'
    : 'An actor handles one message at a time; pass the data in the arguments, or list a handler in "concurrent".';
  return badOptions(`Deadlock: these calls wait for each other in a cycle: ${named.join(' → ')}. ${advice}`, {
    job: `${actor?.kind}.${job}`,
    detail: 'cycle',
  });
}

function calledBy({ target: { job, actor } }: ChildRequest): string {
  return actor === undefined ? job : `${nameOf(actor)}.${job}`;
}

function heldBy({ holds }: Parent): string {
  return holds === undefined ? '' : `${nameOf(holds)}.${holds.handler}`;
}
