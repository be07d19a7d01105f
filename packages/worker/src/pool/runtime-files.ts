import { closeSync, mkdirSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { debuglog } from 'node:util';
import { PinnedBuild } from '@muster/base/files';
import type { Clock, Timer } from '@muster/rexi';
import { loadDialling } from '@muster/rexi';
import { keptFolder } from '../imprint/own-build.ts';

/** Delay before a node copies its build, in ms, because other things are more urgent at its start. */
const copyDelayMs = 1_000;

/** The minimum time between two checks for a new installation, in ms. */
const pollMs = 100;

/**
 * Provides the module files from which executors and reapers start: the installed ones, or a copy after another build was installed.
 */
export class RuntimeFiles {
  readonly #scratch: string;
  readonly #clock: Clock;
  readonly #timer: Timer;
  #keeping: Promise<void> | undefined;
  #kept: PinnedBuild | undefined;
  /** The folder of the copy. */
  #root: string | undefined;
  readonly #beginning = installedBeginning();
  #polledAt = -Infinity;
  #wasReplaced = false;

  /** `dials`: the node may have peers. */
  constructor(scratch: string, clock: Clock, dials: boolean = true) {
    this.#scratch = scratch;
    this.#clock = clock;
    this.#timer = clock.after(copyDelayMs, () => {
      this.#keeping = this.#keep(dials);
    });
  }

  async #keep(dials: boolean): Promise<void> {
    this.#kept = await PinnedBuild.take(import.meta.url, dials ? loadDialling : undefined);
    debuglog('muster')(this.#kept === undefined ? 'The node cannot keep its build.' : 'The node keeps its build.');
    await this.#kept?.copies.moveToDisk(join(this.#scratch, 'build.bin'));
  }

  async close(): Promise<void> {
    this.#timer.cancel();
    await this.#keeping;
    await this.#kept?.copies.close();
  }

  /** The path of a muster module for a new process. */
  pathOf(module: string): string {
    if (this.#kept === undefined) return fileURLToPath(module);
    if (this.#root === undefined && this.#kept.isInstalled) return fileURLToPath(module);
    this.#root ??= this.#write(this.#kept);
    return this.#kept.pathIn(this.#root, module);
  }

  /** True once, after another build was installed. It is asked for each job, so it reads only one file, which names its build. */
  wasReplaced(): boolean {
    const now = this.#clock.now();
    if (this.#wasReplaced || this.#kept === undefined || now - this.#polledAt < pollMs) return false;
    this.#polledAt = now;
    // While the file is missing or half written, the same build may come back, and running executors can continue.
    this.#wasReplaced = !this.#beginning.startsWith(installedBeginning());
    return this.#wasReplaced;
  }

  #write(kept: PinnedBuild): string {
    const root = join(this.#scratch, 'build', keptFolder);
    mkdirSync(root, { recursive: true, mode: 0o700 });
    kept.write(root);
    return root;
  }
}

/** The first bytes of this module's file as it is installed now. Empty if there is none. */
function installedBeginning(): string {
  try {
    const [file, bytes] = [openSync(new URL(import.meta.url), 'r'), Buffer.alloc(256)];
    try {
      return bytes.toString('latin1', 0, readSync(file, bytes));
    } finally {
      closeSync(file);
    }
  } catch {
    return '';
  }
}
