// Asks DuckDB for the column types of a query, and caches the answers. A plan needs a dozen, and most hold for other values of the parameters
// too.
import { createHash } from 'node:crypto';
import { serialize } from 'node:v8';
import { LruCache } from '@muster/base';
import { parametersOf } from '../duckdb-parameters.ts';
import type { Sql } from '../statement.ts';
import type { Session } from './engine.ts';
import type { Bound, Typed } from './messages.ts';
import { noRows } from './schema.ts';
import { nodesIn, type Query, quoted } from './tree.ts';

/** Null: it does not bind. */
const answers = new LruCache<string, readonly Typed[] | null>(2 ** 22);

const hashOf = (...parts: unknown[]): string => createHash('sha256').update(serialize(parts)).digest('base64');

export class Binder {
  readonly #session: Session;
  /** Views that DuckDB has not needed yet. */
  readonly #pending: string[] = [];
  /** A hash of all that an answer depends on besides its query. */
  #state: string;

  constructor(session: Session, settings: object, tree: Query, values: readonly unknown[]) {
    // The value of a parameter may decide a type, as in round(x, $1), but not if it is only compared.
    const comparisons = nodesIn(tree).filter((node) => node.class && node.type?.startsWith('COMPARE_'));
    const operands = comparisons.flatMap(({ left, right, lower, upper, children = [] }) => [
      left,
      right,
      lower,
      upper,
      ...children,
    ]);
    const compared = new Set(operands.map((node) => Number(node?.identifier) - 1));
    const [, types = []] = parametersOf(session.api, { values } as Sql);
    this.#session = session;
    this.#state = hashOf(
      settings,
      values.map((value, at) => (compared.has(at) ? [String(types[at])] : [null, value])),
    );
  }

  /** Makes a view without rows. */
  declare(name: string, columns: readonly Typed[]): void {
    const statement = `CREATE OR REPLACE TEMP VIEW ${quoted(name)} AS ${noRows(columns)}`;
    this.#pending.push(statement);
    this.#state = hashOf(this.#state, statement);
  }

  /** Lets the session have the views. */
  async flush(): Promise<void> {
    for (const statement of this.#pending.splice(0)) await this.#session.run(statement);
  }

  /** @throws DuckDB's error if the query does not bind */
  async describe({ text, values }: Bound): Promise<readonly Typed[]> {
    const key = hashOf(this.#state, text);
    const known = answers.get(key);
    if (known) return known;
    await this.flush();
    const columns = await this.#session.describe(text, values);
    answers.set(key, columns, 100 + JSON.stringify(columns).length);
    return columns;
  }

  /** Undefined: it does not bind. */
  async tryDescribe(query: Bound): Promise<readonly Typed[] | undefined> {
    const key = hashOf(this.#state, query.text);
    if (answers.get(key) === null) return undefined;
    const columns = await this.describe(query).catch(() => undefined);
    if (columns === undefined) answers.set(key, null, 100);
    return columns;
  }
}
