// Splits each aggregate into the partial aggregates that shards send, and the SQL that combines them.
import { need } from './declined.ts';
import type { Typed } from './messages.ts';
import { isInteger } from './schema.ts';
import { type Expression, folded } from './tree.ts';

/** Builds the SQL of the whole aggregate from the columns that hold its parts. */
type Combine = (...columns: Typed[]) => string;

interface Parts {
  readonly parts: readonly Expression[];
  readonly combine: Combine;
}

/** The aggregates that version 0.5 could already split. */
export const basicAggregates = /^(count(_star|_if)?|sum|avg|min|max|(bool|bit)_(and|or))$/;

/** Aggregates that can be applied again to their own partial results. */
const repeatable = /^(sum|min|max|(bool|bit)_(and|or)|bit_xor|any_value)$/;

/**
 * Aggregates whose states DuckDB combines, as it does for its threads. Each takes doubles, or has a state that fits any
 * type.
 */
const withState =
  /^(var(iance|_pop|_samp)|stddev(_pop|_samp)?|sem|skewness|kurtosis(_pop)?|covar_(pop|samp)|corr|regr_(avg[xy]|intercept|slope|r2|sxx|sxy|syy)|approx_count_distinct)$/;

/** Aggregates whose state is the winning pair. */
const withPair = /^(arg_?(min|max)|arg_(min|max)_null|(min|max)_by)$/;

const calling = (node: Expression, name: string): Expression => ({
  ...node,
  function_name: name,
  qualified_name: { path: [name] },
});

/** As a plain struct, whose type Parquet can carry. */
const stateOf = (call: Expression): Expression => ({
  ...calling(call, 'struct_concat'),
  distinct: false,
  filter: null,
  arguments: [{ name: '', expression: { ...call, alias: '', export_state: true } }],
});

/** @throws Declined */
export function partsOf(call: Expression): Parts {
  const name = folded(call.function_name ?? '');
  const given = call.arguments ?? [];
  need(!call.order_bys?.orders?.length && !call.export_state, `${name}() has an order or a state of its own`);
  if (withState.test(name)) {
    const signature = given.map(() => "'DOUBLE'").join(', ');
    return {
      parts: [stateOf(call)],
      combine: (state) => `finalize(combine_aggr(to_aggregate_state(${state.name}, '${name}', [${signature}])))`,
    };
  }
  if (withPair.test(name) && given.length === 2)
    return { parts: [stateOf(call)], combine: (pair) => `${name}(${pair.name}['arg'], ${pair.name}['by'])` };
  if (/^(count(_star)?|regr_count)$/.test(name))
    return { parts: [call], combine: (count) => `CAST(coalesce(sum(${count.name}), 0) AS ${count.type})` };
  if (/^(avg|mean)$/.test(name)) return { parts: [calling(call, 'sum'), calling(call, 'count')], combine: averageOf };
  const combiner = /^count_?if$/.test(name) ? 'sum' : name;
  need(repeatable.test(combiner) && given.length === 1, `${name}() cannot be computed in parts`);
  return { parts: [call], combine: (part) => `${combiner}(${part.name})` };
}

/** DuckDB divides the exact sum once. A decimal that became a double first would be rounded twice. */
function averageOf({ name: sum, type }: Typed, count: Typed): string {
  const scale = isInteger(type) || type === 'DOUBLE' ? 0 : Number(/^DECIMAL\(\d+, ?(\d+)\)$/.exec(type)?.[1]);
  need(!Number.isNaN(scale), `an average of ${type} cannot be computed in parts`);
  const digits = scale === 0 ? `sum(${sum})` : `replace(CAST(sum(${sum}) AS VARCHAR), '.', '')`;
  return `CAST(${digits} AS DOUBLE) / (CAST(nullif(sum(${count.name}), 0) AS DOUBLE) * 1e${scale})`;
}
