// The coordinator's copy of the roster, which lists the nodes that may hold logs of durable actors. The coordinator
// spreads it between the nodes, and uses it to tell whether a missing node may have an actor's log.

import type { Roster, RosterEntry } from '@muster/rexi';
import { changeRoster, digestOfRoster, isRoster, mergeRosters, workHandler } from '@muster/rexi';
import type { ActorName } from '@muster/coordinator';
import type { ActorHost } from './actor-place.ts';
import { hasActors } from './actor-place.ts';
import type { AskAboutLog, Heard } from './log-answer.ts';
import { isConnected, noActor } from './log-answer.ts';
import type { Doubt } from './missing-logs.ts';
import { doubtsOf } from './missing-logs.ts';

export interface RostersOptions {
  readonly nodes: () => readonly ActorHost[];
  /** Never rejects. */
  readonly ask: AskAboutLog;
  /** A node has come up with logs that have begun to leave it, named `kind/key`. */
  readonly departed?: (actors: readonly string[]) => void;
  /** Whether the nodes are an array. Default: true. */
  readonly isFixed?: boolean;
  /** When the actors of a missing node are given up without an operator. Default: never. */
  readonly giveUpAfter?: { readonly ms: number; readonly now: () => number } | undefined;
  /** See `NodeOwner`. */
  readonly advisesGiveUp?: boolean | undefined;
}

/** Other nodes that are asked before a node serves durable actors in a new session. */
const maxWitnesses = 3;
const none: Roster = [];

/**
 * A coordinator's copy of the roster: the nodes that may hold logs of actors. It merges the nodes' answers, and updates
 * the nodes that know less.
 */
export class Rosters {
  readonly #options: RostersOptions;
  #roster: Roster = none;
  /** By store: since when it has been found missing. */
  readonly #missing: Map<string, number> = new Map();
  /** The digest of the roster that each node has sent or received in its current session. */
  readonly #digests: WeakMap<ActorHost, string> = new WeakMap();
  /** The number of the session in which each node was introduced. */
  readonly #sessions: WeakMap<ActorHost, number | undefined> = new WeakMap();
  /** Each node's latest report about its store. */
  readonly #stores: WeakMap<ActorHost, Pick<Heard, 'store' | 'isShared' | 'isRestored'>> = new WeakMap();
  /** The number of the session of that report. */
  readonly #heardIn: WeakMap<ActorHost, number | undefined> = new WeakMap();
  #usesActors = false;
  /** Whether the nodes are known to be all that exist, as those of a local cluster are. */
  isComplete = false;
  /** Whether this is the runner of a node, which knows all its peers. */
  beginsQueues = false;

  constructor(options: RostersOptions) {
    this.#options = options;
  }

  get nodes(): readonly ActorHost[] {
    return this.#options.nodes();
  }

  get entries(): Roster {
    return this.#roster;
  }

  isQueue(kind: string): boolean {
    return this.#options.nodes().some(({ jobs }) => jobs.has(`${kind}.${workHandler}`));
  }

  /**
   * Whether no other node can have logs of the kind. Never true for a queue, since a duplicate queue would accept jobs
   * that never run.
   */
  knowsAllFor(kind: string): boolean {
    return this.isComplete && !this.isQueue(kind);
  }

  /** Called before a message to an actor is sent. A service without actors never asks for the roster. */
  use(): void {
    if (this.#usesActors) return;
    this.#usesActors = true;
    for (const node of this.#options.nodes()) this.joined(node);
  }

  /** A node has come up. It may be the only one that a later service sees. */
  joined(node: ActorHost): void {
    if (!['up', 'suspect'].includes(node.state) || this.#sessions.get(node) === node.session?.number) return;
    this.#digests.delete(node);
    if (!this.#usesActors && this.#roster.length === 0) return;
    this.#sessions.set(node, node.session?.number);
    this.#introduce(node).catch(() => undefined);
  }

  /** Asks with `where` or `roster`. The answer has the node's roster. */
  async ask(order: 'where' | 'roster', name: ActorName, node: ActorHost, args: object = {}): Promise<Heard> {
    const ours = this.#roster;
    const answer = await this.#options.ask(order, name, node.name, {
      ...(order === 'where' && { doubtsImport: true }),
      ...args,
      ...(order === 'roster' && { address: node.address }),
      digest: digestOfRoster(ours),
    });
    if (answer.store === undefined) return { ...answer, node };
    const roster = isRoster(answer.roster) ? answer.roster : ours;
    if (roster !== ours) this.#roster = mergeRosters(this.#roster, roster);
    // A node that has no use for a roster drops it.
    this.#digests.set(node, digestOfRoster('roster' in args && roster.length === 0 ? ours : roster));
    this.#missing.delete(answer.store);
    this.#stores.set(node, answer);
    this.#heardIn.set(node, node.session?.number);
    return { ...answer, node, roster };
  }

  /**
   * Sends the roster to those nodes that know less, by default to all that are up. Returns the answers of those that
   * have not stored it.
   */
  async spread(nodes: readonly ActorHost[] = this.#options.nodes().filter(isUp)): Promise<Heard[]> {
    const roster = this.#roster;
    const behind = nodes.filter(
      (node) => roster.length > 0 && isConnected(node) && this.#digests.get(node) !== digestOfRoster(roster),
    );
    const told = await Promise.all(behind.map((node) => this.ask('roster', noActor, node, { roster })));
    return told.filter(({ reason }) => reason === 'unknown');
  }

  /** Whether a node may have logs of a kind that is not among its jobs. Logs of earlier builds are known once it has answered. */
  mayHold(node: ActorHost, kind: string): boolean {
    if ((isUp(node) || node.state === 'draining') && !this.#digests.has(node)) return true;
    return this.#roster.some((entry) => entry.node === node.name && entry.kinds.includes(kind));
  }

  /** Asks all connected nodes, and sends each the merged roster. Nodes count their moves when they are asked. */
  async exchange(): Promise<void> {
    const linked = this.nodes.filter((node) => isUp(node) || node.state === 'draining');
    await Promise.all(linked.map((node) => this.ask('roster', noActor, node)));
    await this.spread(linked);
  }

  storeOf(node: ActorHost): Pick<Heard, 'store' | 'isShared' | 'isRestored'> {
    return this.#stores.get(node) ?? {};
  }

  /** Whether `storeOf` is of the present session. A node that restarts may have another store. */
  knowsStoreOf(node: ActorHost): boolean {
    return this.#heardIn.has(node) && this.#heardIn.get(node) === node.session?.number;
  }

  /** Whether logs may come to the node, as far as it has answered. */
  takesLogs(node: ActorHost): boolean {
    const store = this.storeOf(node);
    return (isUp(node) || node.state === 'suspect') && store.isRestored !== true && !this.isGivenUp(store);
  }

  isCurrent({ roster = none }: Heard): boolean {
    return digestOfRoster(roster, false) === digestOfRoster(this.#roster, false);
  }

  isGivenUp({ store }: Pick<Heard, 'store'>): boolean {
    return this.#roster.some((entry) => entry.store === store && entry.state === 'given-up');
  }

  /** Adds a node to the roster before it gets a log of this kind. */
  enrol({ node: host, store }: Pick<Heard, 'node' | 'store'>, kind: string): void {
    // A restarted node may have another store. All services would wait for the old store if it were listed.
    if (!this.knowsStoreOf(host)) return;
    const { name: node, address } = host;
    const id = store ?? this.storeOf(host).store;
    const isNew = !this.#roster.some(
      (entry) => entry.node === node && entry.store === id && entry.address !== undefined,
    );
    if (id)
      this.#roster = changeRoster(this.#roster, {
        store: id,
        node,
        state: 'holds',
        kinds: [kind],
        ...(isNew && { address }),
      });
  }

  giveUp({ node, store }: Pick<RosterEntry, 'node' | 'store'>): void {
    this.#roster = changeRoster(this.#roster, { store, node, state: 'given-up', kinds: [] });
    this.#missing.delete(store);
  }

  /**
   * The stores that may have logs and that these answers do not cover. With `giveUpAfter`, gives up those that have been
   * missing for too long.
   */
  doubts(kind: string, heard: readonly Heard[]): Doubt[] {
    const { giveUpAfter } = this.#options;
    const counts = ({ why }: Doubt): boolean => why !== 'unlisted' || !this.knowsAllFor(kind);
    const find = (): Doubt[] => doubtsOf({ kind, heard, roster: this.#roster }).filter(counts);
    // A node that has never answered has no name yet, and may be the one that seems unlisted.
    if (giveUpAfter === undefined || heard.some(({ node }) => node.name === node.address)) return find();
    for (const { node, store, why } of find()) {
      if (store === undefined || why === 'silent') continue;
      const since = this.#missing.get(store) ?? giveUpAfter.now();
      this.#missing.set(store, since);
      if (giveUpAfter.now() - since >= giveUpAfter.ms) this.giveUp({ node, store });
    }
    return find();
  }

  /**
   * A node that returns does not know that it was given up meanwhile, and a new one does not know who has logs. So in each session, it
   * holds messages to durable actors back until it has the roster of some others.
   */
  async #introduce(node: ActorHost): Promise<void> {
    const { waits, reason, keys } = await this.ask('roster', noActor, node, { joins: true });
    if (waits === true || reason === 'unknown') {
      const others = this.#options.nodes().filter((other) => other !== node && mayWitness(other));
      const best = others.sort((a, b) => Number(isUp(b)) - Number(isUp(a))).slice(0, maxWitnesses);
      await Promise.all(best.map((other) => this.ask('roster', noActor, other)));
      const roster = this.#roster;
      await this.ask('roster', noActor, node, { ...(roster.length > 0 && { roster }), introduces: true });
    }
    await this.spread();
    if (keys !== undefined) this.#options.departed?.(keys);
  }
}

function isUp({ state }: ActorHost): boolean {
  return state === 'up';
}

/** A node that is known to be down is not waited for. The jobs of a node are only known once it is up. */
function mayWitness(node: ActorHost): boolean {
  if (node.state === 'up' || node.state === 'draining') return hasActors(node);
  return (
    node.state === 'opening' || node.state === 'resting' || (node.state === 'dialling' && node.trouble === undefined)
  );
}
