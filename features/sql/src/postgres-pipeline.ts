// Sends several statements to PostgreSQL in one round trip. The server skips those behind one that fails.
import type { Client, Connection as Wire, FieldDef } from 'pg';
import { sync } from './postgres-messages.ts';

/** The cells are texts, as PostgreSQL prints them. */
export interface Result {
  fields: readonly FieldDef[];
  readonly rows: (string | null)[][];
}

interface Step {
  readonly messages: Buffer;
  /** Undefined: nobody waits for it. */
  readonly reader?: { resolve(result: Result): void; reject(error: Error): void };
}

/** Statements that are sent in the same tick travel together. Each is given as the result of `messagesOf`. */
export class Pipeline {
  readonly #client: Client;
  readonly #deferred: Step[] = [];
  readonly #due: Step[] = [];

  constructor(client: Client) {
    this.#client = client;
  }

  /** Lets a statement travel with the next one that is sent, which fails if this one does. */
  defer(messages: Buffer): void {
    this.#deferred.push({ messages });
  }

  /** Forgets the deferred statements, and returns them. */
  clear(): Buffer[] {
    return this.#deferred.splice(0).map(({ messages }) => messages);
  }

  send(messages: Buffer): Promise<Result> {
    if (this.#due.length === 0) process.nextTick(() => this.#client.query(new RoundTrip(this.#due.splice(0))));
    return new Promise((resolve, reject) => {
      this.#due.push(...this.#deferred.splice(0), { messages, reader: { resolve, reject } });
    });
  }
}

/** `pg` takes such an object in place of a query, as it does for its cursors, and calls these methods. */
class RoundTrip {
  /** Those that have not completed. */
  readonly #steps: Step[];
  #result: Result = { fields: [], rows: [] };

  constructor(steps: Step[]) {
    this.#steps = steps;
  }

  /** `pg` wraps it if the URL has a `query_timeout`. */
  callback = (error?: Error): void => {
    for (const { reader } of this.#steps.splice(0)) reader?.reject(error as Error);
  };

  submit({ stream }: Wire): void {
    stream.write(Buffer.concat([...this.#steps.map(({ messages }) => messages), sync]));
  }

  handleRowDescription({ fields }: Pick<Result, 'fields'>): void {
    this.#result.fields = fields;
  }

  handleDataRow({ fields }: { fields: (string | null)[] }): void {
    this.#result.rows.push(fields);
  }

  handleCommandComplete(): void {
    this.#steps.shift()?.reader?.resolve(this.#result);
    this.#result = { fields: [], rows: [] };
  }

  handleError(error: Error): void {
    this.callback(error);
  }

  handleReadyForQuery(): void {
    this.callback();
  }
}
