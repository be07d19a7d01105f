// The operations that return rows: `scatter`, `cover`, `stream`, and `reduce`, which combines them.
import { checkRequest } from '../contract/check-options.ts';
import type {
  ByKey,
  CoverOptions,
  FoldOptions,
  GroupsOptions,
  ScatterOptions,
  StreamOptions,
} from '../contract/options.ts';
import { inlineUpToOf } from '../contract/options.ts';
import type { Coordinator } from '../hub/coordinator.ts';
import { valueWith } from '../request/bookmark.ts';
import { bookmarkIn } from '../request/kept-bookmark.ts';
import type { RequestSpec, RequestTarget } from '../request/request-spec.ts';
import { explainNeedsStream } from '../request/request-spec.ts';
import { Request, startRequest } from '../request/request.ts';
import { RowOrder } from '../request/row-order.ts';
import { RowStream } from '../request/row-stream.ts';
import { reductionOf } from './reduction.ts';

// A scatter from top to bottom:
//
//   scatter         checks the options and places the parts
//   startRequest    packs the arguments; the `Request` waits for its place and its nodes
//   Parts.begin     asks for each part; `Attempts` casts one message per node, and other replicas after a failure
//   Attempt         gets the rows of one cast from its session, and acks them
//   Request.pull    takes rows from the parts through `RowGatherer`, in turn or merged, when the `RowStream` is read
//   Request.end     kills what is left

/** Runs a job for each part, and returns their rows. @throws ClusterError if the request cannot be made */
export function scatter<Row>(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: ScatterOptions<Row>,
): RowStream<Row> {
  checkRequest('scatter', job, options);
  const startAfter = bookmarkIn(options.startAfter, job, coordinator, options.merge);
  const parts = coordinator.placement.of(options);
  return scatterOver(coordinator, job, args, options, { parts, startAfter });
}

function scatterOver<Row>(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: ScatterOptions<Row> & Partial<ByKey>,
  {
    parts,
    partBuffer,
    startAfter,
    selection,
  }: Pick<RequestSpec<Row>, 'parts' | 'partBuffer' | 'startAfter' | 'selection'>,
): RowStream<Row> {
  const { merge: mergeBy, race, partial, limit = Infinity, skip } = options;
  const readingCodec = coordinator.readingCodec.large();
  const copy = (row: Row): Row => readingCodec.unpack(readingCodec.pack(row)) as Row;
  const order = (): RowOrder<Row> | undefined => mergeBy && new RowOrder(mergeBy, job, copy);
  const overrides = {
    parts,
    single: false,
    merge: order(),
    race,
    partial,
    limit,
    skip,
    startAfter,
    partBuffer,
    selection,
  };
  const inlineUpTo = inlineUpToOf(options.result);
  if (inlineUpTo !== undefined) {
    const request = startRequest(coordinator, job, args, options, { ...overrides, inlineUpTo, stream: false });
    return new RowStream(request, undefined, coordinator);
  }
  const first = startRequest(coordinator, job, args, options, { ...overrides, isFirstTry: true });
  const began = coordinator.current().clock.now();
  // The nodes say whether the job gives values or rows. If it turns out to give rows after all, it is asked again for those.
  const askAgain = (): Request<Row> => {
    const incarnation = coordinator.current();
    const again = new Request(
      incarnation,
      { ...first.spec, stream: true, isFirstTry: false, merge: order() },
      { began },
    );
    if (incarnation.clock.now() - began >= first.spec.timeout) again.expire();
    return again;
  };
  return new RowStream(first, askAgain, coordinator);
}

/** A scatter over all shards of a ring, of which some answer, so that each key is covered once. */
export function cover<Row>(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: CoverOptions<Row>,
): RowStream<Row> {
  checkRequest('cover', job, options);
  const startAfter = bookmarkIn(options.startAfter, job, coordinator, options.merge);
  const { exclusive = false, race = !exclusive } = options;
  const parts = coordinator.placement.overlapping(options.prefer);
  return scatterOver(coordinator, job, args, { ...options, race }, { parts, startAfter });
}

/** A scatter whose rows are combined into one value. */
export async function reduce(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: FoldOptions<unknown, unknown> | GroupsOptions,
): Promise<unknown> {
  const { reducer, partBuffer, selection, partOptions, scatterOptions } = reductionOf(job, options);
  if (options.explain === true) throw explainNeedsStream(job);
  const { placement, codec } = coordinator;
  const parts = placement.of(options).map((part) => ({ ...part, value: valueWith(part, partOptions, codec) }));
  const rows = scatterOver(coordinator, job, args, scatterOptions, { parts, partBuffer, selection });
  for await (const batch of rows.batches()) {
    let added = 0;
    try {
      for (; added < batch.length; added += 1) reducer.add(batch[added]);
    } catch (error) {
      coordinator.unread.release(batch.slice(added + 1));
      throw error;
    }
  }
  return options.partial === true ? { value: reducer.value, missing: rows.missing } : reducer.value;
}

/** The rows of a single job. */
export function stream<Row>(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: StreamOptions,
): RowStream<Row> {
  checkRequest('stream', job, options);
  const startAfter = bookmarkIn(options.startAfter, job, coordinator);
  return streamAt(coordinator, job, args, options, { parts: [coordinator.placement.single(options)], startAfter });
}

/** A stream whose options were checked and whose target is known. */
export function streamAt<Row>(
  coordinator: Coordinator,
  job: string,
  args: unknown,
  options: StreamOptions,
  { parts, after, startAfter, onReturn }: RequestTarget & Pick<RequestSpec<Row>, 'startAfter' | 'onReturn'>,
): RowStream<Row> {
  const { limit = Infinity } = options;
  const overrides = { parts, after, stream: true, single: true, limit, startAfter, onReturn };
  return new RowStream(startRequest<Row>(coordinator, job, args, options, overrides), undefined, coordinator);
}
