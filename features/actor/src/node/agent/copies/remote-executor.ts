// Stands in for the executor of an actor that runs in another copy of the service, on the caller's node.

import type { Clock } from '@muster/base';
import type { Executor, ExecutorEvents, Task, Totals } from '@muster/worker/extension';

const ends: ReadonlySet<string> = new Set(['reply', 'last', 'failed', 'stopped', 'exited']);

/**
 * A proxy for the executor of another copy, for one message. So this node treats the message like a local one: it
 * applies the windows and limits, serves the caller's objects, and forwards the handler's requests. The `InboundCall`
 * at the other end decides when to kill.
 */
export class RemoteExecutor implements Executor {
  readonly id: number = -1;
  readonly pid: undefined = undefined;
  readonly isolation = 'shared' as const;
  readonly ending: boolean = false;
  readonly #clock: Clock;
  /** Undefined: the other end is gone. */
  #send: ((say: string, ...args: unknown[]) => void) | undefined;
  #run: { readonly task: number; readonly events: ExecutorEvents } | undefined;

  constructor(clock: Clock, send: (say: string, ...args: unknown[]) => void) {
    this.#clock = clock;
    this.#send = send;
  }

  /** Whether the other end still has the message. */
  get isOpen(): boolean {
    return this.#send !== undefined;
  }

  /** @throws what the node throws for an invalid event */
  heard(event: keyof ExecutorEvents, args: readonly unknown[]): void {
    const run = this.#run;
    if (run === undefined) return;
    const method = run.events[event] as ((...args: unknown[]) => void) | undefined;
    if (ends.has(event)) this.close();
    method?.apply(run.events, event === 'exited' ? [...args] : [run.task, ...args]);
    if (ends.has(event)) this.#run = undefined;
  }

  close(): void {
    this.#send = undefined;
  }

  run({ id: task }: Task, events: ExecutorEvents): void {
    this.#run = { task, events };
    events.taken(task);
  }

  start(_task: number, window: Totals): void {
    this.#send?.('start', window);
  }

  credit(_task: number, acked: Totals): void {
    this.#send?.('credit', acked);
  }

  answer(request: number, ok: boolean, payload: Uint8Array): void {
    this.#send?.('answer', request, ok, payload);
  }

  noted(_task: number, isTaken: boolean): void {
    this.#send?.('noted', isTaken);
  }

  abort(_task: number, reason: string): void {
    if (this.#send === undefined) void this.kill();
    else this.#send('abort', reason);
  }

  /** This node stops waiting for the message. */
  async kill(): Promise<void> {
    this.#send?.('cancel');
    this.close();
    this.#clock.soon(() => this.heard('stopped', []));
  }

  /** Does nothing, since the windows bound what can arrive. */
  pause(): void {}

  resume(): void {}

  usage(): undefined {
    return undefined;
  }
}
