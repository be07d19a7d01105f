// Remembers a node's earlier queue runners across restarts.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { replaceUnflushed } from '@muster/base/files';

/** A runner that has used a data directory. */
export interface Predecessor {
  readonly runner: string;
  readonly node: string;
  /** Milliseconds after its end within which its jobs are dead. */
  readonly dying: number;
  /** It ran inside a service that has called `process.exit`. */
  readonly hasExited?: boolean;
}

/** The jobs of older runners return to their queues when their leases expire. */
const maxKept = 8;

/**
 * Records a node's earlier runners in its data directory, so that their jobs can be retried before their leases expire.
 * The file only saves time, so it need not be readable or survive a power cut.
 */
export class Predecessors {
  readonly all: readonly Predecessor[];
  readonly #file: string;

  constructor(dataDir: string, node: string) {
    this.#file = join(dataDir, 'runners.json');
    try {
      // A directory may have been copied from a node that still runs.
      this.all = (JSON.parse(readFileSync(this.#file, 'utf8')) as Predecessor[]).filter((each) => each.node === node);
    } catch {
      this.all = [];
    }
  }

  get exited(): string[] {
    return this.all.flatMap(({ runner, hasExited }) => (hasExited === true ? runner : []));
  }

  /** Records the current runner. May be called again with another `dying`. */
  note(own: Predecessor): void {
    try {
      replaceUnflushed(this.#file, JSON.stringify([...this.all, own].slice(-maxKept)));
    } catch {
      // Without the file, its jobs wait until their lease expires.
    }
  }
}
