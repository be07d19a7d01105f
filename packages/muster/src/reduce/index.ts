// The entry `muster/reduce`: `partials`, with which a job groups its rows on its node, and the measures (`sum`, `count`
// and others) that are computed for each group.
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
