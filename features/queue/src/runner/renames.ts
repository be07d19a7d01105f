// The runner's side of a rename (`renamedFrom`): carries jobs and schedules from the old queue to the new one.
import { giveHandler, takeHandler, type GiveAnswer } from '../protocol.ts';

/** Sends a message to a queue. It settles within ten seconds. */
type Send = (queue: string, handler: string, message: unknown) => Promise<unknown>;

/** Moves the jobs of renamed queues to the new ones, in a runner. Jobs keep their ids, so a delivery can be repeated. */
export class Renames {
  /** Whether a renamed queue has handed over everything, as far as that is known. */
  readonly isEmpty: Map<string, boolean> = new Map();
  readonly #runner: string;
  readonly #busy: Set<string> = new Set();
  #targets: ReadonlyMap<string, string> = new Map();

  constructor(runner: string) {
    this.#runner = runner;
  }

  /** `messages`: those that the node's queues take, like `mails.add`. */
  learn(messages: readonly string[]): void {
    const pairs = messages.map((name) => name.split(`.${giveHandler}`));
    this.#targets = new Map(pairs.filter((pair): pair is [string, string] => pair.length === 2));
    this.isEmpty.clear();
  }

  has(queue: string): boolean {
    return this.#targets.has(queue);
  }

  /** Call it regularly. A failure waits for the next call, since runners report a queue that is unavailable. */
  carry(send: Send): void {
    for (const [from, to] of this.#targets) {
      if (this.#busy.has(from)) continue;
      this.#busy.add(from);
      const free = (): boolean => this.#busy.delete(from);
      this.#carry(from, to, send).then(free, free);
    }
  }

  async #carry(from: string, to: string, send: Send): Promise<void> {
    let taken: readonly string[] = [];
    do {
      const {
        jobs,
        schedules = [],
        isEmpty,
      } = (await send(from, giveHandler + to, { runner: this.#runner, taken })) as GiveAnswer;
      this.isEmpty.set(from, isEmpty);
      taken = jobs.length === 0 ? [] : ((await send(to, takeHandler, jobs)) as string[]);
      for (const [name, spec] of schedules) {
        const problem = await send(to, 'ask', { op: 'schedule', name, spec, unlessSet: true });
        if (problem === undefined) await send(from, 'ask', { op: 'schedule', name, spec: undefined });
      }
    } while (taken.length > 0);
  }
}
