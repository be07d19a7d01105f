// The state behind one cluster handle. `Coordinator` holds what lasts from `connect` to `close`, starts a new
// `Incarnation` after each fence, and passes the events of nodes on to the handle.
import { CallerContext, ClusterError, systemClock, warn } from '@muster/base';
import { hkdfSync } from 'node:crypto';
import type { Ask, Constants, Message, RefHook } from '@muster/rexi';
import {
  certificateEnds,
  constants,
  Keyring,
  largeLimits,
  newIdentity,
  startDefaults,
  SendOrder,
  ValueCodec,
} from '@muster/rexi';
import type { ObjectRef, Resolver } from '@muster/store';
import { holdTokenHook, isHoldToken, lookingHook, refHook, routed, FinalizedRefs, storeCodec } from '@muster/store';
import type { EventEmitter } from 'node:events';
import type { RequestOptions } from '../contract/options.ts';
import type { RequestPlan } from '../explain/request-plan.ts';
import { admissionDefaults } from '../limits/admission.ts';
import { Hedging } from '../limits/hedging.ts';
import { Discovery } from '../members/discovery.ts';
import type { NodeList } from '../members/member-list.ts';
import type { NodeInfo } from '../members/node-info.ts';
import { infoOf, infoOfSource } from '../members/node-info.ts';
import type { NodeSource } from '../members/node-source.ts';
import { isNodeSource } from '../members/node-source.ts';
import { RequestMetrics } from '../metrics/request-metrics.ts';
import { Placement } from '../placement/placement.ts';
import type { ShardMap } from '../placement/shard-map.ts';
import { NodeRequests } from '../session/node-requests.ts';
import type { ClusterNode } from '../session/node.ts';
import { ClusterObjects } from '../session/objects.ts';
import { ServiceObjects } from '../session/service-objects.ts';
import type { ConnectOptions, Seams } from './connect-options.ts';
import { checkCertificates, checkNodes, restAfter, shardMap } from './connect-options.ts';
import { Incarnation } from './incarnation.ts';
import { jobWarnings, type WarnOfJob } from './job-warnings.ts';
import { MapFollower } from './map-follower.ts';
import { Callers } from './callers.ts';
import type { NodeOwner } from './node-owner.ts';

/** The events of a cluster handle. */
export interface ClusterEvents {
  /** A node's state has changed. */
  node: [NodeInfo];
  /**
   * A node is not up for another reason than before: `trouble` says what to do about it. It is dialled on. Also a source of node lists
   * that has had none for 30 s, or a node that was refused where nodes dial this service: the `name` is `nodes`, and the `address` is empty.
   */
  trouble: [NodeInfo];
  /** This coordinator was declared dead, for the reason given; its jobs were stopped, and the next request reconnects. */
  fenced: [string];
  /** A request is over, for logs: which nodes were asked, which answered, and which attempts were hedged or replaced. Kept only where somebody listens. */
  request: [RequestPlan];
}

/** The handle that owns a coordinator. */
export interface CoordinatorOwner {
  readonly events: EventEmitter<ClusterEvents>;
  /** Keeps the process alive until the returned function is called. */
  readonly hold: () => () => void;
  changed(node: ClusterNode): void;
  /** A node has announced its jobs. */
  jobsChanged(node: ClusterNode): void;
  /** A job at this node makes a request. */
  asked(node: ClusterNode, message: Ask): void;
}

/** Holds the state that lasts from `connect` to `close`: options, codecs, the shard map and the list of nodes. It begins each `Incarnation`. */
export class Coordinator {
  readonly options: ConnectOptions;
  readonly constants: Constants;
  readonly codec: ValueCodec;
  readonly sendOrder: SendOrder = new SendOrder();
  /** Decodes rows a second time. It does not take over objects from them. */
  readonly readingCodec: ValueCodec;
  readonly unread: UnreadRows;
  /** Resolves object keys: through a store that this process has registered, or else through the cluster. */
  readonly resolver: Resolver;
  readonly nodeRequests: NodeRequests;
  readonly hedging: Hedging = new Hedging();
  readonly metrics: RequestMetrics;
  /** Where lists of nodes come from; undefined: the list is fixed. */
  readonly discovery: Discovery | undefined;
  placement: Placement;
  readonly follower: MapFollower;
  /** Undefined: it was declared dead, and nothing has begun since. */
  incarnation: Incarnation | undefined;
  readonly seams: Seams;
  readonly nodeOwner: NodeOwner;
  readonly warnOfJob: WarnOfJob;
  readonly callers: Callers | undefined;
  /** Aborted when the handle begins to shut down or close. */
  readonly leaving: AbortController = new AbortController();
  /** Aborted when a shutdown begins. */
  readonly shuttingDown: AbortController = new AbortController();
  readonly #holds: Set<() => void> = new Set();
  readonly #owner: CoordinatorOwner;
  readonly #keyring: Keyring;
  /** By secret. To derive one takes longer than all else that a page token needs. */
  #pageKeys: Map<string | Uint8Array, Buffer> = new Map();
  readonly #objects: ClusterObjects;
  readonly #soleRefs: FinalizedRefs;
  /** Listeners run in the context of the caller of `connect`. */
  readonly #context: CallerContext = new CallerContext();
  /** The nodes with which the next incarnation begins. */
  #list: NodeList;
  #hasWarnedOfDefaults = false;
  #closing: Promise<void> | undefined;
  readonly #closer: AbortController = new AbortController();

  constructor(options: ConnectOptions, seams: Seams, owner: CoordinatorOwner) {
    const { clock } = seams;
    const source = isNodeSource(options.nodes) ? options.nodes : undefined;
    this.#list = source === undefined ? checkNodes(options.nodes) : [];
    this.options = { ...options, httpErrors: options.httpErrors ?? startDefaults.httpErrors };
    this.seams = seams;
    const { nodeOwner = {} } = seams;
    this.nodeOwner = nodeOwner;
    this.warnOfJob = jobWarnings(nodeOwner.warn);
    this.callers = nodeOwner.findsCallers && new Callers(clock, () => this.incarnation);
    nodeOwner.findsCallers?.((ref) => this.callers?.of(ref));
    this.#owner = owner;
    this.constants = constants({
      ...options.constants,
      ...(options.memory !== undefined && { windowBudget: options.memory }),
    });
    this.#keyring = seams.keyring ?? Keyring.of(options);
    this.metrics = new RequestMetrics(clock, () => this.incarnation?.members.jobs);
    this.metrics.registry.observed('muster_certificate_expiry_timestamp_seconds', () => certificateEnds(options.tls));
    this.#objects = new ClusterObjects({
      clock,
      codec: () => objectCodec,
      hasCopies: nodeOwner.hasCopies === true,
      find: (name) => this.incarnation?.node(name),
      reach: async (name) => this.current().reach(name, 'an object'),
      keepAlive: (work) => this.keepAlive(work),
      isClosed: () => this.#closing !== undefined,
      own: () =>
        new ServiceObjects(seams.entropy, (node, key) => this.nodeRequests.ask(node, 'object-forget', { key })),
    });
    this.resolver = routed(this.#objects);
    const refs = refHook(this.resolver);
    // Objects arrive in chunks and may be larger than any message.
    const objectCodec = storeCodec(refs);
    this.#soleRefs = new FinalizedRefs(this.resolver, clock === systemClock);
    this.unread = new UnreadRows(this.#soleRefs.hook);
    this.codec = new ValueCodec({ refs: this.unread.hook });
    this.readingCodec = new ValueCodec({ refs: lookingHook(refs) });
    const { connect: timeout, questions: max } = this.constants;
    this.nodeRequests = new NodeRequests({ clock, codec: this.codec, timeout, max });
    this.follower = new MapFollower({
      clock,
      codec: this.codec,
      incarnation: () => (this.#closing === undefined ? this.incarnation : undefined),
      ask: (...request) => this.nodeRequests.ask(...request),
      used: () => this.placement.map,
      adopt: (map) => (this.placement = this.placementOf(map)),
    });
    this.placement = this.placementOf(shardMap(options.shards));
    this.incarnation = this.#begin();
    this.discovery = source && this.#discover(source);
  }

  placementOf(map: ShardMap): Placement {
    return new Placement(map, this.codec, () => this.current().members, this.follower);
  }

  useShards(shards: ConnectOptions['shards']): void {
    this.placement = this.placementOf(shardMap(shards));
  }

  /** See `Cluster.put`. */
  put(value: unknown): ObjectRef {
    const bytes = storeCodec(refHook(this.resolver), largeLimits).encode(value);
    return this.#soleRefs.ref(this.#objects.own.put(bytes));
  }

  /** The keys of page tokens. All services of a cluster have the same. */
  pageKeys(): Buffer[] {
    const lasting = this.nodeOwner.pageSecret?.();
    const secrets = lasting === undefined ? this.#keyring.all : [lasting, ...this.#keyring.all];
    const known = this.#pageKeys;
    const derive = (secret: string | Uint8Array): Buffer =>
      Buffer.from(hkdfSync('sha256', secret, '', 'muster page token', 64));
    this.#pageKeys = new Map(secrets.map((secret) => [secret, known.get(secret) ?? derive(secret)]));
    return [...this.#pageKeys.values()];
  }

  get awaitsPageKey(): boolean {
    return this.nodeOwner.hasCopies === true && this.pageAdvice !== undefined;
  }

  get pageAdvice(): string | undefined {
    return this.nodeOwner.pageSecret?.() === undefined ? this.nodeOwner.pageAdvice : undefined;
  }

  /** The running incarnation. If the last one was declared dead, the next one begins. @throws ClusterError `closed` */
  current(): Incarnation {
    if (this.#closing !== undefined) throw new ClusterError('closed', 'The cluster handle was closed.');
    return (this.incarnation ??= this.#begin());
  }

  /** Keeps the process alive until the returned function is called. */
  hold(): () => void {
    const letGo = this.#owner.hold();
    const release = (): void => (this.#holds.delete(release), letGo());
    this.#holds.add(release);
    return release;
  }

  /** Whether a request or other work is in flight. Monitors and links do not count, since they have no end of their own. */
  get isBusy(): boolean {
    return this.#holds.size > 0 || (this.incarnation?.admission.running ?? 0) > 0;
  }

  /** Keeps the process alive during the work. */
  async keepAlive<T>(work: () => Promise<T>): Promise<T> {
    const release = this.hold();
    try {
      return await work();
    } finally {
      release();
    }
  }

  /** Passes the plan of a request to its `explain` and to listeners. Undefined: nobody wants it. */
  explainer(explain: RequestOptions['explain']): ((plan: RequestPlan) => void) | undefined {
    const { events } = this.#owner;
    const isHeard = events.listenerCount('request') > 0;
    if (explain === undefined && !isHeard) return undefined;
    return (plan) => {
      if (isHeard) this.#context.run(() => events.emit('request', plan));
      if (typeof explain === 'function') explain(plan);
    };
  }

  willClose(): void {
    this.leaving.abort();
    this.seams.willClose?.();
  }

  close(): Promise<void> {
    this.#closing ??= this.keepAlive(async () => {
      this.follower.close();
      this.nodeRequests.close();
      this.discovery?.stop();
      try {
        if (this.seams.closing !== undefined) await this.seams.closing();
        await this.incarnation?.close();
      } finally {
        this.#objects.close();
        await this.seams.closed?.();
      }
    });
    this.#closer.abort();
    return this.#closing;
  }

  /** Aborted when `close` is called. */
  get closed(): AbortSignal {
    return this.#closer.signal;
  }

  #begin(): Incarnation {
    const { options } = this;
    const { events, hold } = this.#owner;
    const { entropy, note } = this.seams;
    const incarnation: Incarnation = new Incarnation({
      ...this.seams,
      list: this.#list,
      isDynamic: isNodeSource(options.nodes),
      constants: this.constants,
      identity: newIdentity('coordinator', options.id ?? 'coordinator', entropy),
      secret: this.#keyring.first,
      keyring: this.#keyring,
      tls: options.tls,
      codec: this.codec,
      readingCodec: this.readingCodec,
      release: this.unread.release,
      discard: this.#soleRefs.discard,
      admission: { ...admissionDefaults, ...options.admission },
      metrics: this.metrics,
      rest: restAfter(options),
      note,
      hold,
      changed: (node) => this.#changed(node),
      troubled: (node) => this.#context.run(() => events.emit('trouble', infoOf(node))),
      jobsChanged: (node) => this.#owner.jobsChanged(node),
      fenced: (why) => {
        this.metrics.fenced.add();
        if (this.incarnation === incarnation) this.incarnation = undefined;
        this.#list = incarnation.members.addresses;
        this.#context.run(() => events.emit('fenced', why));
      },
      other: (node, message) => this.#other(node, message),
      next: () => this.current(),
      ask: (node, question) => this.nodeRequests.ask(node, question),
    });
    // Nodes that the last incarnation knew count as absent if the latest list lacks them.
    if (this.discovery?.latest !== undefined) incarnation.members.take(this.discovery.latest);
    return incarnation;
  }

  #discover(source: NodeSource): Discovery {
    const { clock, entropy } = this.seams;
    return new Discovery({
      source,
      clock,
      entropy,
      check: (list) => {
        if (this.options.tls === undefined) checkCertificates(list);
        return checkNodes(list);
      },
      listed: (list) => {
        this.#list = list;
        this.incarnation?.members.take(list);
        this.incarnation?.wake();
      },
      failed: () => this.incarnation?.members.failed(),
      reportTrouble: (trouble) => this.#context.run(() => this.#owner.events.emit('trouble', infoOfSource(trouble))),
    });
  }

  /** Warns once of a 0.6 node that runs with its old defaults. Commands, which give a `nodeOwner`, take any node. */
  #compareDefaults({ name, defaults }: ClusterNode): void {
    if (defaults === 'start' || this.seams.nodeOwner || this.#hasWarnedOfDefaults) return;
    this.#hasWarnedOfDefaults = true;
    const text = `Node ${name} runs Muster 0.6 without --defaults start, so it discards the files that jobs write to relative paths. Upgrade it, or add that flag.`;
    warn(text, { code: 'MUSTER_DEFAULTS' });
  }

  #changed(node: ClusterNode): void {
    if (node.state === 'up') this.#compareDefaults(node);
    // The owner would ask for the nodes, and nobody would catch the error.
    if (this.#closing === undefined) this.#owner.changed(node);
    if (node.state === 'dialling' || node.state === 'closed' || node.state === 'resting') {
      this.#objects.over(node, `the session with ${node.name} is over`);
      this.nodeRequests.over(node);
    }
    this.#context.run(() => this.#owner.events.emit('node', infoOf(node)));
  }

  #other(node: ClusterNode, message: Message): void {
    if (message.type === 'response') this.nodeRequests.answered(node, message);
    else if (message.type === 'ask') this.#owner.asked(node, message);
    else this.#objects.pass(node, message);
  }
}

/**
 * Releases objects that are owned by decoded rows which nobody has read. Rows that were not decoded need nothing: their
 * objects expire by themselves.
 */
class UnreadRows {
  /** For the codec that decodes rows. */
  readonly hook: RefHook;
  readonly #releasing: ValueCodec;
  /** Whether any row could own an object. Usually none does, and rows need not be searched. */
  #mayOwn = false;

  constructor(refs: RefHook) {
    this.hook = holdTokenHook(refs, () => (this.#mayOwn = true));
    const encode: RefHook['encode'] = (value) => {
      if (!isHoldToken(value)) return refs.encode(value);
      value[Symbol.dispose]();
      return value.key;
    };
    this.#releasing = new ValueCodec({ refs: { encode, decode: (text) => refs.decode(text) } });
  }

  readonly release = (rows: readonly unknown[]): void => {
    if (!this.#mayOwn) return;
    for (const row of rows) this.#releasing.large().snapshot(row);
  };
}
