import type { PostgresConnection } from '@muster/backends/postgres';
import { systemEntropy } from '@muster/base';
import type { Watchers } from '../backend/watchers.ts';

/**
 * Sends PostgreSQL notifications about appends to Muster's internal logs, such as a lease, so that their followers wake at once.
 * Other appends notify nobody, because PostgreSQL serialises notifying commits across the whole server.
 */
export class Notices {
  readonly #connection: PostgresConnection;
  readonly #watchers: Watchers;
  readonly #self: string = Buffer.from(systemEntropy.bytes(8)).toString('hex');
  readonly #changed: () => void;
  /** By log: the id of its last known record, if that came with a notice. Release 0.4 sends none. */
  readonly #announced: Map<string, string> = new Map();
  #listener: { readonly isHeard: boolean } | undefined;

  /** `changed`: notices have begun or ceased to arrive. */
  constructor(connection: PostgresConnection, watchers: Watchers, changed: () => void) {
    this.#connection = connection;
    this.#watchers = watchers;
    this.#changed = changed;
  }

  /** Whether the next append to any followed log will probably come with a notice. */
  get areEnough(): boolean {
    return this.#listener?.isHeard === true && this.#watchers.logs.every((log) => this.#announced.has(log));
  }

  follow(log: string): void {
    if (isOwn(log)) this.#listener ??= this.#connection.listen((topic) => this.#heard(topic));
  }

  /** Returns the SQL expression that sends the notice within the transaction of an append, if it needs one. */
  of(log: string, id: Uint8Array): string | undefined {
    if (!isOwn(log) || !this.#watchers.logs.includes(log)) return undefined;
    const parts = [log, id].map((part) => Buffer.from(part).toString('hex'));
    return this.#connection.notifying([this.#self, ...parts].join('_'));
  }

  /**
   * Called when a poll finds another newest record, with its id in hexadecimal. Returns whether a notice has announced
   * it.
   */
  hasTold(log: string, id: string | null | undefined): boolean {
    if (typeof id === 'string' && this.#announced.get(log) === id) return true;
    this.#announced.delete(log);
    return false;
  }

  #heard(topic: string | undefined): void {
    if (topic === undefined) return this.#changed();
    const [writer, name = '', id = ''] = topic.split('_');
    const log = Buffer.from(name, 'hex').toString();
    if (!this.#watchers.logs.includes(log)) return;
    this.#announced.set(log, id);
    if (writer !== this.#self) this.#watchers.wake(log);
  }
}

function isOwn(log: string): boolean {
  return log.startsWith('/');
}
