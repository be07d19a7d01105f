// Pins the installed build of Muster for the processes that a node starts later. See `PinnedBuild`.
import { lstatSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync, type Stats } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { dirname, join, sep } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { Original } from './file-copies.ts';
import { FileCopies } from './file-copies.ts';

/** Packages for logging and certificates, which later processes do not need. */
const unneeded = ['pino', 'node-forge'];
/** Folders without code that runs in a cluster. */
const skipped = ['node_modules', 'src', 'test', 'testkit', 'types'];

/** The start of this process, comparable with the times of files. */
// oxlint-disable-next-line no-restricted-globals
const processStart = performance.timeOrigin;

interface KeptFile extends Original {
  /** `muster/lib/rexi/index.js` */
  readonly name: string;
  /** Changes with the file. */
  version: string;
}

/**
 * Keeps a copy of the build that was installed when this process started. Processes that it starts later must use the same build,
 * although another one may have been installed meanwhile, or none for some seconds.
 *
 * The copy is written out as files only if the installed ones have changed.
 */
export class PinnedBuild {
  readonly #files: ReadonlyMap<string, KeptFile>;
  /** The folder with packages that are not kept, e.g. clients of stores. */
  readonly #others: string;
  /** @internal */
  readonly copies: FileCopies;

  private constructor(files: ReadonlyMap<string, KeptFile>, copies: FileCopies, others: string) {
    this.#files = files;
    this.copies = copies;
    this.#others = others;
  }

  /**
   * Reads the packages that a module needs. `loadRest` loads what this process may still need from them. Undefined: this is
   * impossible, or the installed build has already changed.
   */
  static async take(module: string, loadRest?: () => Promise<void>): Promise<PinnedBuild | undefined> {
    try {
      const files = new Map<string, KeptFile>();
      const packages = await packagesFrom(fileURLToPath(module));
      for (const [name, dir] of packages) {
        await turn();
        if (name === 'muster') listOwn(dir, files);
        else listAll(dir, name, files);
      }
      const copies = new FileCopies([...files.values()]);
      if ([...files.values()].some(({ path, version }) => versionOf(statsOf(path)) !== version)) return undefined;
      await loadRest?.();
      const [others = ''] = [...packages]
        .filter(([name]) => name !== 'muster')
        .map(([name, dir]) => parentOf(name, dir));
      return new PinnedBuild(files, copies, others);
    } catch {
      return undefined;
    }
  }

  /** Whether the installed files still belong to this build. */
  get isInstalled(): boolean {
    return [...this.#files.values()].every((file) => isUnchanged(file, this.copies));
  }

  /** Writes the build into `root`, a new folder without siblings. */
  write(root: string): void {
    for (const file of this.#files.values()) {
      const path = join(root, 'node_modules', file.name);
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
      writeFileSync(path, this.copies.of(file), { mode: 0o600 });
    }
    // Other packages are found one folder further up.
    if (this.#others !== '') link(this.#others, join(dirname(root), 'node_modules'));
  }

  /** The path of a module in a folder that `write` filled. */
  pathIn(root: string, module: string): string {
    const path = fileURLToPath(module);
    const file = this.#files.get(path);
    return file === undefined ? path : join(root, 'node_modules', file.name);
  }
}

/** Windows lets every user make junctions, but not symbolic links. Without links the build runs too, until it imports another package. */
function link(target: string, path: string): void {
  try {
    symlinkSync(target, path, 'junction');
  } catch (error) {
    if (!['ENOTSUP', 'EISDIR'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
  }
}

/** The folder that contains a package and its siblings. */
function parentOf(name: string, dir: string): string {
  return name.startsWith('@') ? dirname(dirname(dir)) : dirname(dir);
}

/** The real folders of all packages, by name. */
async function packagesFrom(path: string): Promise<Map<string, string>> {
  const found = new Map<string, string>();
  const own = ownPackage(dirname(path));
  const add = async (name: string, dir: string): Promise<void> => {
    if (found.has(name)) return;
    found.set(name, dir);
    const { dependencies = {} } = describe(dir);
    for (const each of Object.keys(dependencies)) if (!unneeded.includes(each)) await add(each, await find(each, dir));
  };
  await add(describe(own).name, own);
  return found;
}

interface Description {
  readonly name: string;
  readonly dependencies?: Readonly<Record<string, string>>;
}

function describe(dir: string): Description {
  return JSON.parse(readFileSync(join(dir, 'package.json'), 'utf8')) as Description;
}

function ownPackage(dir: string): string {
  return statsOf(join(dir, 'package.json')) === undefined ? ownPackage(up(dir)) : dir;
}

async function find(name: string, from: string): Promise<string> {
  const dir = join(from, 'node_modules', name);
  return statsOf(join(dir, 'package.json')) === undefined ? find(name, up(from)) : realpath(dir);
}

/** @throws Error at the root */
function up(dir: string): string {
  const parent = dirname(dir);
  if (parent === dir) throw new Error('the package was not found');
  return parent;
}

/** Lists only package.json and `lib`, since in a checkout of Muster the package's folder holds much else. */
function listOwn(dir: string, files: Map<string, KeptFile>): void {
  const description = join(dir, 'package.json');
  files.set(description, entryOf(description, 'muster/package.json'));
  listAll(join(dir, 'lib'), 'muster/lib', files);
}

/** Lists a package's code recursively. Every node does this; promises and `node:path` would double the CPU time. */
function listAll(dir: string, folder: string, files: Map<string, KeptFile>): void {
  for (const entry of readdirSync(dir, { withFileTypes: true })) {
    const path = `${dir}${sep}${entry.name}`;
    const name = `${folder}/${entry.name}`;
    if (entry.isDirectory() && !skipped.includes(entry.name)) listAll(path, name, files);
    else if (entry.isFile() && /\.[cm]?js$|^package\.json$/.test(entry.name)) files.set(path, entryOf(path, name));
  }
}

/**
 * Describes a file. Throws if it has changed since this process started, since it is then not the one that was loaded.
 */
function entryOf(path: string, name: string): KeptFile {
  const stats = lstatSync(path);
  if (stats.ctimeMs >= processStart) throw new Error(`${path} has changed since this process started`);
  return { path, name, size: stats.size, version: versionOf(stats) };
}

function statsOf(path: string): Stats | undefined {
  return lstatSync(path, { throwIfNoEntry: false });
}

function versionOf(stats: Stats | undefined): string {
  return stats === undefined ? '' : `${stats.ino} ${stats.ctimeMs}`;
}

/** A file that was rewritten with the same content counts as unchanged. */
function isUnchanged(file: KeptFile, copies: FileCopies): boolean {
  const version = versionOf(statsOf(file.path));
  if (version === file.version) return true;
  try {
    if (!readFileSync(file.path).equals(copies.of(file))) return false;
    file.version = version;
    return true;
  } catch {
    return false;
  }
}
