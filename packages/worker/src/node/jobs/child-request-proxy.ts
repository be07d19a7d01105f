import type { AskAnswer, ChildAsk, Message } from '@muster/rexi';
import { ClusterError, guard, largeLimits, ValueCodec, valueLimits } from '@muster/rexi';
import { InvalidMessage } from '../../wire/inbox.ts';
import type { AskFrame } from '../../nested/chunks.ts';
import { joinLarge, splitAsk } from '../../nested/chunks.ts';
import type { AskOperation } from '../../nested/child-call.ts';
import type { Job } from './job.ts';
import { exclusiveKeyOf } from '../../contract/exclusive-refs.ts';

export interface ChildRequestProxyOptions {
  /** Sends in the job's session. @throws ClusterError `not_serializable` for a message that is too large. */
  readonly send: (job: Pick<Job, 'session'>, message: Message) => void;
  /** The job starts to wait, and others may use its slot. @throws ClusterError `overloaded` */
  readonly suspend: (job: Job, isForClient?: boolean) => void;
  /** Resolves when the job has its slot again, or has ended. */
  readonly resume: (job: Job) => Promise<void>;
  /** Maximum number of open requests of all jobs. */
  readonly max: number;
}

/** A request of a job that has no answer yet. */
interface Open {
  readonly job: Job;
  readonly waits: boolean;
  readonly resolve: (answer: Uint8Array) => void;
  readonly reject: (error: Error) => void;
}

/** A job starts or stops waiting for a cluster that it has connected to itself, or for the other end of a byte stream. */
type WaitOperation = 'wait' | 'wait-for-client' | 'go-on';
type Operation = AskOperation | WaitOperation | 'sole';

const operations: ReadonlySet<string> = new Set<Operation>([
  'ask',
  'ask-aside',
  'wait',
  'wait-for-client',
  'go-on',
  'sole',
]);

/** Whether the operation belongs to requests of jobs, not to objects. */
export function isAsk(operation: string): operation is Operation {
  return operations.has(operation);
}

/** Forwards requests of jobs to their coordinators, and the answers back. */
export class ChildRequestProxy {
  readonly #options: ChildRequestProxyOptions;
  readonly #open: Map<number, Open> = new Map();
  /** Ids of open requests by task. */
  readonly #byTask: Map<number, Set<number>> = new Map();
  /** By task: the jobs whose coordinator keeps their requests until it is told of their end. */
  readonly #finishing: Map<number, Job> = new Map();
  #last = 0;

  constructor(options: ChildRequestProxyOptions) {
    this.#options = options;
  }

  /**
   * Forwards a request of the job, and resolves with the answer, which the caller releases in `largeMemory`.
   * @throws InvalidMessage for an invalid payload, after which the executor is killed.
   */
  ask(job: Job, operation: Operation, payload: Uint8Array): Promise<Uint8Array> {
    if (operation === 'wait' || operation === 'wait-for-client' || operation === 'go-on')
      return this.#wait(job, operation);
    if (operation === 'sole') return this.#holdExclusive(job, exclusiveKeyOf(payload));
    const frame = read(payload);
    return new Promise((resolve, reject) => {
      try {
        this.#send({ job, waits: operation === 'ask', resolve, reject }, frame);
      } catch (error) {
        if (!(error instanceof ClusterError)) throw error;
        reject(error);
      }
    });
  }

  /** Registers how to drop an exclusive object. It may be on another node, where only the coordinator can drop it. */
  async #holdExclusive({ executor, session, counter }: Job, key: string): Promise<Uint8Array> {
    executor?.exclusiveRefs?.add(key, () =>
      this.#options.send({ session }, { type: 'ask', counter, id: 0, head: plain.pack(key), body: nothing }),
    );
    return nothing;
  }

  async #wait(job: Job, operation: WaitOperation): Promise<Uint8Array> {
    if (operation === 'go-on') await this.#options.resume(job);
    else this.#options.suspend(job, operation === 'wait-for-client');
    return nothing;
  }

  answered({ id, head, body }: AskAnswer): void {
    const open = this.#open.get(id);
    if (open === undefined) return; // The job has ended.
    this.#forget(id, open.job.task.id);
    const answer = joinLarge(head, [body]);
    if (!open.waits) return open.resolve(answer);
    void this.#options.resume(open.job).then(() => open.resolve(answer));
  }

  /** The job has ended completely, or its requests have no more time. */
  over(task: number, why?: ClusterError): void {
    const job = this.#finishing.size === 0 ? undefined : this.#finishing.get(task);
    if (job !== undefined) this.#announce(job, 0);
    if (this.#byTask.size === 0) return;
    for (const id of this.#byTask.get(task) ?? []) {
      // The executor may continue to run, and would keep waiting.
      this.#open.get(id)?.reject(why ?? new ClusterError('closed', 'The job has ended.'));
      this.#open.delete(id);
    }
    this.#byTask.delete(task);
  }

  #announce(job: Job, ms: number): void {
    if (ms > 0) this.#finishing.set(job.task.id, job);
    else this.#finishing.delete(job.task.id);
    // It gets no answer, so any id but 0 will do.
    const head = plain.pack({ do: 'finish', request: 0, ms } satisfies ChildAsk);
    this.#options.send(job, { type: 'ask', counter: job.counter, id: 1, head, body: nothing });
  }

  #keep(id: number, open: Open): void {
    this.#open.set(id, open);
    const { id: task } = open.job.task;
    const known = this.#byTask.get(task);
    if (known === undefined) this.#byTask.set(task, new Set([id]));
    else known.add(id);
  }

  #forget(id: number, task: number): void {
    this.#open.delete(id);
    const ids = this.#byTask.get(task);
    if (ids?.delete(id) === true && ids.size === 0) this.#byTask.delete(task);
  }

  #send(open: Open, frame: AskFrame): void {
    const { send, suspend, resume, max } = this.#options;
    const { job, waits } = open;
    if (this.#open.size >= max)
      throw new ClusterError('overloaded', `The jobs of this node have ${max} open requests, which is the limit.`);
    if (waits) suspend(job);
    const ms = job.kind.host?.requestsMs(job);
    if (ms !== undefined && !this.#finishing.has(job.task.id)) this.#announce(job, ms);
    do this.#last = (this.#last % 0xffff_ffff) + 1;
    while (this.#open.has(this.#last));
    try {
      send(job, { type: 'ask', counter: job.counter, id: this.#last, ...frame });
    } catch (error) {
      if (waits) void resume(job);
      throw error;
    }
    this.#keep(this.#last, open);
  }
}

const plain = new ValueCodec();
const nothing = new Uint8Array(0);

function read(payload: Uint8Array): AskFrame {
  try {
    const frame = splitAsk(payload);
    guard(frame.head, valueLimits);
    if (frame.body.length > 0) guard(frame.body, largeLimits);
    return frame;
  } catch (error) {
    throw new InvalidMessage(`an invalid request: ${String(error)}`);
  }
}
