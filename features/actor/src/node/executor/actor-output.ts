// Keeps the output of a durable actor in order inside its executor, so that no reply or request overtakes the events
// before it.

import type { FromExecutor } from '@muster/worker/extension';
import { described, failure } from '@muster/worker/extension';
import type { HostedActor } from './hosted-actor.ts';

/** A point in the output after which everything waits until it is over. */
interface Pause {
  readonly type: 'pause';
  isOver: boolean;
}

/**
 * Sends all output of a durable actor and its messages to the agent, in order. The agent delays output only for the
 * events that it knows, so nothing may overtake events that are still in the executor.
 */
export class ActorOutput {
  readonly #actor: HostedActor;
  readonly #waiting: (FromExecutor | Pause)[] = [];
  /** How many entries of `#waiting` are done. They are removed in bulk, which is faster. */
  #released = 0;
  /** Sends events that were kept back. */
  #catchUp: (() => void) | undefined;
  /** The task whose events those are. The agent forgets it at its end. */
  #holder: number | undefined;
  /** Why the state has events that never reach the log. */
  #spoiled: string | undefined;

  /** Called before a task that still runs lets others see the state. Returns whether it may. */
  beforeShowing: ((task: number) => boolean) | undefined;

  constructor(actor: HostedActor) {
    this.#actor = actor;
  }

  send(message: FromExecutor): void {
    const isMidway = message.type === 'rows' || (message.type === 'request' && message.operation === 'ask');
    if (isMidway && this.beforeShowing?.(message.task) === false) return;
    const endsHolder = message.type === 'stopped' && message.task === this.#holder;
    if (this.#catchUp !== undefined && (endsHolder || showsState(message))) this.catchUp();
    if (this.#waiting.length === 0) return this.#transmit(message);
    this.#waiting.push(message.type === 'rows' ? { ...message, batch: Buffer.from(message.batch) } : message);
  }

  /** Calls `send` once, before the next output. Undefined: cancels that. */
  beforeNext(send: (() => void) | undefined, holder?: number): void {
    this.#catchUp = send;
    this.#holder = holder;
  }

  catchUp(): void {
    const send = this.#catchUp;
    this.#catchUp = undefined;
    send?.();
  }

  /** Later output waits for the promise. If that rejects, the actor crashes, and the output is never sent. */
  waitFor(check: Promise<unknown>): void {
    const pause: Pause = { type: 'pause', isOver: false };
    this.#waiting.push(pause);
    check.then(
      () => ((pause.isOver = true), this.#release()),
      (error: unknown) => {
        this.#spoiled ??= described(error).message;
        this.#actor.blame(error);
        this.#release();
      },
    );
  }

  #release(): void {
    for (; this.#released < this.#waiting.length; this.#released += 1) {
      const next = this.#waiting[this.#released] as FromExecutor | Pause;
      if (next.type !== 'pause') this.#transmit(next);
      else if (!next.isOver && this.#spoiled === undefined) break;
    }
    if (2 * this.#released < this.#waiting.length) return;
    this.#waiting.splice(0, this.#released);
    this.#released = 0;
  }

  #transmit(message: FromExecutor): void {
    const { host, id } = this.#actor;
    if (this.#spoiled === undefined || !showsState(message) || !('task' in message)) return host.transmit(message);
    if (message.type !== 'reply' && message.type !== 'last' && message.type !== 'failed') return;
    const lost = failure('executor_lost', `The actor ended while this message was running: ${this.#spoiled}`);
    host.transmit(message.task === id ? message : { type: 'failed', task: message.task, ...lost });
  }
}

/** Whether others could act on the message, or it could reach the log. */
function showsState(message: FromExecutor): boolean {
  if (message.type === 'request') return message.operation !== 'own' && message.operation !== 'handled';
  return !['taken', 'heard', 'printed', 'stopped'].includes(message.type);
}
