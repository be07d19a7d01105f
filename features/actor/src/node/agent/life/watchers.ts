// Keeps the monitors and links of an actor on its node, and tells them when the activation ends.

import type { JobView, SessionView } from '@muster/worker/extension';
import type { ActorDown } from '../../define/commands.ts';

/** Receives the end of an activation. */
export interface Watcher {
  readonly told: (down: ActorDown) => void;
  /** The name of the linked actor. Absent: it only watches. */
  readonly linkedTo?: string | undefined;
  /** It came while an activation was ending, and belongs to the next one. */
  isEarly?: boolean;
}

/** The monitors and links of one activation. Each is told once of its end, unless it has left. */
export class Watchers {
  readonly #all: Map<JobView, Watcher> = new Map();

  add(job: JobView, watcher: Watcher): void {
    this.#all.set(job, watcher);
  }

  leave(job: JobView): Watcher | undefined {
    const watcher = this.#all.get(job);
    this.#all.delete(job);
    return watcher;
  }

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  get areLinks(): boolean {
    return [...this.#all.values()].some(({ linkedTo }) => linkedTo !== undefined);
  }

  /** Ends the link to the other actor that this session holds, if it does. */
  unlink(session: SessionView, linkedTo: string): Watcher | undefined {
    for (const [job, watcher] of this.#all) {
      if (job.session !== session || watcher.linkedTo !== linkedTo) continue;
      this.#all.delete(job);
      watcher.told({ reason: 'unlinked' });
      return watcher;
    }
    return undefined;
  }

  /** An activation has begun, and all watchers belong to it. */
  begin(): void {
    for (const watcher of this.#all.values()) watcher.isEarly = false;
  }

  /** `keepsEarly`: there can be a next activation. */
  tell(down: ActorDown, keepsEarly: boolean = false): void {
    this.take(keepsEarly)(down);
  }

  /** Removes the watchers of this activation. The returned function informs them. */
  take(keepsEarly: boolean = false): (down: ActorDown) => void {
    const watchers = [...this.#all].filter(([, { isEarly }]) => !keepsEarly || isEarly !== true);
    for (const [job] of watchers) this.#all.delete(job);
    return (down) => {
      for (const [, { told }] of watchers) told(down);
    };
  }
}
