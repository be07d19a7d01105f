/**
 * Decides whether an actor whose log no reachable node has may begin anew, or whether a missing node may have the log.
 */
import { ClusterError } from '@muster/base';
import type { Roster } from '@muster/rexi';
import { sharedStoreOf } from '@muster/rexi';
import type { ActorHost } from './actor-place.ts';
import { mayRun } from './actor-place.ts';
import type { Heard } from './log-answer.ts';

/** A store that may have the log, and that could not be checked. */
export interface Doubt {
  readonly node: string;
  /** `silent`: it did not answer. `unlisted`: this service does not know it. `replaced`: it has another store now. */
  readonly why: 'silent' | 'unlisted' | 'replaced';
  /** The store, if the roster names it. */
  readonly store?: string | undefined;
  /** The reason that the node gave. */
  readonly cause?: string | undefined;
  /** The node has an older copy of its logs. */
  readonly isRestored?: boolean | undefined;
}

export interface Census {
  readonly kind: string;
  /** The answers of all nodes that this service knows, and that may run or hold the kind. */
  readonly heard: readonly Heard[];
  readonly roster: Roster;
}

/** A node that has never answered this service is known only by its address. */
function entriesOf({ name, address }: ActorHost, roster: Roster): Roster {
  const names = name === address ? roster.flatMap((entry) => (entry.address === address ? entry.node : [])) : [name];
  return roster.filter(({ node }) => names.includes(node));
}

/** Whether the roster says that the node has no logs. One that it does not name may have logs of an earlier build. */
export function hasNoLogs(host: ActorHost, roster: Roster): boolean {
  const entries = entriesOf(host, roster);
  return entries.length > 0 && entries.every(({ state }) => state !== 'holds');
}

/** The stores that may have the actor's log and did not answer. The actor may begin anew only if there are none. */
export function doubtsOf({ kind, heard, roster: all }: Census): Doubt[] {
  const isShared = ({ store, node }: Roster[number]): boolean => store === sharedStoreOf(node);
  // One node answers for all that share its store.
  const hasShared = heard.some((each) => each.isShared === true && each.reason !== 'unknown');
  const roster = all.map((entry) => (hasShared && isShared(entry) ? { ...entry, state: 'drained' as const } : entry));
  const holders = roster.filter((entry) => entry.kinds.includes(kind) || (isShared(entry) && entry.state === 'holds'));
  const doubts: Doubt[] = [];
  for (const { node: host, reason, cause, isRestored } of heard) {
    if (reason !== 'unknown') continue;
    const entries = entriesOf(host, roster);
    const { node = host.name, store } = entries.find(({ state }) => state === 'holds') ?? {};
    const mayHave = mayRun(host, kind) && (!hasNoLogs(host, roster) || cause !== undefined);
    if (mayHave || entries.some((entry) => holders.includes(entry)))
      doubts.push({ node, why: 'silent', cause, store, isRestored });
  }
  for (const { node, store } of holders) {
    if ([...heard, ...doubts].some((each) => each.store === store)) continue;
    const answer = heard.find((each) => each.node.name === node);
    if (answer === undefined) doubts.push({ node, store, why: 'unlisted' });
    else if (answer.store !== undefined) doubts.push({ node, store, why: 'replaced' });
  }
  return doubts;
}

const explanations = {
  silent: 'does not answer',
  unlisted: 'is not among the nodes that this service has reached',
  replaced: 'has come back without its logs',
} as const;

export function reasonOf({ node, why, cause }: Doubt): string {
  return cause === undefined ? `${node} ${explanations[why]}.` : `${node} says: ${cause.replace(/\.?$/, '.')}`;
}

interface Circumstances {
  /** Whether the nodes are an array, so that an unlisted one cannot join. */
  readonly isFixed?: boolean;
  readonly giveUpAfter?: unknown;
  readonly advisesGiveUp?: boolean | undefined;
}

/**
 * The error for an actor whose log may be on a missing node. The detail `keeper` says that an operator must act, so
 * waiting does not help. With `giveUpAfter`, the service gives the node up by itself after a while.
 */
export function inDoubt(
  actor: string,
  doubts: readonly Doubt[],
  { isFixed = true, giveUpAfter, advisesGiveUp = true }: Circumstances = {},
): ClusterError {
  const nodesOf = (some: readonly Doubt[]): string[] => [...new Set(some.map(({ node }) => node))];
  const reasons = doubts.map(reasonOf);
  // A node that answers has said itself what to do.
  const missing = doubts.filter(({ cause, why }) => cause === undefined && (advisesGiveUp || why !== 'silent'));
  const known = nodesOf(missing.filter(({ store }) => store !== undefined));
  const others = nodesOf(missing).filter((node) => !known.includes(node));
  const steps = [
    ...(others.length > 0 ? [`remove ${others.join(', ')} from the list of nodes`] : []),
    ...(known.length > 0 ? [`run: muster actors give-up ${known.join(' ')}`] : []),
  ];
  const unlisted = nodesOf(missing.filter(({ why }) => why === 'unlisted'));
  const text = [
    `The log of actor ${actor} is on none of the nodes that answer; it may be on ${nodesOf(doubts).join(', ')}.`,
    ...new Set(reasons),
    ...(unlisted.length > 0 ? [`If ${unlisted.join(', ')} still runs, add it to the list of nodes.`] : []),
    ...(steps.length > 0 ? [`Bring the logs back, or, to give up their actors, ${steps.join(', and ')}`] : []),
  ];
  const isLasting = doubts.every(({ why, isRestored }) =>
    why === 'silent' ? isRestored : giveUpAfter === undefined && (why === 'replaced' || isFixed),
  );
  return new ClusterError('unavailable', text.join(' '), { detail: isLasting ? 'keeper' : 'log' });
}
