export { combinerOf, count, distinct, isMeasure, max, min, own, resultOf, stats, sum, top } from './measures.ts';
export { average, frequent, quantiles } from './measures.ts';
export type { Measure, Partial, Stats } from './measures.ts';
export { GroupTable, textOf } from './groups.ts';
export type { GroupKey, Grouping, GroupPart } from './groups.ts';
export { compareOrdered } from './order.ts';
export type { KeyPart, Ordered } from './order.ts';
