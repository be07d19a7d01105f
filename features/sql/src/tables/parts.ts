// Stores and fetches parts: Parquet files of rows that stay on the node that wrote them, and travel between nodes by key. They are removed
// when the last stage ends.
import { statSync } from 'node:fs';
import { Semaphore } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import type { Kept, Part, Typed } from './messages.ts';
import { noRows, projection } from './schema.ts';
import { gathered } from './splits.ts';
import { literal, quoted } from './tree.ts';

/** The name under which a query reads the rows of a fragment. */
export interface View {
  readonly view: string;
  readonly columns: readonly Typed[];
  /** The names of those columns that the shards send. */
  readonly sent: readonly string[];
}

type Context = JobContext & { orderFile(order: object): Promise<string> };

/** The option of a request whose jobs may keep files. */
export const keepsFiles = { [Symbol.for('muster.keepsFiles')]: true };

export const bytesOf = (parts: readonly Pick<Part, 'bytes'>[]): number =>
  parts.reduce((sum, { bytes }) => sum + bytes, 0);

export const inputName = (at: number): string => `muster_input_${at}`;

export const bucketColumn = 'muster_bucket';

export const readParts = (files: readonly string[]): string =>
  `read_parquet([${files.map(literal).join(', ')}], hive_partitioning = false)`;

/** The rows of a fetch with their names and types. Without `from`, there are none. */
export function rowsOf({ columns, sent }: View, from: string | undefined): string {
  const valueOf = ({ name }: Typed): string | undefined =>
    sent.includes(name) ? gathered(sent.indexOf(name)) : undefined;
  return from === undefined ? noRows(columns) : `${projection(columns, valueOf)} FROM ${from}`;
}

/** A query in which the view of a fetch has the rows of `from`. */
export const withRows = (text: string, fetch: View, from: string | undefined, isReadFirst = false): string =>
  `WITH ${entryOf(fetch, from, isReadFirst)} FROM (${text}\n)`;

/** The same as an entry of WITH. */
export const entryOf = (fetch: View, from: string | undefined, isReadFirst: boolean): string =>
  `${quoted(fetch.view)} AS ${isReadFirst ? '' : 'NOT '}MATERIALIZED (${rowsOf(fetch, from)})`;

/** Hands a temporary file to the node. @throws if the node has no disk space for it, or the service is too old to remove it */
export async function keep(ctx: JobContext, path: string, budget: number): Promise<Kept> {
  const { size: bytes } = statSync(path);
  return { node: ctx.node, bytes, key: await (ctx as Context).orderFile({ path, budget }) };
}

/** Writes the files of these keys, a few at a time. Returns the errors by key. */
export async function fetchAll(ctx: JobContext, paths: ReadonlyMap<string, string>): Promise<Map<string, unknown>> {
  const errors = new Map<string, unknown>();
  const slots = new Semaphore(8);
  const fetch = async ([key, path]: readonly [string, string]): Promise<void> => {
    await slots.take(ctx.signal);
    // A node that does not answer costs a timeout for each try.
    if (errors.size === 0)
      await (ctx as Context).orderFile({ path, key }).catch((error: unknown) => errors.set(key, error));
    slots.give();
  };
  await Promise.all(Array.from(paths, fetch));
  ctx.signal.throwIfAborted();
  return errors;
}
