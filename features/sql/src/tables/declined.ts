// Lets a rewrite of the SQL planner give up with a reason: `need` throws `Declined`, and `reasonOf` catches it.

/** A rewrite does not apply. The message says why, for `explain`. */
export class Declined extends Error {}

/** Throws `Declined` with `reason` unless the condition holds. */
export function need(condition: unknown, reason: string): asserts condition {
  if (!condition) throw new Declined(reason);
}

/** For `catch`, which passes other errors on. */
export function reasonOf(error: unknown): string {
  if (error instanceof Declined) return error.message;
  throw error;
}
