import { messageOf } from '@muster/base';
import { connect } from '../cluster/connect.ts';
import type { ToRunner } from '@muster/rexi';
import type { RunnerChild } from '@muster/worker';
import { EventEmitter } from 'node:events';
import type { Inside, ServedRunner } from '@muster/queue/node';

/**
 * Runs a queue runner in this process. Its node sees it as a child process: commands and answers arrive asynchronously
 * and in order.
 */
export class InProcessRunner extends EventEmitter implements RunnerChild {
  readonly pid: undefined = undefined;
  readonly stderr: null = null;
  connected: boolean = true;
  readonly #inside: Inside;
  #runner: Promise<ServedRunner | void> | undefined;

  constructor(inside: Inside) {
    super();
    this.#inside = inside;
  }

  send(order: ToRunner): void {
    if (order.do !== 'begin') {
      void this.#runner?.then((runner) => runner?.obey(order));
      return;
    }
    const exit = (error?: unknown): void => this.#exit(error);
    const say = (message: unknown): void => void Promise.resolve().then(() => this.emit('message', message));
    this.#runner = import('@muster/queue/serve')
      .then(({ serveRunner }) => serveRunner(order.setup, { connect, say, exit, inside: this.#inside }))
      .catch(exit);
  }

  kill(): boolean {
    this.send({ do: 'exit' });
    return true;
  }

  #exit(error: unknown): void {
    if (!this.connected) return;
    this.connected = false;
    if (error === undefined) this.emit('close', 0, null);
    else this.emit('error', new Error(messageOf(error)));
  }
}
