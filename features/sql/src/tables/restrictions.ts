// Refuses unsafe uses of a column that DuckDB would misread: one of SQLite or PostgreSQL whose type or collation it lacks, or one of files
// whose cells are unclear. Each kind lists the uses that are known to give the right answer. Any column can be selected, counted and tested
// for null, and COLLATE in the statement lifts all limits.
import { badOptions } from '@muster/base';
import type { Restriction } from './messages.ts';

/**
 * `group` compares the values of a column with each other, and `equality` with other values.
 * `order` sorts, and `range` compares with a value that has no type of its own. `spaces` compares with a text that ends in a space.
 * `number` computes, or compares with a value that is no text.
 * `text` is a function that ignores case or copies characters, `pattern` one that matches them, and `function` any other. `cast` is one to text.
 */
export type Use =
  'group' | 'equality' | 'order' | 'range' | 'spaces' | 'number' | 'text' | 'pattern' | 'function' | 'cast';

interface Kind {
  readonly allows: readonly Use[];
  /** Undefined: the restriction has a whole message. */
  readonly advice?: string;
}

const withCollate = 'say how with COLLATE in the statement, such as';
const inView = `compute the value in a view, or ${withCollate} COLLATE "C"`;

const kinds: Readonly<Record<Restriction['kind'], Kind>> = {
  order: {
    allows: ['group', 'equality', 'spaces', 'number', 'text', 'pattern', 'function', 'cast'],
    advice: `${withCollate} COLLATE "C" for code points or COLLATE en, or for all texts with the setting default_collation`,
  },
  comparison: {
    allows: ['number', 'text', 'pattern', 'function'],
    advice: `${withCollate} COLLATE nocase or COLLATE "C"`,
  },
  citext: { allows: ['text', 'cast'], advice: `apply lower(), or ${withCollate} COLLATE nocase` },
  padding: {
    allows: ['group', 'equality', 'order', 'range', 'number', 'text', 'function', 'cast'],
    advice: 'cast it to text, which drops its padding',
  },
  enum: {
    allows: ['group', 'equality', 'order', 'spaces', 'number', 'text', 'pattern', 'function', 'cast'],
    advice: 'list the labels with IN, or cast it to text',
  },
  json: {
    allows: ['number', 'text', 'pattern', 'function', 'cast'],
    advice: 'take a field with ->>, or cast it to text',
  },
  printed: { allows: ['cast'], advice: 'cast it to text if that is intended, or compute the value in a view' },
  address: { allows: ['group'], advice: inView },
  opaque: { allows: [], advice: inView },
  unclear: { allows: ['group', 'equality', 'spaces', 'text', 'pattern', 'function', 'cast'] },
  // It only keeps the language of another column from applying.
  stated: {
    allows: ['group', 'equality', 'order', 'range', 'spaces', 'number', 'text', 'pattern', 'function', 'cast'],
  },
};

const verbs: Readonly<Record<Use, string>> = {
  group: 'compare or group',
  equality: 'compare or group',
  order: 'sort or compare',
  range: 'sort or compare',
  spaces: 'compare',
  number: 'compute with',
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
  const { advice } = kinds[kind];
  if (advice === undefined) throw badOptions(has, { detail: 'sql' });
  throw badOptions(
    `The statement cannot ${verbs[use]} the column "${column}" of "${table}" as its database would, since it has ${has}; ${advice}.`,
  );
}
