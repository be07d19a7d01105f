// The coordinator's entry point for actors: creates actor handles, and routes each message to its actor's node.
//
// An actor's home is the node that hashing chooses (`#homeOf`), unless another node has its log (`#claimedHome`). If
// the home has changed, `#target` holds messages back until the old node has stopped the actor and its snapshot has
// arrived. If a node refuses a message, `#followingTarget` finds the next node, with `LogLocator` for a durable actor
// and `SnapshotMoves` for an actor with snapshots.

import type { Clock, ClusterError } from '@muster/base';
import { badOptions, pause, systemClock } from '@muster/base';
import type { Delivery, SnapshotAnswer, ValueCodec, WakeArgs } from '@muster/rexi';
import { movingMark } from '@muster/rexi';
import { checkRequest, ChildArgs } from '@muster/coordinator';
import type { ActorCallOptions, ActorName, ActorStreamOptions, RequestTarget, RowStream } from '@muster/coordinator';
import type { ActorHost } from './placement/actor-place.ts';
import { keysOf } from './placement/actor-keys.ts';
import { actorPart, checkActorName, formerHomes, hasKind, homeOf, mayRun, withKey } from './placement/actor-place.ts';
import { LogLocator } from './placement/log-locator.ts';
import { ActorLocationCache } from './placement/actor-location-cache.ts';
import type { ActorLink, LinkedActor } from './link.ts';
import { linkOf } from './link.ts';
import type { LogAnswer } from './placement/log-answer.ts';
import { LogMoves } from './placement/log-moves.ts';
import { monitorOf } from './monitor.ts';
import type { Rosters, RostersOptions } from './placement/rosters.ts';
import { SnapshotMoves } from './placement/snapshot-moves.ts';
import type { ActorHandle, PlainActor } from './typed-actor.ts';

export interface ClusterActorsOptions extends Pick<RostersOptions, 'isFixed' | 'giveUpAfter' | 'advisesGiveUp'> {
  /** Default: the system's. */
  readonly clock?: Clock;
  readonly nodes: () => ActorHosts;
  readonly codec: () => ValueCodec;
  /** Waits for one of these nodes as a call does. Undefined: there is nothing to wait for. */
  readonly whenAnyUp?: (nodes: readonly string[]) => Promise<void> | undefined;
  readonly value: (job: string, args: unknown, options: ActorCallOptions, target: RequestTarget) => Promise<unknown>;
  /** Returns an id for a log transfer that is unique among all coordinators. */
  readonly journey?: () => string;
  readonly stream: (
    job: string,
    args: unknown,
    options: ActorStreamOptions,
    target: RequestTarget,
  ) => RowStream<unknown>;
}

/**
 * Milliseconds that a request about a log waits for an unreachable node. If the node is back by then, it gets the rest
 * of `workMs`.
 */
const firstTimeoutMs = 2_000;
/** Milliseconds that a node has to write or read a log, or to open its store for the first request. */
const workMs = 10_000;

/** The nodes of a cluster, as actor placement sees them. */
export interface ActorHosts {
  readonly all: readonly ActorHost[];
  /** Changes whenever a node changes. */
  readonly version: number;
  /** The current time, for comparing the nodes' ages with `settling`. Infinity: all nodes are old enough. */
  readonly now: number;
  find(name: string): ActorHost | undefined;
}

/** The maximum number of cached homes. The cache saves ranking all nodes for each message. */
const maxPlaced = 65_536;
/** Milliseconds for which a home is cached while some nodes may be too new to get actors. */
const homeCacheMs = 1_000;

/** How often a message is sent again to an actor that another service is ending, and the pause before that in ms. */
const [maxRefusals, refusalMs] = [100, 100];

/** The error codes of a caller that stops waiting, and how long its handler may then continue by default, in ms. */
const leaving: ReadonlySet<string> = new Set(['cancelled', 'deadline', 'timeout']);
const leftMs = 30_000;

/** States in which a node can hand over an actor. */
const linked: ReadonlySet<string> = new Set(['up', 'suspect', 'draining']);

/** Finds the node of each actor, sends it messages, and follows it when it moves. */
export class ClusterActors {
  readonly logMoves: LogMoves;
  readonly #options: ClusterActorsOptions;
  readonly #locations: ActorLocationCache = new ActorLocationCache();
  /** Where actors live, for one version of the nodes. */
  readonly #homeCache: Map<string, { readonly home: string; readonly until: number }> = new Map();
  #version = -1;
  #leftAt = -Infinity;
  /** Actors that are moving. Messages to the new node wait until the old node has stopped the actor. */
  readonly #moves: Map<string, Promise<void>> = new Map();
  /** The unanswered commands that tell an actor to leave a node. */
  readonly #departures: Set<{ readonly actor: string; readonly node: string }> = new Set();
  readonly #locator: LogLocator;
  readonly #snapshots: SnapshotMoves;
  readonly #names: WeakMap<ActorHandle, ActorName> = new WeakMap();

  constructor(options: ClusterActorsOptions) {
    this.#options = options;
    this.#snapshots = new SnapshotMoves({
      clock: options.clock ?? systemClock,
      giveUpAfter: options.giveUpAfter,
      isComplete: () => this.rosters.isComplete,
      nodes: () => options.nodes().all,
      ask: async ({ name: node }, name, order) => {
        const departure = { actor: actorOf(name), node };
        if (order.do === 'end' || order.do === 'give') this.#departures.add(departure);
        const answer = options.value(`${name.kind}.$snapshot`, order, {}, { ...this.#at(name, node), isOrder: true });
        return (await answer.finally(() => this.#departures.delete(departure))) as SnapshotAnswer;
      },
    });
    const journey = (): string => options.journey?.() ?? '';
    this.#locator = new LogLocator({
      ...options,
      nodes: () => options.nodes().all,
      ask: async (order, name, node, args) => {
        const target = { ...this.#at(name, node), isOrder: true };
        const within = async (timeout: number): Promise<LogAnswer> =>
          (await options.value(`${name.kind}.$${order}`, args, { timeout }, target)) as LogAnswer;
        const is = (state: string): boolean => options.nodes().find(node)?.state === state;
        if (is('up') || (order !== 'where' && order !== 'roster')) return within(workMs);
        return within(firstTimeoutMs).catch((error: ClusterError) => {
          if (error.code === 'deadline' && (is('up') || is('draining'))) return within(workMs - firstTimeoutMs);
          throw error;
        });
      },
      journey,
      found: (name, node) => this.#locations.claimed(actorOf(name), node),
    });
    this.logMoves = new LogMoves(this.#locator, journey, options.clock);
  }

  get snapshotMoves(): SnapshotMoves {
    return this.#snapshots;
  }

  get rosters(): Rosters {
    return this.#locator.rosters;
  }

  /** Called when a node's state has changed. If the node drains, the logs that only it has move to other nodes. */
  changed(node: ActorHost): void {
    this.#snapshots.changed(node);
    if (node.state === 'draining') void this.logMoves.drain(node).catch(nothing);
    else if (node.state === 'up') this.#joined(node);
  }

  /**
   * A node has come up. Forgets the owners of logs in shared stores, so that their actors spread over all nodes again.
   */
  #joined(node: ActorHost): void {
    const { rosters } = this;
    rosters.joined(node);
    if (rosters.entries.length > 0)
      this.#locations.unclaimAll(rosters.nodes.flatMap((each) => (rosters.storeOf(each).isShared ? each.name : [])));
  }

  /** @throws ClusterError `bad_options` */
  handle(name: ActorName): PlainActor {
    checkActorName(name);
    const { kind, key } = name;
    const { value, stream } = this.#options;
    const handle: PlainActor = {
      kind,
      key,
      call: async (handler, args, options = {}) => {
        const job = `${kind}.${handler}`;
        checkRequest('actor call', job, options);
        const [target, { idempotencyKey }] = [this.#followingTarget(name), options];
        const keyed =
          idempotencyKey === undefined ? target : withKey(target, name, { idempotencyKey }, this.#options.codec());
        return value(job, args, options, keyed).catch(this.#failed);
      },
      stream: (handler, args, options = {}) => {
        const job = `${kind}.${handler}`;
        checkRequest('actor stream', job, options);
        return stream(job, args, options, this.#followingTarget(name));
      },
      delete: async (options) => void (await handle.call('$delete', undefined, options)),
      monitor: () =>
        monitorOf(async (signal) =>
          value(`${kind}.$down`, undefined, { signal }, { ...this.#at(name), isOrder: true }),
        ),
      link: (other) => this.#link(name, this.#names.get(other)),
    };
    this.#names.set(handle, name);
    return handle;
  }

  /** Whether a caller has stopped waiting so recently that its handler may still run. */
  get wasLeft(): boolean {
    return this.#now < this.#leftAt + leftMs;
  }

  get #now(): number {
    return (this.#options.clock ?? systemClock).now();
  }

  readonly #failed = (error: ClusterError): never => {
    if (leaving.has(error.code)) this.#leftAt = this.#now;
    throw error;
  };

  /** The keys of the durable actors of a kind. @throws ClusterError `bad_options` */
  keys(kind: string, options: Pick<ActorCallOptions, 'signal' | 'timeout'>): AsyncIterable<string> {
    const name = { kind, key: '-' };
    checkActorName(name);
    checkRequest('actor call', `${kind}.$list`, options);
    const { value } = this.#options;
    const ask = async (node: ActorHost, cursor: unknown): Promise<unknown> => {
      const target = { ...this.#at(name, node.name), isOrder: true };
      return value(`${kind}.$list`, cursor, options, target);
    };
    return { [Symbol.asyncIterator]: () => keysOf({ kind, rosters: this.rosters, ask }) };
  }

  /** Whether messages to the actor wait until it has ended on this node. */
  isLeaving(name: ActorName, node: string): boolean {
    const actor = actorOf(name);
    return this.#moves.has(actor) && [...this.#departures].some((one) => one.actor === actor && one.node === node);
  }

  /** Sends a message on behalf of the actor itself. */
  async wake(name: ActorName, message: '$wake' | '$remind', args?: WakeArgs): Promise<unknown> {
    const isCommand = message === '$wake';
    const target = { ...this.#followingTarget(name), isOrder: isCommand, isBackground: true };
    return this.#options.value(`${name.kind}.${message}`, args, isCommand ? { timeout: 60_000 } : {}, target);
  }

  /** Resolves when a durable message has taken effect at its receiver, now or earlier. */
  async deliver(
    { from, to, keepsFailed }: Delivery,
    { number, handler, message, carrier }: Delivery['messages'][number],
  ): Promise<void> {
    const { codec, value } = this.#options;
    const name = { kind: to.slice(0, to.indexOf('/')), key: to.slice(to.indexOf('/') + 1) };
    const idempotencyKey = `${from} ${number}`;
    const target = withKey(
      this.#followingTarget(name),
      name,
      { idempotencyKey, serial: [from, number], keepsFailed },
      codec(),
    );
    const args = new ChildArgs(message, false, undefined, carrier);
    await value(`${name.kind}.${handler}`, args, { idempotencyKey }, { ...target, isBackground: true });
  }

  /** @throws ClusterError `bad_options` */
  #link(name: ActorName, other: ActorName | undefined): ActorLink {
    if (other === undefined || (other.kind === name.kind && other.key === name.key))
      throw badOptions('Pass another actor of the same cluster to link(): cluster.actor(KIND, KEY).');
    return linkOf(this.#linkEnd(name), this.#linkEnd(other));
  }

  /** Later messages about the link go to the node of the link, even if the actor has moved. */
  #linkEnd(name: ActorName): LinkedActor {
    const { kind, key } = name;
    const { value } = this.#options;
    let home: string | undefined;
    const target = { ...this.#followingTarget(name, (node) => (home = node)), isOrder: true };
    return {
      kind,
      key,
      link: (other, signal) => value(`${kind}.$link`, other, { signal }, target),
      exit: (other) => value(`${kind}.$exit`, other, {}, { ...target, ...this.#at(name, home) }),
    };
  }

  #at(name: ActorName, home: string = this.#homeOf(name)): RequestTarget {
    return { parts: [actorPart(name, home, this.#options.codec())] };
  }

  /** The target of a message. If a draining node refuses the message, the actor's next node gets it. */
  #followingTarget(name: ActorName, sent?: (node: string | undefined) => void): RequestTarget {
    if (name.joins === true) return this.#at(name);
    this.rosters.use();
    const { parts, after } = this.#target(name);
    let home = parts[0]?.nodes[0];
    sent?.(home);
    let refusals = 0;
    const follow = async (error: ClusterError): Promise<string | undefined> => {
      const previous = home;
      if (name.node === undefined) await this.#untilAnyUp(name);
      const owner = /^home (.+)$/s.exec(error.detail ?? '')?.[1];
      const taker = this.#options.nodes().find(owner ?? '');
      if (owner !== undefined) this.#locations.claimed(actorOf(name), owner);
      const hasSnapshot =
        name.node === undefined &&
        this.#options
          .nodes()
          .find(previous ?? '')
          ?.jobs.has(name.kind + movingMark) === true;
      const isSought = error.detail === 'elsewhere' || (hasSnapshot && error.detail === 'moved');
      if (isSought && hasSnapshot && !this.#moves.has(actorOf(name))) this.#bring(name);
      // In a rolling restart, another service may see the nodes' states earlier or later than this one.
      const isMoving = wasToldToMove(error) || taker?.state === 'draining' || taker?.hasLeft === true;
      const isEarly =
        !isSought &&
        isMoving &&
        name.node === undefined &&
        this.#placeOf(name) === previous &&
        (refusals += 1) <= maxRefusals;
      if (isEarly) await this.#catchUp(name, refusals === 1);
      const next = isSought && !hasSnapshot ? this.#at(name, await this.#locator.locate(name)) : this.#target(name);
      await next.after;
      home = next.parts[0]?.nodes[0];
      sent?.(home);
      return home === previous && !isSought && !isEarly ? undefined : home;
    };
    return { parts: parts.map((part) => ({ follow, ...part })), ...(after && { after }) };
  }

  /** In a rolling restart, a node may drain before this service has reached the one that has just come back. */
  #untilAnyUp({ kind }: ActorName): Promise<void> | undefined {
    const { nodes, whenAnyUp } = this.#options;
    const fit = nodes().all.filter((node) => mayRun(node, kind));
    return fit.some(({ state }) => state === 'up') ? undefined : whenAnyUp?.(fit.map(({ name }) => name));
  }

  async #catchUp({ kind }: ActorName, waitsForNodes: boolean): Promise<void> {
    const { nodes, whenAnyUp, clock = systemClock } = this.#options;
    const away = nodes().all.flatMap((node) => (linked.has(node.state) || !mayRun(node, kind) ? [] : node.name));
    await ((waitsForNodes ? whenAnyUp?.(away) : undefined) ?? pause(refusalMs, { clock }));
  }

  #placeOf(name: ActorName, actor: string = actorOf(name)): string {
    return (name.node === undefined ? this.#claimedHome(actor, name) : undefined) ?? this.#homeOf(name);
  }

  #target(name: ActorName): RequestTarget {
    const actor = actorOf(name);
    const home = this.#placeOf(name, actor);
    const at = this.#at(name, home);
    const nodes = this.#options.nodes();
    const previous = this.#locations.move(actor, { node: home, version: nodes.version });
    if (previous?.node !== home || previous.version !== nodes.version) {
      // Until a node has reported its name, it is known by its address.
      const old = previous && nodes.find(previous.node);
      const hasMoved = old !== undefined && old.name !== home && linked.has(old.state);
      if (hasMoved) this.#end(actor, name, old.name, '$move');
      for (const node of name.node === undefined ? formerHomes(name, home, nodes.all) : [])
        if ((!hasMoved || node !== old.name) && linked.has(nodes.find(node)?.state ?? ''))
          this.#end(actor, name, node, '$vacate');
      if (name.node === undefined && this.#snapshots.concerns(name, nodes.find(home))) this.#bring(name, home);
    }
    const after = this.#moves.get(actor);
    return after === undefined ? at : { ...at, after };
  }

  /** The node that took over the log of the actor, while it is reachable and has the kind. */
  #claimedHome(actor: string, { kind }: ActorName): string | undefined {
    const owner = this.#locations.claimOf(actor);
    const node = owner === undefined ? undefined : this.#options.nodes().find(owner);
    if ((node?.state === 'up' || node?.state === 'suspect') && hasKind(node.jobs, kind)) return owner;
    this.#locations.unclaim(actor);
    return undefined;
  }

  #homeOf(name: ActorName): string {
    const { all, version, now } = this.#options.nodes();
    if (name.node !== undefined) return name.node;
    if (version !== this.#version || this.#homeCache.size >= maxPlaced) this.#homeCache.clear();
    this.#version = version;
    const actor = actorOf(name);
    const known = this.#homeCache.get(actor);
    if (known !== undefined && (known.until === Infinity || now < known.until)) return known.home;
    const home = homeOf(name, all, now);
    this.#homeCache.set(actor, { home, until: now + homeCacheMs });
    return home;
  }

  /** Ends the actor at its old node. If that fails, the node was lost, and the actor counts as ended too. */
  #end(actor: string, name: ActorName, previous: string, order: '$move' | '$vacate'): void {
    const target = { ...this.#at(name, previous), isOrder: true };
    const departure = { actor, node: previous };
    this.#departures.add(departure);
    const forget = (): void => void this.#departures.delete(departure);
    const moved = this.#options.value(`${name.kind}.${order}`, undefined, {}, target).then(forget, forget);
    this.#holdBack(actor, Promise.allSettled([moved, this.#moves.get(actor)]).then(nothing));
  }

  /**
   * Brings the actor's snapshot to the node that is to run it, while messages wait. Without `home`, the actor's node
   * has refused a message.
   */
  #bring(name: ActorName, home?: string): void {
    const actor = actorOf(name);
    const node = (): ActorHost | undefined => this.#options.nodes().find(home ?? this.#homeOf(name));
    const bring = (): Promise<void> => this.#snapshots.bring(name, node, home === undefined);
    const brought = this.#moves.get(actor)?.then(bring, bring) ?? bring();
    brought.catch(() => this.#locations.forget(actor));
    this.#holdBack(actor, brought);
  }

  #holdBack(actor: string, until: Promise<void>): void {
    const over = (): void => void (this.#moves.get(actor) === until && this.#moves.delete(actor));
    this.#moves.set(actor, until);
    until.then(over, over);
  }
}

const nothing = (): void => undefined;

/** Checks the text too: nodes also use the detail `moved` for a lost log, and the caller should get that error. */
function wasToldToMove({ detail, text }: ClusterError): boolean {
  return detail === 'moved' && text.endsWith(' is moving to another node.');
}

function actorOf({ kind, key }: ActorName): string {
  return `${kind}/${key}`;
}
