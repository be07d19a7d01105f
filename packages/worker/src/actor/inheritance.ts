import { access } from 'node:fs/promises';
import type { Log } from '@muster/log';
import { ClusterError } from '@muster/rexi';
import type { Journal } from './journal.ts';
import { cut, entryKinds, packEntry, packPage, readPage } from './journal-entry.ts';

export interface InheritanceOptions {
  readonly journal: Pick<Journal, 'page' | 'write'>;
  readonly snapshots: { read(): Promise<Uint8Array | undefined>; remove(): Promise<void> };
  /** Whether the kind has `restore`. */
  readonly restores: boolean;
}

const empty = new Uint8Array(0);

/**
 * The pages from which a durable actor restores its state. If its log has no state, but a snapshot exists from before the kind was
 * durable, the log takes that over. The old snapshot is removed before the first message, so that nobody continues from it.
 */
export async function* pagesOf({ journal, snapshots, restores }: InheritanceOptions): AsyncGenerator<Uint8Array, void> {
  const kinds = new Set<number | undefined>();
  for (let page = await journal.page(); page.length > 0; page = await journal.page()) {
    for (const value of readPage(page).values) kinds.add(value[0]);
    yield page;
  }
  if (kinds.has(entryKinds.events)) return;
  const hasSnapshot = kinds.has(entryKinds.snapshotEnd);
  if (hasSnapshot && !kinds.has(entryKinds.inherited)) return;
  const snapshot = await snapshots.read();
  if (snapshot === undefined) return;
  if (!restores)
    throw new ClusterError(
      'bad_options',
      'The actor has a snapshot from before it was durable. Give its kind "snapshot" and "restore" to continue from it, or remove the snapshot.',
    );
  // An earlier run may have ended between the last entry and the removal.
  for (const entry of hasSnapshot ? [] : entriesOf(snapshot)) {
    await journal.write(entry);
    yield packPage(1, [entry]);
  }
  await snapshots.remove();
}

function entriesOf(snapshot: Uint8Array): Uint8Array[] {
  const { inherited, snapshotBegin, snapshotPiece, snapshotEnd } = entryKinds;
  const pieces = cut(snapshot, snapshotPiece, snapshotPiece);
  return [packEntry(inherited), packEntry(snapshotBegin), ...pieces, packEntry(snapshotEnd)];
}

/** Empty: there are no more. */
export async function nextPage(pages: AsyncGenerator<Uint8Array, void>): Promise<Uint8Array> {
  return (await pages.next()).value ?? empty;
}

/**
 * The way back: a kind with snapshots must not begin with `init` while it has state from when it was durable.
 * @throws ClusterError `unavailable`
 */
export async function checkNoLog(open: () => Promise<Log | undefined>): Promise<void> {
  const isThere = await hasState(open).catch((cause: unknown) => {
    const text = `it has no snapshot, and the store of logs cannot say whether it was durable: ${String(cause)}`;
    throw new ClusterError('unavailable', text, { cause });
  });
  if (isThere)
    throw new ClusterError(
      'unavailable',
      'its state is in a log, but its kind is not durable any more. Make the kind durable again, or use another key to begin with `init`.',
    );
}

async function hasState(open: () => Promise<Log | undefined>): Promise<boolean> {
  const log = await open();
  try {
    for await (const { value } of log?.read() ?? [])
      if (value[0] === entryKinds.events || value[0] === entryKinds.snapshotEnd) return true;
    return false;
  } finally {
    await log?.close();
  }
}

/** Whether a store keeps its logs in a directory that does not exist. To open it would need its library, and create files. */
export async function isUnused(store: object): Promise<boolean> {
  if (!('directory' in store) || typeof store.directory !== 'string') return false;
  return access(store.directory).then(
    () => false,
    (error: NodeJS.ErrnoException) => error.code === 'ENOENT',
  );
}
