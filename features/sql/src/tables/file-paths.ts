// Finds the files that the paths of a table name on this node.
import { existsSync, readdirSync, statSync } from 'node:fs';
import { basename, dirname, join, relative, resolve, sep } from 'node:path';
import { badOptions, ClusterError, LruCache } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import { replicaOf } from '../connections.ts';
import type { FileSource } from './declaration.ts';
import type { Session } from './engine.ts';
import { type LocalFile, textAt } from './file-ends.ts';
import { isOfLog, logFolders, sortOut } from './file-folders.ts';
import { escaped, type FileKind, kindOf } from './file-options.ts';

const matches = new LruCache<string, readonly string[]>(2 ** 22);

export async function findFiles(
  table: string,
  { path: given, format }: FileSource,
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
    const { root, paths, kind, candidates } = await expand(table, pattern, format, session);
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
      const { ino, size, mtimeMs, ctimeMs } = stats;
      const isCandidate = candidates?.has(path) ?? false;
      files.set(path, {
        name,
        path,
        kind: kind ?? kindOf(path) ?? 'parquet',
        isCandidate,
        ino,
        size,
        mtimeMs,
        ctimeMs,
      });
    }
  }
  const kinds = new Map([...files.values()].map(({ kind, path }) => [kind, path]));
  if (kinds.size > 1)
    throw badOptions(
      `The table "${table}" has ${[...kinds.keys()].join(' and ')} files, such as ${[...kinds.values()].join(' and ')}; give it a path for one kind.`,
    );
  return [...files.values()];
}

interface Expanded {
  readonly root: string;
  readonly paths: readonly string[];
  /** Undefined: the name of each file tells. */
  readonly kind: FileKind | undefined;
  readonly candidates?: ReadonlySet<string>;
}

async function expand(table: string, path: string, format: FileKind | undefined, session: Session): Promise<Expanded> {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats?.isDirectory() === false) return { root: dirname(path), paths: [path], kind: format };
  const root = stats ? path : dirname(path.replace(/[*?[].*/s, '*'));
  const all = await glob(root, stats ? join(escaped(path), '**') : path, session);
  const log = all.find(isOfLog) ?? logAbove(root);
  if (log !== undefined)
    throw badOptions(
      `The table "${table}" is in a folder that a table format manages with the log ${log}, so some of its files may be outdated. Export its rows, or list its current files.`,
    );
  const visible = all.filter((file) => !isHidden(file, path));
  if (stats === undefined) return { root, paths: visible, kind: format };
  const { kind, members, candidates, refusal } = sortOut(visible, format);
  if (refusal !== undefined) throw badOptions(`The table "${table}" ${refusal}.`);
  const kept = new Set([...members, ...candidates]);
  const paths = visible.filter((file) => kept.has(file));
  return {
    root,
    paths,
    kind: kind ?? paths.map(kindIn).find((each) => each !== 'csv') ?? 'csv',
    candidates: new Set(candidates),
  };
}

/** Finds a table format's log in this folder or above a partition or `data` folder, which a pattern may miss. */
function logAbove(folder: string): string | undefined {
  const logs = logFolders.map((name) => join(folder, name)).filter(existsSync);
  const log = logs.find(
    (path) =>
      plainNamesIn(path)
        ?.split('/')
        .some((name) => isOfLog(join(path, name))) ?? isOfLog(path + sep),
  );
  return log ?? (/=|^data$/.test(basename(folder)) ? logAbove(dirname(folder)) : undefined);
}

/** Guesses the format from the first bytes, for a file whose name does not show it. */
export function kindIn(path: string): FileKind {
  const start = textAt(path, 0, 64);
  return start.startsWith('PAR1') ? 'parquet' : /^(\xEF\xBB\xBF)?\s*(\[\s*)?\{/.test(start) ? 'json' : 'csv';
}

/** Expands a pattern with DuckDB. For a folder of only plain files, the result is cached until their names change. */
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

/**
 * Whether a part of the path begins with `.` or `_`, and the pattern does not ask for it. Writers keep unfinished files
 * and their own records under such names.
 */
function isHidden(file: string, pattern: string): boolean {
  const isAsked = (name: string): boolean =>
    pattern.split(sep).some((part) => part === name || (part[0] === name[0] && /[*?[]/.test(part)));
  return file.split(sep).some((name) => /^[._][^=]*$/.test(name) && !isAsked(name));
}
