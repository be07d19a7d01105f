// The requests of the last stage to the shards. They are child jobs, so they end with it, and replicas take over.
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { badOptions, ClusterError } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import type { Declaration } from './declaration.ts';
import { Engine } from './engine.ts';
import { shareCount } from './file-list.ts';
import { FileTables, isShared, withProofs } from './file-tables.ts';
import type {
  Description,
  Fragment,
  FragmentsRequest,
  KnownFiles,
  LastRequest,
  Request,
  Sent,
  Shard,
  ShardId,
  ShardReply,
} from './messages.ts';
import { errorOf, overBudget, Stale } from './messages.ts';
import { compareIds, groupsOf, nodesFor } from './placement.ts';
import { digestOf, withoutSamples } from './schema.ts';
import { describeShard } from './shard-stage.ts';

/** The rows of one fragment. */
export interface Gathered {
  readonly files: readonly string[];
  readonly shards: readonly Sent[];
}

interface Asker {
  stream(job: string, args: Request, options: object): AsyncIterable<ShardReply>;
  unordered(job: string, args: Request, options: object): AsyncIterable<ShardReply>;
}

/** The processors of the nodes that have described a shard. */
const processors = new Map<string, number>();

export class Shards {
  readonly #declaration: Declaration;
  readonly #request: LastRequest;
  readonly #ctx: JobContext;
  /** Undefined: each shard lists the files itself. */
  #files: readonly KnownFiles[] | undefined = [];
  /** Empty: it is unknown or outdated, so each shard gets a job of its own. */
  #map: readonly Shard[];

  constructor(declaration: Declaration, request: LastRequest, ctx: JobContext) {
    this.#declaration = declaration;
    this.#request = request;
    this.#ctx = ctx;
    this.#map = (declaration.needsShards && request.placement?.shards) || [];
  }

  /** Lists the files that all nodes see. `kept`: what the shards have said before, which they will check. */
  async describe(tables: readonly string[], kept?: readonly Description[]): Promise<readonly Description[]> {
    await this.#listFiles(tables);
    const files = this.#files;
    if (!this.#declaration.needsShards) {
      const description = await describeShard(this.#declaration, { tables, files }, this.#ctx);
      const { nodeCount = 1 } = this.#request.placement ?? {};
      const counts =
        files?.map(({ list }) => (list ? shareCount(list, nodeCount) : 0)) ??
        description.tables.map(({ sharedFiles = [] }) => sharedFiles.length);
      const length = Math.min(Math.max(1, ...counts), Math.max(8, nodeCount * availableParallelism()));
      return Array.from({ length }, (_, shard) => ({ ...description, shard }));
    }
    if (kept) return kept;
    // A replica that takes over repeats its group.
    const found = new Map<ShardId, Description>();
    for await (const reply of this.#ask({ stage: 'describe', tables, files })) {
      if (reply.is !== 'description') continue;
      found.set(reply.description.shard, reply.description);
      if (reply.host) processors.set(reply.host.node, reply.host.processors);
    }
    const all = [...found.values()].sort((a, b) => compareIds(a.shard, b.shard));
    if (files && all.some((each) => each.tables.some(({ sharedFiles }) => sharedFiles?.length))) {
      this.#files = undefined;
      return this.describe(tables);
    }
    for (const { shard, settings } of all)
      for (const [name, value] of Object.entries(all[0]?.settings ?? {}))
        if (settings[name] !== value)
          throw badOptions(
            `The setting ${name} is "${value}" on shard ${all[0]?.shard}, and "${settings[name]}" on shard ${shard}; give it one value.`,
          );
    return all;
  }

  async #listFiles(tables: readonly string[]): Promise<void> {
    const shared = tables.filter((table) => isShared(this.#declaration, table));
    if (this.#files === undefined || shared.length === 0) return;
    using session = await (
      await Engine.of(this.#ctx, this.#declaration.settings, { isSealed: false })
    ).connect(this.#ctx.signal);
    const files = new FileTables(this.#declaration, this.#ctx, session);
    const lists = [];
    try {
      for (const table of shared) lists.push({ table, listedAt: Date.now(), list: await files.list(table) });
      this.#files = lists;
    } catch (error) {
      // A node without shards need not see them.
      if (!(this.#declaration.needsShards && error instanceof ClusterError && error.code === 'unavailable'))
        throw error;
      this.#files = undefined;
    }
  }

  async gather(
    tables: readonly string[],
    shards: readonly Description[],
    isFresh: boolean,
    fragments: readonly Fragment[],
  ): Promise<Gathered[]> {
    const { maxBytes = this.#declaration.maxBytes, reportsProgress } = this.#request;
    if (fragments.length === 0) return [];
    const ids = shards.map(({ shard }) => shard);
    const asked = ids.filter((id) => fragments.some((fragment) => fragment.shards?.includes(id) ?? true));
    const isForAll = this.#declaration.needsShards && fragments.some((fragment) => fragment.shards === undefined);
    const known = shards.map(
      (description) => [description.shard, digestOf(isFresh ? withoutSamples(description) : description)] as const,
    );
    const directory = mkdtempSync(join(this.#ctx.tmpDir, 'rows-'));
    const fileOf = (shard: ShardId, fragment: number): string =>
      join(directory, `${fragment}-${ids.indexOf(shard)}.parquet`);
    const written = new Map<ShardId, readonly (Sent | undefined)[]>();
    const sentOf = (fragment: number): Sent[] => ids.flatMap((id) => written.get(id)?.[fragment] ?? []);
    const done = new Set<ShardId>();
    let arrived = 0;
    const report = (): unknown =>
      reportsProgress && this.#ctx.progress({ done: done.size, total: asked.length, bytes: arrived });
    report();
    for await (const reply of this.#ask(
      {
        stage: 'fragments',
        tables,
        files: this.#files && withProofs(this.#files, tables, shards),
        known,
        fragments,
        maxBytes,
      },
      isForAll ? undefined : asked,
    )) {
      if (reply.is === 'bytes') {
        appendFileSync(fileOf(reply.shard, reply.fragment), reply.bytes);
        arrived += reply.bytes.length;
      } else if (reply.is === 'written') {
        if (written.has(reply.shard))
          for (const at of fragments.keys()) rmSync(fileOf(reply.shard, at), { force: true });
        written.set(reply.shard, reply.files);
        done.delete(reply.shard);
        const sizes = fragments.map((_, at) => sentOf(at).reduce((sum, { bytes }) => sum + bytes, 0));
        if (sizes.reduce((sum, size) => sum + size) > maxBytes)
          throw overBudget(fragments[sizes.indexOf(Math.max(...sizes))] as Fragment, maxBytes);
      } else throw new Stale();
      if (reply.isLast || reply.isDone) done.add(reply.shard);
      report();
    }
    if (!asked.every((id) => done.has(id))) throw new Stale();
    return fragments.map((_, at) => ({
      files: sentOf(at).flatMap(({ shard, bytes }) => (bytes > 0 ? fileOf(shard, at) : [])),
      shards: sentOf(at),
    }));
  }

  /** `some`: these shards, and not all that the map has by now. */
  async *#ask(request: Request, some?: readonly ShardId[]): AsyncGenerator<ShardReply, void> {
    const areShares = !this.#declaration.needsShards && request.stage === 'fragments' && request.files && some;
    for await (const reply of areShares ? this.#sendShares(request, some) : this.#sendInGroups(request, some)) {
      if (reply.is === 'failed') throw errorOf(reply);
      if (reply.is === 'stale' && !reply.knowsLists) this.#files = undefined;
      if (reply.is === 'stale') throw new Stale();
      yield reply;
    }
  }

  /** The coordinator would avoid nodes that have answered slowly, but the times of statements say little about their nodes. */
  async *#sendShares(request: FragmentsRequest, shares: readonly ShardId[]): AsyncGenerator<ShardReply, void> {
    const nodes = nodesFor(shares.length, this.#request.placement?.loads ?? []);
    // Its reader never waits, so little piles up.
    const replies = new Readable({ objectMode: true, read() {} });
    const ended = new AbortController();
    const send = async (share: ShardId, node: string | undefined): Promise<void> => {
      const options = { ...(node ? { node } : { parts: [share] }), priority: this.#priority, signal: ended.signal };
      const cluster = this.#ctx.cluster as Asker;
      try {
        for await (const reply of cluster[node ? 'stream' : 'unordered'](
          this.#request.job,
          { ...request, share },
          options,
        ))
          replies.push(reply);
      } catch (error) {
        if (node === undefined || ended.signal.aborted) throw error;
        // That node may be lost, or not see the files. This one has listed them.
        await send(share, node === this.#ctx.node ? undefined : this.#ctx.node);
      }
    };
    Promise.all(shares.map((share, at) => send(share, nodes[at]))).then(
      () => replies.push(null),
      (error: Error) => replies.destroy(error),
    );
    try {
      yield* replies;
    } finally {
      ended.abort();
    }
  }

  /** Shards go before statements that have not begun, each of which would hold a process while it waits. */
  get #priority(): number {
    return Math.min(255, (this.#request.priority ?? 128) + 1);
  }

  async *#sendInGroups(request: Request, some?: readonly ShardId[]): AsyncGenerator<ShardReply, void> {
    const wanted = this.#map.filter(({ id }) => some?.includes(id) ?? true);
    const groups = groupsOf(wanted, (node) => processors.get(node) ?? availableParallelism());
    if (groups.length === wanted.length) return yield* this.#send(request, some);
    const left = new Set(some ?? wanted.map(({ id }) => id));
    try {
      const firsts = groups.map(([first]) => first?.id as ShardId);
      for await (const reply of this.#send({ ...request, groups } as Request, firsts)) {
        const shard = reply.is === 'description' ? reply.description.shard : (reply as Sent & ShardReply).shard;
        if (reply.is === 'written') left.add(shard);
        if (reply.isLast || reply.isDone) left.delete(shard);
        yield reply;
      }
      if (left.size > 0) yield* this.#send(request, [...left]);
    } catch (error) {
      // The map may have changed since the statement began.
      if (!(error instanceof ClusterError) || error.code !== 'unavailable') throw error;
      this.#map = [];
      yield* this.#send(request, some);
    }
  }

  async *#send(request: Request, some?: readonly ShardId[]): AsyncGenerator<ShardReply, void> {
    const over = some && (this.#declaration.needsShards ? { over: some } : { parts: some });
    const options = { ...over, priority: this.#priority };
    try {
      yield* (this.#ctx.cluster as Asker).unordered(this.#request.job, request, options);
    } catch (error) {
      // The map no longer has one of them.
      throw some && error instanceof ClusterError && error.code === 'bad_options' && error.shard !== undefined
        ? new Stale()
        : error;
    }
  }
}
