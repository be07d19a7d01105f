import { ClusterError, pause } from '@muster/base';
import type { StoredMap } from '@muster/rexi';
import { storedPart } from '@muster/rexi';
import type { Coordinator } from '../hub/coordinator.ts';
import { followInterval, packMap, unpackMap } from '../hub/map-follower.ts';
import { callAt } from '../operations/call.ts';
import { streamAt } from '../operations/scatter.ts';
import type { MovePlan } from '../placement/rebalance.ts';
import type { Shard } from '../placement/shard-map.ts';
import { Claim } from './claim.ts';
import type { MoveOptions, MoveProgress, MoveResult } from './options.ts';
import { checkMove } from './options.ts';
import type { Copy, NodeSteps } from './steps.ts';
import { keyOf, stepsOf } from './steps.ts';

// A move from top to bottom. A node records each order before it answers, so the next mover can begin anywhere.
//
//   claim    each node, with a greater term         it says what it has, and refuses earlier movers
//   copy     retire, drop, import …, hold           nobody reads the replica until it is held
//   switch   store the map at each node             services learn it from any of them
//   drop     retire, wait for readers, drop, forget a service that still asks is refused, and fetches the map

/** Milliseconds between two looks at what a mover waits for. */
const patience = 100;
/** The most bytes of rows in one call of the import, unless one row has more. */
const maxBatch = 4 * 2 ** 20;
/** An import that may have run must not be sent again. */
const once = { down: 0, unreachable: 0 } as const;

/** The last move of each coordinator. Nodes cannot tell its moves apart, so they take turns here. */
const lastMoves = new WeakMap<Coordinator, Promise<unknown>>();

export async function moveShards(coordinator: Coordinator, given: MovePlan, options: MoveOptions): Promise<MoveResult> {
  const plan = checkMove(given, options, coordinator.codec);
  const before = lastMoves.get(coordinator);
  const move = coordinator.keepAlive(async () => (await before, new Move(coordinator, plan, options).run()));
  lastMoves.set(
    coordinator,
    Promise.allSettled([move]).then(() => undefined),
  );
  return move;
}

class Move {
  readonly #coordinator: Coordinator;
  readonly #plan: Pick<MovePlan, 'from' | 'map'>;
  readonly #options: MoveOptions;
  /** The first failure ends the other copies. */
  readonly #failure: AbortController = new AbortController();
  readonly #signal: AbortSignal;
  #claim: Claim;
  #done = 0;
  #total = 0;

  constructor(coordinator: Coordinator, plan: Pick<MovePlan, 'from' | 'map'>, options: MoveOptions) {
    this.#coordinator = coordinator;
    this.#plan = plan;
    this.#options = options;
    this.#signal = AbortSignal.any([this.#failure.signal, ...(options.signal ? [options.signal] : [])]);
    this.#claim = new Claim(coordinator, plan);
  }

  async run(): Promise<MoveResult> {
    try {
      this.#checkSignal();
      while (!(await this.#claim.take())) {
        await this.#claim.release();
        await this.#wait({});
        this.#claim = new Claim(this.#coordinator, this.#plan);
      }
      return await this.#move();
    } finally {
      await this.#claim.release();
    }
  }

  async #move(): Promise<MoveResult> {
    const { codec, follower, placement } = this.#coordinator;
    const { loaded = [], concurrency = 2 } = this.#options;
    const claim = this.#claim;
    const maps = [...claim.holdings.values()].flatMap(({ map }) => map ?? []);
    const [newest] = maps.sort((a, b) => b.term - a.term);
    follower.offer(newest);
    const stored = newest && unpackMap(newest, codec);
    const { copies, nodes } = stepsOf({
      plan: this.#plan,
      stored,
      used: placement.map,
      stocks: claim.holdings,
      loaded,
    });
    this.#checkJobs(copies, nodes);
    this.#total = copies.length + nodes.flatMap(({ drop }) => drop).length;
    await this.#atEach(nodes, ({ node, adopt }) => claim.order(node, { do: 'hold', shards: adopt }));
    await this.#each(copies, concurrency, (copy) => this.#copy(copy));
    await this.#switch(nodes, { term: claim.term, bytes: packMap(this.#plan.map, codec) });
    if (nodes.some(({ forget }) => forget.length > 0)) await this.#awaitFollowers();
    await this.#atEach(nodes, (steps) => this.#clear(steps));
    return { copied: copies.length, dropped: this.#done - copies.length, left: [...claim.absent].sort() };
  }

  /** A wrong name should not show only after hours of copying. */
  #checkJobs(copies: readonly Copy[], nodes: readonly NodeSteps[]): void {
    if (copies.length === 0 && nodes.every(({ drop }) => drop.length === 0)) return;
    const { jobs } = this.#coordinator.current().members;
    for (const name of ['export', 'import', 'drop'] as const) {
      const job = this.#options[name];
      if (!jobs.has(job)) throw new ClusterError('unknown_job', `${name} names the job "${job}", which no node has.`);
    }
  }

  /** After a failure of a source, the copy begins again with the next one. */
  async #copy({ shard, node, sources }: Copy): Promise<void> {
    await this.#claim.order(node, { do: 'retire', shards: [keyOf(shard)] });
    const first = this.#done % sources.length;
    const turns = [...sources.slice(first), ...sources.slice(0, first)];
    for (const [i, source] of turns.entries()) {
      await this.#awaitReaders(node);
      await this.#call('drop', shard, node);
      const failure = await this.#transfer(shard, source, node);
      if (failure === undefined) break;
      if (i === turns.length - 1 || this.#signal.aborted) throw failure;
    }
    await this.#claim.order(node, { do: 'hold', shards: [keyOf(shard)] });
    this.#done += 1;
    this.#tell({ step: 'copy', shard: shard.id, node });
  }

  /** Returns the error of the source, and throws any other. */
  async #transfer(shard: Shard, source: string, node: string): Promise<ClusterError | undefined> {
    const { id, range } = shard;
    const parts = [{ shard: id, value: this.#coordinator.codec.pack(storedPart(id, range)), nodes: [source] }];
    const options = { signal: this.#signal, timeout: Infinity, retry: once };
    await using stream = streamAt(this.#coordinator, this.#options.export, undefined, options, { parts });
    const batches = stream.batches()[Symbol.asyncIterator]();
    for (let rows = 0; ;) {
      this.#tell({ step: 'copy', shard: id, node, rows });
      const next = await batches.next().catch((error: ClusterError) => error);
      if (next instanceof Error) return next;
      if (next.done === true) break;
      for (const some of this.#fitting(next.value))
        await this.#call('import', shard, node, { rows: some, last: false });
      rows += next.value.length;
    }
    await this.#call('import', shard, node, { rows: [], last: true });
    return undefined;
  }

  #fitting(rows: readonly unknown[]): (readonly unknown[])[] {
    if (rows.length === 1 || this.#fits(rows)) return [rows];
    return [rows.slice(0, rows.length >>> 1), rows.slice(rows.length >>> 1)].flatMap((half) => this.#fitting(half));
  }

  #fits(rows: readonly unknown[]): boolean {
    try {
      return this.#coordinator.readingCodec.pack({ rows }).length <= maxBatch;
    } catch {
      return false; // Too many items for one value.
    }
  }

  /** Nothing is retired before all nodes of the new map have stored it, which shows that they still obey this mover. */
  async #switch(nodes: readonly NodeSteps[], stored: StoredMap): Promise<void> {
    this.#tell({ step: 'switch' });
    await this.#atEach(nodes, ({ node }) => this.#claim.order(node, { do: 'store', map: stored.bytes }));
    this.#coordinator.follower.offer(stored);
    this.#coordinator.follower.follow();
  }

  async #clear({ node, forget, drop }: NodeSteps): Promise<void> {
    if (forget.length > 0) await this.#claim.order(node, { do: 'forget', shards: forget });
    if (drop.length === 0) return;
    await this.#claim.order(node, { do: 'retire', shards: drop.map(keyOf) });
    await this.#awaitReaders(node);
    for (const shard of drop) {
      await this.#call('drop', shard, node);
      await this.#claim.order(node, { do: 'forget', shards: [keyOf(shard)] });
      this.#done += 1;
      this.#tell({ step: 'drop', shard: shard.id, node });
    }
  }

  /** A request cannot go over from a shard to its pieces. So services get time to learn of a split before nodes refuse the shard. */
  async #awaitFollowers(): Promise<void> {
    for (let waited = 0; waited < 2 * followInterval; waited += patience) await this.#wait({});
  }

  async #awaitReaders(node: string): Promise<void> {
    while ((await this.#claim.order(node, { do: 'readers' })) !== 0) await this.#wait({ node });
  }

  async #call(job: 'import' | 'drop', { id, range }: Shard, node: string, args?: unknown): Promise<void> {
    const value = this.#coordinator.codec.pack(storedPart(id, range, this.#claim.term));
    const options = { signal: this.#signal, timeout: Infinity, retry: once };
    await callAt(this.#coordinator, this.#options[job], args, options, {
      parts: [{ shard: id, value, nodes: [node] }],
    });
  }

  async #atEach(nodes: readonly NodeSteps[], work: (steps: NodeSteps) => Promise<unknown>): Promise<void> {
    await this.#each(nodes, nodes.length, (steps) => this.#claim.ifThere(steps.node, () => work(steps)));
  }

  /** Ends only when no work runs any more, and then throws the first error. */
  async #each<T>(items: readonly T[], concurrency: number, work: (item: T) => Promise<unknown>): Promise<void> {
    const rest = items.values();
    const worker = async (): Promise<void> => {
      for (const item of rest) {
        this.#checkSignal();
        await work(item);
      }
    };
    await Promise.all(
      Array.from({ length: concurrency }, () => worker().catch((error: unknown) => this.#failure.abort(error))),
    );
    this.#failure.signal.throwIfAborted();
  }

  async #wait(about: Pick<MoveProgress, 'node'>): Promise<void> {
    this.#tell({ step: 'wait', ...about });
    await pause(patience, { clock: this.#coordinator.current().clock, signal: this.#signal });
    this.#checkSignal();
  }

  #checkSignal(): void {
    if (this.#signal.aborted)
      throw new ClusterError('cancelled', 'The caller cancelled.', { cause: this.#signal.reason });
  }

  #tell(progress: Omit<MoveProgress, 'done' | 'total'>): void {
    try {
      this.#options.onProgress?.({ ...progress, done: this.#done, total: this.#total });
    } catch (cause) {
      throw new ClusterError('cancelled', 'A callback of the caller has thrown.', { cause });
    }
  }
}
