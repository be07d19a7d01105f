import { ClusterError, orUndefined, systemEntropy } from '@muster/base';
import { privateDirectory } from '@muster/base/files';
import { removeTree } from '@muster/worker';
import { existsSync, writeFileSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { announcement, announcementFile, shardsFile } from './announcement.ts';

/**
 * The temporary directory of a cluster that Muster starts itself. It is private, and has the files by which commands
 * find the nodes.
 */
export class ClusterDirectory {
  readonly path: string;
  readonly secret: string = Buffer.from(systemEntropy.bytes(32)).toString('hex');
  /** The contents of the written files, by name, for `restore`. */
  readonly #files: Map<string, string> = new Map();

  private constructor(path: string) {
    this.path = path;
  }

  /** @throws ClusterError `unavailable` */
  static async make(within: string = tmpdir(), prefix: string = 'muster-local-'): Promise<ClusterDirectory> {
    const parent = resolve(within);
    const path = await mkdtemp(join(parent, prefix)).catch((cause: NodeJS.ErrnoException) => {
      const text = `No directory can be made in ${parent} (${cause.code}). Set TMPDIR to one that exists and can be written.`;
      throw new ClusterError('unavailable', text, { cause });
    });
    return new ClusterDirectory(path);
  }

  write(name: string, text: string): void {
    this.#files.set(name, text);
    writeFileSync(join(this.path, name), text, { mode: 0o600 });
  }

  /** Recreates missing files. Systems remove old temporary files, even those of a running service. */
  async restore(): Promise<void> {
    await privateDirectory(this.path);
    for (const [name, text] of this.#files) if (!existsSync(join(this.path, name))) this.write(name, text);
  }

  /** Lets commands in the project find the nodes. They also need the file `secret`. */
  announce(addresses: readonly string[], module: string, database?: string): void {
    this.write(announcementFile, announcement(addresses, module, database));
  }

  /**
   * Writes the shard map for `muster sql`. That command needs no ranges, so a bigint may become text. Errors are
   * ignored, so that they do not fail the service.
   */
  announceShards(map: object | undefined): void {
    const replacer = (_: string, value: unknown): unknown => (typeof value === 'bigint' ? String(value) : value);
    if (map) orUndefined(() => this.write(shardsFile, JSON.stringify(map, replacer)));
  }

  remove(): Promise<void> {
    return removeTree(this.path);
  }
}
