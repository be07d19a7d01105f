import type { Carrier } from '@muster/base';
import type { Caller, ChildVerb } from '@muster/rexi';
import {
  checkOptions,
  ClusterError,
  isObject,
  keyOfItem,
  kindsOf,
  mapRules,
  MapStream,
  noticesOf,
  onAbort,
  systemClock,
  verbsOf,
  onlyBytes,
  withAttachments,
  withConversion,
} from '@muster/rexi';
import { repeatable } from '@muster/store';
import type { ChildPort, Options, ChildTarget } from './child-call.ts';
import { ChildCall } from './child-call.ts';
import { ChildRows, ChildStream } from './child-rows.ts';

/** The handle of an actor. */
interface ActorHandle {
  readonly kind: string;
  readonly key: string;
  call(handler: string, args?: unknown, options?: Options): Promise<unknown>;
  stream(handler: string, args?: unknown, options?: Options): ChildStream;
  delete(options?: Options): Promise<void>;
}

const noop = (): void => undefined;

/** A job does not know the size of its cluster. */
const mapConcurrency = 16;

type Fold = (result: unknown, row: unknown) => unknown;

/**
 * The cluster handle of a job (`ctx.cluster`). The agent forwards each request to the coordinator that started the job,
 * which runs it as a child of the job: with the same errors, for the same client, and no longer than the job runs.
 */
export class JobCluster implements Caller {
  readonly jobs: unknown;
  /** The open calls of actors, except those with a signal, whose caller expects that they can be cancelled. */
  readonly #openMessages: Set<ChildCall> = new Set();
  readonly #port: ChildPort;
  #actors: unknown;
  #requests = 0;

  constructor(port: ChildPort) {
    this.#port = port;
    this.jobs = verbsOf(this);
  }

  call(job: string, args?: unknown, options?: Options): Promise<unknown> {
    return this.#value({ verb: 'call', job }, args, options);
  }

  hedged(job: string, args?: unknown, options?: Options): Promise<unknown> {
    return this.#value({ verb: 'hedged', job }, args, options);
  }

  async quorum(job: string, args?: unknown, options: Options = {}): Promise<unknown> {
    const { onDiffering, ...rest } = options;
    const result = await this.#value({ verb: 'quorum', job }, args, rest);
    const { differing } = result as { readonly differing: readonly unknown[] };
    if (typeof onDiffering === 'function' && differing.length > 0)
      Reflect.apply(onDiffering, undefined, [differing, result]);
    return result;
  }

  all(job: string, args?: unknown, options?: Options): Promise<unknown> {
    return this.#value({ verb: 'all', job }, args, options);
  }

  broadcast(job: string, args?: unknown, options?: Options): Promise<unknown> {
    return this.#value({ verb: 'broadcast', job }, args, options);
  }

  /** A reduce function runs here. Groups are combined at the coordinator. */
  async reduce(job: string, args?: unknown, options: Options = {}): Promise<unknown> {
    if (!isObject(options) || typeof options['reduce'] !== 'function')
      return this.#value({ verb: 'reduce', job }, args, options);
    const { reduce, initial, ...rest } = options as Options & { readonly reduce: Fold };
    if (!('initial' in options))
      throw new ClusterError('bad_options', 'initial is missing; it is the first value for reduce.', { job });
    const rows = this.scatter(job, args, rest);
    let value = initial;
    for await (const batch of rows.batches()) for (const row of batch) value = reduce(value, row);
    return options['partial'] === true ? { value, missing: rows.missing } : value;
  }

  stream(job: string, args?: unknown, options?: Options): ChildStream {
    return this.#rows({ verb: 'stream', job }, args, options);
  }

  scatter(job: string, args?: unknown, options?: Options): ChildStream {
    return this.#rows({ verb: 'scatter', job }, args, options);
  }

  cover(job: string, args?: unknown, options?: Options): ChildStream {
    return this.#rows({ verb: 'cover', job }, args, options);
  }

  merge(job: string, args?: unknown, options?: Options): ChildStream {
    return this.#rows({ verb: 'merge', job }, args, options);
  }

  unordered(job: string, args?: unknown, options?: Options): ChildStream {
    return this.#rows({ verb: 'unordered', job }, args, options);
  }

  /** The protocol has no operation for it. */
  groups(job: string, args?: unknown, options: Options = {}): ChildStream {
    return this.#rows({ verb: 'scatter', job }, args, isObject(options) ? { ...options, groups: true } : options);
  }

  /** Each item is a request of its own, also with `batch`. */
  map(job: string, items: unknown, options: Options = {}): MapStream<unknown> {
    if (!isObject(options)) throw new ClusterError('bad_options', 'The options of map must be an object.', { job });
    const isOwn = ([name]: readonly [string, unknown]): boolean => Object.hasOwn(mapRules, name);
    checkOptions(Object.fromEntries(Object.entries(options).filter(isOwn)), mapRules, { of: 'map', context: { job } });
    const ofCalls = Object.fromEntries(Object.entries(options).filter((option) => !isOwn(option)));
    const { key } = ofCalls;
    const keyOf = (item: unknown): unknown =>
      typeof key === 'function' ? keyOfItem(job, key as () => unknown, item) : key;
    return new MapStream(job, items, options, {
      clock: systemClock,
      concurrency: () => mapConcurrency,
      call: async (item, index, signal, retry) =>
        this.call(job, item, { ...ofCalls, ...noticesOf(ofCalls, index), key: keyOf(item), signal, retry }),
      pack: (item) =>
        repeatable(() =>
          withConversion(true, () => withAttachments(onlyBytes, () => this.#port.argsCodec.pack(item, 'args'))),
        ),
      unpack: (item) => this.#port.argsCodec.unpack(item),
    });
  }

  get actors(): unknown {
    return (this.#actors ??= kindsOf((kind, key, options) => this.actor(kind, key, options)));
  }

  /** The actor with this kind and key, on any node. */
  actor(kind: string, key: string, { node }: { readonly node?: string } = {}): ActorHandle {
    const actor = { kind, key, node };
    return {
      kind,
      key,
      // For the client of a catalog, which may be of another build.
      [Symbol.for('muster.drained')]: this.#port.drained?.(),
      // The same for the engine of a run.
      [Symbol.for('muster.job')]: this.#port.job,
      call: (job, args, options) => this.#value({ verb: 'actor.call', job, actor }, args, options),
      stream: (job, args, options) => this.#rows({ verb: 'actor.stream', job, actor }, args, options),
      delete: (options) => this.#value({ verb: 'actor.call', job: '$delete', actor }, undefined, options).then(noop),
    };
  }

  /** The job ends now. Returns the requests that let its open calls of actors go on without it. */
  detachMessages(): Uint8Array[] {
    return Array.from(this.#openMessages, (call) => call.detachment);
  }

  protected carrier(): Carrier | undefined {
    return this.#port.inherited().carrier;
  }

  protected unpack(bytes: Uint8Array): unknown {
    return this.#port.codec.unpack(bytes);
  }

  /** Whether the job is a queued one, or descends from one. */
  protected get isOfQueue(): boolean {
    return this.#port.job?.isQueued === true;
  }

  #value(wanted: ChildTarget, args: unknown, options: Options = {}): Promise<unknown> {
    let over = noop;
    const value = this.#valueOf(wanted, args, options).finally(() => over());
    // An aborted job does not have to wait for its requests. Their errors then do not count as uncaught.
    over = onAbort(this.#port.ending(), () => void value.catch(noop));
    return value;
  }

  async #valueOf(wanted: ChildTarget, args: unknown, options: Options): Promise<unknown> {
    const call = this.#begin(wanted, options);
    if (wanted.actor !== undefined && options['signal'] === undefined) this.#openMessages.add(call);
    try {
      return await call.value(args, options);
    } finally {
      this.#openMessages.delete(call);
    }
  }

  #rows(wanted: ChildTarget, args: unknown, options: Options = {}): ChildStream {
    return new ChildStream(new ChildRows(this.#begin(wanted, options), this.#port.codec, args, options));
  }

  #begin(wanted: ChildTarget & { readonly verb: ChildVerb }, options: Options): ChildCall {
    if (!isObject(options))
      throw new ClusterError('bad_options', `The options of ${wanted.verb} must be an object.`, { job: wanted.job });
    this.#requests += 1;
    return new ChildCall(this.#port, this.#requests, wanted, options);
  }
}
