// Finds the files that the paths of a table name on this node.
import { readdirSync, statSync } from 'node:fs';
import { dirname, join, relative, resolve, sep } from 'node:path';
import { badOptions, ClusterError, LruCache } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import { replicaOf } from '../connections.ts';
import type { FileSource } from './declaration.ts';
import type { Session } from './engine.ts';
import { escaped, kindOf } from './file-options.ts';

export interface LocalFile {
  /** The same on all nodes, wherever they have mounted the files. */
  readonly name: string;
  readonly path: string;
  readonly ino: number;
  readonly size: number;
  readonly mtimeMs: number;
  readonly ctimeMs: number;
}

const matches = new LruCache<string, readonly string[]>(2 ** 22);

export async function findFiles(
  table: string,
  { path: given }: FileSource,
  ctx: JobContext,
  session: Session,
): Promise<LocalFile[]> {
  const isOwn = typeof given === 'function';
  const files = new Map<string, LocalFile>();
  for (const [at, each] of [isOwn ? given(replicaOf(ctx)) : given].flat().entries()) {
    if (/^[a-z][a-z\d+]+:\/\//i.test(each))
      throw badOptions(
        `The table "${table}" names the URL ${each.replace(/(?<=\/\/)[^/]*@|\?.*=.*/g, '')}; mount or copy its files, and give their path.`,
      );
    const pattern = resolve(isOwn ? ctx.dataDir : '.', each);
    const { root, paths } = await expand(pattern, session);
    // A replica that lacks its files must not pass for an empty one.
    if (paths.length === 0)
      throw new ClusterError(
        'unavailable',
        `The table "${table}" has no file at ${pattern}. ${isOwn ? 'For a shard without rows, let its function return []' : 'Relative paths begin in the directory of jobs (the option directory, or --directory)'}.`,
      );
    for (const path of paths) {
      const stats = statSync(path, { throwIfNoEntry: false });
      if (stats === undefined) continue;
      const name = `${at} ${relative(root, path).replaceAll(sep, '/')}`;
      files.set(path, { name, path, ino: stats.ino, size: stats.size, mtimeMs: stats.mtimeMs, ctimeMs: stats.ctimeMs });
    }
  }
  const kinds = new Set([...files.keys()].map(kindOf));
  if (kinds.size > 1)
    throw badOptions(`The table "${table}" has ${[...kinds].join(' and ')} files; give it a path for one kind.`);
  return [...files.values()];
}

async function expand(path: string, session: Session): Promise<{ root: string; paths: readonly string[] }> {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats?.isDirectory() === false) return { root: dirname(path), paths: [path] };
  const root = stats ? path : dirname(path.replace(/[*?[].*/s, '*'));
  const all = await glob(root, stats ? join(escaped(path), '**') : path, session);
  const visible = all.filter((file) => !isHidden(file, path));
  if (stats === undefined) return { root, paths: visible };
  // Beside other files, JSON is what their writer has noted about them.
  const tabular = visible.filter((file) => kindOf(file) === 'csv' || /\.parquet$/i.test(file));
  return { root, paths: tabular.length > 0 ? tabular : visible.filter((file) => kindOf(file) === 'json') };
}

/** In a folder of plain files, their names decide what matches. To read those is far cheaper than to ask DuckDB. */
async function glob(root: string, pattern: string, session: Session): Promise<readonly string[]> {
  const before = plainNamesIn(root);
  const key = `${pattern}\0${before}`;
  const known = matches.get(key);
  if (known) return known;
  const rows = await session.rows<{ file: string }>('SELECT file FROM glob($1) ORDER BY file', [pattern]);
  const paths = rows.map(({ file }) => file);
  if (before && before === plainNamesIn(root)) matches.set(key, paths, key.length + paths.join().length);
  return paths;
}

function plainNamesIn(folder: string): string | undefined {
  try {
    const entries = readdirSync(folder, { withFileTypes: true });
    return entries.every((entry) => entry.isFile()) ? entries.map(({ name }) => name).join('/') : undefined;
  } catch {
    return undefined;
  }
}

/** Writers keep unfinished files and their own records under such names. It counts only if the pattern does not ask for it. */
function isHidden(file: string, pattern: string): boolean {
  const isAsked = (name: string): boolean =>
    pattern.split(sep).some((part) => part === name || (part[0] === name[0] && /[*?[]/.test(part)));
  return file.split(sep).some((name) => /^[._][^=]*$/.test(name) && !isAsked(name));
}
