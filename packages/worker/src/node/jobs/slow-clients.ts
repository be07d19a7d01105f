// Bounds the processes of jobs that wait for a client to send or read the bytes of a stream.
//
// Such a job lends its slot but keeps its process, and its client may never go on. So no call waits for it. Once these jobs have used up
// their room, further calls of the same names share processes. Those that must not share, or find no memory, are refused.

import type { RoomForParents } from '../../contract/executor.ts';
import { limitsProcess } from '../../contract/limits.ts';
import type { JobsContext } from './context.ts';
import type { Job } from './job.ts';
import { releaseSlot } from './job.ts';
import type { WaitListener } from './parents.ts';
import type { Termination } from './termination.ts';

type Context = JobsContext & { readonly termination: Termination };

/** How many processes may each wait for one client: however short memory is, before calls share, and before others are refused. */
const processes = { least: 2, usual: 16, most: 32 };
/** Calls that share begin while fewer than this many of them work. The pool paces only jobs that run alone. */
const maxWorking = 4;

/** Decides whether a call of a job with slow clients runs alone, shares a process, or is refused. */
export class SlowClients implements WaitListener {
  readonly #jobs: Context;
  readonly #place: (job: Job) => void;
  /** The jobs that wait for their clients. */
  readonly #waiting: Set<Job> = new Set();
  /** The calls that were let into shared processes. */
  readonly #sharing: Set<Job> = new Set();
  /** The calls that will be, in the order of their arrival. */
  readonly #held: Set<Job> = new Set();

  /** `place`: the call may ask for a slot again. */
  constructor(jobs: Context, place: (job: Job) => void) {
    this.#jobs = jobs;
    this.#place = place;
  }

  /** The job has begun to wait, for its client or else for children. */
  suspended(job: Job, isForClient: boolean): void {
    if (isForClient) this.#waiting.add(job);
    this.#release();
  }

  resumed(job: Job): void {
    this.#waiting.delete(job);
  }

  over(job: Job): void {
    this.#waiting.delete(job);
    this.#held.delete(job);
    if (this.#sharing.delete(job)) this.#release();
  }

  /** Whether the job waits for its client, or shares a process only because others do. Messages to actors have their own rules. */
  has(job: Job): boolean {
    return job.kind.host === undefined && (this.#waiting.has(job) || this.#sharing.has(job));
  }

  /** Takes the job over if it must not have a process of its own. Returns whether it has. */
  diverts(job: Job): boolean {
    if (this.#waiting.size === 0 || !runsAlone(job)) return false;
    const waiting = [...this.#waiting];
    if (!waiting.some(({ entry }) => entry.name === job.entry.name)) return false;
    const taken = waiting.filter(runsAlone).length;
    const room = this.#jobs.executors.roomForParents?.();
    if (room === undefined || hasRoom(job, taken, room)) return false;
    job.state = 'queued';
    releaseSlot(job);
    if (!mayShare(job)) {
      this.#refuse(job);
      return true;
    }
    this.#jobs.parents.admission.over(job);
    job.isolation = 'shared';
    job.group = () => job.entry.name;
    this.#held.add(job);
    this.#release();
    return true;
  }

  #release(): void {
    const { executors, parents } = this.#jobs;
    if (this.#held.size === 0) return;
    let working = [...this.#sharing].filter((job) => !parents.isWaiting(job)).length;
    for (const job of this.#held) {
      if (working >= maxWorking) return;
      this.#held.delete(job);
      if (executors.roomForParents?.().isMemoryFull?.() === true) {
        this.#refuse(job);
        continue;
      }
      working += 1;
      this.#sharing.add(job);
      this.#place(job);
    }
  }

  /** The job ends after the present step, in which the pool may be handing out an executor. */
  #refuse(job: Job): void {
    const { clock, termination } = this.#jobs;
    const advice = mayShare(job) ? 'add memory' : 'let it share a process';
    const message = `${this.#waiting.size} jobs wait for slow clients, and the node has no room for another call of "${job.entry.name}". Give such calls a timeout, or ${advice}.`;
    clock.soon(() => {
      if (job.state === 'queued' && !job.isOver) termination.fail(job, { code: 'overloaded', detail: '', message });
    });
  }
}

function hasRoom(job: Job, taken: number, room: RoomForParents): boolean {
  if (taken < processes.least) return true;
  if (mayShare(job)) return taken < processes.usual && room.isMemoryAmple?.() === true;
  return taken < processes.most && !room.isMemoryShort;
}

function runsAlone({ isolation, kind }: Job): boolean {
  return isolation === 'exclusive' && kind.host === undefined && kind.isBackground !== true;
}

/** Whether it runs alone only because that is the default for functions. */
function mayShare({ entry, limits }: Job): boolean {
  return !entry.stream && entry.neverShares !== true && !limitsProcess(limits);
}
