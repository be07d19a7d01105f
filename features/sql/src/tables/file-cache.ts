// Caches the analysis of a table's files, in this process and in the node's data directory. So only the first statement on a node reads all
// rows for it, whichever executor runs the next one.
import { createHash } from 'node:crypto';
import { mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { LruCache } from '@muster/base';
import type { Analysis } from './file-analysis.ts';

/** The analyses of a table's files, by path. */
type Known = ReadonlyMap<string, Analysis>;

/** Raise it if the spellings or the form of `Analysis` change. */
const version = 3;

/** An analysis of fewer bytes is repeated faster than it is saved. Each file counts as `bytesPerFile` more. */
const worthSaving = 2 ** 20;
const bytesPerFile = 2 ** 17;

/** The cache of a table that has not changed for this many ms is removed. */
const keptMs = 90 * 86_400_000;

const tables = new LruCache<string, { known: Known; unsaved: number }>(2 ** 18);

/** The path of the cache. `identity`: all that the analysis depends on, besides the files. */
export function cachePathOf(dataDir: string, identity: unknown): string {
  const hash = createHash('sha256').update(JSON.stringify([version, identity]));
  return join(dataDir, '.sql-files', `${hash.digest('hex').slice(0, 32)}.json`);
}

export async function recall(cachePath: string): Promise<Known> {
  const known = tables.get(cachePath)?.known;
  if (known) return known;
  try {
    return new Map(JSON.parse(await readFile(cachePath, 'utf8')) as [string, Analysis][]);
  } catch {
    return new Map();
  }
}

/** `known` replaces `before`, so files that are gone are forgotten. */
export async function remember(cachePath: string, before: Known, known: Known): Promise<void> {
  let unsaved = tables.get(cachePath)?.unsaved ?? 0;
  for (const [path, analysis] of known) {
    const earlier = before.get(path);
    const growth = analysis.body.length - (earlier?.body.length ?? 0);
    if (analysis !== earlier) unsaved += bytesPerFile + (growth > 0 ? growth : analysis.body.length);
  }
  const isDue = unsaved >= worthSaving;
  tables.set(cachePath, { known, unsaved: isDue ? 0 : unsaved }, known.size + 1);
  // On a full or read-only disk, the next executor learns it again.
  if (isDue) await save(cachePath, known).catch(() => undefined);
}

async function save(cachePath: string, known: Known): Promise<void> {
  const folder = dirname(cachePath);
  const draft = `${cachePath}.${process.pid}`;
  await mkdir(folder, { recursive: true });
  await writeFile(draft, JSON.stringify([...known]), { mode: 0o600 });
  await rename(draft, cachePath);
  for (const name of await readdir(folder))
    if ((await stat(join(folder, name))).mtimeMs < Date.now() - keptMs) await rm(join(folder, name));
}
