/** Finds out which files a jobs module consists of, and when they change. */
import { existsSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { dirname, extname, join, resolve, sep } from 'node:path';

/** The code that may precede a name that is relative to the file: `new URL(` and `join(__dirname,`. */
const beside = String.raw`new URL\(\s*|[\w.]+\(\s*__dirname,\s*`;

/** A match in a comment costs no more than polling one more file. */
const importPattern = new RegExp(
  String.raw`\b(?=(?:from|import|require)\s*\(?\s*(?:/\*(?:[^*]|\*(?!/))*\*/\s*)*(${beside})?(["'\x60])([^"'\x60\n]+)\2)`,
  'g',
);

/** The extensions that `require` and `tsx` try for a name without one. */
const endings = ['.cjs', '.json', ...['.js', '.jsx', '.ts', '.tsx'].flatMap((ending) => [ending, `/index${ending}`])];

/**
 * The module, the files that it imports, and theirs. Files of installed packages are left out, but not those of packages that are
 * linked, as in a workspace. A file that is missing is included, because it may come.
 */
export function sourcesOf(module: string): ReadonlySet<string> {
  const found = new Set([module]);
  const places: FileStamps = new Map();
  const aliases = aliasesIn(nearest('tsconfig.json', module));
  // Grows during the loop.
  for (const path of found) {
    // Node follows a link before it looks for what the file imports.
    const from = realPathOf(path) ?? path;
    for (const [, isBeside, , name = ''] of textOf(from).matchAll(importPattern))
      for (const candidate of candidates(isBeside ? `./${name}` : name, from, aliases, places)) found.add(candidate);
  }
  return found;
}

function candidates(name: string, from: string, aliases: Aliases, places: FileStamps): string[] {
  if (/^(?:\.{0,2}\/|\.{1,2}$)/.test(name)) {
    const path = resolve(dirname(from), name);
    return [...filesFor(path), ...(existsSync(join(path, 'package.json')) ? exportsOf(path, '.') : [])];
  }
  if (name.startsWith('node:')) return [];
  const file = nearest('package.json', from);
  const { name: own, imports } = settingsIn(file);
  const isOwn = typeof own === 'string' && `${name}/`.startsWith(`${own}/`);
  const mapped = name.startsWith('#') ? imports : undefined;
  return [
    ...[...aliasesOf(mapped, dirname(file)), ...aliases].flatMap((alias) => pathFor(name, alias)).flatMap(filesFor),
    ...(isOwn ? exportsOf(dirname(file), `.${name.slice(own.length)}`) : []),
    // `imports` may name packages too.
    ...[name, ...textsIn(mapped)].flatMap((one) => (one.startsWith('.') ? [] : entriesOf(one, dirname(from), places))),
  ];
}

function filesFor(path: string): string[] {
  // Loaders of TypeScript find `a.ts` under the name `a.js`.
  if (/^\.(?:[cm]?[jt]sx?|json)$/.test(extname(path)))
    return [path, path.replace(/js$/, 'ts'), path.replace(/jsx?$/, 'tsx')];
  return [path, ...endings.map((ending) => path + ending)];
}

/** A name and the path for which it stands. Both may have a `*`. */
type Alias = readonly [name: string, path: string];
type Aliases = readonly Alias[];

function pathFor(name: string, [pattern, path]: Alias): string[] {
  const [head = '', tail] = pattern.split('*');
  if (tail === undefined) return name === pattern ? [path] : [];
  const fits = name.startsWith(head) && name.endsWith(tail);
  return fits ? [path.replace('*', () => name.slice(head.length, name.length - tail.length))] : [];
}

/** The `paths` and the `baseUrl` of a tsconfig.json, and of those that it extends. */
function aliasesIn(config: string): Aliases {
  const files = new Set([config]);
  let base: string | undefined;
  let named: { readonly paths: unknown; readonly dir: string } | undefined;
  // Grows during the loop.
  for (const file of files) {
    const { compilerOptions, extends: parents } = settingsIn(file);
    const { baseUrl, paths } = { ...(compilerOptions as Record<string, unknown>) };
    const dir = dirname(file);
    if (typeof baseUrl === 'string') base ??= resolve(dir, baseUrl);
    if (paths !== undefined) named ??= { paths, dir };
    for (const parent of [...textsIn(parents)].toReversed())
      files.add(parentOf(file, parent.replace(/(?:\.json)?$/, '.json')));
  }
  return [...(named ? aliasesOf(named.paths, base ?? named.dir) : []), ...(base ? aliasesOf({ '*': '*' }, base) : [])];
}

/** A tsconfig.json may extend that of a package. */
function parentOf(config: string, name: string): string {
  if (/^[./]/.test(name)) return resolve(dirname(config), name);
  const file = nearest(join('node_modules', name), config);
  return realPathOf(file) ?? resolve(dirname(config), name);
}

function aliasesOf(table: unknown, dir: string): Aliases {
  return Object.entries(typeof table === 'object' ? (table ?? {}) : {}).flatMap(([name, to]) =>
    Array.from(textsIn(to), (path): Alias => [name, resolve(dir, path)]),
  );
}

/** The file of this name in the nearest folder above a path. Empty: there is none. */
function nearest(name: string, path: string): string {
  const dir = dirname(path);
  if (dir === path) return '';
  return existsSync(join(dir, name)) ? join(dir, name) : nearest(name, dir);
}

/** JSON that may have comments, and commas after last entries. */
function settingsIn(file: string): Record<string, unknown> {
  const plain = textOf(file)
    .replaceAll(/("(?:[^"\\]|\\.)*")|\/\/.*|\/\*[^]*?\*\//g, '$1')
    .replaceAll(/,(?=\s*[}\]])/g, '');
  try {
    return { ...(JSON.parse(plain.trim()) as object) };
  } catch {
    return {};
  }
}

/** A cache of package lookups: the real folder for each path that was tried, if it exists. */
type FileStamps = Map<string, string | undefined>;

/** The files of a linked package that a name may stand for. */
function entriesOf(name: string, from: string, places: FileStamps): string[] {
  const [folder] = /^(?:@[^/]+\/)?[^/]+/.exec(name) ?? [];
  if (folder === undefined) return [];
  for (let dir = from; ; dir = dirname(dir)) {
    const place = join(dir, 'node_modules', folder);
    if (!places.has(place)) places.set(place, realPathOf(place));
    const found = places.get(place);
    if (found !== undefined)
      return found.split(sep).includes('node_modules') ? [] : exportsOf(found, `.${name.slice(folder.length)}`);
    if (dir === dirname(dir)) return [];
  }
}

/** `inside`: the name without that of the package, such as `.` or `./tax.js`. */
function exportsOf(folder: string, inside: string): string[] {
  const { main = 'index.js', exports } = settingsIn(join(folder, 'package.json'));
  const named = [...textsIn([main, exports, inside === '.' ? [] : inside])].filter((path) => !path.includes('*'));
  const matched = aliasesOf(exports, folder).flatMap((alias) => pathFor(inside, alias));
  return [...named.map((path) => resolve(folder, path)), ...matched].flatMap(filesFor);
}

function* textsIn(value: unknown): Generator<string> {
  if (typeof value === 'string') yield value;
  else if (typeof value === 'object' && value !== null) for (const part of Object.values(value)) yield* textsIn(part);
}

function textOf(path: string): string {
  try {
    return /\.(?:[cm]?[jt]sx?|json)$/.test(path) && existsSync(path) ? readFileSync(path, 'utf8') : '';
  } catch {
    return '';
  }
}

function realPathOf(path: string): string | undefined {
  try {
    // An error for each missing one would take most of the time.
    return existsSync(path) ? realpathSync(path) : undefined;
  } catch {
    return undefined;
  }
}

/** The files that npm, pnpm and Yarn write last when they install packages. */
const receipts = ['.package-lock.json', '.modules.yaml', '.yarn-integrity', '.yarn-state.yml', '../.pnp.cjs'];

/** The files that change when packages are installed for a module. */
function receiptsFor(path: string): string[] {
  const dir = dirname(path);
  return dir === path ? [] : [...receipts.map((name) => join(dir, 'node_modules', name)), ...receiptsFor(dir)];
}

/** Changes when one of the files is written, replaced, removed or restored. */
export function stateOf(files: Iterable<string>): string {
  return Array.from(files, (path) => {
    // A guessed path may lead through a file, or be too long.
    const stats = existsSync(path) ? statSync(path, { throwIfNoEntry: false }) : undefined;
    return stats && `${stats.ino} ${stats.mtimeMs} ${stats.size}`;
  }).join();
}

/**
 * Milliseconds between two polls of the files. File systems report changes too, but not those of all mounted folders.
 */
const interval = 100;

/**
 * Polls the files of a module until `end` is aborted. Yields them at first, and whenever one was saved or packages
 * were installed, and undefined for each poll that finds nothing new. Files that are saved together count as one
 * change, because it waits for a poll without another one.
 */
export async function* savesOf(
  module: string,
  { pause, end }: { readonly pause: (ms: number) => Promise<unknown>; readonly end: AbortSignal },
): AsyncGenerator<ReadonlySet<string> | undefined> {
  let loaded = '';
  let last = '';
  let files = new Set<string>() as ReadonlySet<string>;
  const installed = receiptsFor(realPathOf(module) ?? module);
  const poll = (): string => stateOf([...files, ...installed]);
  for (let isFirst = true; !end.aborted; isFirst = false) {
    const now = poll();
    if (isFirst || (now !== loaded && now === last)) {
      files = sourcesOf(module);
      loaded = last = poll();
      yield files;
    } else {
      last = now;
      yield undefined;
    }
    await pause(interval);
  }
}
