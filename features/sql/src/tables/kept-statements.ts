// Keeps the prepared statements of a DuckDB whose tables are in database files. To stream a result, DuckDB plans a
// statement when it is prepared and again when it runs, so a repeated statement saves one of the two.
import type * as Api from '@duckdb/node-api';
import { parametersOf } from '../duckdb-parameters.ts';
import type { Sql } from '../statement.ts';
import { type Engine, interruptOn, type Session } from './engine.ts';
import type { Bound } from './messages.ts';

/** Each has a connection of its own, since a connection has one open result at a time. */
interface Prepared {
  readonly session: Session & Disposable;
  statement?: Api.DuckDBPreparedStatement;
}

/** One run of a statement. Disposing of it closes the statement, unless `keep` was called. */
interface Run extends Disposable {
  stream(): Promise<Api.DuckDBResult>;
  /** Call it only when the whole result was read. */
  keep(): void;
}

export class KeptStatements {
  readonly #engine: Engine;
  /** By their texts, the least recently used first. */
  readonly #idle = new Map<string, Prepared>();
  #capacity = 32;

  constructor(engine: Engine) {
    this.#engine = engine;
  }

  /** An abort of `signal` interrupts the run. */
  async take({ text, values }: Bound, signal: AbortSignal): Promise<Run> {
    const prepared = this.#idle.get(text) ?? { session: await this.#engine.connect() };
    this.#idle.delete(text);
    const { api, handle } = prepared.session;
    const forget = interruptOn(signal, handle);
    let isKept = false;
    return {
      async stream() {
        prepared.statement ??= await handle.prepare(text);
        const [bound, types] = parametersOf(api, { values } as Sql);
        if (bound) prepared.statement.bind(bound, types);
        return prepared.statement.stream();
      },
      keep: () => (isKept = true),
      [Symbol.dispose]: () => {
        forget();
        if (isKept && !signal.aborted) this.#idle.set(text, prepared);
        else close(prepared);
        this.trim(this.#capacity);
      },
    };
  }

  /** A statement that runs is closed when it ends. */
  close(): void {
    this.#capacity = 0;
    this.trim(0);
  }

  /** Closes all but the last `count`. */
  trim(count: number): void {
    for (const [text, prepared] of this.#idle) {
      if (this.#idle.size <= count) return;
      this.#idle.delete(text);
      close(prepared);
    }
  }
}

function close({ session, statement }: Prepared): void {
  statement?.destroySync();
  session[Symbol.dispose]();
}
