// Makes `connect` wait until enough nodes are up, and builds its error if they are not.
import { anInteger, ClusterError } from '@muster/base';
import { AcceptedNodes } from '../members/accepted-nodes.ts';
import type { Discovery } from '../members/discovery.ts';
import { hasActors } from '../members/idle-session-closer.ts';
import type { ClusterNode } from '../session/node.ts';
import { tooFewUp } from '../session/trouble.ts';
import type { Incarnation } from './incarnation.ts';

/** How long a first connection may make no progress while a cluster with actors waits for it, in ms. */
const untriedMs = 1_000;
/** How long it waits in all while no node that is up has actors. */
const withoutActorsMs = 250;
/** A timer that is later than this, in ms, shows that the service was blocked. */
const blockedMs = 1_000;

/** Whether the first connection to a node has neither succeeded nor failed yet. */
function isUntried({ state, upAt, trouble }: ClusterNode): boolean {
  return (state === 'dialling' || state === 'opening') && upAt === undefined && trouble === undefined;
}

/**
 * Resolves when this number of nodes is up, and the source of lists, if any, has returned its first one.
 * @throws ClusterError `bad_options` for more nodes than a fixed list contains; `unreachable` if no node has come closer for
 * `connect` ms, or the error of the nodes
 */
export async function whenUp(incarnation: Incarnation, discovery: Discovery | undefined, count: number): Promise<void> {
  const { members } = incarnation;
  const max = discovery === undefined ? members.all.length : Infinity;
  if (!anInteger(0, max).holds(count)) {
    const range = max === Infinity ? '0 or more' : `between 0 and ${max} (the number of nodes)`;
    throw new ClusterError('bad_options', `minNodes must be ${range}; got ${count}.`);
  }
  const hasEnough = (): boolean => members.up >= count && (discovery === undefined || discovery.latest !== undefined);
  // The next list may contain more nodes.
  const isDecided = (): boolean => hasEnough() || (discovery === undefined && members.hopeful < count);
  members.wake();
  const waited = await untilStuck(incarnation, isDecided, incarnation.constants.connect);
  if (count > 0 && hasEnough()) await untilTried(incarnation);
  // If no node has to be up, requests can start without a list.
  if (hasEnough() || (count === 0 && incarnation.over === undefined)) return;
  if (incarnation.over !== undefined) throw incarnation.over;
  const { length } = members.all;
  if (length === 0) throw noNodes(discovery);
  if (length === members.up)
    throw new ClusterError('unreachable', `Only ${length} nodes are listed, but ${count} must be up.`);
  throw tooFewUp(members.all, count, isDecided() ? undefined : waited);
}

/** Waits for the first connections to all nodes, since an actor may already live on one that is not known yet. */
async function untilTried(incarnation: Incarnation): Promise<void> {
  const { members } = incarnation;
  const isTried = (): boolean => !members.all.some(isUntried);
  const hasAny = (): boolean => members.all.some(hasActors);
  await incarnation.until(() => isTried() || hasAny(), withoutActorsMs);
  if (hasAny()) await untilStuck(incarnation, isTried, untriedMs);
}

/**
 * Waits as long as nodes come closer to being up, because a connection takes several round trips. Each node can do so only a few
 * times. Returns the time that it took, in ms.
 */
async function untilStuck(incarnation: Incarnation, isDecided: () => boolean, ms: number): Promise<number> {
  const { members, clock } = incarnation;
  const began = clock.now();
  let wokeAt = began;
  for (let from = began; ;) {
    await incarnation.until(isDecided, from + ms - clock.now());
    // A service that was blocked could not make progress, so it gets its time once more.
    if (wokeAt === began && clock.now() > from + ms + blockedMs) wokeAt = clock.now();
    const last = Math.max(from, members.progressAt, wokeAt);
    if (isDecided() || last === from) return from === began ? ms : Math.round(clock.now() - began);
    from = last;
  }
}

/** The error for a cluster that has no list of nodes yet. */
export function noNodes(discovery: Discovery | undefined): ClusterError {
  const source = discovery?.source;
  const trouble = (source instanceof AcceptedNodes ? source.trouble : undefined) ?? discovery?.trouble;
  const text = trouble?.text ?? 'The source of node lists has not answered yet.';
  return new ClusterError(trouble?.code ?? 'unreachable', text, { cause: trouble });
}
