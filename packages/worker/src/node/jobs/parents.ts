import type { Executors, Suspension } from '../../contract/executor.ts';
import type { Lanes } from '../lanes/lanes.ts';
import type { Job } from './job.ts';
import { slotSignal, queueKeyOf } from './job.ts';
import type { ParentAdmission } from './parent-admission.ts';

/** Is told when jobs begin and cease to wait. */
export interface WaitListener {
  suspended(job: Job, isForClient: boolean): void;
  resumed(job: Job): void;
  over(job: Job): void;
}

interface ChildWait {
  /** Number of children or requests that it waits for. */
  open: number;
  /** False: it has waited only for its client. */
  isParent: boolean;
  readonly suspension: Suspension | undefined;
}

/**
 * Tracks the jobs that wait for their child jobs, or for a slow client. Meanwhile, a parent holds neither its slot nor its share of the
 * executors, because its children may need them.
 */
export class Parents {
  readonly admission: ParentAdmission;
  readonly #lanes: Lanes;
  readonly #executors: Executors;
  readonly #slowClients: WaitListener;
  readonly #waits: Map<Job, ChildWait> = new Map();

  constructor(lanes: Lanes, executors: Executors, admission: ParentAdmission, slowClients: WaitListener) {
    this.#slowClients = slowClients;
    this.admission = admission;
    this.#lanes = lanes;
    this.#executors = executors;
  }

  /**
   * The job starts to wait. Called for each of its requests.
   * @throws ClusterError `overloaded` if too many jobs of this node already wait.
   */
  suspend(job: Job, isForClient = false): void {
    const wait = this.#waits.get(job);
    if (wait !== undefined) {
      wait.open += 1;
      if (!isForClient && !wait.isParent) this.admission.suspended(job);
      wait.isParent ||= !isForClient;
    } else {
      if (job.executor === undefined || (job.state === 'dying' && !job.stillAsks)) return;
      if (!isForClient) this.admission.suspended(job);
      this.#waits.set(job, { open: 1, isParent: !isForClient, suspension: this.#executors.suspend?.(job.executor) });
      job.slot?.();
      job.slot = undefined;
    }
    this.#slowClients.suspended(job, isForClient);
  }

  /**
   * One of its waits is over. Resolves when the job may continue, which has priority over new jobs, or after it was
   * killed.
   */
  async resume(job: Job): Promise<void> {
    this.admission.answered(job);
    const wait = this.#waits.get(job);
    if (wait === undefined || (wait.open -= 1) > 0) return;
    // A hosted job has no slot, and a stream may wait for credit.
    if (job.state === 'running' || job.state === 'streaming') await this.#enter(job);
    // Another request may have started while the job waited for its slot.
    if (wait.open > 0 || this.#waits.get(job) !== wait) return;
    await wait.suspension?.resume();
    if (wait.open > 0 || this.#waits.get(job) !== wait) return;
    this.#waits.delete(job);
    this.#slowClients.resumed(job);
  }

  isWaiting(job: Job): boolean {
    return this.#waits.has(job);
  }

  /** The job has ended completely. */
  over(job: Job): void {
    this.admission.over(job);
    this.#slowClients.over(job);
    if (this.#waits.size === 0) return;
    this.#waits.get(job)?.suspension?.end();
    this.#waits.delete(job);
  }

  /** Gets its slot back, unless it was killed or waits for credit. */
  async #enter(job: Job): Promise<void> {
    const { state } = job;
    try {
      const slot = await this.#lanes.reenter(queueKeyOf(job), () => slotSignal(job));
      if (job.state === state && !job.isOver && job.slot === undefined) job.slot = slot;
      else slot();
    } catch (error) {
      if (job.state === state && !job.isOver) throw error;
    }
  }
}
