// Sends the requests of a statement's last stage to the shards, and collects the replies. The requests are child jobs,
// so they end with the last stage, and replicas take over.
//
// `describe` gets the shards' tables, `gather` has them run the fragments, and `fetch` brings the files that stayed on
// their nodes. `runTasks` serves an exchange.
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
  Failed,
  LastRequest,
  Made,
  Matches,
  Part,
  PartsRequest,
  Request,
  Sent,
  Shard,
  ShardId,
  ShardReply,
} from './messages.ts';
import { errorOf, overBudget, PartsLost, Stale } from './messages.ts';
import { atShard, checkHeld } from './other-shards.ts';
import { bytesOf, fetchAll, keepsFiles } from './parts.ts';
import { compareIds, groupsOf, nodesFor } from './placement.ts';
import { digestOf, withoutSamples } from './schema.ts';
import { answer, describeShard } from './shard-stage.ts';
import type { Lookup } from './terms.ts';

/** The rows of one fragment. */
export interface Gathered {
  readonly parts: readonly Part[];
  readonly shards: readonly Sent[];
}

interface Asker {
  stream<Reply = ShardReply>(job: string, args: Request, options: object): AsyncIterable<Reply>;
  unordered(job: string, args: Request, options: object): AsyncIterable<ShardReply>;
}

/** The processors of the nodes that have described a shard. */
const processors = new Map<string, number>();

/** A smaller file arrives sooner as a part of its job's answer. */
const byKeyFrom = 2 ** 17;

/** Until when the rows of these nodes pass through the service, since their parts could not be fetched. */
const unreachable = new Map<string, number>();
const unreachableMs = 60_000;

const knownOf = (shards: readonly Description[], isFresh: boolean): FragmentsRequest['known'] =>
  shards.map((description) => [description.shard, digestOf(isFresh ? withoutSamples(description) : description)]);

/** Sends one statement's requests to the shards, and collects their descriptions and the files of their rows. */
export class ShardGatherer {
  readonly maxBytes: number;
  /** How often parts were lost. After two, no shard keeps any. */
  losses = 0;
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
    this.maxBytes = request.maxBytes ?? declaration.maxBytes;
    this.#map = (declaration.needsShards && request.placement?.shards) || [];
  }

  /** Describes the tables on each shard, and lists the files that all nodes see. `kept`: earlier descriptions, which the shards will check. */
  async describe(tables: readonly string[], kept?: readonly Description[]): Promise<readonly Description[]> {
    await this.#listFiles(tables);
    const files = this.#files;
    if (!this.#declaration.needsShards) {
      const description = await describeShard(this.#declaration, { tables, files }, this.#ctx);
      const { nodeCount = 1 } = this.#request.placement ?? {};
      const counts = (files ?? []).map(({ list }) => (list ? shareCount(list, nodeCount) : 0));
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

  processorsOf(node: string): number {
    return processors.get(node) ?? availableParallelism();
  }

  /** `receivers`: how many nodes may share the rows. */
  async gather(
    tables: readonly string[],
    shards: readonly Description[],
    isFresh: boolean,
    planned: readonly Fragment[],
    receivers = 1,
  ): Promise<Gathered[]> {
    const { maxBytes } = this;
    const { reportsProgress } = this.#request;
    const fragments = this.#nearby(planned, shards);
    if (fragments.length === 0) return [];
    const ids = shards.map(({ shard }) => shard);
    const asked = ids.filter((id) => fragments.some((fragment) => fragment.shards?.includes(id) ?? true));
    const isForAll = this.#declaration.needsShards && fragments.some((fragment) => fragment.shards === undefined);
    const known = knownOf(shards, isFresh);
    const directory = mkdtempSync(join(this.#ctx.tmpDir, 'rows-'));
    const fileOf = (shard: ShardId, fragment: number): string =>
      join(directory, `${fragment}-${ids.indexOf(shard)}.parquet`);
    const written = new Map<ShardId, readonly (Sent | undefined)[]>();
    const keys = new Map<ShardId, readonly (string | undefined)[] | undefined>();
    const sentOf = (fragment: number): Sent[] => ids.flatMap((id) => written.get(id)?.[fragment] ?? []);
    const partsOf = (fragment: number): Part[] =>
      sentOf(fragment).flatMap(({ shard, node, bytes }): Part[] => {
        const key = keys.get(shard)?.[fragment];
        return bytes === 0 ? [] : [key === undefined ? { path: fileOf(shard, fragment), bytes } : { node, key, bytes }];
      });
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
        byKey: this.#byKey(receivers),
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
        keys.set(reply.shard, reply.keys);
        arrived += bytesOf(reply.files.flatMap((file, at) => (file && reply.keys?.[at] ? file : [])));
        const sizes = fragments.map((_, at) =>
          bytesOf(partsOf(at).filter((part) => receivers === 1 || 'path' in part)),
        );
        if (sizes.reduce((sum, size) => sum + size) > maxBytes)
          throw overBudget(fragments[sizes.indexOf(Math.max(...sizes))] as Fragment, maxBytes);
      } else throw new Stale();
      if (reply.isLast || reply.isDone) done.add(reply.shard);
      report();
    }
    if (!asked.every((id) => done.has(id))) throw new Stale();
    return fragments.map((_, at) => ({ parts: partsOf(at), shards: sentOf(at) }));
  }

  /** Lets one shard answer a whole statement. Without `shard`, any can. Undefined: it has declined. */
  async lookUp(
    tables: readonly string[],
    shards: readonly Description[],
    isFresh: boolean,
    lookup: Lookup,
    shard: ShardId | undefined,
  ): Promise<Matches | undefined> {
    const known = knownOf(shards, isFresh);
    const request = {
      stage: 'fragments',
      tables,
      files: [],
      known,
      fragments: [],
      lookup,
      maxBytes: this.maxBytes,
    } as const;
    const id = shard ?? this.#ownAmong(shards) ?? (shards[0] as Description).shard;
    let found;
    for await (const reply of this.#ask(request, [id])) if (reply.is === 'found') found = reply;
    return found;
  }

  #ownAmong(shards: readonly Description[]): ShardId | undefined {
    return this.#map.find(({ id, nodes }) => nodes.includes(this.#ctx.node) && shards.some(({ shard }) => shard === id))
      ?.id;
  }

  #byKey(receivers: number): FragmentsRequest['byKey'] {
    if (this.losses > 1) return undefined;
    const except = [...unreachable].flatMap(([node, until]) => (performance.now() < until ? node : []));
    return { from: this.#request.alwaysExchanges ? 1 : byKeyFrom, except, maxBytes: receivers * this.maxBytes };
  }

  /**
   * Moves fragments that read only whole tables to a shard of this node, which needs no job. Any shard could run them.
   */
  #nearby(fragments: readonly Fragment[], shards: readonly Description[]): readonly Fragment[] {
    const own = this.#ownAmong(shards);
    const areWhole = fragments.every(({ reads }) =>
      reads.every(({ table }) => this.#declaration.tables.get(table) === undefined),
    );
    return own !== undefined && areWhole ? fragments.map((fragment) => ({ ...fragment, shards: [own] })) : fragments;
  }

  /** Brings the parts to this node, and returns the files of each fragment. */
  async fetch(fetched: readonly Gathered[]): Promise<string[][]> {
    const kept = fetched.flatMap(({ parts }) => parts.filter((part) => 'key' in part));
    const directory = kept.length > 0 ? mkdtempSync(join(this.#ctx.tmpDir, 'rows-')) : '';
    const paths = new Map(kept.map(({ key }, at) => [key, join(directory, `${at}.parquet`)]));
    const errors = await fetchAll(this.#ctx, paths);
    for (const { node, key } of kept) if (errors.has(key)) unreachable.set(node, performance.now() + unreachableMs);
    if (errors.size > 0) throw new PartsLost();
    return fetched.map(({ parts }) =>
      parts.map((part) => ('key' in part ? (paths.get(part.key) as string) : part.path)),
    );
  }

  async *runTasks(request: PartsRequest, node: string, signal: AbortSignal): AsyncGenerator<Made, void> {
    const options = { ...keepsFiles, node, priority: this.#priority, signal };
    for await (const reply of (this.#ctx.cluster as Asker).stream<Made | Failed>(this.#request.job, request, options)) {
      if (reply.is === 'failed') throw errorOf(reply);
      yield reply;
    }
  }

  /** `some`: these shards, and not all that the map has by now. */
  async *#ask(request: Request, some?: readonly ShardId[]): AsyncGenerator<ShardReply, void> {
    const areShares = !this.#declaration.needsShards && request.stage === 'fragments' && request.files && some;
    for await (const reply of areShares ? this.#sendShares(request, some) : this.#sendInGroups(request, some)) {
      if (reply.is === 'failed') throw errorOf(reply);
      if (reply.is === 'stale') throw new Stale();
      yield reply;
    }
  }

  /**
   * Sends each share of the files to the least loaded node. The coordinator would avoid nodes that have answered
   * slowly, but the times of statements say little about their nodes.
   */
  async *#sendShares(request: FragmentsRequest, shares: readonly ShardId[]): AsyncGenerator<ShardReply, void> {
    const nodes = nodesFor(shares.length, this.#request.placement?.loads ?? []);
    // Its reader never waits, so little piles up.
    const replies = new Readable({ objectMode: true, read() {} });
    const ended = new AbortController();
    const send = async (share: ShardId, node: string | undefined): Promise<void> => {
      const options = {
        ...keepsFiles,
        ...(node ? { node } : { parts: [share] }),
        priority: this.#priority,
        signal: ended.signal,
      };
      const cluster = this.#ctx.cluster as Asker;
      try {
        for await (const reply of cluster[node ? 'stream' : 'unordered'](
          this.#request.job,
          { ...request, share },
          options,
        )) {
          // A node of version 0.6 refuses files whose cells need a conversion.
          const isRefused = reply.is === 'failed' && reply.code === 'bad_options' && reply.detail === undefined;
          if (isRefused && node !== undefined && node !== this.#ctx.node) throw errorOf(reply);
          replies.push(reply);
        }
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
    if (request.stage === 'fragments' && some?.length === 1 && (yield* this.#runHere(request, wanted[0]))) return;
    const groups = groupsOf(wanted, (node) => this.processorsOf(node));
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

  /**
   * Runs a shard's fragments in this process, since a job costs more than a small query. Returns false if a job is
   * needed after all, since another replica may have what this one lacks.
   */
  async *#runHere(request: FragmentsRequest, shard: Shard | undefined): AsyncGenerator<ShardReply, boolean> {
    const ctx = this.#ctx;
    if (!shard?.nodes.includes(ctx.node) || this.#request.alwaysExchanges) return false;
    try {
      for await (const reply of answer(this.#declaration, { ...request, byKey: undefined }, atShard(ctx, shard))) {
        checkHeld(ctx, [shard]);
        yield reply;
      }
      return true;
    } catch {
      ctx.signal.throwIfAborted();
      return false;
    }
  }

  async *#send(request: Request, some?: readonly ShardId[]): AsyncGenerator<ShardReply, void> {
    const over = some && (this.#declaration.needsShards ? { over: some } : { parts: some });
    const options = { ...keepsFiles, ...over, priority: this.#priority };
    try {
      yield* (this.#ctx.cluster as Asker).unordered(this.#request.job, request, options);
    } catch (error) {
      // The map no longer has one of these shards.
      throw some && error instanceof ClusterError && error.code === 'bad_options' && error.shard !== undefined
        ? new Stale()
        : error;
    }
  }
}
