// A k-way merge of sorted sequences of batches, for the ordered results of a GROUP BY.
import { Heap } from '@muster/base';

/** Items in order, some at a time. */
type Run<T> = Iterator<readonly T[], void> | AsyncIterator<readonly T[], void>;

interface Head<T> {
  readonly run: Run<T>;
  items: readonly T[];
  at: number;
}

const batchItems = 1_024;

/** Merges sorted runs, and holds one batch of each. No batch may be empty. */
export async function* mergedRuns<T>(
  runs: readonly Run<T>[],
  compare: (a: T, b: T) => number,
): AsyncGenerator<readonly T[], void> {
  const heads = new Heap<Head<T>>((a, b) => compare(a.items[a.at] as T, b.items[b.at] as T) < 0);
  const enter = async (run: Run<T>): Promise<void> => {
    const { value } = await run.next();
    if (value !== undefined) heads.push({ run, items: value, at: 0 });
  };
  await Promise.all(runs.map(enter));
  let batch: T[] = [];
  for (let head = heads.first; head !== undefined; head = heads.first) {
    batch.push(head.items[head.at] as T);
    head.at += 1;
    if (head.at < head.items.length) heads.replace(0, head);
    else await enter((heads.remove() as Head<T>).run);
    if (batch.length < batchItems) continue;
    yield batch;
    batch = [];
  }
  if (batch.length > 0) yield batch;
}
