// Finds SQL whose answers from several shards do not add up to that of one database. It matches keywords, and cannot see into views.
import { badOptions } from '@muster/base';
import type { JobContext } from '@muster/worker/jobs';
import { codeOf, type Sql } from './statement.ts';

const unmergeable =
  'avg|mean|median|mode|mad|stddev\\w*|variance|var_pop|var_samp|corr|covar_\\w+|regr_\\w+|(?:approx_|reservoir_)?quantile\\w*|percentile\\w*|approx_count_distinct';

/** Text that reads no table, with one level of parentheses at most. */
const plainCharacter = String.raw`(?:(?!\b(?:from|select|table)\b)[^()])`;
const plainText = String.raw`(?:${plainCharacter}|\(${plainCharacter}*\))*`;

const elements = String.raw`(?:json_each|json_tree|unnest|generate_series|jsonb?_array_elements(?:_text)?)\s*\(${plainText}\)`;
const alias = String.raw`\s*(?:as\s+)?\w+(?:\s*\([\w\s,]*\))?`;

/** A condition on the elements of an array, as in `id IN (SELECT value FROM json_each(?))`. Other rows play no part in it. */
const overElements = String.raw`(?<=\b(?:in|exists|any|all)\s*)\(\s*select\b${plainText}(?:from\s+${elements}(?:${alias})?\s*(?:\bwhere\b${plainText})?)?\)`;

/** A pattern, and its name in the error. Without a name, the error shows the function that matched. */
type Form = readonly [RegExp, string?];

const forms: readonly Form[] = [
  [/\bhaving\b/, 'HAVING'],
  [/(?<!\bis\s+(?:not\s+)?)\bdistinct\b/, 'DISTINCT'],
  [new RegExp(`\\b(?:${unmergeable})(?=\\s*\\()`)],
  [/(?<!\.)\blimit\s*[\d?(]|\bfetch\s+(?:first|next)\b/, 'LIMIT'],
  [/(?<!\.)\boffset\s*[\d?]/, 'OFFSET'],
  [/(?:\)|\bnulls)\s*over\s*[\w("]/, 'a window function'],
  [
    new RegExp(String.raw`(?=\()(?!${overElements})\(\s*(?:select|with|from)\b(?!\s+(?:ordinality|time)\b)`),
    'a subquery',
  ],
  [/\bunion\b(?!\s+all\b|\s*\()/, 'UNION'],
  [/\bintersect\b/, 'INTERSECT'],
  [/\bexcept\b/, 'EXCEPT'],
];

const aggregates =
  'count|count_?if|sum|total|product|list|every|any_value|arg_?(?:min|max)|(?:min|max)_by|(?:bool|bit)_(?:and|or|xor)|\\w+_agg|group_concat|json_group_\\w+';

/**
 * Patterns of grouping, which only `groups` combines across shards. With two arguments, SQLite's min and max are not
 * aggregates.
 */
const groupings: readonly Form[] = [
  [/\bgroup\s+by\b/, 'GROUP BY'],
  [new RegExp(`\\b(?:${aggregates})(?=\\s*\\()`)],
  [/\b(?:min|max)(?=\s*\((?!(?:[^(),]|\([^()]*\))*,))/],
];

export function formsIn(statement: Sql, sought: readonly Form[] = forms): string[] {
  const code = codeOf(statement)
    .replaceAll(/"[^"]*"/g, '""')
    .toLowerCase();
  // Of the definitions, only that of a table runs its query.
  if (/^\s*create\b(?!\s+(?:\w+\s+){0,3}table\b)/.test(code)) return [];
  return sought.flatMap(([pattern, name]) => {
    const found = pattern.exec(code)?.[0];
    return found === undefined ? [] : (name ?? `${found}()`);
  });
}

/** @throws ClusterError `bad_options` if the request has several shards, whose answers to these statements would not add up */
export function checkForms(ctx: JobContext, statements: readonly Sql[]): void {
  if (ctx.overShards !== true) return;
  const found = [...new Set(statements.flatMap((each) => formsIn(each)))];
  if (found.length === 0) return;
  throw badOptions(
    `The SQL has ${found.join(', ')}, which each shard would apply to its own rows alone, so the answer could differ from that of one database. For the answer over all shards, use declareTables and query of muster/sql. If SQL for each shard is intended, give the job perShard: true.`,
  );
}

/** For SQL whose rows are passed on as they are. @throws ClusterError `bad_options` if each of several shards would give its own groups */
export function checkRows(ctx: JobContext, statement: Sql): void {
  checkForms(ctx, [statement]);
  const found = ctx.overShards === true ? formsIn(statement, groupings) : [];
  if (found.length === 0) return;
  throw badOptions(
    `The SQL has ${found.join(', ')}, so each shard would give rows for its own part of a group. To combine them, use db.groups or db.partials, or query of muster/sql. If rows for each shard are intended, give the job perShard: true.`,
  );
}
