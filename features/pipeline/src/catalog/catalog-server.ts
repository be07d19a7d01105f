// Serves the calls of a pipeline's clients inside the catalog actor. `ask` validates calls, answers those that only
// read, and records the others in the log. `wait` parks a call that finds no rows or no capacity, and `wake` retries
// the parked calls after each change.

import { spacedWarnings, type SpacedWarnings } from '@muster/base';
import { asideWarning } from '../errors.ts';
import { refusalOf } from './ops.ts';
import type { Catalog, LoggedCall } from './catalog.ts';
import { checkOp } from './check-op.ts';
import { checkRows, checkWriter, narrowed } from './guards.ts';
import type { OpOutcome, Change, Op, Question, Refused } from './ops.ts';
import type { Partition } from './partition.ts';
import { isAdding } from './room.ts';
import { apartFromKeys, clearedTokens, lacksCells, oldTokens } from './tokens.ts';

const questions: ReadonlySet<string> = new Set([
  'locate',
  'keys',
  'state',
  'peek',
  'draw',
  'blocks',
  'unused',
  'units',
  'marked',
  'status',
  'stop',
] satisfies Question['op'][]);

/** Records an entry in the log, applies it, and returns its answers. The entry is durable before an answer is sent. */
export type Record = (entry: LoggedCall) => OpOutcome<Change>[];

/** A call that waits for rows or for capacity. */
interface ParkedCall {
  readonly op: Op;
  /** Tries again. False: it still has to wait. */
  retry: () => boolean;
  refuse: (answer: Refused) => void;
  /** Its caller was told to ask again, and it keeps its position until then. */
  keptUntil?: number | undefined;
  /** When it began to wait, or last saw rows go. */
  movedAt: number;
  readonly waiter: unknown;
}

/** The options of a call that waits. `returns`: the caller asks again if it is told to. */
interface Waiter {
  readonly waiter?: unknown;
  readonly returns?: unknown;
}

export interface CatalogServerOptions {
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
const maxForgotten = 1_000;

/** Milliseconds for which a put keeps its position while its caller asks again. */
const returnMs = 1_000;
/**
 * Milliseconds for which a put expects claimed or reserved rows to free capacity. Their holder may itself wait behind
 * it.
 */
const expectMs = 60_000;

/** The rows that count against the capacity. */
const rowsOf = (partition: Partition | undefined): number => (partition ? partition.rows + partition.writing : 0);

const isWaiting = (answer: unknown): boolean => answer === 'empty' || answer === 'full';

/**
 * Answers the calls of a pipeline's clients from its catalog. Calls that find nothing wait in order, and are retried in the tick in which
 * something changed, so that a waiting caller costs nothing and blocks no other.
 */
export class CatalogServer {
  readonly #options: CatalogServerOptions;
  /** Calls that wait for the same thing, the oldest first. */
  readonly #queues: Map<string, Set<ParkedCall>> = new Map();

  /** The functions that end the waiting calls, by their callers' numbers. */
  readonly #stops: Map<unknown, () => void> = new Map();

  /** Until when each checkpoint needs all blocks. */
  readonly #holds: Map<string | undefined, number> = new Map();

  readonly #warn: SpacedWarnings = spacedWarnings(() => this.#options.now());

  constructor(options: CatalogServerOptions) {
    this.#options = options;
  }

  /**
   * Wraps `record`, so that it warns of rows that the end of a lease sets aside, since their consumer cannot. A replay
   * of the log stays silent.
   */
  telling(record: Record): Record {
    return (entry) => {
      const answers = record(entry);
      for (const aside of this.#options.catalog.expiredAside) this.#warn(...asideWarning(aside));
      return answers;
    };
  }

  get waiting(): number {
    return [...this.#queues.values()].reduce((sum, { size }) => sum + size, 0);
  }

  /** Answers calls in order, at once. Those that would have to wait get `empty` or `full`. */
  ask(ops: readonly unknown[], record: Record): OpOutcome[] {
    const { catalog, now } = this.#options;
    const answers: OpOutcome[] = [];
    let changes: { op: Change; at: number }[] = [];
    const flush = (): void => {
      if (changes.length === 0) return;
      const partitions = new Set(
        changes.map(({ op }) => 'claim' in op && catalog.claims.get(op.claim ?? 0)?.partition),
      );
      const made = record({ at: now(), ops: changes.map(({ op }) => op) });
      changes.forEach(({ op, at }, index) => (answers[at] = this.#checked(op, made[index] as OpOutcome)));
      changes = [];
      for (const name of partitions) if (typeof name === 'string') this.#forget(name, oldTokens, record);
    };
    ops.forEach((given, at) => {
      try {
        checkOp(given);
        if (isChange(given)) {
          checkRows(catalog, given);
          checkWriter(catalog, given, now());
        }
      } catch (error) {
        answers[at] = refusalOf(error);
        return;
      }
      const op = apartFromKeys(catalog, given);
      if (isChange(op) && this.#isIdle(op)) answers[at] = idleAnswers[op.op] as OpOutcome;
      else if (isChange(op) && !this.#needsEarlier(op, changes)) changes.push({ op, at });
      else {
        flush();
        answers[at] = this.#run(op, record);
      }
    });
    flush();
    this.wake();
    return answers;
  }

  /** Answers a call as soon as it need not wait any more. When the signal is aborted, it is answered as it is then. */
  wait(call: unknown, record: Record, signal: AbortSignal): Promise<OpOutcome> {
    const { waiter, returns, ...op } = (call ?? {}) as Waiter;
    const [first] = this.ask([op], record) as [OpOutcome];
    const { room = 0, partition } = op as { readonly room?: number; readonly partition?: string };
    // The put's own reservation is too small, and may hold the capacity that it would wait for.
    if (first === 'full' && this.#options.catalog.rooms.get(room)?.partition === partition) {
      this.ask([{ op: 'leave', room }], record);
      return this.wait(call, record, signal);
    }
    if (!isWaiting(first) || signal.aborted) return Promise.resolve(first);
    const { catalog, now } = this.#options;
    const queue = this.#queueOf(op as Op);
    const kept =
      first === 'full' ? [...queue].find((each) => each.keptUntil !== undefined && each.waiter === waiter) : undefined;
    const rowsBefore = rowsOf(catalog.partitions.get(partition ?? ''));
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        if (waiting.keptUntil === undefined) queue.delete(waiting);
        this.#stops.delete(waiter);
        signal.removeEventListener('abort', stopWaiting);
      };
      const giveUp = (): void => {
        leave();
        resolve(first);
      };
      const stopWaiting = (): void => {
        if (returns === true && this.#expectsRoom(waiting, catalog.partitions.get(partition ?? ''), rowsBefore))
          waiting.keptUntil = now() + returnMs;
        giveUp();
      };
      const retry = (): boolean => {
        try {
          const answer = this.#run(waiting.op, record);
          if (isWaiting(answer)) return false;
          leave();
          resolve(answer);
        } catch (error) {
          leave(); // Its caller has left meanwhile.
          reject(error);
        }
        return true;
      };
      const refuse = (answer: Refused): void => {
        leave();
        resolve(answer);
      };
      const place = kept ?? { op: apartFromKeys(catalog, op as Op), waiter, movedAt: now() };
      const waiting: ParkedCall = Object.assign(place, { retry, refuse, keptUntil: undefined });
      signal.addEventListener('abort', stopWaiting);
      queue.add(waiting);
      if (waiter !== undefined) this.#stops.set(waiter, giveUp);
      if (kept !== undefined) this.wake();
    });
  }

  /** Whether capacity will become free. If not, it may take the puts behind this one to free some, as for incomplete groups. */
  #expectsRoom(waiting: ParkedCall, partition: Partition | undefined, rowsBefore: number): boolean {
    if (partition === undefined) return false;
    const now = this.#options.now();
    const hasFewer = rowsOf(partition) < rowsBefore;
    if (hasFewer) waiting.movedAt = now;
    const isInWork = partition.writing > 0 || [...partition.tasks.values()].some(({ claimed }) => claimed > 0);
    return hasFewer || (isInWork && now - waiting.movedAt < expectMs);
  }

  /** Runs one call in an entry of its own, with what has to be recorded before and after it. */
  #run(op: Op, record: Record): OpOutcome {
    const { catalog, now } = this.#options;
    const at = now();
    if (op.op === 'stop') this.#stop(op, record);
    if (!isChange(op)) return catalog.ask(op, at);
    const run = (call: Change): OpOutcome => this.#checked(op, record({ at, ops: [call] })[0] as OpOutcome);
    switch (op.op) {
      case 'claim':
        if (catalog.nextDeadline <= at) record({ at, ops: [] }); // Leases that have ended are failures too.
        return run(narrowed(catalog, op));
      case 'begin': {
        const partition = catalog.partitions.get(op.partition);
        return run(partition !== undefined && lacksCells(partition, op) ? { ...op, token: undefined } : op);
      }
      case 'hold':
        this.#holds.set(op.by, at + op.ms);
        for (const [by, until] of this.#holds) if (until <= at) this.#holds.delete(by);
        return run({ ...op, ms: Math.max(at, ...this.#holds.values()) - at });
      case 'remove':
        this.#refuseWaiting(op.partition);
        return run(op);
      case 'clear': {
        const answer = run(op);
        if (op.freesTokens === true && op.columns === undefined)
          this.#forget(op.partition, (partition) => clearedTokens(partition, op), record);
        return answer;
      }
      default:
        return run(op);
    }
  }

  #stop({ since, waiter }: Extract<Op, { op: 'stop' }>, record: Record): void {
    if (since === undefined) return this.#stops.get(waiter)?.();
    const { catalog, now } = this.#options;
    const isMeant = (key: unknown): boolean => typeof key === 'number' && key >= since && key <= waiter;
    for (const [key, stop] of this.#stops) if (isMeant(key)) stop();
    const held = [...catalog.claims].filter(([, { key }]) => isMeant(key));
    if (held.length > 0) record({ at: now(), ops: held.map(([claim]) => ({ op: 'nack', claim, isUntried: true })) });
  }

  /** Whether what `#run` decides for this call depends on the effect of earlier ones. */
  #needsEarlier(op: Change, earlier: readonly { readonly op: Change }[]): boolean {
    const { catalog, now } = this.#options;
    if (op.op === 'begin') return op.rows !== undefined && op.token !== undefined;
    if (op.op === 'clear') return op.freesTokens === true;
    if (op.op !== 'claim') return op.op === 'hold' || op.op === 'remove';
    // It may get rows that have failed.
    const task = catalog.partitions.get(op.partition)?.tasks.get(op.task);
    if (task !== undefined && task.failures.size > task.setAside.size) return true;
    return catalog.nextDeadline <= now() || earlier.some((change) => change.op.op === 'nack');
  }

  #checked(op: Change, answer: OpOutcome): OpOutcome {
    return answer === 'over' && op.op === 'claim' && !this.#options.catalog.hasNoMore(op) ? 'empty' : answer;
  }

  #forget(name: string, tokensOf: (partition: Partition) => string[], record: Record): void {
    const { catalog, now } = this.#options;
    const partition = catalog.partitions.get(name);
    const ops = (partition ? tokensOf(partition) : []).map((token): Change => ({
      op: 'forget',
      partition: name,
      token,
    }));
    while (ops.length > 0) record({ at: now(), ops: ops.splice(-maxForgotten) });
  }

  #refuseWaiting(partition: string): void {
    for (const queue of this.#queues.values())
      for (const call of queue)
        if ('partition' in call.op && call.op.partition === partition) {
          call.keptUntil = undefined;
          call.refuse({ refused: 'gone', detail: `the partition "${partition}" was removed` });
        }
  }

  /** Ends the leases that have expired, and retries the waiting calls. */
  tick(record: Record): void {
    const now = this.#options.now();
    if (this.#options.catalog.nextDeadline <= now) record({ at: now, ops: [] });
    this.wake();
  }

  /** Tries the waiting calls that can go on, the oldest first. */
  wake(): void {
    const { catalog } = this.#options;
    for (const [name, queue] of this.#queues) {
      for (const call of queue) {
        const { op, retry, keptUntil } = call;
        if (keptUntil !== undefined) {
          if (keptUntil > this.#options.now()) break;
          queue.delete(call);
          continue;
        }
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
    return op.op === 'sweep' && (catalog.garbage.size === 0 || catalog.heldUntil > now());
  }
}

/** Calls of one name wait for the same thing. */
const nameOf = (op: Op): string =>
  JSON.stringify(op.op === 'claim' || op.op === 'draw' ? [op.partition, op.task] : [isAdding(op) && op.partition]);

const isChange = (op: Op): op is Change => !questions.has(op.op);
