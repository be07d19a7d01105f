// Batches the jobs that a queue handle adds into messages, and gives each job its id.
import { QueueError } from '../errors.ts';
import { optionAfter06 } from '../job-options.ts';
import { messageBytes, type AddAnswer, type NewJob } from '../protocol.ts';
import { refused, type Link } from './link.ts';

interface Waiting {
  readonly job: NewJob;
  /** When its caller gives up, if the queue cannot be reached. */
  readonly until: number;
  /** Called with the id of an existing job that stands for this one, if any. */
  readonly resolve: (instead: string | undefined) => void;
  readonly reject: (error: unknown) => void;
}

const maxJobs = 1_000;
const idBytes = 12;
const idsAtOnce = 64;

/**
 * Sends new jobs to a queue, in order. While a message is in flight, further jobs are batched, since the jobs of one message share a
 * write to the log.
 */
export class Sender {
  readonly #link: Link;
  #name: string | undefined;
  #serial = 0;
  #waiting: Waiting[] = [];
  /** The index of the first unsent job in `#waiting`. */
  #next = 0;
  #isSending = false;
  /** Whether the last message has failed. */
  #isAway = false;
  #random: Buffer = Buffer.alloc(0);

  constructor(link: Link) {
    this.#link = link;
  }

  /** Returns a random job id. It cannot be guessed, so it is safe in a private URL. */
  newId(): string {
    if (this.#random.length === 0) this.#random = Buffer.from(this.#link.host.entropy.bytes(idBytes * idsAtOnce));
    const id = this.#random.toString('hex', 0, idBytes);
    this.#random = this.#random.subarray(idBytes);
    return id;
  }

  /** Resolves with the id of an existing job that stands for this one. Undefined: it is new. */
  add(job: NewJob): Promise<string | undefined> {
    const { host, timeout } = this.#link;
    return new Promise((resolve, reject) => {
      this.#waiting.push({ job, until: host.clock.now() + timeout, resolve, reject });
      if (!this.#isSending) void this.#sendAll();
    });
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    while (this.#next < this.#waiting.length) {
      // Callers who were just answered, and the rest of a loop, add theirs first.
      await new Promise<void>((resolve) => this.#link.host.clock.soon(resolve));
      await this.#send(this.#take());
    }
    this.#isSending = false;
  }

  #take(): Waiting[] {
    const taken: Waiting[] = [];
    for (let bytes = 0; taken.length < maxJobs; this.#next += 1) {
      const one = this.#waiting[this.#next];
      bytes += (one?.job.args.length ?? 0) + (one?.job.carrier?.baggage?.length ?? 0);
      if (one === undefined || (taken.length > 0 && bytes > messageBytes)) break;
      taken.push(one);
    }
    if (2 * this.#next >= this.#waiting.length) [this.#waiting, this.#next] = [this.#waiting.slice(this.#next), 0];
    return taken;
  }

  async #send(all: readonly Waiting[]): Promise<void> {
    // A long backlog is no reason to give up while the queue answers.
    const until = this.#isAway ? all.at(-1)?.until : undefined;
    try {
      const others = new Map(
        await this.#deliver(
          all.map(({ job }) => job),
          until,
        ),
      );
      for (const [at, { resolve, reject }] of all.entries()) {
        const instead = others.get(at);
        if (typeof instead !== 'object') resolve(instead);
        else reject(refused(instead));
      }
      this.#isAway = false;
    } catch (error) {
      this.#isAway = true;
      const now = this.#link.host.clock.now();
      const patient = this.#waiting.findIndex(({ until }, at) => at >= this.#next && until > now);
      const late = this.#waiting.splice(this.#next, patient < 0 ? Infinity : patient - this.#next);
      for (const { job, reject } of [...all, ...late]) reject(withJobId(job, error));
    }
  }

  async #deliver(jobs: readonly NewJob[], until: number | undefined): Promise<AddAnswer> {
    const message = { sender: (this.#name ??= this.newId()), serial: (this.#serial += 1), jobs };
    if (!jobs.some((job) => job.parent !== undefined || optionAfter06(job) !== undefined))
      return this.#link.send('add', message, { until });
    try {
      return (await this.#link.send('ask', { op: 'add', ...message }, { until })) as AddAnswer;
    } catch (error) {
      if (!(error instanceof QueueError && error.code === 'unsupported')) throw error;
    }
    // A queue of 0.6 takes children as ordinary jobs, but would ignore those options.
    const plain = jobs.filter((job) => optionAfter06(job) === undefined);
    const answer = new Map(await this.#link.send('add', { ...message, jobs: plain }, { until }));
    return jobs.flatMap((job, at) => {
      const option = optionAfter06(job);
      const instead = option ? ({ refused: 'unsupported', detail: option } as const) : answer.get(plain.indexOf(job));
      return instead === undefined ? [] : [[at, instead] as const];
    });
  }
}

/** Adds the job's id to an `unavailable` error, so that the caller can check later whether the job was added. */
function withJobId({ id }: NewJob, error: unknown): unknown {
  if (!(error instanceof QueueError) || error.code !== 'unavailable') return error;
  const why = error.cause instanceof Error ? error.cause.message : 'it has not answered';
  return new QueueError('unavailable', `the job may have been added or not. ${why}`, { id, cause: error.cause });
}
