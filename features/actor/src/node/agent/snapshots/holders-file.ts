// Stores on a node's disk which nodes may hold snapshots, so that a service can tell that such a node is missing from
// its list.

import { existsSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { ClusterError, messageOf } from '@muster/base';
import { makeDirectory, replaceFile } from '@muster/base/files';
import { KeyedMutex } from '../keyed-mutex.ts';

interface Stored {
  readonly version: number;
  /** The node that has written the file. */
  readonly node: string;
  readonly holders: readonly string[];
}

/**
 * A file that lists the nodes that may have snapshots on their own disks. From it, a service learns of those that its
 * node list leaves out.
 */
export class HoldersFile {
  readonly #path: string;
  readonly #node: string;
  readonly #locks: KeyedMutex = new KeyedMutex();
  #found: Stored | undefined;
  #names: readonly string[] | undefined;
  #isBehind = false;

  constructor(path: string, node: string) {
    this.#path = path;
    this.#node = node;
  }

  /** @throws ClusterError if the file cannot be read */
  get names(): readonly string[] {
    const { node, holders } = this.#atStart;
    return (this.#names ??= [...new Set(holders.map((name) => (name === node ? this.#node : name)))]);
  }

  /** The name under which this disk has served before, if it was another. Nobody has to wait for that node. */
  get formerNames(): readonly string[] {
    const { node } = this.#atStart;
    return node === this.#node ? [] : [node];
  }

  add(nodes: readonly string[]): Promise<void> {
    return this.#store([...new Set([...this.names, ...nodes])]);
  }

  remove(nodes: readonly string[]): Promise<void> {
    return this.#store(this.names.filter((name) => !nodes.includes(name)));
  }

  get #atStart(): Stored {
    return (this.#found ??= existsSync(this.#path) ? read(this.#path) : { version: 1, node: this.#node, holders: [] });
  }

  /** The names count also if the write fails, so that one full disk does not stop the actors of all nodes. */
  #store(names: readonly string[]): Promise<void> {
    const isChanged = names.length !== this.names.length;
    this.#names = names;
    return this.#locks.take('', async () => {
      this.#isBehind ||= isChanged;
      if (!this.#isBehind) return;
      await makeDirectory(dirname(this.#path));
      await replaceFile(this.#path, JSON.stringify({ version: 1, node: this.#node, holders: this.names }));
      this.#isBehind = false;
    });
  }
}

function read(path: string): Stored {
  let stored: Stored;
  try {
    stored = JSON.parse(readFileSync(path, 'utf8')) as Stored;
  } catch (cause) {
    const text = `${path} cannot be read: ${messageOf(cause)}. Remove it while no node with snapshots is missing.`;
    throw new ClusterError('unavailable', text, { cause });
  }
  if (stored.version === 1) return stored;
  throw new ClusterError('version_mismatch', `${path} has version ${stored.version}. Upgrade this node.`);
}
