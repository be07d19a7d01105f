// The secret of the page tokens of `Cluster.start`. That of its node ends with the process, and opens the node to whoever has it.
import { messageOf, retry, systemClock as clock, systemEntropy, within } from '@muster/base';
import type { LogStore, LogStoreConfig } from '@muster/log';
import { existsSync, linkSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Undefined: there is no place to keep it. */
export type PageSecret = () => string | undefined;

export const pageAdvice =
  'Tokens of Cluster.start end with their process, unless it keeps their key in the option dataDir or database.';

/** The name of its folder and of its log. */
const name = 'page-tokens';

/** How long a start waits for the database. */
const patienceMs = 3_000;

const newSecret = (): string => Buffer.from(systemEntropy.bytes(32)).toString('hex');

function checked(secret: string, place: string): string {
  if (/^[0-9a-f]{64}$/.test(secret)) return secret;
  throw new Error(`${place} is damaged; remove it`);
}

/** Calls `find` until it has a secret. While that throws, tokens work as they do without one, which is better than failed requests. */
export function remembered(find: PageSecret, warn: (text: string) => void): PageSecret {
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

/** The first token makes it. @throws the system's error */
export function secretInFolder(folder: string, makeDirectory: (path: string) => void): string {
  const file = join(folder, name, 'key');
  if (!existsSync(file)) {
    makeDirectory(join(folder, name));
    writeOnce(file, newSecret());
  }
  return checked(readFileSync(file, 'utf8'), file);
}

/** Of two copies, the first one wins, since a link replaces nothing. */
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

/** Tokens are made and read synchronously, so it is fetched at the start. A database that is away is asked until `signal` is aborted. */
export async function secretInDatabase(logs: LogStoreConfig, signal: AbortSignal): Promise<PageSecret> {
  let secret: string | undefined;
  let failure: unknown = new Error('the database has not answered yet');
  const firstAttempt = new Promise<void>((ended) => {
    const isTemporary = (error: unknown): boolean => {
      failure = error;
      ended();
      return true;
    };
    const fetch = async (): Promise<void> => {
      secret = await fetchSecret(logs);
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

async function fetchSecret(logs: LogStoreConfig): Promise<string> {
  const { openLogs } = await import('@muster/log');
  // The node reports outages and unsafe settings.
  const store = await openLogs({ ...logs, report: () => undefined });
  try {
    return await firstEntry(store, newSecret());
  } finally {
    await store.close();
  }
}

/** Brings the secret of a folder into a database, unless that has one. */
export async function movePageSecret(folder: string, store: LogStore): Promise<void> {
  const file = join(folder, name, 'key');
  if (existsSync(file)) await firstEntry(store, checked(readFileSync(file, 'utf8'), file));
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
