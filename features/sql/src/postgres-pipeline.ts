// Sends several statements to PostgreSQL in one round trip. The server skips those behind one that fails.
import type { Client, Connection as Wire, FieldDef } from 'pg';

export type Parameter = string | Buffer | null;

/** The cells are texts, as PostgreSQL prints them. */
export interface Result {
  fields: readonly FieldDef[];
  readonly rows: (string | null)[][];
}

interface Step {
  readonly text: string;
  readonly values: readonly Parameter[];
  /** Undefined: nobody reads it. */
  readonly result?: Result;
}

/** Statements that are sent in the same turn of the event loop travel together, and all fail if one does. */
export class Pipeline {
  readonly #client: Client;
  #steps: Step[] = [];
  /** Settles when the server has run `#steps`. Undefined: nobody waits for them. */
  #done: Promise<void> | undefined;

  constructor(client: Client) {
    this.#client = client;
  }

  /** Lets a statement travel with the next one that is sent. */
  defer(text: string, values: readonly Parameter[] = []): void {
    this.#steps.push({ text, values });
  }

  /** Forgets the deferred statements, and returns their texts. */
  clear(): string[] {
    return this.#steps.splice(0).map(({ text }) => text);
  }

  async send(text: string, values: readonly Parameter[] = []): Promise<Result> {
    const result = { fields: [], rows: [] };
    this.#steps.push({ text, values, result });
    this.#done ??= new Promise((resolve, reject) =>
      process.nextTick(() => {
        this.#done = undefined;
        this.#client.query(new RoundTrip(this.#steps.splice(0), (error) => (error ? reject(error) : resolve())));
      }),
    );
    await this.#done;
    return result;
  }
}

/** `pg` takes such an object in place of a query, as it does for its cursors, and calls these methods. */
class RoundTrip {
  /** `pg` wraps it if the URL has a `query_timeout`. */
  callback: (error?: Error) => void;
  readonly #steps: readonly Step[];
  #at = 0;

  constructor(steps: readonly Step[], callback: (error?: Error) => void) {
    this.#steps = steps;
    this.callback = callback;
  }

  submit(wire: Wire): void {
    wire.stream.cork();
    for (const { text, values, result } of this.#steps) {
      wire.parse({ name: '', text, types: [] }, true);
      wire.bind({ values: values as Parameter[] }, true);
      if (result) wire.describe({ type: 'P' }, true);
      wire.execute({}, true);
    }
    wire.sync();
    wire.stream.uncork();
  }

  handleRowDescription({ fields }: Pick<Result, 'fields'>): void {
    const result = this.#steps[this.#at]?.result;
    if (result) result.fields = fields;
  }

  handleDataRow({ fields }: { fields: (string | null)[] }): void {
    this.#steps[this.#at]?.result?.rows.push(fields);
  }

  handleCommandComplete(): void {
    this.#at += 1;
  }

  handleError(error: Error): void {
    this.callback(error);
  }

  handleReadyForQuery(): void {
    this.callback();
  }
}
