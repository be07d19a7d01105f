// Moves the snapshots of plain actors between nodes, so that an actor keeps its state when its home changes. Runs in
// the coordinator.
//
// `bring` runs before an actor starts: `#search` asks all nodes and fetches the newest snapshot, and `#fallBack`
// decides whether the actor may start without one. `changed` tracks which nodes are away, and empties a draining node
// (`#carryAll`). A holder is a node that may have snapshots on its own disk.

import type { Clock } from '@muster/base';
import { ClusterError, messageOf, pause } from '@muster/base';
import type { SnapshotAnswer, SnapshotCommand, SnapshotPiece } from '@muster/rexi';
import { movingMark } from '@muster/rexi';
import type { ActorName } from '@muster/coordinator';
import type { ActorHost } from './actor-place.ts';
import { noActor } from './log-answer.ts';
import type { RostersOptions } from './rosters.ts';

export interface SnapshotMovesOptions extends Pick<RostersOptions, 'giveUpAfter'> {
  readonly clock: Clock;
  readonly nodes: () => readonly ActorHost[];
  /** Whether the nodes are known to be all that exist. Default: no. */
  readonly isComplete?: () => boolean;
  readonly ask: (node: ActorHost, name: ActorName, order: SnapshotCommand) => Promise<SnapshotAnswer>;
}

interface Heard extends SnapshotAnswer {
  readonly node: ActorHost;
}

const reachable: ReadonlySet<string> = new Set(['up', 'suspect', 'draining', 'resting']);
/** How long a drain waits for a node that may just have restarted, in ms. The draining node waits 5 s. */
const returnMs = 4_000;
/**
 * How long a search waits for a node that this service has lost and another has reached since, in ms. Covers at least
 * two dials.
 */
const redialMs = 10_000;
/** Failed attempts after which a search gives up. */
const maxFailures = 5;

/**
 * Moves snapshots to the nodes of their actors. Unlike a log, a snapshot does not decide where its actor runs, so its
 * location is not recorded: a draining node hands its snapshots to any other, and a search asks all nodes. While a node
 * is down with its disk, an actor whose snapshot no other node holds does not start. Nodes remember which nodes have
 * received snapshots, for services whose node list lacks one.
 */
export class SnapshotMoves {
  readonly #options: SnapshotMovesOptions;
  /** By node: where it keeps snapshots, as far as it has said. */
  readonly #stores: Map<string, string | undefined> = new Map();
  /** By node: the holders that it has named since its state has changed. Undefined: it keeps no such list. */
  readonly #holders: Map<string, readonly string[] | undefined> = new Map();
  /** The addresses of the nodes that are away with their snapshots, by name. They may have left the list of nodes since. */
  readonly #lost: Map<string, string> = new Map();
  /** By node: since when an actor has waited for it. */
  readonly #missedSince: Map<string, number> = new Map();
  /** Nodes that have taken no snapshots away with them, or were counted as lost once. */
  readonly #excused: WeakSet<ActorHost> = new WeakSet();
  /** By node: until when it could be reached. */
  readonly #reachedUntil: Map<string, number> = new Map();
  readonly #draining: Set<ActorHost> = new Set();

  constructor(options: SnapshotMovesOptions) {
    this.#options = options;
  }

  /** Whether another node may have the snapshot of an actor that is to run on this one. */
  concerns({ kind }: ActorName, home: ActorHost | undefined): boolean {
    if (home?.jobs.has(kind + movingMark) !== true) return false;
    const { nodes, isComplete } = this.#options;
    return nodes().length + this.#lost.size > 1 || (isComplete?.() !== true && this.#mayKeepHolders(home));
  }

  changed(node: ActorHost): void {
    if (!takesPart(node)) return;
    this.#holders.delete(node.name);
    if (reachable.has(node.state)) this.#reachedUntil.set(node.name, Infinity);
    else if (this.#reachedUntil.get(node.name) === Infinity)
      this.#reachedUntil.set(node.name, this.#options.clock.now());
    if (node.state === 'up') this.#excused.delete(node);
    if (reachable.has(node.state)) this.#forget(node.name, node.address);
    else this.#miss(node);
    if (node.state === 'draining' && !this.#draining.has(node)) void this.#drain(node);
  }

  /** Resolves when the actor can start at its home. `wasRefused`: another service has taken it from there. @throws ClusterError `unavailable` */
  async bring(name: ActorName, home: () => ActorHost | undefined, wasRefused: boolean): Promise<void> {
    for (let failures = 0; ; await pause(50, this.#options)) {
      const node = home();
      // The message itself will report the node's failure.
      if (node === undefined || (node.state !== 'up' && node.state !== 'suspect') || !takesPart(node)) return;
      try {
        if (await this.#search(name, node, wasRefused)) return;
      } catch (cause) {
        if (cause instanceof ClusterError && cause.detail === 'snapshot') throw cause;
        if ((failures += 1) < maxFailures) continue;
        const text = `The actor ${name.kind}/${name.key} cannot run: its snapshot cannot be read: ${messageOf(cause)}`;
        throw new ClusterError('unavailable', text, { detail: 'snapshot', cause });
      }
    }
  }

  /**
   * Whether this node's snapshots may be missing: it does not answer, and the nodes keep snapshots on their own disks.
   */
  async mayMiss(name: string): Promise<boolean> {
    const answering = this.#others();
    if (answering.some((node) => node.name === name || node.address === name)) return false;
    const heard = await Promise.all(answering.map((node) => this.#hear(node, noActor, { do: 'store' })));
    return heard.some(({ store }) => isOwnDisk(store));
  }

  /**
   * Gives up the snapshots of these nodes for all services, so that their actors may start empty.
   * @throws ClusterError if a node cannot be told
   */
  async giveUp(nodes: readonly string[]): Promise<void> {
    if (nodes.length === 0) return;
    const answers = await Promise.all(
      this.#others().map((node) => this.#options.ask(node, noActor, { do: 'release', nodes })),
    );
    if (answers.some(({ released }) => released !== undefined)) return;
    throw new ClusterError(
      'version_mismatch',
      'No node can remember that snapshots are given up. Upgrade one of them first.',
    );
  }

  /** Asks all nodes for an actor's snapshot, and brings the newest to `home`. False: the nodes must be asked again. */
  async #search(name: ActorName, home: ActorHost, wasRefused: boolean): Promise<boolean> {
    const { ask, nodes } = this.#options;
    const own = await this.#hear(home, name, { do: 'where' });
    if (own.state === 'live') {
      this.#introduce(own).catch(() => undefined);
      return true;
    }
    if (this.#mayRunUnseen(own)) return false;
    const where = { do: 'where', home: home.name } as const;
    const heard = await Promise.all(this.#others(home).map((node) => this.#hear(node, name, where)));
    await this.#record([own], [own, ...heard]);
    const running = heard.filter(({ state }) => state === 'live');
    await Promise.all(running.map(({ node }) => ask(node, name, { do: 'end' })));
    // The other service may already reach a node that has come back.
    const isBehind = wasRefused && own.hasLeft && nodes().some(({ state }) => !reachable.has(state));
    if (running.length > 0 || (isBehind && heard.every(({ state }) => state !== 'arrived'))) return false;
    const all = [own, ...heard.filter(({ store }) => store !== own.store)];
    const best = bestOf(own, all);
    if (best !== undefined && all.some((each) => hasSentNewer(each, best))) return false;
    if (best === undefined && !heard.some(holds) && !(await this.#fallBack(name, own, all, heard))) return false;
    for (const { node } of all.filter((each) => holds(each) && each.store !== own.store && each.store !== best?.store))
      await ask(node, name, { do: 'give' });
    const claim = async (): Promise<boolean> =>
      (await ask(home, name, { do: 'claim', fence: own.fence?.number ?? 0 })).isFenced !== true;
    if (best === undefined || best === own) return !own.isFenced || claim();
    const { pieces = [] } = await ask(best.node, name, { do: 'give' });
    await this.#carry(pieces, best.node, [home]);
    return pieces.length > 0 && (own.fence === undefined || claim());
  }

  /** Whether another service has just started the actor on a node that has come back, and that this one has not reached yet. */
  #mayRunUnseen({ fence }: Heard): boolean {
    const { clock, nodes } = this.#options;
    if (fence === undefined || fence.age >= redialMs) return false;
    if (clock.now() - fence.age <= (this.#reachedUntil.get(fence.home) ?? -Infinity)) return false;
    // A node that was never reached has no name yet.
    const known = nodes().filter(({ name }) => name === fence.home);
    const suspects = known.length > 0 ? known : nodes().filter(({ jobs }) => jobs.size === 0);
    return suspects.some(({ state }) => !reachable.has(state));
  }

  #mayKeepHolders({ name }: ActorHost): boolean {
    return !this.#holders.has(name) || this.#holders.get(name) !== undefined;
  }

  /** An actor that runs needs no search, but nodes that have joined since its start must learn of its node. */
  async #introduce(own: Heard): Promise<void> {
    if (own.holders === undefined) return;
    const isUnaware = (node: ActorHost): boolean =>
      this.#mayKeepHolders(node) && this.#holders.get(node.name)?.includes(own.node.name) !== true;
    const unaware = this.#others(own.node).filter(isUnaware);
    const heard = await Promise.all(unaware.map((node) => this.#hear(node, noActor, { do: 'store' })));
    await this.#record([own], [own, ...heard]);
  }

  /**
   * The `takers` are about to get snapshots. Records that on the nodes that answered, and sends each the merged list.
   */
  async #record(takers: readonly Heard[], heard: readonly Heard[]): Promise<void> {
    const up = this.#options.nodes().filter(({ state }) => state === 'up');
    const isBack = (each: string): boolean => up.some(({ name, address }) => each === name || each === address);
    const gone = new Set(heard.flatMap(({ released = [] }) => released.filter((each) => !isBack(each))));
    const added = takers.flatMap(({ node, store }) => (isOwnDisk(store) ? node.name : []));
    const all = [...new Set([...added, ...heard.flatMap(({ holders = [] }) => holders)])];
    const tell = async ({ node, released = [], holders }: Heard): Promise<void> => {
      const order = async (verb: 'await' | 'release' | 'remember', nodes: readonly string[]): Promise<void> => {
        if (nodes.length > 0) await this.#options.ask(node, noActor, { do: verb, nodes });
      };
      // A node that has come back gets snapshots again, so its next absence counts.
      await order('await', released.filter(isBack));
      if (holders === undefined) return;
      const outdated = holders.filter((each) => gone.has(each));
      const unknown = all.filter((each) => !gone.has(each) && !holders.includes(each));
      await order('release', outdated);
      await order('remember', unknown);
    };
    await Promise.all(heard.map(tell));
  }

  /**
   * No node that answers holds the snapshot. Returns whether the actor begins with `init`.
   * @throws ClusterError `unavailable` while a node that is away may hold it
   */
  async #fallBack(name: ActorName, own: Heard, all: readonly Heard[], heard: readonly Heard[]): Promise<boolean> {
    const copies = all.filter(({ state }) => state === 'given').sort(newestFirst);
    if (copies.some(({ hasLeft }) => hasLeft)) return false;
    const released = [own, ...heard].flatMap((each) => each.released ?? []);
    const unlisted = this.#unlisted([own, ...heard]).filter((each) => !released.includes(each));
    const missing = this.#missing(own, unlisted, released);
    const isDialled = (node: ActorHost): boolean =>
      missing.includes(node.name) && node.jobs.size === 0 && node.trouble === undefined;
    if (this.#options.nodes().some(isDialled)) return false;
    if (missing.length > 0) throw missed(name, missing);
    // Otherwise each later service would wait for them as long again.
    await this.giveUp(unlisted.filter((each) => this.#missedSince.has(each)));
    if (copies[0] !== undefined) await this.#options.ask(copies[0].node, name, { do: 'reclaim' });
    return copies.length === 0;
  }

  /** The holders of snapshots that are not in this service's list of nodes. */
  #unlisted(heard: readonly Heard[]): string[] {
    const listed = new Set(this.#options.nodes().map(({ name }) => name));
    return heard.flatMap(({ holders = [] }) => holders.filter((each) => !listed.has(each) && !this.#lost.has(each)));
  }

  /** The nodes that are away, and may hold snapshots which the store of `own` lacks. */
  #missing(own: Heard, unlisted: readonly string[], released: readonly string[]): string[] {
    const { nodes, giveUpAfter } = this.#options;
    // A node that was never reached has no name yet.
    const strangers = nodes().filter(({ jobs, state }) => jobs.size === 0 && !reachable.has(state));
    const away = new Map([...this.#lost, ...strangers.map(({ name, address }) => [name, address] as const)]);
    for (const name of unlisted) away.set(name, name);
    return [...away].flatMap(([name, address]) => {
      const store = this.#stores.get(name);
      if (store === undefined ? !isOwnDisk(own.store) : store === own.store) return [];
      if (released.includes(name) || released.includes(address)) return [];
      if (giveUpAfter === undefined) return name;
      const since = this.#missedSince.get(name) ?? giveUpAfter.now();
      this.#missedSince.set(name, since);
      return giveUpAfter.now() - since < giveUpAfter.ms ? name : [];
    });
  }

  #forget(name: string, address: string): void {
    this.#lost.delete(name);
    for (const each of [name, address]) this.#missedSince.delete(each);
  }

  #miss(node: ActorHost): void {
    if (!this.#excused.has(node)) this.#lost.set(node.name, node.address);
    this.#excused.add(node);
  }

  /** Moves all snapshots off a draining node. If this fails, they stay, and count as lost while the node is away. */
  async #drain(node: ActorHost): Promise<void> {
    this.#draining.add(node);
    for (let attempt = 0; attempt < maxFailures && node.state === 'draining'; attempt += 1) {
      const isOver = await this.#carryAll(node).then(
        () => true,
        () => false,
      );
      if (isOver) break;
    }
    if (this.#excused.has(node) && !this.#lost.has(node.name))
      await this.giveUp([node.name, node.address]).catch(() => undefined);
    await this.#options.ask(node, noActor, { do: 'done' }).catch(() => undefined);
    this.#draining.delete(node);
  }

  async #carryAll(from: ActorHost): Promise<void> {
    // On a busy machine a healthy node is suspect for moments, which must not end the move.
    const staying = (): ActorHost[] => this.#others(from).filter(({ state }) => state !== 'draining');
    const mayCome = (): boolean =>
      from.state === 'draining' && this.#options.nodes().some(({ state }) => !reachable.has(state));
    for (let ms = 0; ms < returnMs && staying().length === 0 && mayCome(); ms += 100) await pause(100, this.#options);
    if (staying().length === 0) return;
    // A node without snapshots does not wait for these requests.
    this.#excused.add(from);
    const [own, ...others] = await Promise.all(
      [from, ...staying()].map((node) => this.#hear(node, noActor, { do: 'store' })),
    );
    if (others.some(({ store }) => store === own?.store)) return;
    let recorded: Promise<void> | undefined;
    for (let turn = 0; from.state === 'draining' && staying().length > 0; turn += 1) {
      const { pieces } = await this.#options.ask(from, noActor, { do: 'next' });
      if (pieces === undefined) return void this.#excused.add(from);
      if (pieces.length === 0) continue;
      this.#excused.delete(from);
      // The snapshots have left already, so they must arrive also if this fails.
      await (recorded ??= this.#record(others, own ? [own, ...others] : others).catch(() => undefined));
      const targets = staying();
      await this.#carry(pieces, from, [...targets.splice(turn % targets.length), ...targets]);
    }
  }

  /**
   * Copies snapshots to the first target that accepts them. `first` has the first piece of each. If no target accepts,
   * their node keeps them.
   */
  async #carry(first: readonly SnapshotPiece[], from: ActorHost, targets: readonly ActorHost[]): Promise<void> {
    const { ask } = this.#options;
    const [to, ...others] = targets;
    try {
      if (to === undefined) throw new ClusterError('maintenance', 'No other node can take snapshots.');
      await ask(to, noActor, { do: 'take', pieces: first });
      for (const { id, size, bytes } of first)
        for (let offset = bytes.length; offset < size;) {
          const { pieces = [] } = await ask(from, noActor, { do: 'read', id, offset });
          await ask(to, noActor, { do: 'take', pieces });
          offset += pieces[0]?.bytes.length || size;
        }
    } catch (error) {
      if (others.length > 0) return this.#carry(first, from, others);
      await ask(from, noActor, { do: 'reclaim', ids: first.map(({ id }) => id) });
      throw error;
    }
  }

  #others(than?: ActorHost): ActorHost[] {
    return this.#options.nodes().filter((node) => node !== than && reachable.has(node.state) && takesPart(node));
  }

  async #hear(node: ActorHost, name: ActorName, command: SnapshotCommand): Promise<Heard> {
    const answer = await this.#options.ask(node, name, command);
    this.#stores.set(node.name, answer.store);
    this.#holders.set(node.name, answer.holders);
    return { ...answer, node };
  }
}

/**
 * The newest valid snapshot. A node that was lost prefers its own to one that the actor wrote after it started empty
 * elsewhere.
 */
function bestOf(own: Heard, all: readonly Heard[]): Heard | undefined {
  const isMakeshift = (other: Heard): boolean =>
    other !== own && other.state === 'own' && other.node.state !== 'draining' && holds(own) && own.state !== 'shared';
  return all.filter((each) => holds(each) && !isMakeshift(each)).sort(newestFirst)[0];
}

/** No node holds a snapshot while it is on its way, and one that was restored from a backup may hold an older one. */
function hasSentNewer(sender: Heard, than: Heard): boolean {
  return sender.state === 'given' && sender.hasLeft === true && newestFirst(sender, than) < 0;
}

function isOwnDisk(store: string | undefined): boolean {
  return store?.startsWith('node ') === true;
}

function missed({ kind, key }: ActorName, nodes: readonly string[]): ClusterError {
  const text =
    `The actor ${kind}/${key} cannot run: its snapshot may be on ${nodes.join(', ')}, which cannot be reached. Bring that node back. ` +
    `To let its actors begin anew or from an older copy, run: muster actors give-up ${nodes.join(' ')}`;
  return new ClusterError('unavailable', text, { detail: 'snapshot' });
}

function holds({ state }: Heard): boolean {
  return state !== undefined && state !== 'given';
}

function newestFirst(a: Heard, b: Heard): number {
  return (b.at ?? 0) - (a.at ?? 0);
}

function takesPart({ jobs }: ActorHost): boolean {
  return [...jobs.keys()].some((job) => job.endsWith(movingMark));
}
