// Implements `moveShards`: copies replicas to their new nodes with the user's jobs, switches the shard map, and drops
// the old replicas. `runMove` restarts a `Move` after a lost session; steps.ts computes what is left to do.
import { ClusterError, pause, shown } from '@muster/base';
import type { StoredMap } from '@muster/rexi';
import { isSameValue, storedPart } from '@muster/rexi';
import type { Coordinator } from '../hub/coordinator.ts';
import { followInterval, formerShards, packMap, unpackMap } from '../hub/map-follower.ts';
import { callAt } from '../operations/call.ts';
import { streamAt } from '../operations/scatter.ts';
import type { PartSpec } from '../placement/placement.ts';
import type { MovePlan } from '../placement/rebalance.ts';
import type { Shard } from '../placement/shard-map.ts';
import { MoveLock } from './move-lock.ts';
import type { MoveOptions, MoveProgress, MoveResult } from './options.ts';
import { checkMove } from './options.ts';
import type { Copy, NodeSteps } from './steps.ts';
import { keyOf, stepsOf } from './steps.ts';
import { WriteGuard } from './write-guard.ts';

// A move from top to bottom. A node records each order before it answers, so the next mover can begin anywhere.
//
//   claim    each node, with a greater term         it says what it has, and refuses earlier movers
//   freeze   the shard, and wait for its writers    until its old replicas are retired, jobs that write are refused
//   copy     retire, drop, import …, check, hold    nobody reads the replica until it is held
//   switch   store the map at each node             services learn it from any of them
//   drop     retire, wait for readers, drop, forget a service that still asks is refused, and fetches the map

/** Milliseconds between two polls while a mover waits. */
const pollMs = 100;
/** The most bytes of rows in one call of the import, unless one row has more. */
const maxBatch = 4 * 2 ** 20;
/** An import that may have run must not be sent again. */
const once = { down: 0, unreachable: 0 } as const;

/** Milliseconds for which a call waits for a node whose session has ended. */
const maxAbsence = 10_000;
/** A call gives up after this many moves in a row that lost a session before they made progress. */
const maxFruitless = 5;

/** The last move of each coordinator. Nodes cannot tell its moves apart, so they are serialized here. */
const lastMoves = new WeakMap<Coordinator, Promise<unknown>>();

/** Moves the replicas of shards between nodes until they match a plan. */
export async function moveShards(coordinator: Coordinator, given: MovePlan, options: MoveOptions): Promise<MoveResult> {
  const plan = checkMove(given, options, coordinator.codec);
  const before = lastMoves.get(coordinator);
  const move = coordinator.keepAlive(async () => (await before, runMove(coordinator, plan, options)));
  lastMoves.set(
    coordinator,
    Promise.allSettled([move]).then(() => undefined),
  );
  return move;
}

/**
 * Runs a move, and starts a new one if a session is lost. On a busy machine, a healthy node may wait for a processor
 * for longer than its lease, which ends the move's jobs. They cannot be repeated one by one, but a new move can begin
 * anywhere.
 */
async function runMove(
  coordinator: Coordinator,
  plan: Pick<MovePlan, 'from' | 'map'>,
  options: MoveOptions,
): Promise<MoveResult> {
  const tally: Tally = { copied: new Set(), dropped: 0 };
  for (let fruitless = 0; ;) {
    const before = tally.copied.size + tally.dropped;
    try {
      return await new Move(coordinator, plan, options, tally).run();
    } catch (error) {
      fruitless = tally.copied.size + tally.dropped > before ? 0 : fruitless + 1;
      const isLapse = error instanceof ClusterError && (error.code === 'lease_lost' || error.code === 'down');
      if (!isLapse || fruitless === maxFruitless || !(await isBack(coordinator, error.node, options))) throw error;
    }
  }
}

async function isBack(coordinator: Coordinator, node: string | undefined, { signal }: MoveOptions): Promise<boolean> {
  if (node === undefined) return false;
  for (let waited = 0; waited < maxAbsence; waited += pollMs) {
    if (signal?.aborted) return false;
    await pause(pollMs, { clock: coordinator.current().clock });
    if (coordinator.current().node(node)?.state === 'up') return true;
  }
  return false;
}

/** The totals of all moves of one call. A replica may be copied twice. */
interface Tally {
  readonly copied: Set<string>;
  dropped: number;
}

class Move {
  readonly #coordinator: Coordinator;
  readonly #plan: Pick<MovePlan, 'from' | 'map'>;
  readonly #options: MoveOptions;
  /** The first failure ends the other copies. */
  readonly #failure: AbortController = new AbortController();
  readonly #signal: AbortSignal;
  readonly #tally: Tally;
  #lock: MoveLock;
  #done = 0;
  #total = 0;

  constructor(coordinator: Coordinator, plan: Pick<MovePlan, 'from' | 'map'>, options: MoveOptions, tally: Tally) {
    this.#tally = tally;
    this.#coordinator = coordinator;
    this.#plan = plan;
    this.#options = options;
    this.#signal = AbortSignal.any([this.#failure.signal, ...(options.signal ? [options.signal] : [])]);
    this.#lock = new MoveLock(coordinator, plan);
  }

  async run(): Promise<MoveResult> {
    try {
      this.#checkSignal();
      while (!(await this.#lock.take())) {
        await this.#lock.release();
        await this.#wait({});
        this.#lock = new MoveLock(this.#coordinator, this.#plan);
      }
      return await this.#move();
    } finally {
      await this.#lock.release();
    }
  }

  async #move(): Promise<MoveResult> {
    const { codec, follower, placement } = this.#coordinator;
    const { loaded = [], concurrency = 2 } = this.#options;
    const lock = this.#lock;
    const maps = [...lock.holdings.values()].flatMap(({ map }) => map ?? []);
    const [newest] = maps.sort((a, b) => b.term - a.term);
    follower.offer(newest);
    const stored = newest && unpackMap(newest, codec);
    const { copies, nodes } = stepsOf({
      plan: this.#plan,
      stored: stored?.map,
      used: placement.map,
      stocks: lock.holdings,
      loaded,
    });
    this.#checkJobs(copies, nodes);
    this.#total = copies.length + nodes.flatMap(({ drop }) => drop).length;
    const former = formerShards(this.#plan.map, stored ?? { map: placement.map, former: [] });
    const guard = new WriteGuard(lock);
    try {
      // The pieces of a split shard may share its data.
      await this.#atEach(nodes, ({ node, forget }) => guard.freeze(node, forget));
      await this.#atEach(nodes, ({ node, adopt }) => lock.order(node, { do: 'hold', shards: adopt }));
      await this.#each(copies, concurrency, async (copy) => {
        await this.#freeze(guard, copy, nodes);
        await this.#copy(copy);
      });
    } catch (error) {
      await guard.undo();
      throw error;
    }
    await this.#switch(nodes, { term: lock.term, bytes: packMap(this.#plan.map, codec, former) });
    if (nodes.some(({ forget }) => forget.length > 0)) await this.#awaitFollowers();
    await this.#atEach(nodes, (steps) => this.#retire(steps));
    await this.#atEach(nodes, ({ node }) => guard.thaw(node));
    await this.#atEach(nodes, (steps) => this.#clear(steps));
    return { copied: this.#tally.copied.size, dropped: this.#tally.dropped, left: [...lock.absent].sort() };
  }

  /** Checks the job names first, so that a wrong one does not show only after hours of copying. */
  #checkJobs(copies: readonly Copy[], nodes: readonly NodeSteps[]): void {
    if (copies.length === 0 && nodes.every(({ drop }) => drop.length === 0)) return;
    const { jobs } = this.#coordinator.current().members;
    for (const name of ['export', 'import', 'drop', 'check'] as const) {
      const job = this.#options[name];
      if (job !== undefined && !jobs.has(job))
        throw new ClusterError('unknown_job', `${name} names the job "${job}", which no node has.`);
    }
  }

  async #freeze(guard: WriteGuard, { shard, sources }: Copy, nodes: readonly NodeSteps[]): Promise<void> {
    for (const { node, drop } of nodes) {
      if (!guard.guards(node) || !(shard.nodes.includes(node) || drop.includes(shard))) continue;
      const freeze = (): Promise<void> => guard.freeze(node, [keyOf(shard)]).then(() => this.#awaitReaders(node));
      await (sources.includes(node) ? freeze() : this.#lock.ifThere(node, freeze));
    }
  }

  /** Copies one replica to a node. If a source fails, the copy begins again with the next one. */
  async #copy({ shard, node, sources }: Copy): Promise<void> {
    await this.#lock.order(node, { do: 'retire', shards: [keyOf(shard)] });
    const first = this.#done % sources.length;
    const turns = [...sources.slice(first), ...sources.slice(0, first)];
    for (const [i, source] of turns.entries()) {
      await this.#awaitReaders(node);
      await this.#call('drop', shard, node);
      const failure = await this.#transfer(shard, source, node);
      if (failure === undefined) break;
      if (i === turns.length - 1 || this.#signal.aborted) throw failure;
    }
    await this.#lock.order(node, { do: 'hold', shards: [keyOf(shard)] });
    this.#tally.copied.add(`${node} ${keyOf(shard)}`);
    this.#done += 1;
    this.#tell({ step: 'copy', shard: shard.id, node });
  }

  /** Returns the error of the source, and throws any other. */
  async #transfer(shard: Shard, source: string, node: string): Promise<ClusterError | undefined> {
    const [original, copy] = [this.#partAt(shard, source, 0), this.#partAt(shard, node)];
    let rows = 0;
    this.#tell({ step: 'copy', shard: shard.id, node, rows });
    const size = await this.#export(original, async (batch) => {
      for (const some of this.#fitting(batch)) await this.#call('import', shard, node, { rows: some, last: false });
      rows += batch.length;
      this.#tell({ step: 'copy', shard: shard.id, node, rows });
    });
    if (size instanceof Error) return size;
    const { allowLostSettings } = this.#options;
    await this.#call('import', shard, node, { rows: [], last: true, ...(allowLostSettings && { allowLostSettings }) });
    await this.#check(original, copy, size);
    return undefined;
  }

  /** Returns the size of the export, or its error. */
  async #export(part: PartSpec, take?: (rows: readonly unknown[]) => Promise<void>): Promise<number | ClusterError> {
    let size = 0;
    let returned: unknown;
    const onReturn = (packed: Uint8Array): void => {
      if (size === 0 && packed.length > 0) returned = this.#coordinator.readingCodec.large().unpack(packed);
    };
    const options = { signal: this.#signal, timeout: Infinity, retry: once };
    await using stream = streamAt(this.#coordinator, this.#options.export, undefined, options, {
      parts: [part],
      onReturn,
    });
    const batches = stream.batches()[Symbol.asyncIterator]();
    for (;;) {
      const next = await batches.next().catch((error: ClusterError) => error);
      if (next instanceof Error) return next;
      if (next.done === true) break;
      for (const row of next.value) size += lengthOf(row) ?? 1;
      await take?.(next.value);
    }
    return size === 0 && lengthOf(returned)
      ? badCopy(part, 'the export has returned its data; yield it instead')
      : size;
  }

  /** @throws ClusterError `incomplete` if the copy differs from the original, whose export had this size */
  async #check(original: PartSpec, copy: PartSpec, size: number): Promise<void> {
    const { check } = this.#options;
    if (check === undefined) {
      const found = await this.#export(copy);
      // Without rows, an import may have created nothing that an export could open.
      if (found instanceof Error && (size > 0 || found.code !== 'job_failed')) throw found;
      // An import may compact. Shards that take writes cannot be loaded again, so only `check` can vouch for a smaller copy of them.
      const isWritten = [...this.#lock.holdings.values()].some(({ guardsWrites }) => guardsWrites === true);
      if (found instanceof Error || found >= size || (found > 0 && !isWritten)) return;
      throw badCopy(
        copy,
        `its export has ${found} of ${size} rows or bytes. Correct the import, or compare replicas with the option check`,
      );
    }
    const [expected, found] = [await this.#run(check, original), await this.#run(check, copy)];
    if (expected === undefined) throw badCopy(original, `"${check}" returns nothing; return counts or a checksum`);
    if (!isSameValue(expected, found))
      throw badCopy(
        copy,
        `"${check}" gives ${shown(found)}, but ${shown(expected)} at the source. Correct export and import, and declare the jobs that write`,
      );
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

  /**
   * Stores the new map at the nodes. Nothing is retired before all have it, which shows that they still obey this
   * mover.
   */
  async #switch(nodes: readonly NodeSteps[], stored: StoredMap): Promise<void> {
    this.#tell({ step: 'switch' });
    await this.#atEach(nodes, ({ node }) => this.#lock.order(node, { do: 'store', map: stored.bytes }));
    this.#coordinator.follower.offer(stored);
    this.#coordinator.follower.follow();
  }

  async #retire({ node, forget, drop }: NodeSteps): Promise<void> {
    if (forget.length > 0) await this.#lock.order(node, { do: 'forget', shards: forget });
    if (drop.length > 0) await this.#lock.order(node, { do: 'retire', shards: drop.map(keyOf) });
  }

  async #clear({ node, drop }: NodeSteps): Promise<void> {
    if (drop.length === 0) return;
    await this.#awaitReaders(node);
    for (const shard of drop) {
      await this.#call('drop', shard, node);
      await this.#lock.order(node, { do: 'forget', shards: [keyOf(shard)] });
      this.#tally.dropped += 1;
      this.#done += 1;
      this.#tell({ step: 'drop', shard: shard.id, node });
    }
  }

  /**
   * Gives services time to learn of a split before nodes refuse the shard, since a request cannot switch to its pieces.
   */
  async #awaitFollowers(): Promise<void> {
    for (let waited = 0; waited < 2 * followInterval; waited += pollMs) await this.#wait({});
  }

  async #awaitReaders(node: string): Promise<void> {
    while ((await this.#lock.order(node, { do: 'readers' })) !== 0) await this.#wait({ node });
  }

  async #call(job: 'import' | 'drop', shard: Shard, node: string, args?: unknown): Promise<void> {
    await this.#run(this.#options[job], this.#partAt(shard, node), args);
  }

  #run(job: string, part: PartSpec, args?: unknown): Promise<unknown> {
    const options = { signal: this.#signal, timeout: Infinity, retry: once };
    return callAt(this.#coordinator, job, args, options, { parts: [part] });
  }

  #partAt({ id, range }: Shard, node: string, term = this.#lock.term): PartSpec {
    return { shard: id, value: this.#coordinator.codec.pack(storedPart(id, range, term)), nodes: [node] };
  }

  async #atEach(nodes: readonly NodeSteps[], work: (steps: NodeSteps) => Promise<unknown>): Promise<void> {
    await this.#each(nodes, nodes.length, (steps) => this.#lock.ifThere(steps.node, () => work(steps)));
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
    await pause(pollMs, { clock: this.#coordinator.current().clock, signal: this.#signal });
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

/** Bytes, characters or elements of a chunk, since a copy may be cut into other chunks. Undefined: it is one row. */
function lengthOf(row: unknown): number | undefined {
  return typeof row === 'string' || row instanceof Uint8Array || Array.isArray(row) ? row.length : undefined;
}

function badCopy({ shard, nodes: [node] }: PartSpec, why: string): ClusterError {
  const text = `The copy of shard ${shard} has failed its check, so its replicas stay where they are: ${why}.`;
  return new ClusterError('incomplete', text, { shard, node, detail: 'copy' });
}
