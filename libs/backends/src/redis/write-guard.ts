import { warn } from '@muster/base';
import { BackendError } from '../backend-error.ts';
import type { RedisConnection, RedisUser } from './connection.ts';
import { risksIn } from './safety.ts';

interface GuardOptions extends Pick<RedisUser, 'kind' | 'report'> {
  /** The feature needs keys with a time limit. */
  readonly expires: boolean;
  readonly trustServer?: boolean | undefined;
}

/** The warnings that this process has given, since it may open the same server again and again. */
const warned = new Set<string>();

/**
 * Blocks writes to a Redis server whose settings would lose them. Until it has found the settings safe, each write checks again.
 */
export class WriteGuard {
  /** Writes need no `check`. */
  isOpen: boolean;
  /** Why the last check has refused. */
  refusal: string | undefined;
  readonly #connection: RedisConnection;
  readonly #options: GuardOptions;
  #checking: Promise<void> | undefined;

  private constructor(connection: RedisConnection, options: GuardOptions) {
    this.#connection = connection;
    this.#options = options;
    this.isOpen = options.trustServer === true;
  }

  /** Asks at once, which the first write then need not. Reading works whatever the answer is. */
  static async of(connection: RedisConnection, options: GuardOptions): Promise<WriteGuard> {
    const guard = new WriteGuard(connection, options);
    if (!guard.isOpen) await guard.check().catch(() => undefined);
    return guard;
  }

  /** @throws BackendError `refused` for such settings; another code if the server does not answer */
  check(): Promise<void> {
    this.#checking ??= this.#ask().finally(() => (this.#checking = undefined));
    return this.#checking;
  }

  async #ask(): Promise<void> {
    const { kind, report, expires } = this.#options;
    const { grave, slight } = risksIn(await this.#connection.settings(), expires);
    if (grave.length > 0) {
      const remedy = 'If the server keeps its data in another way, or may lose it, pass trustServer: true';
      this.refusal = `data could be lost, since its Redis ${grave.join(', and ')}. ${remedy}`;
      throw new BackendError('refused', this.refusal);
    }
    this.refusal = undefined;
    this.isOpen = true;
    if (slight.length === 0) return;
    const text = `The ${kind} can lose its last writes in a crash: its Redis ${slight.join(', and ')}.`;
    if (report) report(text);
    else if (!warned.has(text)) warn(text);
    warned.add(text);
  }
}
