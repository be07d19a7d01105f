import { ValueCodec } from '@muster/rexi';
import { Notices } from '../executor/tasks/notices.ts';
import type { Noticed } from '../wire/messages.ts';
import type { Notice } from '../wire/notice.ts';
import { checkNotice } from '../wire/notice.ts';

export interface NoticeRelayOptions {
  /** Passes a notice on. It is answered with `confirm`. */
  send(task: number, notice: Notice): void;
  /** Answers the executor. */
  noted(task: number, taken: boolean): void;
}

const codec = new ValueCodec();

/** Room for a burst of early lines, for the two ordinary notices that may follow it, and to spare. */
const room = 4;

/**
 * Receives the early notices of one executor's tasks. A job that computes cannot read confirmations, so its notices
 * wait for them here, and the rest of the agent sees one at a time. Ordinary notices wait here only behind early ones.
 */
export class NoticeRelay {
  readonly #options: NoticeRelayOptions;
  /** The tasks with an unconfirmed notice. `isAwaited`: the executor waits for a confirmation too. */
  readonly #tasks: Map<number, { readonly notices: Notices; isAwaited: boolean }> = new Map();

  constructor(options: NoticeRelayOptions) {
    this.#options = options;
  }

  /** Returns false if the notice need not wait here. @throws as `checkNotice` */
  add(message: Noticed): boolean {
    const { task, early, ping, lines, value, dropped = 0 } = message;
    if (early !== true && !this.#tasks.has(task)) return false;
    checkNotice(message);
    const send = (notice: Notice): void => this.#options.send(task, notice);
    const waiting = this.#tasks.get(task) ?? { notices: new Notices({ codec, send, room }), isAwaited: false };
    this.#tasks.set(task, waiting);
    waiting.isAwaited ||= early !== true;
    // The bytes belong to the socket's buffer.
    waiting.notices.merge({ ping, lines: lines.map((line) => Buffer.from(line)), value: Buffer.from(value) }, dropped);
    return true;
  }

  confirm(task: number, taken: boolean): void {
    const waiting = this.#tasks.get(task);
    if (waiting === undefined) return this.#options.noted(task, taken);
    waiting.notices.confirm(taken);
    if (!waiting.notices.isIdle || !this.#tasks.delete(task)) return;
    if (waiting.isAwaited) this.#options.noted(task, true);
  }

  /** The task ends, so its notices wait no longer. */
  close(task: number): void {
    const waiting = this.#tasks.get(task);
    this.#tasks.delete(task);
    waiting?.notices.close();
  }
}
