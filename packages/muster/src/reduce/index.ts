// For jobs whose rows are grouped and measured where they are, and for those who reduce them.
export { partials } from '@muster/worker/jobs';
export {
  average,
  count,
  distinct,
  frequent,
  max,
  min,
  own,
  quantiles,
  stats,
  sum,
  top,
  variance,
} from '@muster/rexi/reduction';
export type { GroupKey, Grouping, GroupPart, KeyPart, Measure, Ordered, Stats } from '@muster/rexi/reduction';
