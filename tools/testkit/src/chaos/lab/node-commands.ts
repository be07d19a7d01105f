// Runs a lab's commands inside the process of a node.
import type { Objects } from '@muster/worker';
import { subscribe } from 'node:diagnostics_channel';
import { signalAll } from '../process/machine.ts';
import type { Line, Trap } from './node-process.ts';

export type NodeCommand = 'objects' | { readonly trap?: Trap };

export class NodeCommands {
  /** The latest job whose caller a trap has halted. */
  trapped: unknown;
  readonly #answer: (answer: object) => void;
  /** By reference: ends the halt of a job. */
  readonly #resumes: Map<unknown, () => void> = new Map();
  /** Any process with a key may read its object, so a node lists them to nobody over the network. */
  #objects: Objects | undefined;
  #trap: Trap | undefined;

  constructor(answer: (answer: object) => void) {
    this.#answer = answer;
    subscribe('muster:objects', (started) => (this.#objects ??= started as Objects));
  }

  obey(order: NodeCommand): void {
    if (order === 'objects') return this.#answer({ objects: this.#objects?.list() });
    this.#trap = order.trap;
    this.trapped = undefined;
  }

  /** Springs the trap when the node's history shows the start of its job, and resumes a halted job at its end. */
  noted({ event, job, ref, pid }: Line): void {
    const trap = this.#trap;
    // A job that is told to stop must be able to clean up.
    if (event === 'exit' || event === 'gone') this.#resumes.get(ref)?.();
    if (event !== 'start' || trap === undefined || job !== trap.job) return;
    if ('ms' in trap) {
      if (!pid || pid === process.pid) return;
      this.#haltAfter(trap.ms, ref, Number(pid));
    } else {
      if (!trap.callers.some((one) => String(ref).startsWith(one))) return;
      signalAll(trap.pids, 'SIGSTOP');
      this.trapped = ref;
    }
    this.#trap = undefined;
  }

  #haltAfter(ms: number, ref: unknown, pid: number): void {
    // A timer takes at least 1 ms, which is too late for the shortest jobs.
    if (ms < 1) signalAll([pid], 'SIGSTOP');
    const halt = setTimeout(signalAll, ms, [pid], 'SIGSTOP');
    this.#resumes.set(ref, () => {
      this.#resumes.delete(ref);
      clearTimeout(halt);
      signalAll([pid], 'SIGCONT');
    });
    // The fault may hit another run of the job.
    setTimeout(() => this.#resumes.get(ref)?.(), ms + 1_000).unref();
  }
}
