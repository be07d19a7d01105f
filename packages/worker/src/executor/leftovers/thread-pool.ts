import { createHook, executionAsyncResource } from 'node:async_hooks';
import type { Holder } from '../job-contexts.ts';
import { currentHolder } from '../job-contexts.ts';
import type { Follower } from './resource-owners.ts';

/** The kinds of async resources for files, zlib and crypto. Addons choose their own names, which unlike Node's have small letters. */
const pooled = /^FSREQ|^ZLIB$|REQUEST$|[a-z]/;
/** Names that match that pattern but are no such work. */
const others = /^(?:TickObject|Timeout|Immediate|Microtask|MusterJob|HTTPCLIENTREQUEST|UNDICI_\w+)$/;

/**
 * For this many ms after an unreferenced timer has started such work, the job's work is ignored as background polling.
 */
const timerMs = 1_000;

/** Which jobs are watched: all ended ones, only failed ones, or none. */
export type Suspects = 'ended' | 'failed' | 'none';

/**
 * Detects file, zlib and crypto work that ended jobs keep handing to Node's thread pool, and reports it to the leftover
 * check. Node does not list such work, so a job that goes on resizing images or hashing passwords looks idle. The hook
 * slows promises down, so it turns itself off as soon as there are no suspects.
 */
export class ThreadPool {
  readonly #hook: ReturnType<typeof createHook>;

  readonly #timedAt: WeakMap<Holder, number> = new WeakMap();

  constructor(follower: Pick<Follower, 'note'>, suspects: () => Suspects, now: () => number) {
    this.#hook = createHook({
      init: (_id, type) => {
        const whose = suspects();
        if (whose === 'none') return void this.#hook.disable();
        if (!pooled.test(type) || others.test(type)) return;
        const holder = currentHolder();
        if (holder === undefined || (whose === 'failed' && holder.hasFailed !== true)) return;
        // Libraries poll a file or refresh an id from such timers.
        const running = executionAsyncResource() as Partial<NodeJS.Timeout>;
        if (running.refresh !== undefined && running.hasRef?.() === false) this.#timedAt.set(holder, now());
        if (now() - (this.#timedAt.get(holder) ?? -Infinity) > timerMs)
          follower.note(holder, { what: 'works on files or in the thread pool', isTraffic: true });
      },
    });
  }

  follow(): void {
    this.#hook.enable();
  }
}
