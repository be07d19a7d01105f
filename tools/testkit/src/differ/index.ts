// The API that users import as `muster/testkit/differ`, to test jobs of their own.
export { DifferentResultError, expectSameResult } from './expect-same-result.ts';
export type { SameResultOptions } from './expect-same-result.ts';
