// The executor's side of `groups`, a GROUP BY across nodes. `partitioned` stores a job's partial groups in hash buckets
// instead of sending its rows. `reduced` runs in place of the job, and merges those buckets.
import type { Bundle, BundleRow, PageRow, ReducerCommand, ReducerRow } from '@muster/rexi';
import { ClusterError, Reducer, Slicer } from '@muster/rexi';
import { StoreError } from '@muster/store';
import type { Columns } from '../../job/handing-over.ts';
import { inColumns } from '../../job/handing-over.ts';
import type { RunningTask } from './running-task.ts';

/** Slices are stored once `heldBytes` have accumulated, in bundles of about `bundleBytes`. */
const [heldBytes, bundleBytes] = [16 * 2 ** 20, 512 * 2 ** 10];

/** Stores the partial groups of a job in bundles at its node, and yields those. Returns their keys. `blocks`: the caller allows them. */
export async function* partitioned(
  task: RunningTask,
  rows: AsyncGenerator,
  blocks: boolean,
): AsyncGenerator<BundleRow, { readonly keys: string[]; readonly returned?: unknown }> {
  const slicer = new Slicer(task.host.plainCodec);
  const keys: string[] = [];
  async function* stored(): AsyncGenerator<BundleRow> {
    for (const { slices, ...about } of bundlesOf(slicer.take())) {
      const { key } = await task.context.store.put(slices);
      keys.push(key);
      yield { bundle: { key, ...about, ...(blocks && { blocks }), forms: slicer.forms } };
    }
  }
  let returned: unknown;
  const noteEnd = (result: IteratorResult<unknown>): IteratorResult<unknown> => {
    if (result.done === true) returned = result.value;
    return result;
  };
  const asked: AsyncIterableIterator<unknown> = {
    next: () => rows.next(blocks ? inColumns : undefined).then(noteEnd),
    return: () => rows.return(undefined),
    [Symbol.asyncIterator]: () => asked,
  };
  for await (const given of asked) {
    const columns = (given as Columns | undefined)?.[inColumns];
    if (columns !== undefined) for (const _ of slicer.addColumns(...columns)) await pause(task);
    const refusal = columns === undefined ? add(slicer, given) : undefined;
    if (refusal !== undefined) {
      yield refusal;
      return { keys: [] };
    }
    task.notices.ping(); // The caller's `messageTimeout` counts rows.
    if (slicer.bytes >= heldBytes) yield* stored();
    const paused = pause(task);
    if (paused !== undefined) await paused;
  }
  yield* stored();
  return { keys, returned };
}

function add(slicer: Slicer, row: unknown): BundleRow | undefined {
  try {
    slicer.add(row);
    return undefined;
  } catch (error) {
    return refusalOf(error);
  }
}

/** Joins the slices of neighbouring buckets. */
function* bundlesOf(all: readonly Uint8Array[][]): Generator<Omit<Bundle, 'key'> & { slices: Uint8Array[][] }> {
  let [first, bytes] = [0, 0];
  for (const [last, slices] of all.entries()) {
    for (const { length } of slices) bytes += length;
    if (bytes > 0 && bytes < bundleBytes && last < all.length - 1) continue;
    if (bytes > 0) yield { first, last, bytes, slices: all.slice(first, last + 1) };
    [first, bytes] = [last + 1, 0];
  }
}

/** Yields the pages of a reducer. A failure that is not the job's fault is a row too, so that the node does not count it. */
export async function* reduced(task: RunningTask, order: ReducerCommand): AsyncGenerator<ReducerRow> {
  const { store, signal, startAfter } = task.context;
  // The coordinator resumes by itself if the job is declared resumable.
  const from = (startAfter as Partial<PageRow> | undefined)?.to ?? order.from;
  const reducer = new Reducer(
    { ...order, from },
    {
      job: task.job.name,
      codec: task.host.plainCodec,
      fetch: async ({ key }) => store.ref<Uint8Array[][]>(key).get({ signal }),
      pause: () => pause(task),
    },
  );
  try {
    yield* reducer.pages();
  } catch (error) {
    yield error instanceof StoreError && !signal.aborted ? { lost: error.message } : refusalOf(error);
  }
}

/** Converts an error that every node would have into a row. @throws any other error */
function refusalOf(error: unknown): BundleRow & ReducerRow {
  if (error instanceof ClusterError && (error.code === 'bad_options' || error.code === 'incomplete'))
    return { code: error.code, refused: error.text };
  throw error;
}

/** Lets the executor read aborts and run other jobs, as it does between the rows of a stream. */
function pause(task: RunningTask): Promise<void> | undefined {
  const { host } = task;
  if (!host.tick.isOverAfterStep()) return undefined;
  host.step(task);
  return new Promise<void>((resolve) => host.tick.next(resolve)).then(() => task.context.signal.throwIfAborted());
}
