// Creates and stores the secret that encrypts the page tokens of `Cluster.start` and `Cluster.local`, in the data
// folder or the database. The nodes' secret is not used: it ends with the process, and gives access to the nodes.
import { messageOf, orUndefined, retry, systemClock as clock, systemEntropy, within } from '@muster/base';
import type { LogStore, LogStoreConfig } from '@muster/log';
import { makeIgnoredDirectory } from '@muster/worker';
import { existsSync, linkSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Folder } from './default-folder.ts';

/** Returns the secret. Undefined: it cannot be stored anywhere. */
export type PageSecret = () => string | undefined;

export const pageAdvice =
  'Tokens of Cluster.start and Cluster.local end with their process, unless it keeps their key in a dataDir or database.';

/** The name of its folder and of its log. */
const name = 'page-tokens';

/** How long a start waits for the database. */
const patienceMs = 3_000;

const newSecret = (): string => Buffer.from(systemEntropy.bytes(32)).toString('hex');

function checked(secret: string, place: string): string {
  if (/^[0-9a-f]{64}$/.test(secret)) return secret;
  throw new Error(`${place} is damaged; remove it`);
}

interface Places {
  readonly folder: Folder | undefined;
  /** Whether the user has named the folder. Otherwise a service without state gets none for its tokens. */
  readonly isNamed: boolean;
  /** The database, if there is one. */
  readonly logs: LogStoreConfig | undefined;
  readonly ending: AbortSignal;
  readonly warn: (text: string) => void;
}

export async function pageSecretOf({ folder, isNamed, logs, ending, warn }: Places): Promise<PageSecret> {
  if (logs !== undefined) {
    // A folder that has nothing else needs no move.
    const former = folder && orUndefined(() => keyIn(folder.path));
    return remembered(await secretInDatabase(logs, former ?? newSecret(), ending), warn);
  }
  if (folder === undefined) return () => undefined;
  return remembered(() => (isNamed || existsSync(folder.path) ? secretInFolder(folder.path) : undefined), warn);
}

/** @throws the system's error */
function keyIn(folder: string): string {
  const file = join(folder, name, 'key');
  return checked(readFileSync(file, 'utf8'), file);
}

/** Calls `find` until it has a secret. While that throws, tokens work as they do without one, which is better than failed requests. */
function remembered(find: PageSecret, warn: (text: string) => void): PageSecret {
  let secret: string | undefined;
  let hasWarned = false;
  return () => {
    try {
      secret ??= find();
    } catch (error) {
      if (!hasWarned) warn(`page tokens work only in this process until their key can be kept: ${messageOf(error)}`);
      hasWarned = true;
    }
    return secret;
  };
}

/** Reads the secret from the folder, and creates it on first use. @throws the system's error */
function secretInFolder(folder: string): string {
  const file = join(folder, name, 'key');
  if (!existsSync(file)) {
    makeIgnoredDirectory(join(folder, name));
    writeOnce(file, newSecret());
  }
  return keyIn(folder);
}

/**
 * Creates the file atomically. If two copies of the service race, the first one wins, since a link replaces nothing.
 */
function writeOnce(file: string, text: string): void {
  const draft = `${file}.${newSecret()}`;
  try {
    writeFileSync(draft, text, { mode: 0o600, flush: true });
    try {
      linkSync(draft, file);
    } catch {
      if (!existsSync(file)) renameSync(draft, file); // Some file systems have no links.
    }
  } finally {
    rmSync(draft, { force: true });
  }
}

/**
 * Fetches the secret at the start, because tokens are made and read synchronously. If the database is unreachable,
 * retries until `signal` is aborted.
 */
async function secretInDatabase(logs: LogStoreConfig, offered: string, signal: AbortSignal): Promise<PageSecret> {
  let secret: string | undefined;
  let failure: unknown = new Error('the database has not answered yet');
  const firstAttempt = new Promise<void>((ended) => {
    const isTemporary = (error: unknown): boolean => {
      failure = error;
      ended();
      return true;
    };
    const fetch = async (): Promise<void> => {
      secret = await fetchSecret(logs, offered);
      ended();
    };
    retry(fetch, { clock, signal, backoff: { first: 250, max: 5_000 }, isTemporary }).catch(() => undefined);
  });
  await within(firstAttempt, { ms: patienceMs, clock });
  return () => {
    if (secret === undefined) throw failure;
    return secret;
  };
}

async function fetchSecret(logs: LogStoreConfig, offered: string): Promise<string> {
  const { openLogs } = await import('@muster/log');
  // The node reports outages and unsafe settings.
  const store = await openLogs({ ...logs, report: () => undefined });
  try {
    return await firstEntry(store, offered);
  } finally {
    await store.close();
  }
}

/** Brings the secret of a folder into a database, unless that has one. */
export async function movePageSecret(folder: string, store: LogStore): Promise<void> {
  if (existsSync(join(folder, name, 'key'))) await firstEntry(store, keyIn(folder));
}

async function firstEntry(store: LogStore, offered: string): Promise<string> {
  const log = store.open(`/${name}`);
  for (;;) {
    for await (const { value } of log.read()) return checked(Buffer.from(value).toString(), `the log ${log.name}`);
    await log.append([Buffer.from(offered)], { after: 0 }).catch((error: { readonly code?: string }) => {
      if (error.code !== 'conflict') throw error;
    });
  }
}
