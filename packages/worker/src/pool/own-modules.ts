import { mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Clock } from '@muster/rexi';
import { KeptBuild } from '@muster/rexi';
import { keptFolder } from '../imprint/own-build.ts';

/** Delay before a node copies its build, in ms, because other things are more urgent at its start. */
const copyDelayMs = 1_000;

/** The least time between two looks for a new installation, in ms. */
const lookMs = 100;

/**
 * The modules from which executors and reapers start: the installed ones, or a copy after another build was installed.
 */
export class OwnModules {
  readonly #scratch: string;
  readonly #clock: Clock;
  #kept: KeptBuild | undefined;
  /** The folder of the copy. */
  #root: string | undefined;
  /** When a file of the installed build was made, and when that was last asked. */
  #installedAt = installedAt();
  #lookedAt = -Infinity;
  #hasTold = false;

  constructor(scratch: string, clock: Clock) {
    this.#scratch = scratch;
    this.#clock = clock;
    clock.after(copyDelayMs, () => void KeptBuild.take(import.meta.url).then((kept) => (this.#kept = kept)));
  }

  /** The path of a muster module for a new process. */
  pathOf(module: string): string {
    if (this.#kept === undefined) return fileURLToPath(module);
    if (this.#root === undefined && this.#kept.isInstalled) return fileURLToPath(module);
    this.#root ??= this.#write(this.#kept);
    return this.#kept.pathIn(this.#root, module);
  }

  /** True once, after the installed build has gone. It is asked for each job, so it looks at one file until that changes. */
  wasReplaced(): boolean {
    const now = this.#clock.now();
    if (this.#hasTold || this.#kept === undefined || now - this.#lookedAt < lookMs) return false;
    const before = this.#installedAt;
    [this.#lookedAt, this.#installedAt] = [now, installedAt()];
    this.#hasTold = this.#installedAt !== before && !this.#kept.isInstalled;
    return this.#hasTold;
  }

  #write(kept: KeptBuild): string {
    const root = join(this.#scratch, 'build', keptFolder);
    mkdirSync(root, { recursive: true, mode: 0o700 });
    kept.write(root);
    return root;
  }
}

function installedAt(): number | undefined {
  try {
    return statSync(new URL(import.meta.url)).ctimeMs;
  } catch {
    return undefined;
  }
}
