// Reads the catalog's status, state and lists, in pieces if they are larger than a message.
import type { CatalogStatus, Question, ResultOf, StatePiece, TaskStatus } from './catalog/ops.ts';
import { runsOf } from './catalog/runs.ts';
import { values } from './columns/column.ts';
import { BatchError } from './errors.ts';
import { isUnsendable, type CallBounds, type CatalogLink } from './link.ts';

type Listing = Extract<Question, { op: 'keys' | 'locate' }>;
type Whole<Call extends Listing> = Exclude<ResultOf<Call>, StatePiece>;

/** How often to try reading an answer in pieces, since the catalog may restart meanwhile. */
const tries = 3;

/** Reads an answer that may be larger than a message. */
async function piecesOf(
  link: CatalogLink,
  call: { readonly op: 'state' | 'status' } | Listing,
  bounds: CallBounds,
): Promise<Buffer> {
  const key = link.newKey();
  let pieces: Uint8Array[] = [];
  for (let [from, tried] = [0, 1]; ;) {
    try {
      const answer = (await link.ask({ ...call, from, key }, bounds)) as StatePiece;
      pieces.push(answer.piece);
      from += answer.piece.length;
      if (from >= answer.size) return Buffer.concat(pieces);
    } catch (error) {
      if (!(error instanceof BatchError && error.code === 'expired')) throw error;
      if (tried === tries) throw new BatchError('unavailable', error.detail, { cause: error });
      [pieces, from, tried] = [[], 0, tried + 1];
    }
  }
}

/** The packed state of a catalog. */
export async function readState(link: CatalogLink): Promise<Buffer> {
  return piecesOf(link, { op: 'state' }, {});
}

export async function readStatus(link: CatalogLink, bounds: CallBounds = {}): Promise<CatalogStatus> {
  const answer = await piecesOf(link, { op: 'status' }, bounds);
  return JSON.parse(answer.toString()) as CatalogStatus;
}

/** Reads a list of keys or cell locations, in pieces if it exceeds a message. */
export async function readWhole<Call extends Listing>(
  link: CatalogLink,
  call: Call,
  bounds: CallBounds = {},
  silenceMs: number | undefined = bounds.timeout,
): Promise<Whole<Call>> {
  try {
    return (await link.ask(call, bounds, silenceMs)) as Whole<Call>;
  } catch (error) {
    if (!isUnsendable((error as Error).cause)) throw error;
    const answer = await piecesOf(link, call, bounds);
    return values.unpack(answer) as Whole<Call>;
  }
}

/** The rows that a task has set aside. @throws BatchError `bad_request` if there is no such task */
export async function readSetAside(
  link: CatalogLink,
  partition: string,
  task: string,
): Promise<TaskStatus['setAside']> {
  const { partitions } = await readStatus(link);
  const { tasks = {} } = Object.hasOwn(partitions, partition) ? (partitions[partition] ?? {}) : {};
  if (!Object.hasOwn(tasks, task)) throw new BatchError('bad_request', `"${partition}" has no task "${task}"`);
  return tasks[task]?.setAside ?? [];
}

/** Returns a task's set-aside rows to it for another attempt. Returns their number. */
export async function retrySetAside(link: CatalogLink, partition: string, task: string): Promise<number> {
  const rows = (await readSetAside(link, partition, task)).map(({ row }) => row).sort((a, b) => a - b);
  if (rows.length > 0)
    await link.ask({ op: 'reset', partition, task, rows: runsOf(rows), onlyAside: true, forgetsSteps: true });
  return rows.length;
}
