// Logs why executors are replaced, with advice on how to fix the job.

/** The maximum number of remembered reasons. User code can write to an executor's socket, and so invent them. */
const maxKeys = 1_000;

/** How a reason begins if jobs have left or changed something. */
const leftover = /^(?:(the job "[^"]*")|a job|jobs) (?:left|has|have) /;

const ending = 'End such work before the job does (await, clearTimeout, unref, finally), or start it in ctx.local.';

/** Warns of executors that are replaced. A job that leaves something behind does so at each call, so it is named once. */
export class ReplacementLog {
  readonly #warn: (line: string) => void;
  readonly #told: Set<string> = new Set();

  constructor({ warn }: { readonly warn: (line: string) => void }) {
    this.#warn = warn;
  }

  add(why: string): void {
    const match = leftover.exec(why);
    if (match === null) return this.#warn(`An executor is replaced: ${why}.`);
    const key = match[1] ?? why.replaceAll(/\d+/g, '');
    if (this.#told.has(key)) return;
    if (this.#told.size < maxKeys) this.#told.add(key);
    const advice = why.includes(' has changed ') ? 'Do that while the jobs module loads.' : ending;
    this.#warn(`An executor is replaced: ${why}. ${advice} This is logged only once.`);
  }
}
