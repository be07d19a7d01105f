// Interprets the steps of one scripted job, and reports its rows and its end as a real executor would.
import type { Clock } from '@muster/rexi';
import { ValueCodec } from '@muster/rexi';
import { entryKinds, readPage } from '@muster/actor/node';
import { Notices } from '@muster/worker';
import type { ExecutorEvents, Task, Totals } from '@muster/worker';
import { isObjectRef, ObjectRef } from '@muster/store';
import type { Script, Step, StoreAnswer } from './script.ts';

/** References are not resolved, because scripts use the store themselves. */
const codec = new ValueCodec({
  refs: { encode: (value) => (isObjectRef(value) ? value.key : undefined), decode: (key) => new ObjectRef(key) },
});
const none: Totals = { rows: 0, bytes: 0 };

export interface ScriptedRunOptions {
  readonly clock: Clock;
  readonly task: Task;
  readonly script: Script;
  readonly events: ExecutorEvents;
  /** The state of its actor, if that replays. */
  readonly recorded: Uint8Array[] | undefined;
  /** The run has ended by itself or after an abort. */
  readonly over: () => void;
  /** Sends a request to the node's store. */
  readonly ask: (operation: string, payload: Uint8Array, answered: (answer: StoreAnswer) => void) => void;
  /** The job causes an uncaught error after this time. */
  readonly leave: (ms: number) => void;
  /** The script ends its executor. */
  readonly die: () => void;
}

/** One run of a scripted job. It carries out its steps in order, waits for its start and for credit, and ends once. */
export class ScriptedRun {
  readonly task: Task;
  readonly events: ExecutorEvents;
  readonly notices: Notices;
  readonly recorded: Uint8Array[] | undefined;
  readonly #options: ScriptedRunOptions;
  /** The remaining steps. */
  readonly #steps: Step[];
  readonly #held: { readonly bytes: Uint8Array; readonly count: number }[] = [];
  #started = false;
  #over = false;
  #window: Totals = none;
  #acked: Totals = none;
  #sent: Totals = none;

  constructor(options: ScriptedRunOptions) {
    const { clock, task, script } = options;
    this.task = task;
    this.events = options.events;
    this.#options = options;
    this.recorded = script.replays === true ? [] : options.recorded;
    this.notices = new Notices({
      codec,
      send: (notice) => this.events.notice(task.id, notice),
      atEnd: (run) => clock.soon(() => this.#over || run()),
    });
    this.#steps = [...stepsOf(script, task, this.recorded)];
    later(clock, script.takes, () => (script.replays === true ? this.#replay() : this.#taken()));
  }

  start(window: Totals): void {
    this.#window = window;
    if (this.#started) return;
    this.#started = true;
    this.#play();
  }

  credit(acked: Totals): void {
    this.#acked = acked;
    if (this.#held.length > 0) this.#play();
  }

  abort(): void {
    const { clock, script } = this.#options;
    // Code that has not started cannot ignore an abort.
    const wait = this.#started ? script.stops : undefined;
    later(clock, wait, () => this.#end(() => this.events.stopped(this.task.id)));
  }

  /** The job fails because of an uncaught error. */
  blame(message: string): void {
    this.#finish({ do: 'fail', message });
  }

  /** Its executor has ended, so it sends nothing more. */
  lost(): void {
    this.#over = true;
  }

  #replay(): void {
    if (this.#over) return;
    this.#options.ask('replay', new Uint8Array(0), ({ ok, payload }) => {
      if (!ok) return this.#finish({ do: 'fail', message: 'its log cannot be read' });
      if (payload.length === 0) return this.#taken();
      const lists = readPage(payload).values.filter(([kind]) => kind === entryKinds.events);
      this.recorded?.push(...lists.map((value) => value.subarray(1)));
      this.#replay();
    });
  }

  #taken(): void {
    if (this.#over) return;
    this.events.taken(this.task.id);
    if (this.#options.script.stream !== true) this.start(none);
  }

  #play(): void {
    while (!this.#over && this.#started) {
      if (this.#held.length > 0) {
        if (!this.#sendHeld()) return;
        continue;
      }
      const step = this.#steps.shift();
      if (!this.#take(step ?? { do: 'end' })) return;
    }
  }

  /** Carries out one step. Returns false if the next one has to wait. */
  #take(step: Step): boolean {
    const { id } = this.task;
    switch (step.do) {
      case 'rows':
        this.#hold(step.rows, step.batch ?? 1);
        return true;
      case 'flood':
        for (const { bytes, count } of batches(step.rows, 1)) this.events.rows(id, count, bytes);
        return true;
      case 'wait':
        this.#options.clock.after(step.ms, () => this.#play());
        return false;
      case 'hang':
        return false;
      case 'ping':
        this.notices.ping();
        return true;
      case 'progress':
        this.notices.progress(codec.pack(step.value));
        return true;
      case 'log':
        this.notices.log(codec.pack(step.value));
        return true;
      case 'print':
        this.events.printed(this.task.id, step.lines);
        return true;
      case 'ask':
        if (step.operation === 'record') this.recorded?.push(step.payload);
        this.#options.ask(step.operation, step.payload, (answer) => {
          if (step.aside === true) return;
          this.#steps.unshift(...step.next(answer));
          this.#play();
        });
        return step.aside === true;
      case 'leave':
        this.#options.leave(step.ms);
        return true;
      case 'die':
        this.#options.die();
        return false;
      default:
        this.#finish(step);
        return false;
    }
  }

  /** A batch beyond the window could never be sent. */
  #hold(rows: readonly unknown[], batch: number): void {
    const wanted = batches(rows, Math.min(batch, this.#window.rows));
    this.#held.push(...(wanted.every(({ bytes }) => bytes.length <= this.#window.bytes) ? wanted : batches(rows, 1)));
  }

  #finish(step: Extract<Step, { do: 'end' | 'fail' }>): void {
    const { id } = this.task;
    if (step.do === 'fail') {
      const { code = 'job_failed', message = 'it was told to fail' } = step;
      const error = code === 'job_failed' ? codec.pack(new Error(message)) : new Uint8Array();
      return this.#end(() => this.events.failed(id, { code, detail: '', message, error }));
    }
    const { keys = [] } = step;
    const value = codec.pack(step.value);
    this.#end(() =>
      this.#options.script.stream === true ? this.events.last(id, value, keys) : this.events.reply(id, value, keys),
    );
  }

  /** Sends rows while there is credit. Returns false if some are left, and parks. */
  #sendHeld(): boolean {
    for (let next = this.#held[0]; next !== undefined; next = this.#held[0]) {
      if (!this.#fits(next.count, next.bytes.length)) {
        this.events.parked(this.task.id, this.#acked);
        return false;
      }
      this.#held.shift();
      this.#sent = { rows: this.#sent.rows + next.count, bytes: this.#sent.bytes + next.bytes.length };
      this.events.rows(this.task.id, next.count, next.bytes);
    }
    return true;
  }

  #fits(count: number, bytes: number): boolean {
    const rows = this.#sent.rows - this.#acked.rows + count;
    const open = this.#sent.bytes - this.#acked.bytes + bytes;
    return rows <= this.#window.rows && (open <= this.#window.bytes || rows === 1);
  }

  #end(tell: () => void): void {
    if (this.#over) return;
    this.notices.close();
    this.#over = true;
    this.#options.over();
    tell();
  }
}

/** Calls `run` after this time in ms; with `soon` if it is 0, never if it is infinite. */
function later(clock: Clock, ms: number | undefined, run: () => void): void {
  if (ms === undefined || ms === 0) clock.soon(run);
  else if (ms !== Infinity) clock.after(ms, run);
}

function stepsOf({ steps }: Script, { ref, args, shard }: Task, recorded: readonly Uint8Array[] = []): readonly Step[] {
  if (typeof steps !== 'function') return steps;
  return steps({ ref, args: unpacked(args), shard: unpacked(shard), recorded });
}

function unpacked(bytes: Uint8Array): unknown {
  return bytes.length === 0 ? undefined : codec.unpack(bytes);
}

function batches(rows: readonly unknown[], max: number): { bytes: Uint8Array; count: number }[] {
  const all: { bytes: Uint8Array; count: number }[] = [];
  for (let at = 0; at < rows.length; at += max) {
    const some = rows.slice(at, at + max);
    all.push({ bytes: codec.packRows(some.map((row) => codec.snapshot(row))), count: some.length });
  }
  return all;
}
