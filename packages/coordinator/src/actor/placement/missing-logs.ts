/** Decides whether "no node that answered has the log" means that there is none. */
import { ClusterError } from '@muster/base';
import type { Roster } from '@muster/rexi';
import { mayRun } from './actor-place.ts';
import type { Heard } from './log-answer.ts';

/** A place where a log may be, and where nobody could look. */
export interface Doubt {
  readonly node: string;
  /** `silent`: it did not answer. `unlisted`: this service does not know it. `replaced`: it has another store now. */
  readonly why: 'silent' | 'unlisted' | 'replaced';
  /** The store, if the roster names it. */
  readonly store?: string | undefined;
  /** What the node said. */
  readonly cause?: string | undefined;
}

export interface Census {
  readonly kind: string;
  /** The answers of all nodes that this service knows, and that may run or hold the kind. */
  readonly heard: readonly Heard[];
  readonly roster: Roster;
  /** Whether the nodes are an array, which says by itself which nodes count. */
  readonly isFixed: boolean;
}

/** An actor may begin anew only if there is none. */
export function doubtsOf({ kind, heard, roster, isFixed }: Census): Doubt[] {
  const holders = roster.filter(({ kinds }) => kinds.includes(kind));
  const doubts: Doubt[] = [];
  for (const { node: host, reason, cause } of heard) {
    if (reason !== 'unknown') continue;
    const node = host.name;
    const entries = roster.filter((entry) => entry.node === node);
    // A node that the roster does not name may have logs of an earlier build.
    const isGone =
      entries.length > 0 && entries.every(({ state }) => state === 'given-up' || (state === 'drained' && !isFixed));
    if (holders.some((entry) => entry.node === node) || (mayRun(host, kind) && (!isGone || cause !== undefined)))
      doubts.push({ node, why: 'silent', cause, store: entries.find(({ state }) => state === 'holds')?.store });
  }
  for (const { node, store } of isFixed ? [] : holders) {
    if (heard.some((each) => each.store === store)) continue;
    const answer = heard.find((each) => each.node.name === node);
    if (answer === undefined) doubts.push({ node, store, why: 'unlisted' });
    // An earlier build does not say which store it has.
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

/** The detail `keeper` says that waiting is in vain: all nodes of an array have answered. */
export function inDoubt(actor: string, doubts: readonly Doubt[], isFixed: boolean, isArray: boolean): ClusterError {
  const nodesOf = (some: readonly Doubt[]): string[] => [...new Set(some.map(({ node }) => node))];
  const reasons = doubts.map(reasonOf);
  // A node that answers has said itself what to do.
  const missing = doubts.filter(({ cause }) => cause === undefined);
  const known = nodesOf(missing.filter(({ store }) => store !== undefined && !isFixed));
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
  const isLasting = isArray && doubts.every(({ why }) => why !== 'silent');
  return new ClusterError('unavailable', text.join(' '), { detail: isLasting ? 'keeper' : 'log' });
}
