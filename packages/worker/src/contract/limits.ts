// The resource limits of a job (memory, CPU, time, rows, …): their validation, combination and error texts.

import { ClusterError } from '@muster/rexi';

/**
 * The limits of one run of a job. Absent: no limit. A job that exceeds one is killed and fails with `limit`, with the
 * name as `detail` and both values in the message. The first five apply to the process and its descendants, so a job
 * that declares one of them has its own executor.
 *
 * A peak of less than 100 ms may go unseen. Where the kernel limits `memory`, files in `/dev/shm` count too. The
 * strictest limit of job, lane and node applies. If a shared process exceeds a limit of its node, all its jobs fail
 * with `executor_lost`.
 */
export interface JobLimits {
  /**
   * Resident memory in bytes, checked every 100 ms, and enforced by the kernel if the node can create cgroups. At least
   * 96 MiB, because an executor itself needs about 60.
   */
  readonly memory?: number;
  /** Size of V8's heap in bytes, without Buffers. It is an option of the executor's process. At least 16 MiB. */
  readonly heap?: number;
  /** CPU time in seconds, checked every 100 ms. */
  readonly cpu?: number;
  /** Number of open files, sockets and pipes, checked every 100 ms. At least 64; the executor itself needs about 25. */
  readonly files?: number;
  /** Number of running processes that it has started, checked every 100 ms. 0: none. */
  readonly processes?: number;
  /** Time since its start in ms, including the time in which it waited for its consumer. */
  readonly wall?: number;
  /** Number of rows. Exactly this many are delivered before it ends. */
  readonly rows?: number;
  /** Size of the packed rows and the value in bytes. */
  readonly bytes?: number;
  /** Number of `ctx.log` lines and printed lines, without those of other processes. */
  readonly lines?: number;
}

export type LimitName = keyof JobLimits;
export type SampledName = 'memory' | 'cpu' | 'files' | 'processes';

/** An exceeded limit. */
export interface Breach {
  readonly limit: LimitName;
  readonly used: number;
  readonly most: number;
  /** `most` is the memory of the container, which was nearly full. Default: it is a limit of the job. */
  readonly isOfContainer?: boolean;
}

interface LimitKind {
  /** The smallest allowed value. Nothing could run below it. */
  readonly least: number;
  readonly unit: 'bytes' | 's' | 'ms' | '';
  /** The resource in messages. */
  readonly of: string;
}

const MiB = 2 ** 20;

/** All limits. */
export const limitKinds: Readonly<Record<LimitName, LimitKind>> = {
  memory: { least: 96 * MiB, unit: 'bytes', of: 'memory' },
  heap: { least: 16 * MiB, unit: 'bytes', of: 'heap' },
  cpu: { least: 0, unit: 's', of: 'processor time' },
  files: { least: 64, unit: '', of: 'open files' },
  processes: { least: 0, unit: '', of: 'processes' },
  wall: { least: 0, unit: 'ms', of: 'time' },
  rows: { least: 0, unit: '', of: 'rows' },
  bytes: { least: 0, unit: 'bytes', of: 'output' },
  lines: { least: 0, unit: '', of: 'output lines' },
};

/** Limits of a process. They can only be assigned to a job that has its own. */
export const ofProcesses: readonly LimitName[] = ['memory', 'heap', 'cpu', 'files', 'processes'];

/** The limits that require sampling the process regularly. */
export const sampled: readonly SampledName[] = ['memory', 'cpu', 'files', 'processes'];

/** Whether any of `sampled` is set. This runs for every job, and a loop over the names would be slower. */
export function isSampled({ memory, cpu, files, processes }: JobLimits): boolean {
  return (memory ?? cpu ?? files ?? processes) !== undefined;
}

/** Whether any of `ofProcesses` is set. */
export function limitsProcess(limits: JobLimits): boolean {
  return limits.heap !== undefined || isSampled(limits);
}

/**
 * Checks limits. `whose` starts the message: `The job "x"`.
 * @throws ClusterError `bad_options`
 */
export function checkLimits(limits: unknown, whose: string): asserts limits is JobLimits {
  const bad = (what: string): ClusterError => new ClusterError('bad_options', `${whose} ${what}`, { detail: 'limits' });
  if (typeof limits !== 'object' || limits === null) throw bad('has invalid limits; they must be an object.');
  for (const [name, most] of Object.entries(limits)) {
    if (!Object.hasOwn(limitKinds, name))
      throw bad(`has the unknown limit "${name.slice(0, 40)}"; known limits: ${Object.keys(limitKinds).join(', ')}.`);
    const { least, unit } = limitKinds[name as LimitName];
    if (most === undefined) continue;
    if (typeof most !== 'number' || !(most >= least) || most === Infinity)
      throw bad(`has an invalid limit for ${name}; it must be at least ${withUnit(least, unit)}.`);
  }
}

/** The strictest value of each limit. */
export function strictest(all: readonly (JobLimits | undefined)[]): JobLimits {
  const found: Partial<Record<LimitName, number>> = {};
  for (const limits of all) {
    for (const [name, most] of Object.entries(limits ?? {}) as [LimitName, number | undefined][])
      if (most !== undefined) found[name] = Math.min(most, found[name] ?? Infinity);
  }
  return found;
}

/**
 * Describes an exceeded limit: `612 MiB of memory were used, and 512 MiB are allowed`, or `more than 512 MiB …` if the
 * job was stopped at the limit.
 */
export function describeBreach({ limit, used, most, isOfContainer }: Breach): string {
  const { unit, of } = limitKinds[limit];
  if (isOfContainer === true)
    return `the container ran out of memory (${withUnit(most, unit)}), and this process was the largest with ${withUnit(used, unit)}; give the container more, or let jobs use less`;
  return `${used === most ? 'more than ' : ''}${withUnit(used, unit)} ${unit === '' ? '' : 'of '}${of} were used, and ${withUnit(most, unit)} are allowed`;
}

function withUnit(value: number, unit: LimitKind['unit']): string {
  if (unit !== 'bytes') return `${Math.round(value * 100) / 100}${unit === '' ? '' : ` ${unit}`}`;
  if (value < MiB) return `${Math.round(value)} bytes`;
  return `${(value / MiB).toFixed(value % MiB === 0 ? 0 : 1)} MiB`;
}
