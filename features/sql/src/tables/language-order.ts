// Sorts text as PostgreSQL does under an ICU locale: by language, and then by bytes. DuckDB's own COLLATE would find different texts equal,
// and gets lost in some functions. So columns keep no collation, and a statement gets a key wherever it needs their order.
import type { Session } from './engine.ts';
import type { Bound } from './messages.ts';
import { checkUse, type Origins } from './restrictions.ts';
import { type Expression, folded, literal, nodesIn, type Query, replaced, withParts } from './tree.ts';

/**
 * The languages for which PostgreSQL with ICU 72 and DuckDB 2.0 gave the same order. They did not for el, lv, vi and
 * fr-CA.
 */
const languages = /^(bg|ca|cs|da|de|en|es|et|fi|fr|ga|hr|hu|id|is|it|lt|ms|nb|nl|pl|pt|ro|ru|sk|sl|sv|tr|uk)$/;

/**
 * Matches all characters but Latin, Greek and Cyrillic. Versions of ICU disagree on curly quotes, combining marks,
 * Chinese and new characters.
 */
const disputed = String.raw`[^\x{1}-\x{2FF}\x{370}-\x{4FF}\x{1E00}-\x{1FFF}\x{2010}-\x{2015}\x{2026}\x{20AC}\x{2122}]`;

/** DuckDB's name for the order of an ICU locale. Undefined: it has none that is known to agree. */
export function languageOf(locale: string): string | undefined {
  const [, language = '', region] = /^([a-z]+)(?:[-_]([A-Z]{2}))?(?:\.(?:UTF-8|utf8))?$/.exec(locale) ?? [];
  if (language === 'und') return 'en';
  return languages.test(language) && !(language === 'fr' && region === 'CA') ? language : undefined;
}

/** Undefined: a value of these columns has no one language. */
export function commonLanguage(origins: Origins): string | undefined {
  const [first, ...others] = new Set(origins.filter(({ kind }) => kind !== 'padding').map((each) => each.language));
  return others.length === 0 ? first : undefined;
}

/** A text whose order counts. */
export interface Sorted {
  readonly value: Expression;
  readonly origins: Origins;
}

export interface Sortings {
  /** Terms of ORDER BY and operands of comparisons. Each becomes the key of its value. */
  readonly terms: Map<Expression, Sorted>;
  /** Calls of min and max. */
  readonly extremes: Map<Expression, Sorted>;
}

function keyText(origins: Origins, hasWindow: boolean): string {
  const { column, table } = origins[0] as Origins[number];
  const language = commonLanguage(origins) as string;
  const before = `The statement cannot sort or compare the column "${column}" of "${table}" as its database would, since versions of ICU may disagree on the character `;
  const after = `; say how with COLLATE in the statement, such as COLLATE ${language}, or for all texts with the setting default_collation.`;
  const message = `${literal(before)} || regexp_extract(value, '${disputed}') || ${literal(after)}`;
  // DuckDB allows no error() in the order of a window. A cast fails with the same words.
  const failure = hasWindow ? `(${message})::BOOLEAN::VARCHAR` : `error(${message})`;
  // The key is hexadecimal, so a space sorts before a longer one.
  return `CASE WHEN regexp_matches(value, '${disputed}') THEN ${failure}
    ELSE icu_sort_key(value, ${literal(language)}) || ' ' || value END`;
}

async function withKeys(session: Session, tree: Query, { terms, extremes }: Sortings): Promise<Query> {
  const all = [...terms.values(), ...extremes.values()];
  const hasWindow = nodesIn(tree).some((node) => node.class === 'WINDOW');
  const templates = await session.expressions(all.map(({ origins }) => keyText(origins, hasWindow)));
  const keyOf = (sorted: Sorted): Expression => {
    const value = { ...ofValue(sorted.value), alias: '' };
    return replaced(templates[all.indexOf(sorted)] as Expression, (node) => node.column_names && value);
  };
  const ofValue = (node: Expression): Expression => {
    const copy = withParts(node, visit);
    const sorted = extremes.get(node);
    if (sorted === undefined) return copy;
    const name = `arg_${folded(node.function_name ?? '')}`;
    const given = [...(copy.arguments ?? []), { name: '', expression: keyOf(sorted) }];
    return { ...copy, function_name: name, qualified_name: { path: [name] }, arguments: given };
  };
  const visit = <Tree>(part: Tree): Tree =>
    replaced(part, (node) => {
      const sorted = terms.get(node);
      return sorted ? keyOf(sorted) : ofValue(node);
    });
  return visit(tree);
}

/** The statement with its keys. `binds` tries it, since a value may turn out to be no text. `tree` has passed the guard. */
export async function sortedByLanguage(
  session: Session,
  tree: Query,
  { text, values }: Bound,
  sortings: Sortings,
  binds: (statement: Bound) => Promise<unknown>,
): Promise<Bound> {
  const printed = await session.print(await withKeys(session, tree, sortings), values);
  // The planner would not split a statement that has the guard's names.
  const renamed = /muster_|sorted_with_/i.test(text)
    ? printed.text
    : printed.text.replaceAll('muster_with_', 'sorted_with_');
  const statement = { ...printed, text: renamed };
  if (!(await session.printsAsMeant(tree, values)) || !(await binds(statement)))
    for (const { origins } of [...sortings.terms.values(), ...sortings.extremes.values()]) checkUse(origins, 'order');
  return statement;
}
