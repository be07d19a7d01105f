import { processes } from '@muster/base/processes';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** A file by which a node shows a state to the others in its directory. They have no parent to tell them when that has died. */
export class Mark {
  readonly #dir: string;
  readonly #prefix: string;

  constructor(dir: string, state: string) {
    this.#dir = dir;
    this.#prefix = `${state}-`;
    try {
      writeFileSync(this.#path, '');
    } catch {
      // The others have ended, and removed the directory.
    }
  }

  get #path(): string {
    return join(this.#dir, `${this.#prefix}${process.pid}`);
  }

  remove(): void {
    rmSync(this.#path, { force: true });
  }

  /** Whether a living node has such a mark. */
  get isShown(): boolean {
    try {
      const names = readdirSync(this.#dir).filter((name) => name.startsWith(this.#prefix));
      return names.some((name) => !processes.view().hasEnded(Number(name.slice(this.#prefix.length))));
    } catch {
      return false;
    }
  }
}
