import { refusalOf } from './ops.ts';
import type { Catalog, LoggedCall } from './catalog.ts';
import { checkOp } from './check-op.ts';
import { checkWriter, forgetTokens, narrowed } from './guards.ts';
import type { OpOutcome, Change, Op, Question } from './ops.ts';
import { isAdding } from './room.ts';

const questions: ReadonlySet<string> = new Set([
  'locate',
  'keys',
  'state',
  'peek',
  'draw',
  'blocks',
  'unused',
  'units',
  'status',
] satisfies Question['op'][]);

/** How a caller changes the catalog: the entry is in the log before the answer leaves. */
export type Record = (entry: LoggedCall) => OpOutcome<Change>[];

/** A call that waits for rows or for room. */
interface ParkedCall {
  readonly op: Op;
  /** Tries again. False: it still has to wait. */
  readonly retry: () => boolean;
}

export interface DeskOptions {
  readonly catalog: Catalog;
  /** Milliseconds since 1970. */
  readonly now: () => number;
}

/** Answers of calls that change nothing, which the log need not have. */
const idleAnswers: { readonly [Name in Change['op']]?: OpOutcome } = {
  claim: 'empty',
  begin: 'full',
  reserve: 'full',
  sweep: { blocks: [] },
};

/** Tokens in one entry of the log. */
const mostForgotten = 1_000;

const isWaiting = (answer: unknown): boolean => answer === 'empty' || answer === 'full';

/**
 * Answers the calls of clients. Those that find nothing wait in order, and are tried again in the turn in which something
 * changed, so that a waiting caller costs nothing and blocks nobody.
 */
export class Desk {
  readonly #options: DeskOptions;
  /** Calls that wait for the same thing, the oldest first. */
  readonly #queues: Map<string, Set<ParkedCall>> = new Map();

  constructor(options: DeskOptions) {
    this.#options = options;
  }

  get waiting(): number {
    return [...this.#queues.values()].reduce((sum, { size }) => sum + size, 0);
  }

  /** Answers calls in order, at once. Those that would have to wait get `empty` or `full`. */
  ask(ops: readonly unknown[], record: Record): OpOutcome[] {
    const answers: OpOutcome[] = [];
    let changes: { op: Change; at: number }[] = [];
    const flush = (): void => {
      if (changes.length === 0) return;
      const made = record({ at: this.#options.now(), ops: changes.map(({ op }) => op) });
      changes.forEach(({ at }, index) => (answers[at] = made[index] as OpOutcome));
      changes = [];
    };
    ops.forEach((op, at) => {
      try {
        checkOp(op);
        if (isChange(op)) checkWriter(this.#options.catalog, op, this.#options.now());
      } catch (error) {
        answers[at] = refusalOf(error);
        return;
      }
      if (!isChange(op)) {
        flush();
        answers[at] = this.#options.catalog.ask(op, this.#options.now());
      } else if (this.#isIdle(op)) answers[at] = idleAnswers[op.op] as OpOutcome;
      else if (op.op === 'claim' && this.#hasFailures(op, changes)) {
        flush();
        answers[at] = this.#run(op, record) as OpOutcome;
      } else changes.push({ op, at });
      if (op.op !== 'clear' || op.freesTokens !== true || op.columns !== undefined) return;
      flush();
      const forgets = forgetTokens(this.#options.catalog, op);
      while (forgets.length > 0) record({ at: this.#options.now(), ops: forgets.splice(-mostForgotten) });
    });
    flush();
    this.wake();
    return answers;
  }

  /** Answers a call as soon as it has not to wait any more. When the signal is aborted, it is answered as it is then. */
  wait(op: unknown, record: Record, signal: AbortSignal): Promise<OpOutcome> {
    const [first] = this.ask([op], record) as [OpOutcome];
    if (!isWaiting(first) || signal.aborted) return Promise.resolve(first);
    const queue = this.#queueOf(op as Op);
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        queue.delete(waiting);
        signal.removeEventListener('abort', giveUp);
      };
      const giveUp = (): void => {
        leave();
        resolve(first);
      };
      const retry = (): boolean => {
        try {
          const answer = this.#run(waiting.op, record);
          if (isWaiting(answer)) return false;
          leave();
          resolve(answer as OpOutcome);
        } catch (error) {
          leave(); // Its caller has left meanwhile.
          reject(error);
        }
        return true;
      };
      const waiting: ParkedCall = { op: op as Op, retry };
      signal.addEventListener('abort', giveUp);
      queue.add(waiting);
    });
  }

  #run(op: Op, record: Record): OpOutcome | undefined {
    const { catalog, now } = this.#options;
    if (!isChange(op)) return catalog.ask(op);
    const at = now();
    if (op.op !== 'claim') return record({ at, ops: [op] })[0];
    if (catalog.nextDeadline <= at) record({ at, ops: [] }); // Leases that have ended are failures too.
    return record({ at, ops: [narrowed(catalog, op)] })[0];
  }

  /** Whether a claim may get rows that have failed, once these earlier calls have had their effect. */
  #hasFailures(claim: Extract<Change, { op: 'claim' }>, earlier: readonly { readonly op: Change }[]): boolean {
    const { catalog, now } = this.#options;
    const task = catalog.partitions.get(claim.partition)?.tasks.get(claim.task);
    if (task !== undefined && task.failures.size > task.setAside.size) return true;
    return catalog.nextDeadline <= now() || earlier.some(({ op }) => op.op === 'nack');
  }

  /** Ends what is overdue. */
  tick(record: Record): void {
    const now = this.#options.now();
    if (this.#options.catalog.nextDeadline <= now) record({ at: now, ops: [] });
    this.wake();
  }

  /** Tries the waiting calls that can go on, the oldest first. */
  wake(): void {
    const { catalog } = this.#options;
    for (const [name, queue] of this.#queues) {
      for (const { op, retry } of queue) {
        const isDone = !catalog.mustWait(op) && retry();
        // A put must not be overtaken by smaller ones for ever. A claim for fewer rows may overtake, while there are any.
        if (!isDone && (isAdding(op) || catalog.mustWait({ ...op, least: 1 } as Op))) break;
      }
      if (queue.size === 0) this.#queues.delete(name);
    }
  }

  #queueOf(op: Op): Set<ParkedCall> {
    const name = nameOf(op);
    let queue = this.#queues.get(name);
    if (queue === undefined) this.#queues.set(name, (queue = new Set()));
    return queue;
  }

  /** While leases have ended, nothing is idle: the rows may be free again. */
  #isIdle(op: Change): boolean {
    const { catalog, now } = this.#options;
    if (catalog.nextDeadline <= now()) return false;
    if (catalog.mustWait(op)) return true;
    if (isAdding(op)) return catalog.needsRoom(op) && (this.#queues.get(nameOf(op))?.size ?? 0) > 0;
    return op.op === 'sweep' && catalog.garbage.size === 0;
  }
}

/** Calls of one name wait for the same thing. */
const nameOf = (op: Op): string =>
  JSON.stringify(op.op === 'claim' || op.op === 'draw' ? [op.partition, op.task] : [isAdding(op) && op.partition]);

const isChange = (op: Op): op is Change => !questions.has(op.op);
