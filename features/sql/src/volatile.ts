// Finds calls such as `now()` and `random()`, whose values differ between replicas and pages. It matches names, and cannot see into views or a
// user's functions.
import { badOptions } from '@muster/base';
import { codeOf, type Sql } from './statement.ts';

const volatile = new RegExp(
  [
    /\b(?:now|today|random\w*|(?:gen_random_)?uuid(?:v\d|_generate_v[14])?|(?:clock|statement|transaction|get_current)_timestamp)(?=\s*\()/,
    /\b(?:current_(?:date|time|timestamp)|localtime(?:stamp)?)\b/,
    /\b(?:unixepoch|julianday|datetime|date|time|strftime)\s*\((?:\s*\)|[^()]*'now')/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'i',
);

/** The clock in a condition only lets rows come and go, as inserts and deletes do. */
function withoutConditions(code: string): string {
  const inCondition = [false];
  return code.replace(/\w+|[()]/g, (word) => {
    if (word === '(') inCondition.unshift(inCondition[0] === true);
    else if (word === ')') inCondition.shift();
    else if (/^(where|on|having)$/i.test(word)) inCondition[0] = true;
    else if (/^(select|join)$/i.test(word)) inCondition[0] = inCondition[1] === true;
    return inCondition[0] ? '' : word;
  });
}

/** Refuses a query that computes columns from the clock or random numbers, unless it is sorted by stored columns alone. */
export function checkStableOrder(query: Sql, fields: readonly string[]): void {
  if (!volatile.test(query.texts.join('?'))) return;
  const code = withoutConditions(codeOf(query)).replaceAll('"', '').toLowerCase();
  const aliases = [...code.matchAll(/[\w)?](?<!\b(?:select|distinct|by))\s+(\w+)(?=\s*(?:,|\bfrom\b))/g)];
  const field = fields.find((each) => aliases.some(([, alias]) => alias === each.toLowerCase()));
  const found = volatile.exec(code)?.[0];
  if (field !== undefined && found !== undefined)
    throw badOptions(
      `The query selects ${found}, so its column "${field}" may change between pages, and rows would be lost. Sort by stored columns, or pass the time or a seed as an argument.`,
      { detail: 'unstable-order' },
    );
}

export function checkSameAtReplicas(statement: Sql): void {
  const found = volatile.exec(codeOf(statement))?.[0];
  if (found !== undefined)
    throw badOptions(
      `A commutative write cannot use ${found}, which differs between replicas. Pass the value as an argument.`,
    );
}
