// Classifies DuckDB's functions for the planner: which are aggregates, and which give the same value on every shard.
import { type Expression, folded, nodesIn, type Query } from './tree.ts';

/** `error` is volatile only so that DuckDB does not call it early. */
export const functionsQuery = `SELECT DISTINCT function_name AS name, function_type AS type, macro_definition AS definition,
  coalesce(stability <> 'CONSISTENT' AND function_name <> 'error', false) AS varies FROM duckdb_functions()`;

export interface FunctionRow {
  readonly name: string;
  readonly type: string;
  readonly definition: string | null;
  readonly varies: boolean;
}

/** DuckDB calls these consistent, but they read the clock, or depend on the place where they run. */
const alsoVarying = ['age', 'ago', 'alias', 'current_localtime', 'current_localtimestamp', 'version'];

/** Functions that are written like columns. */
const keywords = /^(current_(catalog|date|role|schema|time|timestamp|user)|localtime(stamp)?|(session_)?user)$/;

/** Aggregates and window functions that tell in which order their rows have come. */
const positional =
  /^(first|last|list|(array_|string_|list)agg|group_concat|json_group_\w+|row_number|ntile|lag|lead|(first|last|nth)_value)$/;

/**
 * Returns the order-dependent functions that a query calls without `ORDER BY`. With several threads, their values would
 * differ from run to run.
 */
export function unorderedCalls(tree: Query): string[] {
  return nodesIn(tree)
    .filter(({ order_bys: own, orders: ofWindow }) => !own?.orders?.length && !ofWindow?.length)
    .map(({ function_name: name = '' }) => folded(name))
    .filter((name) => positional.test(name));
}

export class Functions {
  readonly #all: ReadonlySet<string>;
  readonly #aggregates: ReadonlySet<string>;
  readonly #varying: ReadonlySet<string>;

  constructor(rows: readonly FunctionRow[]) {
    const namesOf = (some: readonly FunctionRow[]): string[] => some.map(({ name }) => folded(name));
    this.#all = new Set(namesOf(rows));
    this.#aggregates = withMacros(namesOf(rows.filter(({ type }) => type === 'aggregate')), rows);
    const reading = rows.filter(
      ({ varies, definition }) => varies || /\b(select|current_\w+)\b/i.test(definition ?? ''),
    );
    this.#varying = withMacros([...alsoVarying, ...namesOf(reading)], rows);
  }

  isAggregate({ class: kind, function_name: name = '' }: Expression): boolean {
    return kind === 'FUNCTION' && this.#aggregates.has(folded(name));
  }

  /** Whether this node, apart from its parts, gives the same value on every shard as in the last stage. */
  isPortable({ function_name: name, qualified_name: qualified, column_names: path }: Expression): boolean {
    if (path !== undefined) return path.length > 1 || !keywords.test(folded(path[0] ?? ''));
    if (name === undefined) return true;
    // In `x.f()`, x may be a column or a schema.
    return (qualified?.path.length ?? 1) === 1 && this.#all.has(folded(name)) && !this.#varying.has(folded(name));
  }
}

/** These names, and those of the macros that call one of them. */
function withMacros(names: readonly string[], rows: readonly FunctionRow[]): Set<string> {
  const found = new Set(names);
  const macros = rows.flatMap(({ name, type, definition }) =>
    type === 'macro' ? [{ name, calls: folded(definition ?? '').match(/\w+(?="?\()/g) ?? [] }] : [],
  );
  for (let size = 0; size < found.size;) {
    size = found.size;
    for (const { name, calls } of macros) if (calls.some((called) => found.has(called))) found.add(folded(name));
  }
  return found;
}
