// Takes the imprint of a jobs module: finds its source files by following their imports, copies them, and records how
// each import resolved. Later executors replay it to run the same version.

import { orUndefined } from '@muster/base';
import { lstatSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, extname, isAbsolute, join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { types } from 'node:util';
import { compileFunction } from 'node:vm';
import { digestOf, type Source } from './digest.ts';
import type { Imprint } from './imprint.ts';
import { edge, imprintFile, resolved, stampOf } from './imprint.ts';
import { isMuster } from './own-build.ts';
import { above } from './typescript.ts';

/** Maximum size of all files in bytes. For a larger jobs module, no imprint is taken. */
const maxBytes = 64 * 2 ** 20;

/** Other files, such as native code, are loaded from their original location. */
const copied = /\.(?:[cm]?[jt]s|[jt]sx|json)$/;

/** White space and comments. */
const gap = String.raw`(?:\s|/\*(?:[^*]|\*(?!/))*\*/|//[^\n]*\n)*`;

/**
 * The names that a source file may import. Names in dynamic imports count only if they are relative. A match consumes
 * nothing, so a false one in a comment or string hides no other.
 */
const importPattern = new RegExp(
  String.raw`\b(?=(?:from|import(?:\s*\(${gap}(?:(new URL\()|(?=["'\x60]\.)))?|(require)\s*\()${gap}` +
    String.raw`(["']|(?<=\(\s*)\x60)((?:(?!\3).){1,1000})\3)`,
  'g',
);

/** `import('name')` of a package, but not in a comment, and not as a type. */
const lazyPattern = new RegExp(
  String.raw`\bimport(?<!typeof import|(?:^|\s)//.*|^[ \t]*/?\*.*)\s*\(${gap}` +
    String.raw`(["'\x60])([^./"'\x60][^"'\x60]*)\1(?!\s*\)\.(?!then\b|catch\b))`,
  'gm',
);

/** The syntax by which an ES module in TypeScript is recognised. */
const esmPattern = /(?:^|[;}]|\*\/)\s*(?:import|export)\b/m;

export interface TakeOptions {
  /** The directory of the imprint. */
  readonly dir: string;
  /** The URL of the jobs module without symbolic links. */
  readonly entry: string;
  /** In ms since 1970, before this process loaded anything. */
  readonly since: number;
  /** The name of the release, which stands before the digest of its files. */
  readonly named?: string | undefined;
  readonly folder?: Imprint['folder'];
}

/**
 * Copies the files that this process has loaded its jobs from, so that other executors can load the same version later. Returns its release.
 * @throws Error if that is not possible.
 */
export async function takeImprint({ dir, entry, since, named, folder }: TakeOptions): Promise<string> {
  const cache = requiredModules();
  const stamps: Record<string, string> = {};
  const copies: Record<string, string> = {};
  const names: Record<string, readonly string[]> = {};
  const imports: Record<string, string> = {};
  const requires: Record<string, string> = {};
  const imported = new Map<string, string>();
  const sources = new Map<string, Source>();
  const packageOf = packageFinder();
  const main = fileURLToPath(entry);
  let count = 0;
  let size = 0;
  mkdirSync(dir, { recursive: true });
  // Grows during the loop.
  const paths = new Set([main, ...Object.keys(cache)]);
  for (const path of paths) {
    const bytes = copied.test(path) ? orUndefined(() => readFileSync(path)) : undefined;
    if (bytes === undefined) continue;
    stamps[path] = stampOf(path);
    // Unlike mtime, ctime cannot be set.
    if (lstatSync(path).ctimeMs >= since) throw new Error(`${path} has changed while it was loaded`);
    size += bytes.length;
    if (size > maxBytes) throw new Error(`it is loaded from more than ${maxBytes / 2 ** 20} MiB`);
    const source: Source = { text: bytes.toString(), imports: [] };
    if (!packageOf(path).mayDiffer || packageOf(path).file === packageOf(main).file) sources.set(path, source);
    const text = path.endsWith('.json') ? '' : source.text;
    if (!path.includes('node_modules') || packageOf(path).file === packageOf(main).file)
      source.packages = lazyPackages(path, text, packageOf);
    const exported: unknown = cache[path]?.exports;
    const kind = isCommonJs(path, text, exported, packageOf) ? 'c' : 'm';
    copies[path] = `${(count += 1)}${endingOf(path, kind)}`;
    writeFileSync(join(dir, copies[path]), bytes);
    if (kind === 'c' && exported !== undefined && text !== '') names[path] = namesOf(exported, text);
    for (const { name, found, url } of resolvedImports(path, text, cache, kind === 'c')) {
      if (url === undefined) requires[edge(path, name)] = found;
      else imports[edge(path, name)] = url;
      // A compiler may have made `require` of it, and would run the file a second time.
      if (url !== undefined && (kind === 'm' || !/\.(?:[cm]?ts|tsx)$/.test(entry))) imported.set(found, url);
      paths.add(found);
      source.imports.push(found);
      // Its package.json decides which file the name resolves to.
      if (!name.startsWith('.')) paths.add(packageOf(found).file);
      for (const link of linksTo(found, name, path)) stamps[link] = stampOf(link);
    }
    // Adds the files that it has required by a computed name.
    for (const { filename } of cache[path]?.children ?? []) source.imports.push(filename);
  }
  for (const [path, url] of imported) {
    // One that ran under another name would run again.
    if (!(path in names) || cache[path]?.filename !== path) continue;
    const namespace = (await import(url).catch(() => undefined)) as object | undefined;
    if (namespace !== undefined) names[path] = Object.keys(namespace).filter((name) => name !== 'default');
  }
  // The digest is always included, so that changed code is a new release even if its name was not updated.
  const release = `${named ? `${named}+` : ''}${digestOf(main, sources)}`;
  const imprint: Imprint = { entry, release, folder, stamps, copies, names, imports, requires };
  writeFileSync(imprintFile(dir), JSON.stringify(imprint));
  return release;
}

/** The name and version of each package that a file may load when a job needs it, by the path of its entry. */
function lazyPackages(path: string, text: string, packageOf: (path: string) => Package): Map<string, string> {
  const packages = new Map<string, string>();
  for (const [, , name = ''] of text.matchAll(lazyPattern)) {
    const found = orUndefined(() => fileURLToPath(resolved(name, pathToFileURL(path).href)));
    if (found === undefined) continue;
    // The nearest package.json may only say which kind its modules are.
    const owner = above(found, 'package.json')
      .map(packageOf)
      .find(({ label }) => label !== undefined);
    if (owner?.label !== undefined && !owner.mayDiffer && owner.file !== packageOf(path).file)
      packages.set(found, owner.label);
  }
  return packages;
}

/** By path. On Node 20, tsx runs a CommonJS file that is imported under a `data:` URL, which ends with the path. */
function requiredModules(): NodeJS.Dict<NodeJS.Module> {
  const entries = Object.entries(createRequire(import.meta.url).cache).map(([key, module]) => {
    const [, path] = /^data:.*\?filePath=([^&]+)/.exec(key) ?? [];
    return [path === undefined ? key : decodeURIComponent(path), module] as const;
  });
  return Object.fromEntries(entries);
}

/** The name of a copy says which kind of module it is. JSX has no endings for that. */
function endingOf(path: string, kind: 'c' | 'm'): string {
  const ending = extname(path);
  return ending.endsWith('x') ? `.${kind}${ending}` : ending.replace(/^\.(?=[jt]s$)/, `.${kind}`);
}

/** `exported`: the exports of a module that `require` has loaded. */
function isCommonJs(path: string, text: string, exported: unknown, packageOf: (path: string) => Package): boolean {
  if (exported !== undefined) return !types.isModuleNamespaceObject(exported);
  if (!/\.[jt]sx?$/.test(path)) return /\.c[jt]s$/.test(path);
  if (packageOf(path).isModule) return false;
  return path.endsWith('.js') ? orUndefined(() => compileFunction(text)) !== undefined : !esmPattern.test(text);
}

interface Package {
  /** The path of its package.json. Empty: there is none. */
  readonly file: string;
  readonly isModule: boolean;
  /** `name@version`, if it has a name. */
  readonly label: string | undefined;
  /** Nodes of one release may have different files of it: it is Muster, or made for one platform. */
  readonly mayDiffer: boolean;
}

/** Finds the package that a file belongs to, once for each folder. */
function packageFinder(): (path: string) => Package {
  const known = new Map<string, Package>();
  return (path) => {
    let found = known.get(dirname(path));
    if (found !== undefined) return found;
    const [file = ''] = above(path, 'package.json');
    const said = orUndefined(() => JSON.parse(readFileSync(file, 'utf8').trim()) as Record<string, unknown>);
    const { type, name, version, os, cpu } = said ?? {};
    const mayDiffer = isMuster(String(name)) || (file.includes('node_modules') && (os ?? cpu) !== undefined);
    const label = typeof name === 'string' ? `${name}@${String(version)}` : undefined;
    found = { file, isModule: type === 'module', label, mayDiffer };
    known.set(dirname(path), found);
    return found;
  };
}

interface ResolvedImport {
  readonly name: string;
  /** The path of the file. */
  readonly found: string;
  /** Undefined: the file is required, not imported. */
  readonly url: string | undefined;
}

/** The files that the names in a source file resolve to. Missing ones are optional, or mentioned only in a comment. */
function* resolvedImports(path: string, text: string, cache: object, isCommon: boolean): Generator<ResolvedImport> {
  const from = pathToFileURL(path).href;
  const { resolve: required } = createRequire(path);
  for (const [, isUrl, isRequired, , written = ''] of text.matchAll(importPattern)) {
    const name = isUrl && !/^(?:[./]|\w+:)/.test(written) ? `./${written}` : written;
    const url = isRequired ? undefined : orUndefined(() => resolved(name, from));
    const file = url?.startsWith('file:') ? orUndefined(() => fileURLToPath(url)) : undefined;
    if (file !== undefined) yield { name, found: file, url };
    // In a CommonJS project, a compiler makes `require` of `import`.
    const found = isRequired || isCommon ? orUndefined(() => required(name)) : undefined;
    if (found !== undefined && isAbsolute(found) && (name.startsWith('.') || found in cache))
      yield { name, found, url: undefined };
  }
}

/** A guess at the names that Node would find, for a module that nobody is known to import. */
function namesOf(exported: unknown, source: string): string[] {
  const said = Array.from(source.matchAll(/\bexports(?:\.|, ?["'])([\p{IDC}$]+)/gu), ([, name = '']) => name);
  const all = new Set([...Object.keys(Object(exported)), ...said]);
  return [...all].filter((name) => name !== 'default' && /^[\p{IDS}_$][\p{IDC}$]*$/u.test(name));
}

/** The symbolic links on the way to an imported file. They may point to another version later. */
function linksTo(found: string, name: string, from: string): string[] {
  if (!/^[./]/.test(name)) return linkToPackage(name, from);
  const written = resolve(dirname(from), name);
  if (found.startsWith(written)) return [];
  const links = [];
  for (let path = written; path !== dirname(path); path = dirname(path))
    if (orUndefined(() => lstatSync(path))?.isSymbolicLink()) links.push(path);
  return links;
}

/** Some package managers link each package. */
function linkToPackage(name: string, from: string): string[] {
  const folder = /^(?:@[^/]+\/)?[^./#][^/]*/.exec(name)?.[0];
  if (folder === undefined) return [];
  for (let dir = dirname(from); ; dir = dirname(dir)) {
    const path = join(dir, 'node_modules', folder);
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats !== undefined) return stats.isSymbolicLink() ? [path] : [];
    if (dir === dirname(dir)) return [];
  }
}
