import type { Ack, StreamStart } from '@muster/rexi';
import { CloseCode, firstRows, guard, ProtocolError, valueLimits } from '@muster/rexi';
import type { Executor, Totals } from '../../contract/executor.ts';
import type { Slot } from '../lanes/lane.ts';
import type { Session } from '../sessions.ts';
import type { Job } from './job.ts';
import { queueKeyOf, releaseSlot, slotSignal } from './job.ts';
import type { Termination, TerminationContext } from './termination.ts';

export type StreamsContext = TerminationContext & { readonly termination: Termination };

/**
 * After this many ms without credit, jobs no longer wait for a stream's executor: its reader may be waiting for them.
 */
const stallMs = 1_000;

/** Whether others wait for the job's executor while it is read. A stream for a shard or part is expected to end; others may be feeds. */
export function takesTurns({ kind, entry, isolation, task }: Job): boolean {
  return entry.stream && isolation === 'exclusive' && kind.host === undefined && task.shard.length > 0;
}

/** Passes rows to coordinators and credit to executors. A stream that waits for credit holds no slot. */
export class Streams {
  /** Rows of all jobs since the start of the node. */
  rowsSent = 0;
  readonly #jobs: StreamsContext;

  constructor(jobs: StreamsContext) {
    this.#jobs = jobs;
  }

  /** An executor has accepted the stream. The coordinator must now start it. */
  awaitStart(job: Job): void {
    const { clock, constants, port } = this.#jobs;
    job.state = 'waiting';
    this.park(job);
    job.wait = clock.after(constants.startWait, () => this.#timedOut(job, 'start'));
    port.send(job.session, { type: 'stream-init', counter: job.counter });
  }

  start(session: Session, { counter, rows, bytes }: StreamStart): void {
    const job = this.#jobs.table.get(session, counter);
    if (job === undefined || !job.entry.stream) return;
    if (rows < 1) throw new ProtocolError(CloseCode.badState, 'The peer granted a window without rows.');
    if (rows < job.window.rows || bytes < job.window.bytes)
      throw new ProtocolError(CloseCode.badState, 'The peer reduced a window.');
    job.window = { rows, bytes };
    // A wider window counts from the next ack on, which also wakes a parked job.
    if (job.sent.rows > 0 && job.state !== 'dying') job.executor?.start(job.task.id, job.window);
    if (job.state !== 'waiting') return;
    this.#awaitAck(job);
    this.resume(job, (executor) => executor.start(job.task.id, job.window));
  }

  ack(session: Session, { counter, rows, bytes }: Ack): void {
    const { clock, history, table } = this.#jobs;
    const job = table.get(session, counter);
    if (job === undefined || job.state === 'dying') return;
    if (rows > job.sent.rows || bytes > job.sent.bytes || rows < job.acked.rows || bytes < job.acked.bytes)
      throw new ProtocolError(CloseCode.badState, `The peer acked ${rows} rows of ${job.sent.rows} sent.`);
    job.lastAck = clock.now();
    if (rows === job.acked.rows && bytes === job.acked.bytes) return;
    job.acked = { rows, bytes };
    if (job.state === 'parked')
      this.resume(job, (executor) => (history.resumed(job), executor.credit(job.task.id, job.acked)));
    else if (job.state === 'streaming') job.executor?.credit(job.task.id, job.acked);
  }

  /** Forwards as many rows of a batch as the job's limits allow. @throws ProtocolError `badValue` */
  rows(job: Job, count: number, batch: Uint8Array): void {
    const { termination, limiter } = this.#jobs;
    if (exceedsWindow(job, count, batch.length))
      return termination.breached(job, {
        code: 'limit',
        detail: 'window',
        message: 'The executor exceeded its window.',
      });
    guard(batch, valueLimits, count);
    const left = limiter.rowsLeft(job);
    if (count <= left) return this.#forward(job, count, batch);
    if (left > 0) this.#forward(job, left, firstRows(batch, left));
    if (job.state !== 'dying') limiter.allows(job, { rows: count - left });
  }

  /** The stream has stopped for lack of credit. `seen`: the last ack that it has received. */
  outOfCredit(job: Job, seen: Totals): void {
    // If credit is on its way, it will wake the job, which keeps its slot.
    if (job.state !== 'streaming' || seen.rows < job.acked.rows || seen.bytes < job.acked.bytes) return;
    job.state = 'parked';
    job.parkedSince = this.#jobs.clock.now();
    this.park(job);
  }

  /** Releases the slot of a waiting stream, so that it does not block other jobs. */
  park(job: Job): void {
    releaseSlot(job);
    const { executor } = job;
    if (executor === undefined || !(takesTurns(job) || job.entry.isFinite === true)) return;
    job.stall ??= this.#jobs.clock.after(stallMs, () => this.#jobs.executors.setRead?.(executor, false));
  }

  /** Calls `go` when the stream has a slot again. A hosted one needs none. */
  resume(job: Job, go: (executor: Executor) => void): void {
    if (job.kind.host !== undefined) {
      job.state = 'streaming';
      return job.executor && go(job.executor);
    }
    if (job.stall !== undefined && job.executor !== undefined) this.#jobs.executors.setRead?.(job.executor, true);
    job.stall?.cancel();
    job.stall = undefined;
    job.state = 'resuming';
    const withSlot = (slot: Slot): void => {
      if (job.state !== 'resuming' || job.isOver || job.executor === undefined) return slot();
      job.slot = slot;
      job.state = 'streaming';
      return go(job.executor);
    };
    const slot = this.#jobs.lanes.reenter(queueKeyOf(job), () => slotSignal(job));
    if (slot instanceof Promise)
      slot.then(withSlot, () => undefined); // It was killed while it waited for a slot.
    else withSlot(slot);
  }

  #forward(job: Job, count: number, batch: Uint8Array): void {
    const jobs = this.#jobs;
    if (!jobs.limiter.allows(job, { rows: count, bytes: batch.length })) return;
    if (!jobs.termination.sendOrEnd(job, { type: 'rows', counter: job.counter, first: job.sent.rows, count, batch }))
      return;
    this.rowsSent += count;
    jobs.metrics.rows(job, count);
    job.sent = { rows: job.sent.rows + count, bytes: job.sent.bytes + batch.length };
  }

  #awaitAck(job: Job): void {
    const { clock, constants } = this.#jobs;
    job.lastAck = clock.now();
    job.wait?.cancel();
    const check = (): void => {
      const left = job.lastAck + constants.ackWait - clock.now();
      if (left > 0) job.wait = clock.after(left, check);
      else this.#timedOut(job, 'ack');
    };
    job.wait = clock.after(constants.ackWait, check);
  }

  #timedOut(job: Job, detail: 'start' | 'ack'): void {
    const message = `Timed out waiting for ${detail === 'ack' ? 'an ack' : 'the start'}.`;
    this.#jobs.termination.end(job, { code: 'timeout', detail, message });
  }
}

/** Whether this many more rows would exceed the window. A single row may exceed the bytes. */
function exceedsWindow({ window, sent, acked }: Job, rows: number, bytes: number): boolean {
  const openRows = sent.rows + rows - acked.rows;
  const openBytes = sent.bytes + bytes - acked.bytes;
  return openRows > window.rows || (openBytes > window.bytes && openRows > 1);
}
