import type { ChildProcess } from 'node:child_process';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { fileURLToPath } from 'node:url';
import type { ServiceOrder } from '../queue/service.ts';
import { hearOf } from '../stage/known-processes.ts';
import type { ProcessName } from '../stage/processes.ts';
import { areGone, descendantsOf } from '../stage/processes.ts';
import type { Order, Report } from './second-coordinator.ts';

const file = fileURLToPath(new URL('./second-coordinator.js', import.meta.url));

/** Milliseconds that a guardian has to notice, to tell every node, and to go. */
const patience = 2_000;

/** Another coordinator and its guardian, to be killed. */
export class Victims {
  /** Names its jobs; known when it is ready to be killed. */
  readonly incarnation: Promise<string>;
  /** Rows that it has read from its streams. */
  rows = 0;
  readonly #child: ChildProcess;
  #guardian: ProcessName | undefined;

  constructor(order: Order | ServiceOrder, program: string = file) {
    this.#child = fork(program, [JSON.stringify(order)], {
      detached: true,
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    this.incarnation = this.#connected();
  }

  /** The guardian is the one process that a coordinator starts. */
  findGuardian(): ProcessName | undefined {
    return (this.#guardian ??= descendantsOf(this.#child.pid ?? 0)[0]);
  }

  /** Whether it goes by itself, when its work is done. */
  async guardianLeft(): Promise<boolean> {
    const guardian = this.#guardian;
    return guardian !== undefined && (await areGone([guardian], patience));
  }

  /** SIGKILL: nobody is asked, nothing is closed in order. */
  killCoordinator(): void {
    this.#child.kill('SIGKILL');
  }

  /** The guardian first, and its coordinator before it could have noticed. */
  killBoth(): void {
    // Stopped, it starts no other guardian, however long a busy machine lets this process wait between two signals; and
    // whichever it has by now is the one to kill. Windows cannot stop a process.
    if ('SIGSTOP' in constants.signals) this.#child.kill('SIGSTOP');
    for (const { pid } of descendantsOf(this.#child.pid ?? 0)) process.kill(pid, 'SIGKILL');
    this.killCoordinator();
  }

  async #connected(): Promise<string> {
    const failed = once(this.#child, 'exit').then(() => {
      throw new Error('The second coordinator ended before it was ready.');
    });
    const told = new Promise<string>((resolve) =>
      this.#child.on('message', (report: Report) => {
        if ('rows' in report) this.rows = report.rows;
        else if ('child' in report) hearOf(report.child, this.#child.pid ?? 0);
        else resolve(report.incarnation);
      }),
    );
    return Promise.race([told, failed]);
  }
}
