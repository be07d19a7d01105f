import type { Clock, ValueCodec } from '@muster/rexi';
import type { Notice } from '../../wire/notice.ts';
import { droppedLine, maxLineBytes, maxLines, sizeOf } from '../../wire/notice.ts';
import { shownLines } from '../../wire/report.ts';

export interface NoticesOptions {
  readonly codec: ValueCodec;
  /** `dropped`: the number of lines that its last one stands for. */
  send(notice: Notice, dropped: number): void;
  /** Calls `run` once at the end of this tick. Default: at once. */
  readonly atEnd?: (run: () => void) => void;
  /** Default: every notice waits for the confirmation of the one before it. */
  readonly early?: EarlyChannel;
  /** How many times the usual amount of lines may wait. Default: 1. */
  readonly room?: number;
}

/** The way for notices that leave when they are made, and get no confirmation. */
export interface EarlyChannel {
  readonly clock: Clock;
  isOpen(): boolean;
  send(notice: Notice, dropped: number): void;
}

/**
 * Each early notice costs a system call, so they have a budget: a `burst` of units, and one more for each ms. A unit is a line, a
 * notice without lines, or `unitBytes`. A progress above `maxBytes` would not fit into the socket.
 */
const budget = { burst: maxLines, unitBytes: 4_096, maxBytes: 262_144 };

const empty = new Uint8Array(0);

/**
 * Sends the notices of a job (pings, progress and log lines) to the agent. They leave early, since the job may never yield again.
 * In a flood they leave at the end of the tick instead, and only one at a time is unconfirmed.
 * Meanwhile, pings are combined, the newest progress replaces older ones, and lines are queued up to a limit. So a job
 * can report any amount without using much memory.
 */
export class Notices {
  readonly #options: NoticesOptions;
  #ping = false;
  #value: Uint8Array = empty;
  #lines: Uint8Array[] = [];
  #lineBytes = 0;
  #dropped = 0;
  /** The unconfirmed notice, and the number of dropped lines that its last one stands for. */
  #sent: { readonly notice: Notice; readonly dropped: number } | undefined;
  #isScheduled = false;
  #closed = false;
  /** When the budget for early notices will be whole again. */
  #spentUntil = -Infinity;
  /** The newest lines, including dropped ones. */
  readonly #recent: Uint8Array[] = [];

  constructor(options: NoticesOptions) {
    this.#options = options;
  }

  ping(): void {
    this.#ping = true;
    this.#sendSoon();
  }

  progress(value: Uint8Array): void {
    this.#value = value;
    this.#sendSoon();
  }

  log(line: Uint8Array): void {
    if (this.#recent.push(line) > shownLines) this.#recent.shift();
    this.#add(line);
    this.#sendSoon();
  }

  /** Adds the content of another notice. `dropped`: the number of lines that its last one stands for. */
  merge({ ping, lines, value }: Notice, dropped: number): void {
    this.#ping ||= ping;
    if (value.length > 0) this.#value = value;
    for (const line of dropped === 0 ? lines : lines.slice(0, -1)) this.#add(line);
    this.#dropped += dropped;
    this.#sendSoon();
  }

  /** Whether everything was sent and confirmed. */
  get isIdle(): boolean {
    return this.#sent === undefined && !this.#hasNotice;
  }

  /** Whether the newest lines were dropped, so that the agent will not get them. */
  get hasDropped(): boolean {
    return this.#dropped > 0;
  }

  /** The newest lines since the last call. */
  takeRecent(): Uint8Array[] {
    return this.#recent.splice(0);
  }

  /** The agent has forwarded the notice, or had no capacity and wants to get it again. */
  confirm(taken: boolean): void {
    const sent = this.#sent;
    this.#sent = undefined;
    if (this.#closed) return;
    if (!taken && sent !== undefined) this.#takeBack(sent.notice, sent.dropped);
    if (this.#hasNotice) this.#sendSoon();
  }

  /** The job ends. The remaining notice is sent before its end without waiting. */
  close(): void {
    const dropped = this.#dropped;
    if (this.#hasNotice && !this.#closed) this.#options.send(this.#take(), dropped);
    this.#closed = true;
  }

  /** Work goes on after the job's reply, with which the agent has forgotten the unconfirmed notices. */
  reopen(): void {
    this.#closed = false;
    this.confirm(true);
  }

  /** The job was aborted. The remaining notices are dropped, and none may follow its end. */
  abort(): void {
    this.#closed = true;
  }

  get #hasNotice(): boolean {
    return this.#ping || this.#value.length > 0 || this.#lines.length > 0 || this.#dropped > 0;
  }

  #add(line: Uint8Array): void {
    // Dropped lines are reported at one position, so no lines are added until then.
    const { room = 1 } = this.#options;
    const fits = this.#lines.length < room * maxLines && this.#lineBytes + line.length <= room * maxLineBytes;
    if (!fits || this.#dropped > 0) {
      this.#dropped += 1;
      return;
    }
    this.#lines.push(line);
    this.#lineBytes += line.length;
  }

  #sendSoon(): void {
    if (this.#closed || this.#sent !== undefined || this.#sendEarly() || this.#isScheduled) return;
    this.#isScheduled = true;
    if (this.#options.atEnd === undefined) this.#sendNow();
    else this.#options.atEnd(this.#sendNow);
  }

  /** Returns whether the notice has left. */
  #sendEarly(): boolean {
    const { early } = this.#options;
    if (early === undefined || this.#value.length > budget.maxBytes) return false;
    const now = early.clock.now();
    if (this.#spentUntil - now >= budget.burst || !early.isOpen()) return false;
    const dropped = this.#dropped;
    const notice = this.#take();
    const units = Math.max(1, notice.lines.length, sizeOf(notice) / budget.unitBytes);
    this.#spentUntil = Math.max(this.#spentUntil, now) + units;
    early.send(notice, dropped);
    return true;
  }

  readonly #sendNow = (): void => {
    this.#isScheduled = false;
    if (this.#closed || this.#sent !== undefined || !this.#hasNotice) return;
    this.#sent = { dropped: this.#dropped, notice: this.#take() };
    this.#options.send(this.#sent.notice, this.#sent.dropped);
  };

  #take(): Notice {
    if (this.#dropped > 0) this.#lines.push(droppedLine(this.#options.codec, this.#dropped));
    const notice = { ping: this.#ping, lines: this.#lines, value: this.#value };
    this.#ping = false;
    this.#value = empty;
    this.#lines = [];
    this.#lineBytes = this.#dropped = 0;
    return notice;
  }

  /** Merges an unsent notice with newer ones: its lines come first, and a newer progress replaces its own. */
  #takeBack({ ping, lines, value }: Notice, dropped: number): void {
    const [newer, newerDropped] = [this.#lines, this.#dropped];
    this.#ping ||= ping;
    if (this.#value.length === 0) this.#value = value;
    this.#lines = dropped === 0 ? [...lines] : lines.slice(0, -1);
    this.#lineBytes = this.#lines.reduce((sum, line) => sum + line.length, 0);
    this.#dropped = dropped;
    for (const line of newer) this.#add(line);
    this.#dropped += newerDropped;
  }
}
