// For jobs of your own.
export { DifferentResultError, expectSameResult } from './expect-same-result.ts';
export type { SameResultOptions } from './expect-same-result.ts';
