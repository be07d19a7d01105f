// Decides under which names, and as which values, the columns of a result go into a file.
import { badOptions } from '@muster/base';
import type { Output, Typed } from './messages.ts';
import { travelling } from './schema.ts';
import { folded, literal, quoted } from './tree.ts';

/** SQL over a result whose columns are called `c0`, `c1` and so on. */
export interface Selection {
  /** Those names. */
  readonly inputs: readonly string[];
  /** The columns of a file. */
  readonly columns: readonly string[];
  /** The inputs that name a partition. */
  readonly keys: readonly string[];
}

// A spreadsheet runs text that matches the first, but not the second. JavaScript and DuckDB read both alike.
const formula = '^(?:[\t\r]|\\s*[-=+@＝＋－＠])';
const number = String.raw`^ *[+-][\d.,]*(?:\d[eE][+-]?\d+)?$`;

/** The text of other types is a number or a time, or begins with a bracket. */
const isText = (type: string): boolean => /^(VARCHAR|JSON|BLOB|VARIANT|(ENUM|UNION)\(.*\))$/s.test(type);

export function selectionOf(columns: readonly Typed[], output: Output): Selection {
  const names = uniqueNames(columns);
  const inputs = columns.map((_, at) => `c${at}`);
  const keys = output.partitionBy.map((key) => inputs[names.findIndex((name) => folded(name) === folded(key))]);
  if (keys.includes(undefined) || new Set(keys).size < keys.length || keys.length === inputs.length)
    throw badOptions(
      `Cannot partition by ${output.partitionBy.join(', ')}; name each column once, and leave one for the files. The result has ${names.join(', ')}.`,
      { detail: 'output' },
    );
  const selected = columns.flatMap(({ type }, at) => {
    const input = inputs[at] as string;
    const name = names[at] as string;
    const isFormula = output.escapeFormulas && new RegExp(formula).test(name) && !new RegExp(number).test(name);
    return keys.includes(input) ? [] : `${valueOf(input, type, output)} AS ${quoted(isFormula ? `'${name}` : name)}`;
  });
  return { inputs, columns: selected, keys: keys as string[] };
}

/** The second column `a` is called `a:1`, as in rows. So is `A`, since DuckDB ignores case. */
function uniqueNames(columns: readonly Typed[]): string[] {
  const taken = new Set<string>();
  return columns.map(({ name }) => {
    let unique = name;
    for (let count = 1; taken.has(folded(unique)); count += 1) unique = `${name}:${count}`;
    taken.add(folded(unique));
    return unique;
  });
}

function valueOf(input: string, type: string, { format, escapeFormulas }: Output): string {
  if (format === 'json') return asJson(input, type);
  if (format === 'csv') return escapeFormulas && isText(type) ? withoutFormula(`CAST(${input} AS VARCHAR)`) : input;
  // Each sum of integers is a HUGEINT, which DuckDB would write as a DOUBLE.
  const exact = travelling(type, 'DECIMAL(38,0)');
  return exact === type ? input : `CAST(${input} AS ${exact})`;
}

/** A look at the first character spares most cells the patterns. */
const withoutFormula = (text: string): string =>
  `CASE WHEN unicode(${text}) BETWEEN 65 AND 65279 OR unicode(${text}) BETWEEN 48 AND 57 THEN ${text}
    WHEN regexp_matches(${text}, ${literal(formula)}) AND NOT regexp_matches(${text}, ${literal(number)}) THEN '''' || ${text}
    ELSE ${text} END`;

/** DuckDB would write NaN and Infinity, which JSON lacks. They become null, as in `JSON.stringify`. */
function asJson(input: string, type: string): string {
  if (/^(DOUBLE|FLOAT)$/.test(type)) return `CASE WHEN isfinite(${input}) THEN ${input} END`;
  if (!/\b(DOUBLE|FLOAT)\b/.test(type)) return input;
  // The added NaN ends the last match, so that none begins inside a string.
  const upToNaN = literal(String.raw`((?:"(?:[^"\\]|\\.)*"|[^"])*?)(?:-?Infinity|NaN)`);
  return String.raw`CAST(left(regexp_replace(to_json(${input}) || 'NaN', ${upToNaN}, '\1null', 'g'), -4) AS JSON)`;
}
