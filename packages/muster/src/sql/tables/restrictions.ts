// What a statement may do with a column of SQLite or PostgreSQL whose type or collation DuckDB lacks. Each kind lists the uses that are known
// to give the database's answer. Any column can be selected, counted and tested for null, and COLLATE in the statement lifts all limits.
import { badOptions } from '@muster/base';
import type { Restriction } from './messages.ts';

/**
 * `order` sorts, and `range` compares with a value that has no type of its own. `spaces` compares with a text that ends in a space.
 * `text` is a function that ignores case or copies characters, `pattern` one that matches them, and `function` any other. `cast` is one to text.
 */
export type Use = 'equality' | 'order' | 'range' | 'spaces' | 'text' | 'pattern' | 'function' | 'cast';

interface Kind {
  readonly allows: readonly Use[];
  readonly advice: string;
}

const withCollate = 'say how with COLLATE in the statement, such as';

const kinds: Readonly<Record<Restriction['kind'], Kind>> = {
  order: {
    allows: ['equality', 'spaces', 'text', 'pattern', 'function', 'cast'],
    advice: `${withCollate} COLLATE "C" for code points or COLLATE en, or for all texts with the setting default_collation`,
  },
  comparison: { allows: ['text', 'pattern', 'function'], advice: `${withCollate} COLLATE nocase or COLLATE "C"` },
  citext: { allows: ['text', 'cast'], advice: `apply lower(), or ${withCollate} COLLATE nocase` },
  padding: {
    allows: ['equality', 'order', 'range', 'text', 'function', 'cast'],
    advice: 'cast it to text, which drops its padding',
  },
  enum: {
    allows: ['equality', 'order', 'spaces', 'text', 'pattern', 'function', 'cast'],
    advice: 'list the labels with IN, or cast it to text',
  },
  json: { allows: ['text', 'pattern', 'function', 'cast'], advice: 'take a field with ->>, or cast it to text' },
  printed: { allows: ['cast'], advice: 'cast it to text if that is intended, or compute the value in a view' },
  opaque: { allows: [], advice: `compute the value in a view, or ${withCollate} COLLATE "C"` },
};

const verbs: Readonly<Record<Use, string>> = {
  equality: 'compare or group',
  order: 'sort or compare',
  range: 'sort or compare',
  spaces: 'compare',
  text: 'compute with',
  pattern: 'match',
  function: 'compute with',
  cast: 'cast',
};

/** The restrictions of all columns that a value is made of. */
export type Origins = readonly (Restriction & { readonly table: string })[];

/** @throws ClusterError `bad_options` unless each of these columns allows the use */
export function checkUse(origins: Origins, use: Use): void {
  const refused = origins.find(({ kind }) => !kinds[kind].allows.includes(use));
  if (refused === undefined) return;
  const { column, table, has, kind } = refused;
  throw badOptions(
    `The statement cannot ${verbs[use]} the column "${column}" of "${table}" as its database would, since it has ${has}; ${kinds[kind].advice}.`,
  );
}
