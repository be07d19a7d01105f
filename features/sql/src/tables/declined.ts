/** A rewrite does not apply. The message says why, for `explain`. */
export class Declined extends Error {}

/** `reason`: what is the case if the condition does not hold. */
export function need(condition: unknown, reason: string): asserts condition {
  if (!condition) throw new Declined(reason);
}

/** For `catch`, which passes other errors on. */
export function reasonOf(error: unknown): string {
  if (error instanceof Declined) return error.message;
  throw error;
}
