// Tells the executor which references a job has stored elsewhere, so that their objects outlive the job.

import { referencesIn } from './serial/store-codec.ts';

type Listener = (keys: readonly string[]) => void;

let listener: Listener | undefined;

/**
 * Informs an executor about references that its jobs store elsewhere, e.g. in topics and futures, because these objects
 * must outlive the job.
 * @internal
 */
export function onGivenAway(heard: Listener): void {
  listener = heard;
}

/** Reports the references in `object`, an encoded value, to the listener. */
export function giveAway(object: Uint8Array): void {
  if (listener === undefined) return;
  const keys = referencesIn(object);
  if (keys.length > 0) listener(keys);
}
