// Waits with timeouts for tests on real processes: poll until a condition holds, or check that it keeps holding.
import { setTimeout as pause } from 'node:timers/promises';

/** Interval between two checks in ms. */
const intervalMs = 5;

/** The pause after a check, as a multiple of its duration, so that the observed process gets the processor. */
const rests = 4;

/** After `after` ms of waiting, a costly check is followed by a longer pause, of at most `most` ms. */
const patient = { after: 1_000, rests: 20, most: 200 };

/**
 * The minimum interval of `until` after `patient.after`, in ms: a check may cause unmeasured work in other processes.
 */
const patientIntervalMs = 20;

/** A timeout. On a busy machine, the condition might still have become true. */
export class LateError extends Error {
  override readonly name = 'LateError';
}

interface Look<T> {
  readonly seen: T;
  /** Time until the next check in ms. */
  readonly rest: number;
}

async function pollOnce<T>(look: () => T | Promise<T>, since: number): Promise<Look<T>> {
  const began = performance.now();
  const coming = look();
  const took = performance.now() - began;
  const longer = began - since > patient.after ? Math.min(patient.rests * took, patient.most) : 0;
  const rest = Math.max(intervalMs, rests * took, longer);
  return { seen: await coming, rest };
}

type Found<T> = Exclude<T, false | null | undefined>;

/** Polls until `look` returns something, and returns that. @throws with `what` after `ms` milliseconds. */
export async function until<T>(what: string, look: () => T | Promise<T>, ms = 10_000): Promise<Found<T>> {
  const since = performance.now();
  const deadline = since + ms;
  for (;;) {
    const { seen, rest } = await pollOnce(look, since);
    if (seen !== undefined && seen !== null && seen !== false) return seen as Found<T>;
    if (performance.now() > deadline) throw new LateError(`Timed out after ${ms} ms waiting for this: ${what}.`);
    const min = performance.now() - since > patient.after ? patientIntervalMs : 0;
    await pause(Math.min(Math.max(rest, min), deadline - performance.now() + 1));
  }
}

/** Checks for `ms` milliseconds that a condition stays true. @throws with `what` when it becomes false. */
export async function throughout(what: string, ms: number, look: () => boolean | Promise<boolean>): Promise<void> {
  const since = performance.now();
  const end = since + ms;
  while (performance.now() < end) {
    const { seen, rest } = await pollOnce(look, since);
    if (!seen) throw new Error(`This became false within ${ms} ms: ${what}.`);
    // Its last moments are checked as well.
    await pause(Math.min(rest, Math.max(intervalMs, (end - performance.now()) / 2)));
  }
}

/** Returns the error of a promise. @throws if it does not fail. */
export async function failureOf(promise: Promise<unknown>): Promise<Error & { code?: string; cause?: unknown }> {
  const value: unknown = await promise.then(
    (result) => ({ result }),
    (error: unknown) => error,
  );
  if (value instanceof Error) return value;
  throw new Error(`Expected an error; got ${JSON.stringify(value)}.`);
}

/** Waits for a promise. @throws with `what` if it has not settled after `ms` milliseconds. */
export async function within<T>(what: string, ms: number, promise: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new LateError(`Timed out after ${ms} ms waiting for this: ${what}.`)), ms);
  });
  return Promise.race([promise, late]).finally(() => clearTimeout(timer));
}
