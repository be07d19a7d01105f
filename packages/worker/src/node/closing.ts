import { within } from '@muster/base';
import type { Channel } from '@muster/rexi';
import { CloseCode, graceAtEnd } from '@muster/rexi';
import type { Jobs } from './jobs/jobs.ts';

/** Ends the links, jobs and extensions of an agent, in order. */
export class Closing {
  /** Coordinators keep their links until all state is saved, but what they send is ignored. */
  isDeaf = false;
  readonly #jobs: Jobs;
  readonly #channels: () => readonly Channel[];
  #closed: Promise<void> | undefined;
  #leaveReason: string | undefined;

  constructor(jobs: Jobs, channels: () => readonly Channel[]) {
    this.#jobs = jobs;
    this.#channels = channels;
  }

  /** Closes the agent. Further calls return the same promise. */
  run(reason: string, saveMs: number): Promise<void> {
    return (this.#closed ??= this.#run(reason, saveMs));
  }

  /** Called for each new link. The node may still listen while it closes, so such a link is closed too. */
  accepted(): void {
    if (this.#leaveReason !== undefined) this.#leave(this.#leaveReason);
  }

  /** Guardians come last, because go-away tells them that nothing runs here any more. */
  async #run(reason: string, saveMs: number): Promise<void> {
    const jobs = this.#jobs;
    const { clock, constants } = jobs;
    const atMost = (ms: number, work: Promise<unknown>): Promise<unknown> => within(work, { ms, clock });
    // A service that loses its link goes on at another node, with the state that is saved by then.
    this.isDeaf = jobs.keptStates.some((state) => state.isOwed());
    if (!this.isDeaf) this.#leave(reason);
    for (const job of jobs.all) jobs.termination.endAtLast(job);
    const [idle, ended] = [jobs.table.idle(), Promise.all(jobs.keptStates.map((state) => state.close()))];
    await Promise.all([
      atMost(graceAtEnd(constants) + constants.kill, idle),
      this.isDeaf && atMost(constants.kill, ended).then(() => this.#leave(reason)),
      atMost(Math.max(constants.kill, saveMs), ended),
    ]);
    for (const state of jobs.keptStates) state.abandon();
    const isOver = jobs.all.length === 0;
    for (const channel of this.#channels()) {
      if (isOver) channel.close(CloseCode.goAway, reason);
      else channel.abort(reason);
    }
  }

  #leave(reason: string): void {
    this.#leaveReason = reason;
    for (const channel of this.#channels())
      if (channel.peer.role !== 'guardian') channel.close(CloseCode.goAway, reason);
  }
}
