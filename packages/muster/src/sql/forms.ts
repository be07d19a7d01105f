// Finds SQL whose answers from several shards do not add up to that of one database. It goes by words, and cannot see into views.
import { badOptions } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import { codeOf, type Sql } from './statement.ts';

const unmergeable =
  'avg|mean|median|mode|mad|stddev\\w*|variance|var_pop|var_samp|corr|covar_\\w+|regr_\\w+|(?:approx_|reservoir_)?quantile\\w*|percentile\\w*|approx_count_distinct';

/** Each with its name in the error. Undefined: the function that was found. */
const forms: readonly (readonly [RegExp, string?])[] = [
  [/\bhaving\b/, 'HAVING'],
  [/(?<!\bis\s+(?:not\s+)?)\bdistinct\b/, 'DISTINCT'],
  [new RegExp(`\\b(?:${unmergeable})(?=\\s*\\()`)],
  [/(?<!\.)\blimit\s*[\d?(]|\bfetch\s+(?:first|next)\b/, 'LIMIT'],
  [/(?<!\.)\boffset\s*[\d?]/, 'OFFSET'],
  [/(?:\)|\bnulls)\s*over\s*[\w("]/, 'a window function'],
  [/\(\s*(?:select|with|from)\b(?!\s+(?:ordinality|time)\b)/, 'a subquery'],
  [/\bunion\b(?!\s+all\b|\s*\()/, 'UNION'],
  [/\bintersect\b/, 'INTERSECT'],
  [/\bexcept\b/, 'EXCEPT'],
];

export function formsIn(statement: Sql): string[] {
  const code = codeOf(statement)
    .replaceAll(/"[^"]*"/g, '""')
    .toLowerCase();
  // Of the definitions, only that of a table runs its query.
  if (/^\s*create\b(?!\s+(?:\w+\s+){0,3}table\b)/.test(code)) return [];
  return forms.flatMap(([pattern, name]) => {
    const found = pattern.exec(code)?.[0];
    return found === undefined ? [] : (name ?? `${found}()`);
  });
}

/** @throws ClusterError `bad_options` if the request has several shards, whose answers to these statements would not add up */
export function checkForms(ctx: JobContext, statements: readonly Sql[]): void {
  if (ctx.overShards !== true) return;
  const found = [...new Set(statements.flatMap(formsIn))];
  if (found.length === 0) return;
  throw badOptions(
    `The SQL has ${found.join(', ')}, which each shard would apply to its own rows alone, so the answer could differ from that of one database. For the answer over all shards, use declareTables and query of muster/sql. If SQL for each shard is intended, give the job perShard: true.`,
  );
}
