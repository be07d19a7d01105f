// Lets a cluster handle inside a job tell the executor that the job is waiting, so that its slot can be lent out.

/** The executor's hook. It uses the global symbol registry, so that two copies of this package share it. */
const hookKey = Symbol.for('muster.job-waits');

/** Tells the executor that the current job waits for a cluster. The returned function ends the wait. */
export type JobWaits = () => () => void;

type Global = typeof globalThis & { [hookKey]?: JobWaits | undefined };

/** Called by executors: `waits` is notified when a job waits for a request through its own cluster handle. */
export function onJobWaits(waits: JobWaits | undefined): void {
  (globalThis as Global)[hookKey] = waits;
}

/**
 * Reports that the current code starts to wait for a cluster. If it is a job, other jobs may use its slot until the returned
 * function is called, because it may wait for a job that needs a slot.
 */
export const jobWaits: JobWaits = () => (globalThis as Global)[hookKey]?.() ?? nothing;

const nothing = (): void => undefined;
