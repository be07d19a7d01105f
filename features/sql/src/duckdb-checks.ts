// Caches what a DuckDB connection has found out about the columns of a query.
import { ClusterError } from '@muster/base';
import type { Column } from './driver.ts';
import type { Sql } from './statement.ts';

/** How many characters of statements a connection remembers. */
const maxLength = 2 ** 18;

interface Answer {
  readonly value: unknown;
  /** The columns of the rows that were read after it. */
  shape?: string;
}

/**
 * Caches a connection's answers about columns and collations, since each check costs DuckDB a plan of the whole query.
 * An open file never changes. But a query may read others, such as Parquet files, so an answer stays only if the rows confirm it.
 */
export class ColumnCheckCache {
  readonly #answers = new Map<string, Answer>();
  readonly #unconfirmed: Answer[] = [];
  #length = 0;

  async ask<T>(statement: Sql, run: (statement: Sql) => Promise<T>): Promise<T> {
    const key = JSON.stringify([statement.texts, statement.values.map((value) => [typeof value, String(value)])]);
    let answer = this.#answers.get(key);
    if (answer === undefined) {
      answer = { value: await run(statement) };
      this.#answers.set(key, answer);
      this.#length += key.length;
    }
    this.#unconfirmed.push(answer);
    return answer.value as T;
  }

  /** @throws ClusterError `unavailable` if the answers of this transaction were about other columns */
  confirm(columns: readonly Column[]): void {
    const shape = JSON.stringify(columns.map(({ name, cast }) => [name, cast]));
    if (this.#unconfirmed.some((answer) => (answer.shape ??= shape) !== shape))
      throw new ClusterError(
        'unavailable',
        'The columns of a file that the query reads have changed; repeat the request.',
      );
    this.#unconfirmed.length = 0;
  }

  /**
   * Clears the cache if it is too large, or if the transaction left answers unconfirmed, since they could wrongly fail
   * the next one.
   */
  endTransaction(): void {
    if (this.#unconfirmed.splice(0).length === 0 && this.#length <= maxLength) return;
    this.#answers.clear();
    this.#length = 0;
  }
}
