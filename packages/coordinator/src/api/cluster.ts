import { MetricsSnapshot, shared } from '@muster/metrics';
import type { Constants, Message } from '@muster/rexi';
import {
  CallerContext,
  ClusterError,
  constants as tableOf,
  maxCounter,
  newIdentity,
  parseRef,
  ValueCodec,
  verbsOf,
} from '@muster/rexi';
import type { KeyLike, Resolver, StoreCodec } from '@muster/store';
import { handOver, keyOf, lookingHook, ObjectRef, refHook, routed, storeCodec, takeBack } from '@muster/store';
import { EventEmitter } from 'node:events';
import { checkActorOptions } from '../actor/actor-place.ts';
import { ClusterActors } from '../actor/cluster-actors.ts';
import type { ActorOf } from '../actor/typed-actor.ts';
import { Children } from '../children/children.ts';
import {
  checkCall,
  checkCover,
  checkMerge,
  checkName,
  checkScatter,
  checkStream,
  checkUnordered,
} from '../contract/check-options.ts';
import type {
  AllOptions,
  BroadcastOptions,
  CallOptions,
  CoverOptions,
  FoldOptions,
  GroupsOptions,
  HedgedOptions,
  MergeBy,
  MergeOptions,
  NodeQuestion,
  QuorumOptions,
  RequestOptions,
  ScatterOptions,
  StreamOptions,
  UnorderedOptions,
} from '../contract/options.ts';
import { inlineBytes } from '../contract/options.ts';
import type {
  BroadcastResult,
  Group,
  PartialResult,
  PartOutcome,
  PartReply,
  QuorumResult,
} from '../contract/results.ts';
import type { RequestPlan } from '../explain/request-plan.ts';
import type { ConnectOptions, Seams } from '../hub/connect-options.ts';
import { checkCertificates, checkNodes, restAfter, secretBytes, shardMap } from '../hub/connect-options.ts';
import { Incarnation } from '../hub/incarnation.ts';
import { observeCluster } from '../hub/observe-cluster.ts';
import { noNodes, whenUp } from '../hub/when-up.ts';
import { admissionDefaults } from '../limits/admission.ts';
import { Discovery } from '../members/discovery.ts';
import type { NodeList } from '../members/member-list.ts';
import type { DiscoveryInfo, NodeInfo } from '../members/node-info.ts';
import { infoOf, infoOfSource } from '../members/node-info.ts';
import type { NodeSource } from '../members/node-source.ts';
import { isNodeSource } from '../members/node-source.ts';
import { RequestMetrics } from '../metrics/request-metrics.ts';
import { callFor } from '../operations/call.ts';
import type { RequestOverrides } from '../operations/operations.ts';
import { Operations } from '../operations/operations.ts';
import { reductionOf } from '../operations/reduction.ts';
import type { PartSpec } from '../placement/placement.ts';
import { Placement } from '../placement/placement.ts';
import type { Shard, ShardMap } from '../placement/shard-map.ts';
import { valueWith } from '../request/bookmark.ts';
import type { PartBuffer, RequestSpec } from '../request/request-spec.ts';
import { ChildArgs } from '../request/request-spec.ts';
import { Request } from '../request/request.ts';
import { RowOrder } from '../request/row-order.ts';
import { RowStream } from '../request/row-stream.ts';
import { Unread } from '../request/unread.ts';
import { NodeRequests } from '../session/node-requests.ts';
import type { ClusterNode } from '../session/node.ts';
import { ClusterObjects } from '../session/objects.ts';
import { callbacksOf } from './callbacks.ts';
import type { ClusterEvents } from './cluster-events.ts';
import { checkEvent } from './cluster-events.ts';
import { specOf } from './spec-of.ts';
import type { ClusterJobs } from './typed.ts';

/** What a coordinator has to do, and holds. */
export interface ClusterLoad {
  /** Requests under way, and requests that wait for one of them to end. */
  readonly running: number;
  readonly waiting: number;
  /** Streams under way, of all requests. */
  readonly streams: number;
  /** Bytes that nodes may send beyond what was read: the windows of all streams. */
  readonly granted: number;
  /** Bytes that have come and were not read, and the most that there ever were. */
  readonly held: number;
  readonly peak: number;
  /** The most bytes that all streams together may hold. */
  readonly budget: number;
}

/**
 * A coordinator's handle on its cluster. The end of its `await using` scope, or `close()`, kills what is left and waits
 * until that is confirmed; what does not answer is left to the guardian, which outlives the process if it must. Requests
 * under way keep the process alive, the handle alone does not.
 */
export class Cluster<Jobs = Record<string, never>> extends EventEmitter<ClusterEvents> implements AsyncDisposable {
  /** The jobs of `typeof jobs`, by name: call, stream, scatter, reduce. */
  readonly jobs: ClusterJobs<Jobs>;
  readonly #options: ConnectOptions;
  /** The nodes with which the next incarnation begins. */
  #list: NodeList;
  /** Where lists of nodes come from; undefined: there is one list for good. */
  readonly #discovery: Discovery | undefined;
  readonly #seams: Seams;
  readonly #constants: Constants;
  readonly #secret: Uint8Array;
  #shards: ShardMap;
  #parts: Placement;
  readonly #codec: ValueCodec;
  readonly #lookingCodec: ValueCodec;
  readonly #unread: Unread;
  /** Objects arrive in chunks and may be larger than any message. */
  readonly #objectCodec: StoreCodec;
  readonly #objects: ClusterObjects;
  /** Keys of stores that this process has registered are theirs; others are of the cluster. */
  readonly #resolver: Resolver;
  readonly #requests: NodeRequests;
  readonly #operations: Operations;
  readonly #actors: ClusterActors;
  /** What jobs ask for. */
  readonly #children: Children;
  readonly #hold: () => () => void;
  /** Listeners run in the context of who has connected, whatever they hear of. */
  readonly #context: CallerContext = new CallerContext();
  readonly #metrics: RequestMetrics;
  #incarnation: Incarnation | undefined;
  #closing: Promise<void> | undefined;

  /** Made by `connect`. */
  constructor(options: ConnectOptions, seams: Seams, hold: () => () => void) {
    super();
    (this as EventEmitter).on('newListener', checkEvent);
    const source = isNodeSource(options.nodes) ? options.nodes : undefined;
    this.#list = source === undefined ? checkNodes(options.nodes) : [];
    this.#options = options;
    this.#seams = seams;
    this.#hold = hold;
    this.#constants = tableOf({
      ...options.constants,
      ...(options.memory !== undefined && { windowBudget: options.memory }),
    });
    this.#secret = secretBytes(options.secret);
    this.#metrics = new RequestMetrics(seams.clock, (job) => this.#incarnation?.members.jobs.has(job) === true);
    this.#shards = shardMap(options.shards);
    this.#objects = new ClusterObjects({
      clock: seams.clock,
      codec: () => this.#objectCodec,
      find: (name) => this.#incarnation?.node(name),
      reach: async (name) => this.#current().reach(name, 'an object'),
      keepAlive: (work) => this.#held(work),
      isClosed: () => this.#closing !== undefined,
    });
    this.#resolver = routed(this.#objects);
    const refs = refHook(this.#resolver);
    this.#unread = new Unread(refs);
    this.#codec = new ValueCodec({ refs: this.#unread.hook });
    this.#lookingCodec = new ValueCodec({ refs: lookingHook(refs) });
    this.#objectCodec = storeCodec(refs);
    const { connect: timeout, questions: most } = this.#constants;
    this.#requests = new NodeRequests({ clock: seams.clock, codec: this.#codec, timeout, max: most });
    this.#parts = new Placement(this.#shards, this.#codec, () => this.#current().members);
    this.#actors = new ClusterActors({
      nodes: () => this.#current().members,
      codec: () => this.#codec,
      journey: () => Buffer.from(seams.entropy.bytes(8)).toString('hex'),
      value: async (job, args, request, whither) =>
        this.#operations.value(job, args, request, { ...whither, inlineUpTo: inlineUpTo(request.result) }),
      stream: (job, args, { limit = Infinity, ...request }, whither) =>
        new RowStream(this.#gather(job, args, request, { ...whither, stream: true, single: true, limit })),
    });
    this.#operations = new Operations({
      parts: () => this.#parts,
      request: (job, args, request, rest) => this.#gather(job, args, request, rest),
      call: (job, args, request, rest) => {
        const spec = this.#specOf(job, args, request, rest);
        return callFor(this.#current(), spec, request.signal);
      },
    });
    this.#children = new Children({
      caller: this,
      refs: this.#unread.hook,
      clock: seams.clock,
      maxMessage: this.#constants.message,
    });
    this.jobs = verbsOf(this) as ClusterJobs<Jobs>;
    this.#incarnation = this.#begin();
    this.#discovery = source && this.#discover(source);
    observeCluster(this.#metrics.registry, {
      budget: this.#constants.windowBudget,
      incarnation: () => this.#incarnation,
      discovery: () => this.discovery,
    });
  }

  /** The nodes, as they stand now. */
  nodes(): NodeInfo[] {
    return this.#current().nodes.map(infoOf);
  }

  /** How well the source of node lists works; undefined where there is a fixed list. */
  get discovery(): DiscoveryInfo | undefined {
    return this.#discovery && { age: this.#discovery.age, trouble: this.#discovery.trouble };
  }

  /** How much it has to do. */
  get load(): ClusterLoad {
    return loadOf(this.#current());
  }

  /**
   * What the requests under way have done so far, the oldest first. Attempts that have failed are only there if the request has `explain`,
   * or somebody listened for `request` when it began.
   * @example
   * for (const plan of cluster.requests({ limit: 10 })) console.log(String(plan));
   */
  requests({ limit = 1_000 }: { readonly limit?: number } = {}): RequestPlan[] {
    return this.#incarnation?.plans(limit) ?? [];
  }

  /**
   * What this handle has counted and measured so far, with the stores, logs and streams of this process, for Prometheus. `metricProducer`
   * of `muster/metrics` gives it to OpenTelemetry. It can also be read after `close()`.
   * @example
   * response.setHeader('Content-Type', 'text/plain').end(cluster.metrics().text());
   */
  metrics(): MetricsSnapshot {
    return new MetricsSnapshot([...this.#metrics.registry.collect(), ...shared.collect()]);
  }

  /** What identifies this coordinator's present life: 16 hexadecimal digits. */
  get incarnation(): string {
    return this.#current().id;
  }

  /** The shards of the map that it has now. */
  get shards(): readonly Shard[] {
    return this.#shards.shards;
  }

  /**
   * Goes over to a newer shard map. A request that is under way keeps the map that it was laid out with, whole, and what
   * is asked from now on has the new one: nothing is answered from a mixture of both.
   * @throws ClusterError `bad_options` for a map that is none, or is not newer than the one there is.
   */
  reshard(map: ShardMap): void {
    const next = shardMap(map);
    const { version } = this.#shards;
    if (!(next.version > version))
      throw new ClusterError('bad_options', `The shard map has version ${next.version}; there is ${version} already.`);
    this.#parts = new Placement(next, this.#codec, () => this.#current().members);
    this.#shards = next;
  }

  /**
   * Runs a job and returns its value. `cluster.jobs.add({ a: 1, b: 2 })` does the same, with types.
   * @example
   * const sum = await cluster.call('add', { a: 1, b: 2 }, { timeout: 5_000 });
   * @throws ClusterError, JobError
   */
  call(job: string, args?: unknown, options: CallOptions = {}): Promise<unknown> {
    try {
      checkCall(job, options);
      return this.#operations.value(job, args, options, { inlineUpTo: inlineUpTo(options.result) });
    } catch (error) {
      return Promise.reject(error); // As an async function would, whose promise costs a twentieth of a call.
    }
  }

  /**
   * Asks a second replica if the first is slower than usual, and returns whichever answers first.
   * @example
   * const user = await cluster.hedged('findUser', { id: 7 }, { shard: 3 });
   * @throws ClusterError, JobError
   */
  async hedged(job: string, args?: unknown, options: HedgedOptions = {}): Promise<unknown> {
    return this.#operations.hedged(job, args, options, inlineUpTo(options.result));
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
    return this.#operations.quorum(job, args, options);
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
    options: AllOptions & { readonly partial: true },
  ): Promise<PartOutcome<Value>[]>;
  all<Value = unknown>(job: string, args?: unknown, options?: AllOptions): Promise<PartReply<Value>[]>;
  async all<Value>(job: string, args?: unknown, options: AllOptions = {}): Promise<PartOutcome<Value>[]> {
    return this.#operations.all(job, args, options);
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
    return this.#operations.broadcast(job, args, options);
  }

  /**
   * Returns the rows of one job, from one node or shard. Leaving the loop stops the job. `cluster.jobs.lines.stream(…)` does the same, with types.
   * @example
   * for await (const line of cluster.stream('lines', { file: 'a.log' }, { node: 'a' })) console.log(line);
   */
  stream<Row = unknown>(job: string, args?: unknown, options: StreamOptions = {}): RowStream<Row> {
    checkStream(job, options);
    const parts = [this.#parts.single(options)];
    return new RowStream(
      this.#gather<Row>(job, args, options, {
        parts,
        stream: true,
        single: true,
        limit: options.limit ?? Infinity,
        startAfter: options.startAfter,
      }),
    );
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
   * Runs a job on every shard or node at the same time, and returns their rows: in one order with `merge`, otherwise as they arrive.
   * `cluster.jobs.search.scatter(…)` does the same, with types.
   * @example
   * const hits = cluster.scatter('search', { text: 'error' }, { over: 'nodes', limit: 100 });
   * for await (const hit of hits) console.log(hit);
   */
  scatter<Row = unknown>(job: string, args?: unknown, options: ScatterOptions<Row> = {}): RowStream<Row> {
    checkScatter(job, options);
    return this.#scatter(job, args, options, this.#parts.of(options));
  }

  /** Asks all replicas of a ring, and returns the rows of the first ones that are ready and together cover all keys once. */
  cover<Row = unknown>(job: string, args?: unknown, options: CoverOptions<Row> = {}): RowStream<Row> {
    checkCover(job, options);
    const { exclusive = false, race = !exclusive } = options;
    return this.#scatter(job, args, { ...options, race }, this.#parts.overlapping(options.prefer));
  }

  #scatter<Row>(
    job: string,
    args: unknown,
    options: ScatterOptions<Row>,
    parts: readonly PartSpec[],
    partBuffer?: PartBuffer<Row>,
  ): RowStream<Row> {
    const { merge, race = false, partial = false, limit = Infinity, skip = 0, startAfter } = options;
    const order = { parts, single: false, race, partial, limit, skip, startAfter, partBuffer };
    const copy = (row: Row): Row => this.#lookingCodec.unpack(this.#lookingCodec.pack(row)) as Row;
    const begin = (stream?: true): Request<Row> =>
      this.#gather<Row>(job, args, options, {
        ...order,
        ...(merge !== undefined && { merge: new RowOrder(merge, job, copy) }),
        ...(stream && { stream }),
      });
    return new RowStream(begin(), () => begin(true));
  }

  /** `scatter` with rows in one order, in which each job must yield them. */
  merge<Row = unknown>(job: string, args?: unknown, options: MergeOptions<Row> = {}): RowStream<Row> {
    checkMerge(job, options);
    const { by, compare, direction, locale, ...rest } = options;
    const given = Object.entries({ by, compare, direction, locale }).filter(([, value]) => value !== undefined);
    return this.scatter<Row>(job, args, { ...rest, merge: Object.fromEntries(given) as MergeBy<Row> });
  }

  /** `scatter` with rows as they arrive, in turn from each shard or node. */
  unordered<Row = unknown>(job: string, args?: unknown, options: UnorderedOptions = {}): RowStream<Row> {
    checkUnordered(job, options);
    return this.scatter<Row>(job, args, options);
  }

  /**
   * The groups of all parts, in the order of their keys, where a job yields `partials`; or all rows, or the values of all
   * parts, folded into one by `reduce`. @throws ScatterError for parts without an answer, unless `partial`: then what is
   * missing comes with the value.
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
  async reduce(
    job: string,
    args?: unknown,
    options: FoldOptions<unknown, unknown> | GroupsOptions = {},
  ): Promise<unknown> {
    const { reducer, partBuffer, partOptions, scatterOptions } = reductionOf(job, options);
    if (options.explain === true) throw explainsTo(job);
    const parts = this.#parts.of(options);
    const rows = this.#scatter(
      job,
      args,
      scatterOptions,
      parts.map((part) => ({ ...part, value: valueWith(part, partOptions, this.#codec) })),
      partBuffer,
    );
    for await (const batch of rows.batches()) for (const row of batch) reducer.add(row);
    return options.partial === true ? { value: reducer.value, missing: rows.missing } : reducer.value;
  }

  /**
   * The reference behind a key that was kept, or behind what JSON or structured clone made of a reference. Fetches nothing.
   * @throws StoreError `bad_key`
   */
  ref<T = unknown>(from: KeyLike): ObjectRef<T> {
    return new ObjectRef<T>(keyOf(from), this.#resolver);
  }

  /** Asks a node about itself: `stats`, `jobs`, `errors`; or for a `ping`. */
  async request(node: string, name: NodeQuestion): Promise<unknown> {
    checkName('The name of a request', name);
    const reached = this.#current().reach(node, `request ${name}`);
    return this.#held(async () => this.#requests.ask(reached instanceof Promise ? await reached : reached, name));
  }

  /** Resolves when so many nodes are up. @throws ClusterError `unreachable` with each node's trouble after `connect` ms. */
  async whenUp(count: number): Promise<void> {
    const incarnation = this.#current();
    await this.#held(() => whenUp(incarnation, this.#discovery, count));
  }

  /**
   * Resolves when the job of this reference cannot run any more, so that another may take its place: its node has confirmed
   * that nothing of it is left, or its session is lost and the bound (1.1 leases and the time of a kill, 6 s) has passed
   * since anybody renewed that. A job that has not ended is waited for. @throws ClusterError `bad_options` for what is no
   * reference of this coordinator's present incarnation.
   */
  async whenSurelyDead(ref: string | undefined): Promise<void> {
    if (ref === undefined)
      throw new ClusterError(
        'bad_options',
        'A reference is missing. Errors about several parts have one for each, in `parts`.',
      );
    const { incarnation, counter } = parseRef(ref);
    const current = this.#current();
    if (incarnation !== current.id) {
      const text = `${ref} is no reference of this coordinator's incarnation, ${current.id}.`;
      throw new ClusterError('bad_options', text);
    }
    await this.#held(() => current.whenSurelyDead(counter));
  }

  /** Kills what is left, with confirmation, and lets everything go. May be called twice. */
  close(): Promise<void> {
    this.#closing ??= this.#held(async () => {
      this.#requests.close();
      this.#discovery?.stop();
      try {
        await this.#incarnation?.close();
      } finally {
        await this.#seams.closed?.();
      }
    });
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Keeps the process alive while the work is under way. */
  async #held<T>(work: () => Promise<T>): Promise<T> {
    const release = this.#hold();
    try {
      return await work();
    } finally {
      release();
    }
  }

  #current(): Incarnation {
    if (this.#closing !== undefined) throw new ClusterError('closed', 'The cluster handle was closed.');
    this.#incarnation ??= this.#begin();
    return this.#incarnation;
  }

  #begin(): Incarnation {
    const { clock, entropy, transport, spawn, note } = this.#seams;
    const identity = newIdentity('coordinator', this.#options.id ?? 'coordinator', entropy);
    const incarnation: Incarnation = new Incarnation({
      list: this.#list,
      isDynamic: isNodeSource(this.#options.nodes),
      clock,
      entropy,
      constants: this.#constants,
      transport,
      identity,
      secret: this.#secret,
      tls: this.#options.tls,
      codec: this.#codec,
      readingCodec: this.#lookingCodec,
      release: this.#unread.release,
      spawn,
      admission: { ...admissionDefaults, ...this.#options.admission },
      metrics: this.#metrics,
      rest: restAfter(this.#options),
      ...(note && { note }),
      hold: this.#hold,
      changed: (node) => this.#changed(node),
      troubled: (node) => this.#context.run(() => this.emit('trouble', infoOf(node))),
      fenced: (why) => {
        this.#metrics.fenced.add();
        if (this.#incarnation === incarnation) this.#incarnation = undefined;
        this.#list = incarnation.members.addresses;
        this.#context.run(() => this.emit('fenced', why));
      },
      other: (node, message) => this.#other(node, message),
      next: () => this.#current(),
      ask: (node, question) => this.#requests.ask(node, question),
    });
    // What the list before it had, and this one has not, is absent.
    if (this.#discovery?.latest !== undefined) incarnation.members.take(this.#discovery.latest);
    return incarnation;
  }

  #discover(source: NodeSource): Discovery {
    const { clock, entropy } = this.#seams;
    return new Discovery({
      source,
      clock,
      entropy,
      check: (list) => {
        if (this.#options.tls === undefined) checkCertificates(list);
        return checkNodes(list);
      },
      listed: (list) => {
        this.#list = list;
        this.#incarnation?.members.take(list);
        this.#incarnation?.wake();
      },
      failed: () => this.#incarnation?.members.failed(),
      reportTrouble: (trouble) => this.#context.run(() => this.emit('trouble', infoOfSource(trouble))),
    });
  }

  #changed(node: ClusterNode): void {
    if (node.state === 'draining') this.#actors.drains(node);
    if (node.state === 'dialling' || node.state === 'closed' || node.state === 'resting') {
      this.#objects.over(node, `the session with ${node.name} is over`);
      this.#requests.over(node);
    }
    this.#context.run(() => this.emit('node', infoOf(node)));
  }

  #other(node: ClusterNode, message: Message): void {
    if (message.type === 'response') this.#requests.answered(node, message);
    else if (message.type === 'ask') this.#children.handle(node, message);
    else this.#objects.pass(node, message);
  }

  #gather<Row>(job: string, args: unknown, options: RequestOptions, rest: RequestOverrides<Row>): Request<Row> {
    const spec = this.#specOf(job, args, options, rest);
    const request = new Request<Row>(this.#current(), spec);
    if (options.signal !== undefined) request.endWith(options.signal);
    return request;
  }

  #specOf<Row>(job: string, args: unknown, options: RequestOptions, rest: RequestOverrides<Row>): RequestSpec<Row> {
    try {
      return this.#packedSpec(job, args, options, rest);
    } catch (error) {
      for (const { value } of rest.parts) takeBack(value);
      throw error;
    }
  }

  #packedSpec<Row>(job: string, args: unknown, options: RequestOptions, rest: RequestOverrides<Row>): RequestSpec<Row> {
    const { signal, trace } = options;
    const { onProgress, onLog, explain } = callbacksOf(options);
    const explainer = this.#explainer(job, explain, rest);
    if (this.#current().nodes.length === 0) throw noNodes(this.#discovery);
    if (signal?.aborted === true) {
      const ref = rest.single ? this.#current().ref(maxCounter) : undefined; // No job has it.
      throw new ClusterError('cancelled', 'The caller cancelled.', { job, trace, ref, cause: signal.reason });
    }
    const isChild = args instanceof ChildArgs;
    const packed = isChild ? args.packed : handOver(() => this.#codec.pack(args, 'args'));
    // A job passes on what is left of its own time. Orders, such as monitors and links, last as long as their actors.
    const byDefault = isChild || rest.isOrder === true ? undefined : this.#options.timeout;
    const timeout = options.timeout ?? byDefault ?? Infinity;
    const onCast = isChild ? args.onCast : undefined;
    const about = { job, args: packed, isChild, onCast, timeout, onProgress, onLog, explain: explainer };
    return specOf(about, options, rest);
  }

  /** Who wants to know what the request does; undefined: nobody. */
  #explainer(
    job: string,
    explain: RequestOptions['explain'],
    { stream }: { readonly stream?: boolean | undefined },
  ): ((plan: RequestPlan) => void) | undefined {
    if (explain === true && stream === false) throw explainsTo(job);
    const isHeard = this.listenerCount('request') > 0;
    if (explain === undefined && !isHeard) return undefined;
    return (plan) => {
      if (isHeard) this.#context.run(() => this.emit('request', plan));
      if (typeof explain === 'function') explain(plan);
    };
  }
}

/** Where there is no stream that could have it. */
function explainsTo(job: string): ClusterError {
  const text = 'explain is a function that takes the plan, where a request has no stream to keep it.';
  return new ClusterError('bad_options', text, { job });
}

/** The largest packed value that comes as it is; undefined: any. */
function inlineUpTo(result: CallOptions['result']): number | undefined {
  if (result === 'key') return 0;
  if (result === 'auto') return inlineBytes;
  return typeof result === 'object' ? result.inlineUpTo : undefined;
}

function loadOf({ admission, windows }: Incarnation): ClusterLoad {
  const { running, waiting } = admission;
  const { streams, granted, held, peak, budget } = windows;
  return { running, waiting, streams, granted, held, peak, budget };
}
