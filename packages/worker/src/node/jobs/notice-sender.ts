import type { Constants, Message } from '@muster/rexi';
import { ValueCodec } from '@muster/rexi';
import { InvalidMessage } from '../../wire/inbox.ts';
import type { Notice } from '../../wire/notice.ts';
import { droppedLine, sizeOf } from '../../wire/notice.ts';
import type { Job } from './job.ts';
import type { Session } from '../sessions.ts';

export interface NoticeSenderOptions {
  readonly constants: Pick<Constants, 'inFlight' | 'noticeQueue'>;
  /**
   * Sends in the job's session. `left` is called when the message was handed to the link. Returns false if the job
   * ended because of it.
   */
  readonly tell: (job: Job, message: Message, left?: () => void) => boolean;
  /** Called once for all log lines of a job, even if they are not sent. Default: none. */
  readonly said?: (job: Job, lines: readonly Uint8Array[]) => void;
}

/** A waiting notice. Undefined: its content did not fit. */
interface QueuedNotice {
  readonly job: Job;
  readonly notice: Notice | undefined;
  readonly size: number;
  readonly lines: number;
}

/** The notices of a session. */
interface NoticeOutbox {
  /** Bytes that were sent and have not left the link. */
  ahead: number;
  /** Waiting bytes. */
  held: number;
  readonly queue: QueuedNotice[];
}

const codec = new ValueCodec();
const nothing = new Uint8Array(0);

/**
 * Sends the notices of jobs to their coordinators. Notices may occupy up to `inFlight` bytes before rows and values, or
 * one notice. Further ones wait here, up to `noticeQueue` bytes, and then in their executors. An executor sends the
 * next notice of a job only after an answer, so that a stalled link costs no more memory.
 */
export class NoticeSender {
  readonly #options: NoticeSenderOptions;
  readonly #bySession: Map<Session, NoticeOutbox> = new Map();

  constructor(options: NoticeSenderOptions) {
    this.#options = options;
  }

  /** Handles a notice. @throws InvalidMessage if the executor did not wait for earlier answers. */
  add(job: Job, notice: Notice): void {
    if (job.isAnswered) {
      this.#options.said?.(job, notice.lines);
      return job.executor?.noted(job.task.id, true);
    }
    // One unanswered notice, and one just before the end.
    if (job.notices > 1) throw new InvalidMessage('it sent notices without waiting for the answers');
    job.notices += 1;
    const outbox = this.#of(job.session);
    const size = sizeOf(notice);
    const leaves = outbox.queue.length === 0 && this.#hasRoom(outbox, size);
    const kept = leaves || outbox.held + size <= this.#options.constants.noticeQueue;
    // A notice that is not kept will be sent again.
    if (kept) this.#options.said?.(job, notice.lines);
    if (leaves) return this.#send(outbox, job, owned(notice), size);
    if (kept) outbox.held += size;
    outbox.queue.push({ job, notice: kept ? owned(notice) : undefined, size, lines: notice.lines.length });
  }

  /** Sends the waiting notices of a job that is about to end, as far as the limit allows. */
  flush(job: Job): void {
    const outbox = job.notices === 0 ? undefined : this.#bySession.get(job.session);
    if (outbox === undefined) return;
    let dropped = 0;
    for (const { notice, size, lines } of this.#remove(outbox, job)) {
      if (job.state === 'dying') return;
      if (notice !== undefined && outbox.ahead + size <= this.#options.constants.noticeQueue) {
        this.#send(outbox, job, notice, size);
      } else dropped += lines;
    }
    if (dropped === 0 || job.state === 'dying') return;
    const lines = [droppedLine(codec, dropped)];
    this.#options.said?.(job, lines);
    this.#send(outbox, job, { ping: false, lines, value: nothing }, 0);
  }

  /** The job has ended: drops its notices. */
  forget(job: Job): void {
    const outbox = job.notices === 0 ? undefined : this.#bySession.get(job.session);
    if (outbox !== undefined) this.#remove(outbox, job);
    job.notices = 0;
  }

  /** The session's jobs have ended. */
  close(session: Session): void {
    this.#bySession.delete(session);
  }

  #of(session: Session): NoticeOutbox {
    const known = this.#bySession.get(session);
    if (known !== undefined) return known;
    const fresh: NoticeOutbox = { ahead: 0, held: 0, queue: [] };
    this.#bySession.set(session, fresh);
    return fresh;
  }

  #hasRoom({ ahead }: NoticeOutbox, size: number): boolean {
    return ahead === 0 || ahead + size <= this.#options.constants.inFlight;
  }

  /** Removes the waiting notices of a job. */
  #remove(outbox: NoticeOutbox, job: Job): QueuedNotice[] {
    const own = outbox.queue.filter((waiting) => waiting.job === job);
    if (own.length === 0) return own;
    const others = outbox.queue.filter((waiting) => waiting.job !== job);
    outbox.queue.splice(0, outbox.queue.length, ...others);
    for (const { notice, size } of own) if (notice !== undefined) outbox.held -= size;
    return own;
  }

  /** The last message of a notice reports when it has left. */
  #send(outbox: NoticeOutbox, job: Job, notice: Notice, size: number): void {
    const messages = messagesOf(job.counter, notice);
    const left = (): void => {
      outbox.ahead -= size;
      this.#answer(job, true);
      this.#next(outbox);
    };
    outbox.ahead += size;
    for (const [at, message] of messages.entries()) {
      if (!this.#options.tell(job, message, at === messages.length - 1 ? left : undefined)) {
        outbox.ahead -= size;
        return;
      }
    }
  }

  #next(outbox: NoticeOutbox): void {
    for (let first = outbox.queue[0]; first !== undefined; first = outbox.queue[0]) {
      const { job, notice, size } = first;
      if (notice !== undefined && !this.#hasRoom(outbox, size)) return;
      outbox.queue.shift();
      if (notice === undefined) this.#answer(job, false);
      else {
        outbox.held -= size;
        this.#send(outbox, job, notice, size);
      }
    }
  }

  #answer(job: Job, taken: boolean): void {
    if (job.notices === 0) return; // The job has ended meanwhile.
    job.notices -= 1;
    job.executor?.noted(job.task.id, taken);
  }
}

/** Copies small notices, which would otherwise keep the socket's whole read buffer in memory. */
function owned({ ping, lines, value }: Notice): Notice {
  const large = value.length * 2 >= value.buffer.byteLength;
  return { ping, lines: lines.map((line) => Buffer.from(line)), value: large ? value : Buffer.from(value) };
}

function messagesOf(counter: number, { ping, lines, value }: Notice): Message[] {
  const messages: Message[] = [];
  // Progress also counts as a ping. Log lines do not.
  if (value.length > 0) messages.push({ type: 'progress', counter, value });
  else if (ping) messages.push({ type: 'ping', counter });
  for (const line of lines) messages.push({ type: 'log', counter, value: line });
  return messages;
}
