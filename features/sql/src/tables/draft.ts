// Lets a file or a folder appear whole or not at all. It grows in a hidden folder on the same file system, and gets its name in one step.
import { spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { constants, existsSync, linkSync, lstatSync, renameSync, statSync } from 'node:fs';
import { access, chmod, chown, mkdir, readdir, realpath, rm, stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { badOptions, type ClusterError } from '@muster/base';
import { flush, whenFree } from '@muster/base/files';
import { livenessOf, machineMark } from '@muster/base/os';

export interface Target {
  readonly path: string;
  readonly isFolder: boolean;
  readonly replace: boolean;
}

/** PIDs can be compared only among drafts with the same mark. */
const ownMark = (): string =>
  createHash('sha256')
    .update(machineMark() ?? hostname())
    .digest('hex')
    .slice(0, 12);

/** After this time, the draft of another machine or of an earlier boot counts as abandoned. */
const abandonedMs = 24 * 3_600_000;

const nothing = (): undefined => undefined;

const existsError = (path: string): ClusterError =>
  badOptions(`${path} exists; choose another name, or ask to replace it.`, { detail: 'exists' });

/** Follows links, so that the file is replaced and not a link to it. @throws if the result could not take this path */
export async function checkedTarget(given: Target): Promise<Target> {
  const target = { ...given, path: await realpath(given.path).catch(() => resolve(given.path)) };
  await checkFree(target);
  await access(nearestFolder(target.path), constants.W_OK);
  return target;
}

async function checkFree({ path, isFolder, replace }: Target): Promise<void> {
  const stats = lstatSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return;
  if (stats.isSymbolicLink()) throw badOptions(`${path} is a link that leads nowhere; remove it, or name its target.`);
  if (isFolder ? !stats.isDirectory() : !stats.isFile())
    throw badOptions(`${path} exists, and is no ${isFolder ? 'folder' : 'plain file'}; choose another name.`);
  if (!replace && (!isFolder || (await readdir(path)).length > 0)) throw existsError(path);
  const foreign = isFolder ? await foreignIn(path) : undefined;
  if (foreign !== undefined)
    throw badOptions(
      `${path} is not replaced, since ${foreign} is no partition; move that away, or choose another name.`,
    );
}

/** Finds something that no partitioned result has. A mistyped path must not cost somebody's documents. */
async function foreignIn(folder: string, isPartition = false): Promise<string | undefined> {
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    const isData = isPartition && /^data_\d+\.[a-z.]+$/.test(entry.name);
    if (entry.isFile() && (isData || entry.name === '.DS_Store')) continue;
    const foreign = entry.isDirectory() && entry.name.includes('=') ? await foreignIn(path, true) : path;
    if (foreign !== undefined) return foreign;
  }
  return undefined;
}

/** Missing folders are created last, so that a failure leaves none. */
const nearestFolder = (path: string): string =>
  existsSync(dirname(path)) || dirname(path) === path ? dirname(path) : nearestFolder(dirname(path));

export class Draft implements AsyncDisposable {
  /** Where to create the file or the folder. */
  readonly path: string;
  readonly #target: Target;
  readonly #folder: string;
  readonly #stopWatcher: () => Promise<unknown>;

  private constructor(target: Target, folder: string) {
    this.path = join(folder, 'result.tmp');
    this.#target = target;
    this.#folder = folder;
    this.#stopWatcher = removeAtExit(folder);
  }

  static async of(target: Target): Promise<Draft> {
    const parent = nearestFolder(target.path);
    await removeAbandoned(parent);
    // The shell comes first, so that no kill finds the folder unwatched.
    const draft = new Draft(
      target,
      join(parent, `.muster-${ownMark()}-${process.pid}-${randomBytes(6).toString('hex')}`),
    );
    await mkdir(draft.#folder, { mode: 0o700 }).catch((error: Error) =>
      draft.#stopWatcher().then(() => Promise.reject(error)),
    );
    return draft;
  }

  /** Gives the result its name. Its content must have been flushed. */
  async publish(): Promise<void> {
    const { path, isFolder, replace } = this.#target;
    await checkFree(this.#target);
    // A private report stays private, and its readers keep it. Only root can give a file to another owner.
    const before = statSync(path, { throwIfNoEntry: false });
    if (before) {
      await chown(this.path, before.uid, before.gid)
        .catch(() => chown(this.path, -1, before.gid))
        .catch(nothing);
      await chmod(this.path, before.mode);
    }
    await mkdir(dirname(path), { recursive: true });
    try {
      await whenFree(async () => {
        if (isFolder) this.#moveFolder();
        else if (replace) renameSync(this.path, path);
        else this.#linkFile();
      });
    } catch (error) {
      throw /^(EEXIST|ENOTEMPTY)$/.test((error as NodeJS.ErrnoException).code ?? '') ? existsError(path) : error;
    }
    await flush(dirname(path));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.#folder, { recursive: true, force: true }).catch(nothing);
    await this.#stopWatcher();
  }

  /** Unlike a rename, a link fails if another writer was first. Some file systems have none. */
  #linkFile(): void {
    const { path } = this.#target;
    try {
      linkSync(this.path, path);
    } catch {
      if (existsSync(path)) throw existsError(path);
      renameSync(this.path, path);
    }
  }

  /** A rename replaces only an empty folder. The old one waits outside the draft, so that a kill in between does not lose it. */
  #moveFolder(): void {
    const { path, replace } = this.#target;
    if (!replace || !existsSync(path)) return renameSync(this.path, path);
    const old = `${this.#folder}.replaced`;
    renameSync(path, old);
    try {
      renameSync(this.path, path);
    } finally {
      renameSync(old, existsSync(path) ? this.path : path);
    }
  }
}

/**
 * Starts a shell that removes the folder when this process ends, even by SIGKILL. Returns a function that ends the shell.
 * If it cannot start, or is killed too, the next draft in that place removes the folder.
 */
function removeAtExit(folder: string): () => Promise<unknown> {
  const script = 'trap "" INT TERM HUP; read line || rm -rf -- "$0"';
  const shell = spawn('/bin/sh', ['-c', script, folder], { stdio: ['pipe', 'ignore', 'ignore'], detached: true });
  const ended = new Promise((done) => shell.on('error', done).on('close', done));
  // Without a free descriptor, it has no input.
  const input = (shell.stdin as typeof shell.stdin | undefined)?.on('error', nothing);
  return () => {
    input?.end('\n');
    return ended;
  };
}

async function removeAbandoned(parent: string): Promise<void> {
  for (const name of await readdir(parent).catch(() => [])) {
    const [, mark, pid] = /^\.muster-([\da-f]{12})-(\d+)-[\da-f]{12}$/.exec(name) ?? [];
    if (mark === undefined) continue;
    const path = join(parent, name);
    const { mtimeMs = Infinity } = (await stat(path).catch(nothing)) ?? {};
    const isAbandoned = mark === ownMark() ? livenessOf(Number(pid)) === 'ended' : Date.now() - mtimeMs > abandonedMs;
    if (isAbandoned) await rm(path, { recursive: true, force: true }).catch(nothing);
  }
}
