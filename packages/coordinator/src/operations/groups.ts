// Implements `groups`, a GROUP BY across nodes. Jobs store their partial groups at their nodes in bundles, divided into
// hash buckets. The service combines them if they are few; otherwise reducer jobs do, each for a range of buckets.
import { AsyncResource } from 'node:async_hooks';
import type { Timer } from '@muster/base';
import { ClusterError, onAbort, pause } from '@muster/base';
import type { Bundle, Finished, ReducerCommand, ReducerRow, RowSource, Selection } from '@muster/rexi';
import { buckets, groupsIn, mergedRuns, orderOf, Reducer, RowReader } from '@muster/rexi';
import { ObjectRef, takeBack } from '@muster/store';
import { checkRequest } from '../contract/check-options.ts';
import type { GroupStreamOptions } from '../contract/options.ts';
import type { Group, GroupStream } from '../contract/results.ts';
import type { RequestPlan } from '../explain/request-plan.ts';
import { joinedParts, printable } from '../explain/request-plan.ts';
import type { Coordinator } from '../hub/coordinator.ts';
import { callBack } from '../request/attempts.ts';
import { valueWith } from '../request/bookmark.ts';
import type { RequestSpec } from '../request/request-spec.ts';
import { specOf } from '../request/request-spec.ts';
import { Request } from '../request/request.ts';
import type { Output } from './shard-bundles.ts';
import { reducingNodes, ShardBundles } from './shard-bundles.ts';

// A request of `groups` from top to bottom:
//
//   ShardBundles    scatters the job. Each executor stores the partial groups at its node, and yields the keys
//   #combinedHere   fetches and combines them, if they are few. Otherwise:
//   #reducer        casts the same job again, whose executor combines some buckets instead, and continues elsewhere after a loss
//   #batches        merges the pages of all reducers, or takes them as they come
//   end             kills what is left, and drops the bundles

/** The service combines partial groups itself if they fit into this many stream windows: 8 MiB by default. */
const fittingWindows = 8;
/** While it combines, the service yields to the event loop after this many ms. */
const maxTickMs = 4;
/** One reducer is started for this many bytes of partial groups. */
const reducerBytes = 256 * 2 ** 10;
const maxReducers = 32;
/** How often in a row a reducer may fail without delivering a page. */
const maxFailures = 6;

/**
 * Runs a job that yields `partials` on all parts, and combines their groups.
 * @throws ClusterError if the request cannot be made
 */
export function groups(coordinator: Coordinator, job: string, args: unknown, options: GroupStreamOptions): GroupStream {
  checkRequest('groups', job, options);
  const { placement, codec } = coordinator;
  const { groupLevel, where = [], orderBy, limit = Infinity, race, explain } = options;
  const selection = codec.unpack(codec.pack({ where, orderBy, limit }, 'options')) as Selection;
  const told = { groupLevel, shuffle: { do: 'partition', blocks: true } };
  const parts = placement.of(options).map((part) => ({ ...part, value: valueWith(part, told, codec) }));
  // The caller gets one plan for all steps.
  const ofSteps: GroupStreamOptions = explain === undefined ? options : { ...options, explain: true };
  const spec = specOf(coordinator, job, args, ofSteps, {
    parts,
    race,
    stream: true,
    single: false,
    limit: Infinity,
    selection,
  });
  if (spec.escorts === undefined) {
    const request = new GroupsRequest(coordinator, spec, selection, explain);
    return Object.defineProperty(new RowReader(request), 'plan', { get: () => request.plan });
  }
  for (const packed of [spec.args, ...parts.map(({ value }) => value)]) takeBack(packed);
  const text = 'groups may run a job twice, so it takes no owned or borrowed objects; pass references.';
  throw new ClusterError('bad_options', text, { job });
}

type Span = Pick<ReducerCommand, 'from' | 'last'>;

class GroupsRequest implements RowSource<Group> {
  readonly job: string;
  readonly #coordinator: Coordinator;
  readonly #spec: RequestSpec<unknown>;
  readonly #selection: Selection;
  readonly #isOrdered: boolean;
  readonly #began: number;
  readonly #now: () => number;
  /** Its requests, each with the ms after which it was made. */
  readonly #steps: { readonly request: Request<unknown>; readonly at: number }[] = [];
  readonly #explain: ((plan: RequestPlan) => void) | undefined;
  readonly #ending: AbortController = new AbortController();
  readonly #bundles: ShardBundles;
  readonly #groups: AsyncGenerator<readonly Group[], void>;
  readonly #timer: Timer | undefined;
  readonly #unlisten: (() => void) | undefined;
  #compare: ReturnType<typeof orderOf> | undefined;
  /** Decided once, since all reducers must use the same buckets. */
  #isMixed = false;
  #left: number;
  #delivered = 0;
  /** When the combining began. */
  #combinesFrom: number | undefined;
  /** Undefined: the request runs. */
  #end: { readonly error: unknown; readonly at: number } | undefined;
  #wakeReader: (() => void) | undefined;

  constructor(
    coordinator: Coordinator,
    spec: RequestSpec<unknown>,
    selection: Selection,
    explain: GroupStreamOptions['explain'],
  ) {
    const { job, trace, timeout, signal } = spec;
    const { clock } = coordinator.current();
    this.job = job;
    this.#coordinator = coordinator;
    this.#spec = spec;
    this.#selection = selection;
    this.#left = selection.limit ?? Infinity;
    this.#isOrdered = selection.orderBy !== undefined || this.#left !== Infinity;
    this.#began = clock.now();
    this.#now = () => clock.now() - this.#began;
    this.#explain = typeof explain === 'function' ? AsyncResource.bind(explain) : undefined;
    this.#bundles = new ShardBundles(coordinator, spec, (parts, partBuffer) => this.#start({ parts, partBuffer }));
    this.#bundles.outputs.catch((error: unknown) => this.#finish(error));
    this.#groups = this.#batches();
    // Between two steps there is no request that would notice these.
    const late = `The overall timeout of ${timeout} ms has passed.`;
    if (timeout !== Infinity)
      this.#timer = clock.after(timeout, () => this.#finish(new ClusterError('deadline', late, { job, trace })));
    const cancel = (): void =>
      this.#finish(new ClusterError('cancelled', 'The caller cancelled.', { job, trace, cause: signal?.reason }));
    this.#unlisten = signal && onAbort(signal, cancel);
  }

  get plan(): RequestPlan | undefined {
    const first = this.#steps[0]?.request.plan;
    if (first === undefined) return undefined;
    const steps = this.#steps.map(({ request, at }) => ({
      plan: request.currentPlan(),
      at,
      combines: request.spec.single,
    }));
    const took = this.#end?.at ?? this.#now();
    const outcome = this.#end && ((this.#end.error as ClusterError | undefined)?.code ?? 'done');
    const combining = {
      took: took - (this.#combinesFrom ?? took),
      parts: joinedParts(steps.filter(({ combines }) => combines)),
    };
    const parts = joinedParts(steps.filter(({ combines }) => !combines));
    return printable({ ...first, outcome, took, rows: this.#delivered, parts, combining });
  }

  async pull(): Promise<readonly Group[] | undefined> {
    if (this.#left === 0) this.end();
    const value = await new Promise<readonly Group[] | void>((resolve) => {
      if (this.#end !== undefined) return resolve();
      this.#wakeReader = resolve;
      this.#groups.next().then(
        (next) => (next.done === true ? this.end() : resolve(next.value)),
        (error: unknown) => this.#finish(error),
      );
    });
    if (this.#end?.error !== undefined) throw this.#end.error as Error;
    if (value === undefined) return undefined;
    const some = value.length > this.#left ? value.slice(0, this.#left) : value;
    this.#left -= some.length;
    this.#delivered += some.length;
    if (this.#left === 0) this.end();
    return some;
  }

  end(): void {
    this.#finish(undefined);
  }

  #finish(error: unknown): void {
    if (this.#end !== undefined) return;
    this.#end = { error, at: this.#now() };
    this.#ending.abort();
    this.#wakeReader?.();
    this.#timer?.cancel();
    this.#unlisten?.();
    // They fail, so that none looks complete to the step that waits for it.
    for (const { request } of this.#steps) request.fail('cancelled', 'The request is over.');
    this.#bundles.dropAll();
    const [first] = this.#steps;
    if (first !== undefined) callBack(first.request, () => this.#explain?.(this.plan as RequestPlan));
  }

  #start<T>(overrides: Partial<RequestSpec<T>>): Request<T> {
    if (this.#end !== undefined) throw new ClusterError('cancelled', 'The request is over.', { job: this.job });
    const spec = { ...this.#spec, ...overrides } as RequestSpec<T>;
    const request = new Request(this.#coordinator.current(), spec, { began: this.#began });
    this.#steps.push({ request: request as Request<unknown>, at: this.#now() });
    return request;
  }

  async *#batches(): AsyncGenerator<readonly Group[], void> {
    const outputs = await this.#bundles.outputs;
    this.#combinesFrom = this.#now();
    const bundles = outputs.flatMap((output) => output.bundles);
    this.#isMixed = areMixed(bundles);
    const bytes = bundles.reduce((sum, bundle) => sum + bundle.bytes, 0);
    const fits = bytes <= fittingWindows * this.#coordinator.current().constants.windowBytes;
    const here = fits ? await this.#combinedHere(bundles) : undefined;
    if (here !== undefined) return yield* here.batches();
    // No more than there were jobs, so that the nodes have executors for all of them at once.
    const count = Math.min(reducingNodes(outputs).length, maxReducers, Math.ceil(bytes / reducerBytes));
    const firstOf = (rank: number): number => Math.floor((rank * buckets) / count);
    const reducers = Array.from({ length: count }, (_, rank) =>
      this.#reducer(rank, firstOf(rank), firstOf(rank + 1) - 1),
    );
    yield* this.#isOrdered ? mergedRuns(reducers, (a, b) => this.#compare?.(a, b) ?? 0) : asTheyCome(reducers);
  }

  /**
   * Combines the bundles in the service. Undefined: one could not be fetched. Reducers then find out why, and have it
   * remade.
   */
  async #combinedHere(bundles: readonly Bundle[]): Promise<Reducer | undefined> {
    const { codec, clock } = this.#coordinator.current();
    const { signal } = this.#ending;
    const fetched = new Map<Bundle, Uint8Array[][]>();
    const fetch = async (bundle: Bundle): Promise<unknown> =>
      fetched.set(bundle, await new ObjectRef<Uint8Array[][]>(bundle.key, this.#coordinator.resolver).get({ signal }));
    await Promise.allSettled(bundles.map(fetch));
    if (fetched.size < bundles.length) return undefined;
    let since = clock.now();
    const turn = async (): Promise<void> => {
      await new Promise<void>((resolve) => clock.soon(resolve));
      signal.throwIfAborted();
      since = clock.now();
    };
    return new Reducer(this.#commandFor(bundles, { from: { bucket: 0, count: 0, sum: 0 }, last: buckets - 1 }), {
      job: this.job,
      codec,
      fetch: async (bundle) => fetched.get(bundle) ?? [],
      pause: () => (clock.now() - since < maxTickMs ? undefined : turn()),
    });
  }

  #commandFor(all: readonly Bundle[], { from, last }: Span): ReducerCommand {
    const isMixed = this.#isMixed;
    // An older node has taken over a shard, and would not sort the bundles anew.
    if (isMixed && !areMixed(all))
      throw new ClusterError('incomplete', 'A node was lost. Repeat the request.', { job: this.job });
    const bundles = all.filter((one) => isMixed || (one.first <= last && one.last >= from.bucket));
    return { do: 'reduce', bundles, from, last, selection: this.#selection, isOrdered: this.#isOrdered, isMixed };
  }

  /** The groups of the buckets from `first` to `last`. */
  async *#reducer(rank: number, first: number, last: number): AsyncGenerator<readonly Finished[], void> {
    const { codec, clock } = this.#coordinator.current();
    let from = { bucket: first, count: 0, sum: 0 };
    for (let failures = 0; ; failures += 1) {
      const promised = this.#bundles.outputs;
      const request = this.#ask(await promised, { from, last }, rank + failures);
      try {
        for (let rows = await request.pull(); rows !== undefined; rows = await request.pull()) {
          for (const row of rows) {
            if ('refused' in row) throw new ClusterError(row.code, row.refused, { job: this.job });
            if ('lost' in row) throw this.#unreachable(row.lost);
            [from, failures] = [row.to, 0];
            this.#compare ??= orderOf(row.fields);
            yield groupsIn(row.page, codec);
          }
        }
        return;
      } catch (error) {
        request.end();
        if (!(error instanceof ClusterError && error.retryable) || failures === maxFailures) throw error;
        if (failures > 0) await this.#coordinator.keepAlive(() => pause(50 * 2 ** failures, { clock }));
        this.#bundles.doubt(promised);
      }
    }
  }

  #ask(outputs: readonly Output[], span: Span, turn: number): Request<ReducerRow> {
    const bundles = outputs.flatMap((output) => output.bundles);
    const shuffle = this.#commandFor(bundles, span);
    const holders = reducingNodes(outputs);
    const at = turn % holders.length;
    const nodes = [...new Set([...holders.slice(at), ...holders.slice(0, at)])];
    const part = { shard: undefined, value: this.#coordinator.codec.pack({ shuffle }), nodes, anywhere: true };
    // Like requests of jobs, reducers bypass admission: they would wait for each other.
    const overrides = {
      single: true,
      isChild: true,
      isNested: true,
      isReducer: true,
      race: false,
      retry: undefined,
      messageTimeout: Infinity,
    };
    return this.#start({ parts: [part], ...overrides });
  }

  #unreachable(why: string): ClusterError {
    const text = `A node could not fetch the groups of another one; they must be able to reach each other. ${why}`;
    return new ClusterError('unreachable', text, { job: this.job });
  }
}

/** Whether the shards give a key in different forms, and their nodes can combine those. Only a database knows which instant a plain time is. */
function areMixed(bundles: readonly Bundle[]): boolean {
  const known = new Map<string, string>();
  let isMixed = false;
  for (const { forms } of bundles) {
    if (forms === undefined) return false;
    for (const [name, form] of Object.entries(forms)) {
      const other = known.get(name) ?? form;
      known.set(name, form);
      if (other !== form && /timestamptz|time zone/.test(other + form)) return false;
      isMixed ||= other !== form;
    }
  }
  return isMixed;
}

async function* asTheyCome<T>(sources: readonly AsyncIterator<T, void>[]): AsyncGenerator<T, void> {
  const settled: [AsyncIterator<T, void>, Promise<IteratorResult<T, void>>][] = [];
  let wake: (() => void) | undefined;
  const ask = (source: AsyncIterator<T, void>): void => {
    const next = source.next();
    const note = (): void => (settled.push([source, next]), wake?.());
    next.then(note, note);
  };
  sources.forEach(ask);
  for (let open = sources.length; open > 0;) {
    if (settled.length === 0) await new Promise<void>((resolve) => (wake = resolve));
    const [source, next] = settled.shift() as (typeof settled)[number];
    const { done, value } = await next;
    if (done === true) open -= 1;
    else {
      ask(source);
      yield value;
    }
  }
}
