/** Finds out which files a jobs module consists of, and when they change. */
import { readFileSync, realpathSync, statSync } from 'node:fs';
import { dirname, extname, join, resolve, sep } from 'node:path';
import type { Terminal } from '../commands/command.ts';

/** A match in a comment costs no more than a look at one more file. */
const importPattern = /\b(?:from|import|require)\s*\(?\s*(["'])([^"'\n]+)\1/g;

/** What `require` and `tsx` try for a name without an ending. */
const endings = ['.js', '.cjs', '.json', '/index.js', '.ts', '.tsx', '/index.ts'];

/**
 * The module, the files that it imports, and theirs. Files of installed packages are left out, but not those of packages that are
 * linked, as in a workspace. A file that is missing is included, because it may come.
 */
export function sourcesOf(module: string): ReadonlySet<string> {
  const found = new Set([module]);
  // Grows during the loop.
  for (const path of found)
    for (const [, , name = ''] of textOf(path).matchAll(importPattern))
      for (const candidate of candidates(name, path)) found.add(candidate);
  return found;
}

function candidates(name: string, from: string): string[] {
  if (!/^\.{0,2}\//.test(name)) return entriesOf(name, dirname(from));
  const path = resolve(dirname(from), name);
  // Loaders of TypeScript find `a.ts` under the name `a.js`.
  if (/^\.(?:[cm]?[jt]sx?|json)$/.test(extname(path)))
    return [path, path.replace(/js$/, 'ts'), path.replace(/jsx?$/, 'tsx')];
  return [path, ...endings.map((ending) => path + ending)];
}

/** The files that a linked package exports. */
function entriesOf(name: string, from: string): string[] {
  const [folder] = /^(?:@[^/]+\/)?[^/]+/.exec(name) ?? [];
  if (folder === undefined || name.startsWith('node:')) return [];
  for (let dir = from; ; dir = dirname(dir)) {
    const found = realPathOf(join(dir, 'node_modules', folder));
    if (found !== undefined) return found.split(sep).includes('node_modules') ? [] : exportsOf(found);
    if (dir === dirname(dir)) return [];
  }
}

function exportsOf(folder: string): string[] {
  try {
    const { main = 'index.js', exports } = JSON.parse(textOf(join(folder, 'package.json'))) as Record<string, unknown>;
    return [...textsIn([main, exports])].filter((path) => !path.includes('*')).map((path) => resolve(folder, path));
  } catch {
    return [];
  }
}

function* textsIn(value: unknown): Generator<string> {
  if (typeof value === 'string') yield value;
  else if (typeof value === 'object' && value !== null) for (const part of Object.values(value)) yield* textsIn(part);
}

function textOf(path: string): string {
  try {
    return /\.(?:[cm]?[jt]sx?|json)$/.test(path) ? readFileSync(path, 'utf8') : '';
  } catch {
    return '';
  }
}

function realPathOf(path: string): string | undefined {
  try {
    return realpathSync(path);
  } catch {
    return undefined;
  }
}

/** Changes when one of the files is written, replaced, removed or restored. */
function stateOf(files: Iterable<string>): string {
  return Array.from(files, (path) => {
    const stats = statSync(path, { throwIfNoEntry: false });
    return stats && `${stats.ino} ${stats.mtimeMs} ${stats.size}`;
  }).join();
}

/** Milliseconds between two looks at the files. File systems report changes too, but not those of all mounted folders. */
const interval = 100;

/**
 * Looks at the files of a module until the command is to end. Yields them at first and whenever one was saved, and undefined for each look
 * that finds nothing new. Files that are saved together count as one change, because it waits for a look without another one.
 */
export async function* savesOf(
  module: string,
  { pause, end }: Pick<Terminal, 'pause' | 'end'>,
): AsyncGenerator<ReadonlySet<string> | undefined> {
  let [loaded, last] = ['', ''];
  let files = new Set<string>() as ReadonlySet<string>;
  for (let isFirst = true; !end.aborted; isFirst = false) {
    const now = stateOf(files);
    if (isFirst || (now !== loaded && now === last)) {
      files = sourcesOf(module);
      loaded = last = stateOf(files);
      yield files;
    } else {
      last = now;
      yield undefined;
    }
    await pause(interval);
  }
}
