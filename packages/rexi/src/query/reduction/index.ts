// Queries with `groups`, as far as nodes and coordinators share them. Rows pass these files in order:
//
//   groups.ts      a job adds its rows to partial groups
//   shuffle.ts     if the nodes combine them, it cuts them into buckets, and
//   reducer.ts     each reducer fetches its buckets from all nodes
//   combined.ts    a reducer or the coordinator combines the partial groups
//   selection.ts   and selects among the results
//
// measures.ts says what is computed for a group, and order.ts how values compare. `../map` has the other query, `map`.
export { combinerOf, count, distinct, isMeasure, max, min, own, resultOf, stats, sum, top } from './measures.ts';
export { average, frequent, quantiles } from './measures.ts';
export type { Measure, Partial, Stats } from './measures.ts';
export { GroupTable, textOf } from './groups.ts';
export type { GroupKey, Grouping, GroupPart } from './groups.ts';
export { compareOrdered } from './order.ts';
export type { KeyPart, Ordered } from './order.ts';
