// A job as the queue holds it in memory.
import type { LoggedBytes } from '@muster/actor/builtin';
import type { Carrier } from '@muster/base';
import { bytesOfLines } from '../log-lines.ts';
import type { Attempt, AttemptError, LogLine } from '../protocol.ts';
import type { Finished, KeptOptions, Value } from './facts.ts';

/**
 * A value in memory: its packed bytes as a one-byte string, which takes 200 bytes less than a Buffer; or its key in the store. A packed
 * value begins with a control character, and a key does not. A large value is only its place in the log.
 */
export type Kept = string | LoggedBytes;

export function kept(value: Value | LoggedBytes): Kept {
  if (typeof value === 'string' || 'read' in value) return value;
  return Buffer.from(value.buffer, value.byteOffset, value.length).toString('latin1');
}

export const isStored = (value: Kept): boolean => typeof value === 'string' && value.charCodeAt(0) > 32;
export const valueOf = (value: string): Value => (isStored(value) ? value : Buffer.from(value, 'latin1'));

/** The attempt that is running. */
export interface Run {
  readonly runner: string;
  readonly serial: number;
  readonly fence: number;
  isCancelled: boolean;
  /** `closed`: it has not begun, and will not without a permission. `open`: it has got that. Undefined: it needs none. */
  gate?: 'closed' | 'open';
  /** How many log lines and values of progress it has reported. */
  lines?: number;
  progresses?: number;
}

/** The attempts and the outcome of a job. A job that has only waited has no history. */
export interface JobHistory {
  attempts: Attempt[];
  failures: number;
  crashes: number;
  run: Run | undefined;
  finished: Finished | undefined;
  endedAt: number | undefined;
  /** Why it has finished without an attempt. */
  error: AttemptError | undefined;
  result: Kept | undefined;
  /** The last one of any attempt, packed, as a one-byte string. */
  progress?: string;
  logs?: readonly LogLine[];
}

export interface Job {
  readonly id: string;
  readonly name: string;
  readonly key: string | undefined;
  readonly priority: number;
  readonly addedAt: number;
  /** When it came due, or will. This decides its position, so it stays if an attempt ends through no fault of the job. */
  runAt: number;
  args: Kept;
  readonly retrying: KeptOptions | undefined;
  readonly unique: string | undefined;
  readonly carrier?: Carrier | undefined;
  /** Increases along each job list of the table. */
  serial: number;
  history: JobHistory | undefined;
  /** Above 0 if somebody waits for it: see `Children`. It is not stored. */
  urgency?: number;
  /** The rest belongs to `ReadyQueue`: the neighbours in its bucket, and its index among the delayed jobs or -1. */
  before: Job | undefined;
  behind: Job | undefined;
  delayedAt: number;
}

export const bytesOf = ({ args, carrier, history }: Job): number =>
  args.length + (carrier?.baggage?.length ?? 0) + (history?.result?.length ?? 0);

/** About what a failed job takes in memory beside its texts, so that the number of those is bounded too. */
const failedBytes = 500;

/** The memory that a job takes for its log lines and progress, and once it has finished, for its errors. */
export function textBytesOf({ history }: Job): number {
  if (history === undefined) return 0;
  const { finished, progress = '', logs, attempts } = history;
  let bytes = progress.length + bytesOfLines(logs) + (finished === 'failed' ? failedBytes : 0);
  if (finished === undefined) return bytes;
  for (const { error } of attempts) if (error !== undefined) bytes += JSON.stringify(error).length;
  return bytes;
}

/** Jobs start in the order of this number, highest first. Any urgency outweighs all priorities. */
export const precedenceOf = ({ priority, urgency = 0 }: Job): number => priority + 1_024 * urgency;

/** Whether a delay or a retry decides its position. Other jobs stay due, and keep their order, even if the clock is set back. */
export const isTimed = ({ runAt, addedAt }: Job): boolean => runAt !== addedAt;
export const isDelayed = (job: Job, now: number): boolean => job.runAt > now && isTimed(job);

/** A job that has crashed keeps its position, but has not waited while it ran. */
export const waitsSince = ({ runAt, history }: Job): number =>
  Math.max(runAt, history?.attempts.findLast(({ endedAt }) => endedAt !== undefined)?.endedAt ?? 0);

/** Whether `runAt` is the end of its crash. Older logs have that, although the job has kept its position. */
export function isTimedByCrash({ runAt, history }: Job): boolean {
  if (history === undefined || history.crashes === 0) return false;
  const last = history.attempts.findLast(({ outcome }) => outcome !== undefined && outcome !== 'interrupted');
  return last?.outcome === 'crashed' && last.endedAt === runAt && last.startedAt < runAt;
}

/** How many ms a job still has to wait, if the queue has timed it by a clock that ran ahead. Times that users have given stay. */
export function waitAfterRewind(job: Job, now: number): number | undefined {
  if (!isDelayed(job, now)) return undefined;
  const { endedAt, outcome } = job.history?.attempts.at(-1) ?? {};
  // The job of a schedule has its time in its id, and is due when it is added.
  if (endedAt === undefined) return job.id.endsWith(`@${job.addedAt}`) ? 0 : undefined;
  if (endedAt <= now) return undefined;
  if (outcome !== 'failed' && outcome !== 'later') return 0;
  // Otherwise it has been brought forward already.
  return job.runAt >= endedAt ? job.runAt - endedAt : undefined;
}

export function historyOf(job: Job): JobHistory {
  return (job.history ??= {
    attempts: [],
    failures: 0,
    crashes: 0,
    run: undefined,
    finished: undefined,
    endedAt: undefined,
    error: undefined,
    result: undefined,
  });
}
