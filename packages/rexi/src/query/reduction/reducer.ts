// The reduce side of a GROUP BY across nodes: fetches the partial groups of its hash buckets from all nodes, finishes
// them, and yields them as pages. shuffle.ts explains buckets, bundles and pages.
import { ClusterError } from '@muster/base';
import type { ValueCodec } from '../../value/value-codec.ts';
import { formless, Groups } from './combined.ts';
import type { Block, GroupColumns, GroupPart } from './group-columns.ts';
import { mergedRuns } from './runs.ts';
import type { Finished, GroupField } from './selection.ts';
import { orderOf, sortFieldsOf } from './selection.ts';
import type { Bundle, PageRow, PagePosition, ReducerCommand } from './shuffle.ts';
import { addSlice, groupsIn, hashOf, pagesOf, Slicer } from './shuffle.ts';

export interface ReducerPort {
  readonly job: string;
  readonly codec: ValueCodec;
  /** The slices of each bucket of the bundle. */
  fetch(bundle: Bundle): Promise<readonly (readonly Uint8Array[])[]>;
  /** Returns a promise if other work should run first. */
  pause(): Promise<void> | undefined;
}

/** The groups per page: for pages that are sent, and for pages kept for the merge, which unpacks one per bucket. */
const [sentGroups, keptGroups] = [2_048, 256];

/** Bundles that are fetched at a time. */
const fetches = 8;

/**
 * Combines, filters and sorts the groups of some buckets. Only one bucket is unpacked at a time. The order of its pages depends
 * on the groups alone, so another reducer can continue at any position.
 */
export class Reducer {
  readonly #command: ReducerCommand;
  readonly #port: ReducerPort;
  /** The fetched slices of buckets that are still to come. */
  readonly #slices: Map<number, Uint8Array[]> = new Map();
  readonly #forms: Map<string, string> = new Map();
  #fields: readonly GroupField[] | undefined;

  constructor(order: ReducerCommand, port: ReducerPort) {
    this.#command = order;
    this.#port = port;
  }

  /**
   * @throws ClusterError `bad_options` if the selection does not fit the groups, `incomplete` if it cannot continue at its
   * position
   */
  async *pages(): AsyncGenerator<PageRow, void> {
    const { bundles, from, last, isOrdered, selection } = this.#command;
    if (isOrdered) return yield* this.#pagesOf(this.batches(), from);
    // Only a coordinator that reads blocks asks for such bundles.
    const inBlocks = !selection.where?.length && bundles.some(({ blocks }) => blocks);
    for (let bucket = from.bucket; bucket <= last; bucket += 1) {
      const place = bucket === from.bucket ? from : { bucket, count: 0, sum: 0 };
      const groups = await this.#groupsOf(bucket);
      if (inBlocks && groups.columns && place.count === 0) yield* this.#blocksOf(groups.columns, bucket);
      else yield* this.#pagesOf(groups.portions(sentGroups, true), place);
    }
  }

  /** The groups without pages and positions, for a reader in this process. */
  async *batches(): AsyncGenerator<readonly Finished[], void> {
    const { from, last, isOrdered } = this.#command;
    const { codec } = this.#port;
    const runs: Generator<Finished[], void>[] = [];
    for (let bucket = from.bucket; bucket <= last; bucket += 1) {
      const groups = await this.#groupsOf(bucket);
      if (isOrdered) runs.push(unpacked([...pagesOf(groups.value, keptGroups, codec)], codec));
      else for (const some of groups.portions(sentGroups, false)) if (some.length > 0) yield some;
    }
    yield* mergedRuns(runs, orderOf(this.#fields ?? []));
  }

  async #groupsOf(bucket: number): Promise<Groups> {
    const { bundles, from, selection, isMixed = false } = this.#command;
    const { job, codec } = this.#port;
    const due = bundles.filter(({ first, last }) =>
      isMixed ? bucket === from.bucket : Math.max(first, from.bucket) === bucket && bucket <= last,
    );
    for (let at = 0; at < due.length; at += fetches)
      await Promise.all(due.slice(at, at + fetches).map(async (bundle) => this.#fetch(bundle, bucket)));
    const groups = new Groups(job, { maxGroups: Infinity, forms: isMixed ? undefined : this.#forms }, selection);
    for (const slice of this.#slices.get(bucket) ?? []) {
      addSlice(groups, slice, codec);
      this.#fields ??= groups.sample && sortFieldsOf(selection.orderBy, groups.sample);
      const paused = this.#port.pause();
      if (paused !== undefined) await paused;
    }
    this.#slices.delete(bucket);
    return groups.joined();
  }

  async #fetch(bundle: Bundle, from: number): Promise<void> {
    const { last, isMixed = false } = this.#command;
    const fetched = await this.#port.fetch(bundle);
    const slices = isMixed ? await this.#resorted(fetched.flat()) : fetched;
    const first = isMixed ? 0 : bundle.first;
    for (let bucket = from; bucket <= Math.min(first + slices.length - 1, last); bucket += 1)
      this.#slices.set(bucket, [...(this.#slices.get(bucket) ?? []), ...(slices[bucket - first] ?? [])]);
  }

  /** The slices of all buckets, by a hash that is the same for all forms of a key. */
  async #resorted(slices: readonly Uint8Array[]): Promise<Uint8Array[][]> {
    const { job, codec } = this.#port;
    const slicer = new Slicer(codec);
    // Parts of one group stay apart, since a combined minimum or maximum may have a state that cannot be packed.
    const addPart = (part: GroupPart): void => slicer.add(part, hashOf(formless(part.key)));
    const addBlock = (block: Block): void => {
      const groups = new Groups(job, { maxGroups: Infinity });
      groups.addBlock(block);
      for (const part of groups.parts) addPart(part);
    };
    for (const slice of slices) {
      addSlice({ addPart, addBlock }, slice, codec);
      await this.#port.pause();
    }
    return slicer.take();
  }

  /** The pages of a whole bucket, in the same order but without an object for each group. */
  async *#blocksOf(groups: GroupColumns, bucket: number): AsyncGenerator<PageRow, void> {
    const indexes = groups.indexesByKey();
    let [count, sum] = [0, 0];
    while (count < indexes.length) {
      for (const [some, block] of groups.finishedBlocks(indexes.slice(count, count + sentGroups))) {
        count += some.length;
        sum = some.reduce((all, at) => (all + groups.hashAt(at)) | 0, sum);
        yield { page: this.#port.codec.pack(block, 'a group'), fields: this.#fields ?? [], to: { bucket, count, sum } };
      }
      await this.#port.pause();
    }
  }

  /** The pages of one run after a position. */
  async *#pagesOf(
    run: Iterable<readonly Finished[]> | AsyncIterable<readonly Finished[]>,
    from: PagePosition,
  ): AsyncGenerator<PageRow, void> {
    const { limit = Infinity } = this.#command.selection;
    let to: PagePosition = { bucket: from.bucket, count: 0, sum: 0 };
    for await (const groups of run) {
      let at = Math.min(groups.length, Math.max(0, from.count - to.count));
      to = behind(to, groups.slice(0, at));
      if (to.count === from.count && to.sum !== from.sum) throw changed();
      for (const [page, count] of pagesOf(groups.slice(at), sentGroups, this.#port.codec)) {
        to = behind(to, groups.slice(at, (at += count)));
        yield { page, fields: this.#fields ?? [], to };
      }
      if (to.count >= limit && to.count >= from.count) return;
      await this.#port.pause();
    }
    if (to.count < from.count) throw changed();
  }
}

function* unpacked(pages: [Uint8Array, number][], codec: ValueCodec): Generator<Finished[], void> {
  for (let next = pages.shift(); next !== undefined; next = pages.shift()) yield groupsIn(next[0], codec);
}

function behind({ bucket, count, sum }: PagePosition, groups: readonly Finished[]): PagePosition {
  return { bucket, count: count + groups.length, sum: groups.reduce((all, { key }) => (all + hashOf(key)) | 0, sum) };
}

function changed(): ClusterError {
  const text =
    'A node was lost, and its shards gave other groups when they were asked again, so the stream cannot continue. Repeat the request.';
  return new ClusterError('incomplete', text);
}
