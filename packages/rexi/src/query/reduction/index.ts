// The GROUP BY code that nodes and coordinators share, for `reduce` and `groups`. Rows pass these files in order:
//
//   groups.ts      a job adds its rows to partial groups
//   shuffle.ts     if the nodes combine them, it cuts them into buckets, and
//   reducer.ts     each reducer fetches its buckets from all nodes
//   combined.ts    a reducer or the coordinator combines the partial groups
//   selection.ts   and selects among the results
//
// All of them hold groups in group-columns.ts.
// measures.ts says what is computed for a group, and order.ts how values compare. `../map` has the other query, `map`.
export { combinerOf, count, distinct, isMeasure, max, min, own, resultOf, stats, sum, top } from './measures.ts';
export { average, frequent, quantiles, variance } from './measures.ts';
export type { Measure, Partial, Stats } from './measures.ts';
export { GroupTable } from './groups.ts';
export type { Grouping } from './groups.ts';
export type { GroupPart } from './group-columns.ts';
export { textOf } from './keys.ts';
export type { GroupKey } from './keys.ts';
export { compareOrdered } from './order.ts';
export type { KeyPart, Ordered } from './order.ts';
