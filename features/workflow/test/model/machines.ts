/** Nodes on virtual time, each with the owners of runs that were started on it. */
import { ClusterError, onAbort, pause, type Clock } from '@muster/base';
import type { LiveRun } from '../../src/run/live-run.ts';
import type { RunEvent } from '../../src/run/records.ts';
import { apply, handlers, restore } from '../owner.ts';
import { WakeUp } from '../../src/wake-up.ts';

/** The log of an owner. Only the life that has opened it last may write. */
export interface Log {
  events: RunEvent[];
  writer: Life | undefined;
}

interface Life {
  readonly run: LiveRun;
  readonly end: AbortController;
  /** Replies wait for it. */
  saved: Promise<void>;
}

/** What processes and nodes share. */
export interface Net {
  readonly clock: Clock;
  readonly nodes: readonly Machine[];
  /** A random whole number, without `max`. */
  readonly between: (min: number, max: number) => number;
  /** Is called with each message. */
  tick(): void;
  logOf(key: string): Log;
  /** The node that gets the messages of an owner, among those that a process reaches. */
  placeOf(key: string, up: readonly Machine[]): Machine | undefined;
  /** Runs a job. After the signal it ends within the time for a kill. */
  job(name: string, order: unknown, signal: AbortSignal, by: string): Promise<unknown>;
}

/** Like `onAbort`, but also for a signal that is aborted already. */
export function whenAborted(signal: AbortSignal, run: () => void): () => void {
  if (signal.aborted) run();
  return onAbort(signal, run);
}

/** Milliseconds after which an owner without its log crashes. */
const logMs = 10_000;

export class Machine {
  readonly name: string;
  isUp: boolean = true;
  readonly lives: Map<string, Life> = new Map();
  readonly #net: Net;
  readonly #logIsBack: WakeUp = new WakeUp();
  #logCuts: number = 0;

  constructor(name: string, net: Net) {
    this.name = name;
    this.#net = net;
  }

  crashOwners(): void {
    for (const [key, life] of this.lives) this.#end(key, life, 'executor_lost');
  }

  cutLog(ms: number): void {
    this.#logCuts += 1;
    this.#net.clock.after(ms, () => ((this.#logCuts -= 1), this.#logIsBack.all()));
  }

  async *message(key: string, handler: string, args: unknown, caller: AbortSignal): AsyncGenerator {
    if (!this.lives.has(key) && !(await this.#reachesLog()))
      throw new ClusterError('unavailable', 'The log is away.', { detail: 'log' });
    const life = this.lives.get(key) ?? this.#start(key);
    const { run, end } = life;
    const log = this.#net.logOf(key);
    const save = (write?: () => void): Promise<void> => this.#save(key, life, write);
    const stop = new AbortController();
    let fail: (error: unknown) => void = () => undefined;
    const ended = new Promise<never>((_, reject) => (fail = reject));
    const forgets = [
      whenAborted(caller, () => stop.abort(caller.reason)),
      whenAborted(end.signal, () => fail(end.signal.reason)),
    ];
    ended.catch(() => stop.abort());
    const ctx = {
      ...{ signal: stop.signal, node: this.name, saved: () => save() },
      record: (...events: RunEvent[]) => {
        for (const event of structuredClone(events)) apply(run, event);
        save(() => log.events.push(...structuredClone(events))).catch(() => undefined);
      },
      delete: () => void save(() => ((log.events = []), (isDeleted = true))).catch(() => undefined),
    };
    let isDeleted = false;
    try {
      const answer = handlers[handler]?.(run, args, ctx) ?? Promise.resolve();
      const rows = answer instanceof Promise ? [answer].values() : answer[Symbol.asyncIterator]();
      for (;;) {
        const next = await Promise.race([rows.next(), ended]);
        if (next.done === true) return;
        const value: unknown = await Promise.race([next.value, ended]);
        await life.saved;
        end.signal.throwIfAborted();
        if (isDeleted) this.#end(key, life, 'executor_lost');
        yield value;
        if (answer instanceof Promise) return;
      }
    } finally {
      for (const forget of forgets) forget();
    }
  }

  #save(key: string, life: Life, write?: () => void): Promise<void> {
    const { signal } = life.end;
    life.saved = life.saved.then(async () => {
      if ((await this.#reachesLog()) && this.#net.logOf(key).writer === life && !signal.aborted) write?.();
      else this.#end(key, life, 'executor_lost');
    });
    return life.saved.then(() => signal.throwIfAborted());
  }

  async #reachesLog(): Promise<boolean> {
    const over = new AbortController();
    await pause(1, { clock: this.#net.clock });
    const timer = this.#net.clock.after(logMs, () => over.abort());
    while (this.#logCuts > 0 && !over.signal.aborted) await this.#logIsBack.next(over.signal);
    timer.cancel();
    return this.#logCuts === 0;
  }

  #start(key: string): Life {
    const log = this.#net.logOf(key);
    const run = restore(key, undefined, { saved: () => this.#save(key, life) });
    const life: Life = { run, end: new AbortController(), saved: Promise.resolve() };
    for (const event of structuredClone(log.events)) life.run.apply(event);
    this.lives.set(key, (log.writer = life));
    return life;
  }

  #end(key: string, life: Life, code: ClusterError['code']): void {
    if (this.lives.get(key) === life) this.lives.delete(key);
    life.end.abort(new ClusterError(code, 'The owner has ended.'));
  }
}
