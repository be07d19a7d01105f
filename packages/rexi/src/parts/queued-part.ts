/*
 * Builds and inspects the part (the per-job data in a cast) of a job that runs from a queue. Other parts are objects or
 * a string. This one is a list that begins with `alone`, so that a node can recognise it by its first bytes, without
 * decoding what a peer has sent.
 */

/** The value of `ctx.queued` in a job that runs from a queue. */
export interface Queued {
  readonly queue: string;
  readonly id: string;
  readonly key: string | undefined;
  /** 1, and one more after each failure. The job has failed if this attempt does and has the number `attempts`. */
  readonly attempt: number;
  readonly attempts: number;
  /** Greater than that of any earlier attempt in this queue. A database that keeps it can refuse what an earlier one has sent. */
  readonly fence: number;
  /** Milliseconds since the epoch. For a scheduled job: the time for which it is meant. */
  readonly addedAt: number;
  /** `onFailed` has added this job, or one that it descends from. */
  readonly followsFailure?: true;
}

/** `alone`: the job gets a process of its own, whatever it declares. `asks`: see `whenToAsk`. */
export type QueuedPart = readonly [
  alone: boolean,
  queue: string,
  id: string,
  key: string | null,
  attempt: number,
  attempts: number,
  fence: number,
  addedAt: number,
  asks: boolean,
  followsFailure?: true,
];

/** How MessagePack writes the beginning of this list, and `true`. They follow the byte of the version. */
const listOfNine = 0x99;
const listOfTen = 0x9a;
const yes = 0xc3;

/** A queued job whose result cannot be sent has still completed. Its value is an object with the reason under this key. */
export const droppedResult = 'muster.droppedResult';

export function queuedPart(
  queue: string,
  job: Omit<Queued, 'queue'> & { readonly alone: boolean; readonly asks: boolean },
): QueuedPart {
  const { alone, id, key = null, attempt, attempts, fence, addedAt, asks } = job;
  const part = [alone, queue, id, key, attempt, attempts, fence, addedAt, asks] as const;
  return job.followsFailure ? [...part, true] : part;
}

export function queuedOf([, queue, id, key, attempt, attempts, fence, addedAt, , followsFailure]: QueuedPart): Queued {
  return {
    queue,
    id,
    key: key ?? undefined,
    attempt,
    attempts,
    fence,
    addedAt,
    ...(followsFailure && { followsFailure }),
  };
}

export function isQueuedPart(packed: Uint8Array): boolean {
  return packed.length > 2 && (packed[1] === listOfNine || packed[1] === listOfTen);
}

/** Whether the packed part of a queued job asks for a process of its own. */
export function runsAlone(packed: Uint8Array): boolean {
  return packed[2] === yes;
}

/** When a queued job needs its queue's permission to begin. `late`: if it has had to wait. `never`: it is no queued job. */
export function whenToAsk(packed: Uint8Array): 'always' | 'late' | 'never' {
  if (!isQueuedPart(packed)) return 'never';
  return packed.at(packed[1] === listOfTen ? -2 : -1) === yes ? 'always' : 'late';
}
