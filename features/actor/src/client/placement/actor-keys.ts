// Lists the keys of all durable actors of a kind by asking the nodes. Fails if a missing node may hold further actors.

import { ClusterError } from '@muster/base';
import type { ActorHost } from './actor-place.ts';
import { hasKind, mayRun } from './actor-place.ts';
import type { Heard } from './log-answer.ts';
import { noActor } from './log-answer.ts';
import { reasonOf } from './missing-logs.ts';
import type { Rosters } from './rosters.ts';

export interface KeysOptions {
  readonly kind: string;
  readonly rosters: Rosters;
  /** Sends the command `list`. */
  readonly ask: (node: ActorHost, cursor: unknown) => Promise<unknown>;
}

interface KeyPage {
  readonly keys?: readonly string[];
  readonly next?: unknown;
  /** All nodes have these logs. */
  readonly isShared?: boolean;
  /** Logs have left the node recently. */
  readonly hasGiven?: boolean;
}

/** The findings of a round, apart from the keys. */
interface Findings {
  readonly failures: Map<ActorHost, ClusterError>;
  isShared: boolean;
  hasMoved: boolean;
}

/** Errors after which asking another node would not help. */
const finalCodes: ReadonlySet<string> = new Set(['bad_options', 'cancelled', 'closed']);

/**
 * Lists the keys of all durable actors of a kind, each once. One node lists a shared store; every other store is listed
 * by its own node.
 */
export async function* keysOf(options: KeysOptions): AsyncGenerator<string, void> {
  const { kind, rosters } = options;
  const seen = new Set<string>();
  // A log that moves from a node that is asked late to one that was asked early is found in the second round.
  if (yield* round(options, seen)) yield* round(options, seen);
  if (seen.size === 0 && !rosters.nodes.some(({ jobs }) => hasKind(jobs, kind)))
    throw new ClusterError('unknown_job', `No node has actors of the kind "${kind}".`);
}

/** Yields the new keys of all nodes. Returns whether logs may have moved meanwhile. */
async function* round(options: KeysOptions, seen: Set<string>): AsyncGenerator<string, boolean> {
  const { kind, rosters } = options;
  await learnRoster(rosters);
  const found: Findings = { failures: new Map(), isShared: false, hasMoved: false };
  for (const node of [...rosters.nodes].sort((a, b) => Number(b.state === 'up') - Number(a.state === 'up'))) {
    if (!rosters.mayHold(node, kind) && (found.isShared || !mayRun(node, kind))) continue;
    try {
      const { isShared = false, hasGiven = false } = yield* keysAt(node, options, seen);
      found.isShared ||= isShared;
      found.hasMoved ||= hasGiven;
    } catch (cause) {
      if (!(cause instanceof ClusterError) || finalCodes.has(cause.code)) throw cause;
      found.failures.set(node, cause);
    }
  }
  // Only the nodes that have used a shared store know whether it has lost something.
  expectWhole(options, await learnRoster(rosters, { listed: kind }), found);
  return found.hasMoved;
}

function learnRoster(rosters: Rosters, args?: object): Promise<Heard[]> {
  const answers = (node: ActorHost): boolean => ['up', 'draining'].includes(node.state);
  return Promise.all(
    rosters.nodes.map(async (node) =>
      answers(node) ? rosters.ask('roster', noActor, node, args) : { node, reason: 'none' },
    ),
  );
}

/** Yields the new keys of one node. Returns the last page. */
async function* keysAt(node: ActorHost, { ask }: KeysOptions, seen: Set<string>): AsyncGenerator<string, KeyPage> {
  for (let cursor: unknown; ;) {
    const page = (await ask(node, cursor)) as KeyPage;
    for (const key of page.keys ?? []) if (seen.size < seen.add(key).size) yield key;
    if ((cursor = page.next) === undefined) return page;
  }
}

/**
 * Throws if a store that may hold actors of the kind was not listed. The same rule decides whether a new actor may
 * start.
 * @throws ClusterError
 */
function expectWhole({ kind, rosters }: KeysOptions, all: readonly Heard[], { failures, isShared }: Findings): void {
  const heard = all.map((each) => {
    const { node, cause } = each;
    const isSilent = cause !== undefined || (failures.has(node) && (!isShared || rosters.mayHold(node, kind)));
    return { ...each, reason: isSilent ? 'unknown' : 'none' };
  });
  const [doubt] = rosters.doubts(kind, heard);
  if (doubt === undefined) return;
  const cause = [...failures].find(([{ name }]) => name === doubt.node)?.[1];
  const todo =
    doubt.why === 'silent' ? '' : ` Bring its logs back, or, to lose them, run: muster actors give-up ${doubt.node}`;
  const text = `The list of the actors of the kind "${kind}" is incomplete, because of node ${doubt.node}: ${cause?.text ?? reasonOf(doubt)}${todo}`;
  throw new ClusterError(cause?.code === 'version_mismatch' ? cause.code : 'unavailable', text, { cause });
}
