// The operator's commands behind `muster actors` that concern the roster: the nodes that store the logs of durable
// actors.

import { badOptions, ClusterError } from '@muster/base';
import type { Roster } from '@muster/rexi';
import { sharedStoreOf } from '@muster/rexi';
import type { ActorName } from '@muster/coordinator';
import type { Heard } from './log-answer.ts';
import { noActor } from './log-answer.ts';
import type { LogMoves } from './log-moves.ts';
import type { Rosters } from './rosters.ts';
import type { SnapshotMoves } from './snapshot-moves.ts';

/** Internals by cluster handle, so that `Cluster` needs no members for operators. */
export const rostersOf: WeakMap<object, Rosters> = new WeakMap();
export const logMovesOf: WeakMap<object, LogMoves> = new WeakMap();
export const snapshotMovesOf: WeakMap<object, SnapshotMoves> = new WeakMap();

/** A node that holds logs of durable actors, or has held some. */
interface LogHolder extends Pick<Roster[number], 'node' | 'store' | 'kinds'> {
  /** `missing`: no node that answers has this store. `restored`: its node has an older copy of it. */
  readonly state: 'present' | 'missing' | 'restored' | 'drained' | 'given-up';
}

/**
 * An operator's commands about the nodes that store actors' logs: list them, rebalance, give up a lost store, accept a
 * new one.
 */
export class RosterAdmin {
  readonly #rosters: Rosters;
  readonly #moves: LogMoves;
  readonly #snapshots: SnapshotMoves;

  constructor(cluster: object) {
    this.#rosters = rostersOf.get(cluster) as Rosters;
    this.#moves = logMovesOf.get(cluster) as LogMoves;
    this.#snapshots = snapshotMovesOf.get(cluster) as SnapshotMoves;
  }

  /** From now on, a message may begin a queue that no node has. Only the runner of a queue knows enough for that. */
  allowNewQueues(): void {
    this.#rosters.beginsQueues = true;
  }

  /** Declares the array of nodes complete: actors may begin even if the roster names a node outside it. */
  expectNoOthers(): void {
    this.#rosters.isComplete = true;
  }

  /**
   * Lists the nodes with logs, as far as the reachable nodes know them. @throws ClusterError `unavailable` if none
   * answers
   */
  async list(): Promise<LogHolder[]> {
    return this.#holders(await this.#askAll());
  }

  /** Spreads idle actors over the nodes. `stayed` names those that are not at their homes yet. @throws ClusterError `unavailable` */
  async rebalance(): Promise<{ moved: number; stayed: string[] }> {
    await this.#askAll();
    return this.#moves.rebalance();
  }

  /**
   * The nodes that each keep a log of their own for this actor, if there are several: it has begun twice, on nodes that
   * knew nothing of each other. It asks only if the roster names several, and not during a drain, since the request
   * would void the ticket for a move.
   */
  async rivalsFor(name: ActorName): Promise<string[]> {
    const rosters = this.#rosters;
    const named = new Set(rosters.entries.flatMap(({ node, kinds }) => (kinds.includes(name.kind) ? node : [])));
    const nodes = rosters.nodes.filter((node) => node.state === 'up' && named.has(node.name));
    if (nodes.length < 2 || rosters.nodes.some(({ state }) => state === 'draining')) return [];
    const heard = await Promise.all(nodes.map((node) => rosters.ask('where', name, node)));
    const keeping = heard.filter((each) => each.reason === 'here' && !rosters.isGivenUp(each));
    return new Set(keeping.map(({ store }) => store)).size < 2 ? [] : keeping.map(({ node }) => node.name).sort();
  }

  /**
   * Gives up the missing stores and snapshots of these nodes, so that their actors may start empty. If nothing is
   * missing of one of the nodes, nothing is given up.
   * @throws ClusterError `bad_options`; `unavailable` if no node has stored the decision
   */
  async giveUp(names: readonly string[]): Promise<void> {
    const heard = await this.#askAll();
    const holders = this.#holders(heard);
    const mayMiss = await Promise.all(names.map((name) => this.#snapshots.mayMiss(name)));
    const lost = names.flatMap((name, at) => {
      const own = holders.filter(({ node }) => node === name);
      const missing = own.filter(({ state }) => state === 'missing');
      const said = heard.find(({ node }) => node.name === name)?.cause;
      if (said !== undefined) throw badOptions(`Node ${name} runs, and says: ${said}`);
      if (own.some(({ state }) => state === 'restored'))
        throw badOptions(
          `Node ${name} runs with an older copy of its logs. Stop it first, or run: muster actors accept ${name}`,
        );
      if (missing.length > 0 || (own.length > 0 && own.every(({ state }) => state !== 'present'))) return missing;
      if (own.length > 0)
        throw badOptions(`Node ${name} answers, and has its logs. To move them, run: muster drain ${name}`);
      if (mayMiss[at]) return [];
      const known = [...new Set(holders.filter(({ kinds }) => kinds.length > 0).map(({ node }) => node))];
      const text = `No node remembers that ${name} holds logs; these do: ${known.join(', ') || 'none'}. Remove it from the list of nodes.`;
      throw badOptions(text);
    });
    for (const holder of lost) this.#rosters.giveUp(holder);
    await this.#snapshots.giveUp(names.filter((_, at) => mayMiss[at]));
    await this.#tell(heard);
  }

  /**
   * Lets a node continue with its current store, and gives up the logs that only its earlier store had. False: its
   * store has not changed.
   * @throws ClusterError `bad_options`, `unavailable`
   */
  async accept(name: string): Promise<boolean> {
    const heard = await this.#askAll();
    const node = this.#rosters.nodes.find((each) => each.name === name || each.address === name);
    if (node === undefined)
      throw badOptions(`Unknown node ${name}; known nodes: ${heard.map((each) => each.node.name).join(', ')}.`);
    if (this.#rosters.storeOf(node).isRestored === true) await this.#moves.dropOutdated(node);
    const { reason, cause = 'It does not answer.' } = await this.#rosters.ask('roster', noActor, node, {
      accept: true,
    });
    if (reason === 'unknown')
      throw new ClusterError('unavailable', `Node ${name} has not accepted its store. ${cause}`);
    await this.#rosters.spread();
    return reason === 'accepted';
  }

  async #askAll(): Promise<Heard[]> {
    const rosters = this.#rosters;
    const heard = await Promise.all(rosters.nodes.map((node) => rosters.ask('roster', noActor, node)));
    // This is the only way in which a restored node learns that it was restored.
    await rosters.spread();
    if (heard.some(({ store, cause }) => (store ?? cause) !== undefined)) return heard;
    throw new ClusterError('unavailable', 'No node answers. Check that the nodes run, and their addresses.');
  }

  #holders(heard: readonly Heard[]): LogHolder[] {
    const isPresent = (store: string): boolean => heard.some((each) => each.store === store);
    const stores = heard.map(({ node }) => this.#rosters.storeOf(node));
    return this.#rosters.entries
      .filter(({ node, store }) => store !== sharedStoreOf(node) || !heard.some(({ isShared }) => isShared))
      .map(({ node, store, state, kinds }): LogHolder => {
        if (stores.some((each) => each.store === store && each.isRestored))
          return { node, store, kinds, state: 'restored' };
        return {
          node,
          store,
          kinds,
          state: state === 'holds' ? (isPresent(store) ? 'present' : 'missing') : state,
        };
      })
      .sort((a, b) => a.node.localeCompare(b.node));
  }

  async #tell(heard: readonly Heard[]): Promise<void> {
    const answering = heard.filter(({ store }) => store !== undefined).map(({ node }) => node);
    const [failed] = await this.#rosters.spread(answering);
    if (failed === undefined) return;
    const text = `Node ${failed.node.name} has not stored the decision: ${failed.cause ?? 'it does not answer'}. Run the command again.`;
    throw new ClusterError('unavailable', text);
  }
}
