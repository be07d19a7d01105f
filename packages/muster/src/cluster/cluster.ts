// `Cluster`, the public handle with which a service uses its nodes. Its methods come in groups: state and shard maps,
// requests (`call`, `scatter`, `reduce` and others), actors and queues, objects, and shutdown. Most of them only
// delegate to the parts that `assemble.ts` builds.
import { badOptions, refuseUnknown } from '@muster/base';
import { MetricsSnapshot, shared } from '@muster/metrics';
import type { Queue, QueueHandleOptions, Queues } from '@muster/queue/client';
import type { MapStream } from '@muster/rexi';
import { kindsOf, parseRef, verbsOf, withConversion } from '@muster/rexi';
import type { KeyLike } from '@muster/store';
import { keyOf, ObjectRef } from '@muster/store';
import { EventEmitter } from 'node:events';
import { checkActorOptions } from '@muster/actor';
import { checkName, checkRequest, infoOf, shardMap } from '@muster/coordinator';
import type { ActorKinds, ActorOf, ClusterActors, WakeUps } from '@muster/actor';
import type {
  AllOptions,
  BroadcastOptions,
  BroadcastResult,
  ByKey,
  CallOptions,
  ClusterEvents,
  ConnectOptions,
  Coordinator,
  CoverOptions,
  DiscoveryInfo,
  FoldOptions,
  Group,
  GroupsOptions,
  GroupStream,
  GroupStreamOptions,
  HedgedOptions,
  MapOptions,
  MapOutcome,
  MergeBy,
  MergeOptions,
  MoveOptions,
  MovePlan,
  MoveResult,
  NodeInfo,
  NodeQuestion,
  PartialResult,
  PartOutcome,
  PartReply,
  QuorumOptions,
  QuorumResult,
  RequestPlan,
  RowStream,
  ScatterOptions,
  Seams,
  Shard,
  ShardMap,
  StreamOptions,
  UnorderedOptions,
  Wire,
} from '@muster/coordinator';
import type { ClusterLoad } from '@muster/coordinator';
import type { ClusterParts, Handle, Operations } from './assemble.ts';
import type { ShutdownOptions } from './shutdown.ts';
import type { ClusterJobs, QueuedJobs } from './typed.ts';

type Assemble = (cluster: Handle, options: ConnectOptions, seams: Seams, hold: () => () => void) => ClusterParts;

let assemble: Assemble | undefined;

/**
 * Gives `Cluster` the coordinator's code, which `connect` and `muster/coordinator` load. The public constructor is
 * synchronous, so it cannot load that code itself.
 */
export function assembleWith(loaded: Assemble): void {
  assemble = loaded;
}

/** The types of `Cluster.start` and `Cluster.local`. `starters.ts` adds them, since this folder may not import them. */
export interface ClusterStarters {}

type Starter<Name extends string> = ClusterStarters extends Record<Name, infer Start> ? Start : never;

/**
 * A service's handle on its cluster: it runs jobs on the nodes, and reports their state. The end of its `await using`
 * scope, or `close()`, kills the remaining jobs and waits until that is confirmed; nodes that do not answer are left to
 * the guardian, which outlives the process if it must. Requests in flight keep the process alive; the handle does not.
 */
export class Cluster<Jobs = Record<string, never>> extends EventEmitter<ClusterEvents> implements AsyncDisposable {
  declare static readonly start: Starter<'start'>;
  declare static readonly local: Starter<'local'>;

  /** The jobs of `typeof jobs`, by name: call, stream, scatter, reduce. */
  readonly jobs: ClusterJobs<Jobs>;
  /**
   * The actors of `typeof jobs`, by kind and key. Their handlers are methods.
   * @example
   * await cluster.actors.room('lobby').say('Hello');
   */
  readonly actors: ActorKinds<Jobs>;
  readonly #coordinator: Coordinator;
  readonly #operations: Operations;
  readonly #actors: ClusterActors;
  readonly #wakeUps: WakeUps;
  readonly #children: ClusterParts['children'];
  readonly #queues: Queues;
  #closing: Promise<void> | undefined;
  #shutdown: Promise<boolean> | undefined;

  /** Made by `connect`. */
  constructor(options: ConnectOptions, seams: Seams, hold: () => () => void) {
    super();
    (this as EventEmitter).on('newListener', checkEvent);
    if (assemble === undefined) throw badOptions('Make a Cluster with connect() or Cluster.local().');
    const parts = assemble(this, options, seams, hold);
    this.#coordinator = parts.coordinator;
    this.#operations = parts.operations;
    this.#actors = parts.actors;
    this.#wakeUps = parts.wakeUps;
    this.#children = parts.children;
    this.#queues = parts.queues;
    this.jobs = verbsOf(this) as ClusterJobs<Jobs>;
    this.actors = kindsOf(
      (kind, key, where) => this.actor(kind, key, where),
      (kind) => ({ subscribe: (key: string, given?: object) => parts.subscribe(kind, key, given) }),
    ) as ActorKinds<Jobs>;
  }

  /** The nodes, as they stand now. */
  nodes(): NodeInfo[] {
    return this.#coordinator.current().nodes.map(infoOf);
  }

  /** How well the source of node lists works; undefined where there is a fixed list. */
  get discovery(): DiscoveryInfo | undefined {
    const { discovery } = this.#coordinator;
    return discovery && { age: discovery.age, trouble: discovery.trouble };
  }

  /** The current requests, streams and buffered bytes of this handle. */
  get load(): ClusterLoad {
    const { admission, windows } = this.#coordinator.current();
    const { streams, granted, held, peak, budget } = windows;
    return { running: admission.running, waiting: admission.waiting, streams, granted, held, peak, budget };
  }

  /**
   * The plans of the requests in flight so far, the oldest first. Attempts that have failed are only there if the request has `explain`,
   * or somebody listened for `request` when it began.
   * @example
   * for (const plan of cluster.requests({ limit: 10 })) console.log(String(plan));
   */
  requests(options: { readonly limit?: number } = {}): RequestPlan[] {
    refuseUnknown(options, ['limit'], 'requests');
    const { limit = 1_000 } = options;
    return this.#coordinator.incarnation?.plans(limit) ?? [];
  }

  /**
   * The metrics of this handle, with those of the stores, logs and streams of this process, for Prometheus. `metricProducer`
   * of `muster/metrics` gives it to OpenTelemetry. It can also be read after `close()`.
   * @example
   * response.setHeader('Content-Type', 'text/plain').end(cluster.metrics().text());
   */
  metrics(): MetricsSnapshot {
    return new MetricsSnapshot([...this.#coordinator.metrics.registry.collect(), ...shared.collect()]);
  }

  /** The ID of this coordinator's current incarnation: 16 hexadecimal digits. */
  get incarnation(): string {
    return this.#coordinator.current().id;
  }

  /** The shards of the current shard map. */
  get shards(): readonly Shard[] {
    return this.#coordinator.placement.map.shards;
  }

  /**
   * Switches to a newer shard map. Requests in flight keep the map that they began with, and later requests use the new
   * one, so no answer mixes both.
   * @throws ClusterError `bad_options` if the map is invalid, or not newer than the current one.
   */
  reshard(map: ShardMap): void {
    const next = shardMap(map);
    const coordinator = this.#coordinator;
    const { version } = coordinator.placement.map;
    if (!(next.version > version))
      throw badOptions(`The shard map has version ${next.version}; there is ${version} already.`);
    coordinator.placement = coordinator.placementOf(next);
    coordinator.nodeOwner.resharded?.(next);
  }

  /**
   * Switches to the shard map that the nodes have stored, and follows it from now on. Returns that map, or the handle's
   * own while none is stored.
   * @throws ClusterError `bad_options` if there is neither
   */
  async followShards(): Promise<ShardMap> {
    return followShards(this.#coordinator);
  }

  /**
   * Carries out a plan of `rebalance` with your jobs: copies replicas, stores the new map on the nodes, and drops the
   * old replicas when nothing reads them. After a crash or an error, call it again: whole copies are kept. While
   * another service moves shards, it waits.
   *
   * All nodes of the new map must be up. A cluster stores one map of at most 4,096 shards, and a plan without moves
   * only stores it. A later move drops the old replicas of nodes that were unavailable, and refills a node that has
   * lost its data directory.
   * @example
   * await cluster.moveShards(plan, { export: 'exportShard', import: 'importShard', drop: 'dropShard' });
   * @throws ClusterError `bad_options` for an outdated plan, `incomplete` for a shard without a replica; any error of
   * the jobs
   */
  async moveShards(plan: MovePlan, options: MoveOptions): Promise<MoveResult> {
    return this.#operations.moveShards(this.#coordinator, plan, options);
  }

  /**
   * Runs a job and returns its value. `cluster.jobs.add({ a: 1, b: 2 })` does the same, with types.
   * @example
   * const sum = await cluster.call('add', { a: 1, b: 2 }, { timeout: 5_000 });
   * @throws ClusterError, JobError
   */
  call(job: string, args?: unknown, options: CallOptions = {}): Promise<unknown> {
    try {
      return this.#operations.call(this.#coordinator, job, args, options);
    } catch (error) {
      return Promise.reject(error); // As an async function would, but its promise would add 5 % to a call.
    }
  }

  /**
   * Asks a second replica if the first is slower than usual, and returns whichever answers first.
   * @example
   * const user = await cluster.hedged('findUser', { id: 7 }, { shard: 3 });
   * @throws ClusterError, JobError
   */
  async hedged(job: string, args?: unknown, options: HedgedOptions = {}): Promise<unknown> {
    return this.#operations.hedged(this.#coordinator, job, args, options);
  }

  /**
   * Asks all replicas, and returns the answer on which enough of them agree.
   * @example
   * const { value } = await cluster.quorum('balance', { account: 7 }, { shard: 3, read: 2 });
   * @throws QuorumError if they cannot agree any more
   */
  async quorum<Value = unknown>(
    job: string,
    args?: unknown,
    options: QuorumOptions<Value> = {},
  ): Promise<QuorumResult<Value>> {
    return this.#operations.quorum(this.#coordinator, job, args, options);
  }

  /**
   * Returns one answer from every shard, node or value of `parts`.
   * @example
   * const sizes = await cluster.all('size', undefined, { parts: ['a.log', 'b.log'] });
   * @throws ScatterError if a part has no answer, unless `partial` is set
   */
  all<Value = unknown>(
    job: string,
    args: unknown,
    options: AllOptions & Partial<ByKey> & { readonly partial: true },
  ): Promise<PartOutcome<Value>[]>;
  all<Value = unknown>(job: string, args?: unknown, options?: AllOptions & Partial<ByKey>): Promise<PartReply<Value>[]>;
  async all<Value>(job: string, args?: unknown, options: AllOptions = {}): Promise<PartOutcome<Value>[]> {
    return this.#operations.all(this.#coordinator, job, args, options);
  }

  /**
   * Runs a job on every node, and counts the answers.
   * @example
   * const { nodes, replied } = await cluster.broadcast('clearCache', undefined, { partial: true });
   * @throws ScatterError if a node has no answer, unless `partial` is set
   */
  async broadcast<Value = unknown>(
    job: string,
    args?: unknown,
    options: BroadcastOptions = {},
  ): Promise<BroadcastResult<Value>> {
    return this.#operations.broadcast(this.#coordinator, job, args, options);
  }

  /**
   * Runs a job for each item of a list, a stream or any other iterable, and returns the values. `cluster.jobs.thumbnail.map(…)` does the same, with types.
   * @example
   * for await (const thumbnail of cluster.map('thumbnail', files, { concurrency: 8 })) console.log(thumbnail);
   */
  map<Value = unknown, Item = unknown>(
    job: string,
    items: Iterable<Item | Promise<Item>> | AsyncIterable<Item>,
    options: MapOptions<Item> & Partial<ByKey> & { readonly partial: true },
  ): MapStream<MapOutcome<Item, Value>>;
  map<Value = unknown, Item = unknown>(
    job: string,
    items: Iterable<Item> | AsyncIterable<Item>,
    options?: MapOptions<Awaited<Item>> & Partial<ByKey>,
  ): MapStream<Value>;
  map(job: string, items: unknown, options: MapOptions = {}): MapStream<unknown> {
    return this.#operations.mapItems(this.#coordinator, job, items, options);
  }

  /**
   * Returns the rows of one job, from one node or shard. Leaving the loop stops the job. `cluster.jobs.lines.stream(…)` does the same, with types.
   * @example
   * for await (const line of cluster.stream('lines', { file: 'a.log' }, { node: 'a' })) console.log(line);
   */
  stream<Row = unknown>(job: string, args?: unknown, options: StreamOptions = {}): RowStream<Row> {
    return this.#operations.stream(this.#coordinator, job, args, options);
  }

  /**
   * The actor of this kind and key, wherever it lives. Its first message starts it. With `node`, it lives on that node.
   * @example
   * const visits = cluster.actor<typeof counter>('counter', '/home');
   * console.log(await visits.call('add', 1));
   * @throws ClusterError `bad_options`
   */
  actor<A = unknown>(kind: string, key: string, options: { readonly node?: string } = {}): ActorOf<A> {
    checkActorOptions(options);
    return this.#actors.handle({ kind, key, node: options.node }) as ActorOf<A>;
  }

  /**
   * The queue of background jobs that the jobs module exports under this name.
   * @example
   * const { id } = await cluster.queue('uploads').jobs.thumbnail.add({ file });
   * @throws ClusterError `bad_options`
   */
  queue(name: string, options?: QueueHandleOptions): Queue<QueuedJobs<Jobs>> {
    return this.#queues.get(name, options) as Queue<QueuedJobs<Jobs>>;
  }

  /**
   * The keys of all durable actors of a kind that have recorded something, running or not, in no order. The list has each actor that exists
   * from its start to its end, or fails with `unavailable`. `timeout` is for each page.
   * @example
   * for await (const key of cluster.actorKeys('account')) console.log(key);
   */
  actorKeys(
    kind: string,
    options: { readonly signal?: AbortSignal; readonly timeout?: number } = {},
  ): AsyncIterable<string> {
    return this.#actors.keys(kind, options);
  }

  /**
   * Runs a job on every shard or node at the same time, and returns their rows: in one order with `merge`, otherwise as they arrive.
   * `cluster.jobs.search.scatter(…)` does the same, with types.
   * @example
   * const hits = cluster.scatter('search', { text: 'error' }, { over: 'nodes', limit: 100 });
   * for await (const hit of hits) console.log(hit);
   */
  scatter<Row = unknown>(
    job: string,
    args?: unknown,
    options: ScatterOptions<Row> & Partial<ByKey> = {},
  ): RowStream<Row> {
    return this.#operations.scatter(this.#coordinator, job, args, options);
  }

  /** Asks all replicas of a ring, and returns the rows of the first ones that are ready and together cover all keys once. */
  cover<Row = unknown>(job: string, args?: unknown, options: CoverOptions<Row> = {}): RowStream<Row> {
    return this.#operations.cover(this.#coordinator, job, args, options);
  }

  /** `scatter` with rows in one order, in which each job must yield them. */
  merge<Row = unknown>(job: string, args?: unknown, options: MergeOptions<Row> = {}): RowStream<Row> {
    checkRequest('merge', job, options);
    const { by, compare, direction, nulls, locale, unique, ...rest } = options;
    const given = Object.entries({ by, compare, direction, nulls, locale, unique }).filter(
      ([, value]) => value !== undefined,
    );
    return this.scatter<Row>(job, args, { ...rest, merge: Object.fromEntries(given) as MergeBy<Row> });
  }

  /** `scatter` with rows as they arrive, in turn from each shard or node. */
  unordered<Row = unknown>(job: string, args?: unknown, options: UnorderedOptions = {}): RowStream<Row> {
    checkRequest('unordered', job, options);
    return this.scatter<Row>(job, args, options);
  }

  /**
   * Combines the results of all parts. If the job yields `partials`, returns the groups in the order of their keys.
   * With `reduce`, folds all rows or values into one result. With `partial`, the result also lists the missing parts.
   * @throws ScatterError if a part has no answer, unless `partial` is set
   */
  reduce<Row, Result>(
    job: string,
    args: unknown,
    options: FoldOptions<Row, Result> & { readonly partial: true },
  ): Promise<PartialResult<Result>>;
  reduce<Row, Result>(job: string, args: unknown, options: FoldOptions<Row, Result>): Promise<Result>;
  reduce(
    job: string,
    args: unknown,
    options: GroupsOptions & { readonly partial: true },
  ): Promise<PartialResult<Group[]>>;
  reduce(job: string, args?: unknown, options?: GroupsOptions): Promise<Group[]>;
  reduce(job: string, args?: unknown, options: FoldOptions<unknown, unknown> | GroupsOptions = {}): Promise<unknown> {
    return this.#operations.reduce(this.#coordinator, job, args, options);
  }

  /**
   * Like `reduce` for a job that yields `partials`, with any number of groups: if they are many, the nodes combine, filter and sort them.
   * @example
   * for await (const { key, value } of cluster.groups('byCustomer')) console.log(key, value);
   */
  groups(job: string, args?: unknown, options: GroupStreamOptions = {}): GroupStream {
    return this.#operations.groups(this.#coordinator, job, args, options);
  }

  /**
   * Keeps a copy of a value in this process for many jobs, and returns its reference. A node fetches it when a job first reads it, and keeps
   * it for the next ones, so it outlives any node. Only jobs of this handle, and their children, can read it. It lives until `drop()` or `close()`.
   * @example
   * const prices = await cluster.put(new Map([['tea', 3]]));
   * await cluster.call('total', { prices });
   * @throws ClusterError `not_serializable`, `version_mismatch`; StoreError `full` if such values exceed 1 GiB together
   */
  async put<T>(value: T): Promise<ObjectRef<Wire<T>>> {
    return withConversion(true, () => this.#coordinator.put(value)) as ObjectRef<Wire<T>>;
  }

  /**
   * Rebuilds a reference from its key, or from its JSON or structured clone. Fetches nothing.
   * @throws StoreError `bad_key`
   */
  ref<T = unknown>(from: KeyLike): ObjectRef<T> {
    return new ObjectRef<T>(keyOf(from), this.#coordinator.resolver);
  }

  /** Asks a node about itself: `stats`, `jobs`, `errors`; or for a `ping`. */
  async request(node: string, name: NodeQuestion): Promise<unknown> {
    checkName('The name of a request', name);
    const coordinator = this.#coordinator;
    const reached = coordinator.current().reach(node, `request ${name}`);
    return coordinator.keepAlive(async () =>
      coordinator.nodeRequests.ask(reached instanceof Promise ? await reached : reached, name),
    );
  }

  /**
   * Resolves when `count` nodes are up. @throws ClusterError `unreachable` with each node's trouble after `connect` ms.
   */
  async whenUp(count: number): Promise<void> {
    const incarnation = this.#coordinator.current();
    await this.#coordinator.keepAlive(() => this.#operations.whenUp(incarnation, this.#coordinator.discovery, count));
  }

  /**
   * Resolves when the job of this reference cannot run any more, so that another may replace it. Either its node has
   * confirmed that nothing of it is left, or its session is lost and 6 s (1.1 leases and the time of a kill) have
   * passed since the last renewal. If the job is still running, it waits.
   * @throws ClusterError `bad_options` if `ref` is not a reference of this coordinator's current incarnation.
   */
  async whenSurelyDead(ref: string | undefined): Promise<void> {
    if (ref === undefined)
      throw badOptions('A reference is missing. Errors about several parts have one for each, in `parts`.');
    const { incarnation, counter } = parseRef(ref);
    const current = this.#coordinator.current();
    if (incarnation !== current.id) {
      const text = `${ref} is no reference of this coordinator's incarnation, ${current.id}.`;
      throw badOptions(text);
    }
    await this.#coordinator.keepAlive(() => current.whenSurelyDead(counter));
  }

  /**
   * Keeps the process alive until the handle is closed, for a program that only processes queues or delivers reminders.
   * @example
   * cluster.keepAlive();
   */
  keepAlive(): void {
    const { closed } = this.#coordinator;
    if (!closed.aborted) closed.addEventListener('abort', this.#coordinator.hold(), { once: true });
  }

  /**
   * Stops taking work, lets it finish for up to `timeout` (20 s), and then closes. First `server` stops listening and answers its requests, then
   * the requests of this handle finish, and then the background jobs of `Cluster.start` and `Cluster.local`. Until then the handle accepts calls, since unfinished
   * work may need them. Resolves with whether everything has finished in time. A second call joins the first; `close()` cuts it short.
   * @example
   * process.on('SIGTERM', () => cluster.shutdown({ server }));
   * @throws ClusterError `bad_options`
   */
  async shutdown(options: ShutdownOptions = {}): Promise<boolean> {
    this.#shutdown ??= this.#operations.shutdown(this.#coordinator, options, () => this.close());
    return this.#shutdown;
  }

  /**
   * Kills the remaining jobs, waits for confirmation, and releases all resources. Reminders that this handle is
   * delivering first get 10 s to end, and running background jobs of its own nodes get 5 s. So do messages to actors
   * that nobody awaits, and handlers that have made requests. The rows that its jobs have claimed go back untried,
   * within 5 s. May be called twice.
   */
  close(): Promise<void> {
    if (this.#closing !== undefined) return this.#closing;
    this.#coordinator.willClose();
    const coordinator = this.#coordinator;
    const waits = [this.#wakeUps.stop(), this.#finishMessages()].filter((wait) => wait !== undefined);
    const first = waits.length === 0 ? this.#children.close() : Promise.all(waits).then(() => this.#children.close());
    const later = async (): Promise<void> => first?.then(() => coordinator.close());
    return (this.#closing = first === undefined ? coordinator.close() : coordinator.keepAlive(later));
  }

  /** Waits for open messages to actors, unless a shutdown has already done so. */
  #finishMessages(): Promise<void> | undefined {
    if (this.#shutdown !== undefined) return undefined;
    const isOpen = (): boolean => this.#children.hasOpenMessages;
    return this.#operations.finishMessages(this.#coordinator, isOpen, this.#actors.wasLeft);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

/** `once` and `on` of node:events listen for `error` too. */
const others: ReadonlySet<unknown> = new Set(['error', 'newListener', 'removeListener']);
const events: Readonly<Record<keyof ClusterEvents, true>> = { node: true, trouble: true, request: true, fenced: true };

/** @throws ClusterError `bad_options` for an unknown event name, which is probably a typo */
function checkEvent(event: unknown): void {
  if (others.has(event) || Object.hasOwn(events, event as string)) return;
  throw badOptions(`Unknown event "${String(event)}"; known events: ${Object.keys(events).join(', ')}.`);
}

/** Without any map, a scatter would ask each node instead of each shard. So that is an error. */
async function followShards(coordinator: Coordinator): Promise<ShardMap> {
  coordinator.current();
  await coordinator.keepAlive(() => coordinator.follower.read());
  const map = coordinator.follower.map ?? coordinator.placement.map;
  if (map.shards.length === 0) {
    const text = 'No node that is up has a stored shard map; pass `shards` to connect until moveShards has stored one.';
    throw badOptions(text);
  }
  coordinator.follower.follow();
  return map;
}
