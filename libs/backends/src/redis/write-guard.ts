import { warn } from '@muster/base';
import { BackendError } from '../backend-error.ts';
import type { RedisConnection, RedisUser } from './connection.ts';
import { risksIn } from './safety.ts';
import type { Argument } from './socket.ts';

interface GuardOptions extends Pick<RedisUser, 'kind' | 'report'> {
  /** The feature needs keys with a time limit. */
  readonly expires: boolean;
  readonly trustServer?: boolean | undefined;
}

/** The warnings that this process has given, since it may open the same server again and again. */
const warned = new Set<string>();

/**
 * Blocks writes to a Redis server whose settings would lose them. Each write checks again until they are safe, and so does the first
 * one on each new socket: a restart or a failover can bring other settings.
 */
export class WriteGuard {
  /** Why the last check has refused. */
  refusal: string | undefined;
  readonly #connection: RedisConnection;
  readonly #options: GuardOptions;
  /** The checks that have passed or are under way, by server process. */
  readonly #checks = new WeakMap<object, Promise<void>>();
  #lastWarning: string | undefined;

  private constructor(connection: RedisConnection, options: GuardOptions) {
    this.#connection = connection.confirmed;
    this.#options = options;
  }

  /** Creates a guard and checks at once, to save the first write that time. Reading works whatever the result is. */
  static async of(connection: RedisConnection, options: GuardOptions): Promise<WriteGuard> {
    const guard = new WriteGuard(connection, options);
    await guard.check('').catch(() => undefined);
    return guard;
  }

  /** Call it before each write to `key`. @throws BackendError `refused` for such settings; another code if the server does not answer */
  async check(key: Argument): Promise<void> {
    if (this.#options.trustServer === true) return;
    const server = await this.#connection.serverOf(key);
    let check = this.#checks.get(server.id);
    if (check === undefined) {
      check = server.settings().then((settings) => this.#judge(settings));
      this.#checks.set(server.id, check);
      check.catch(() => this.#checks.delete(server.id));
    }
    await check;
  }

  #judge(settings: string): void {
    const { kind, report, expires } = this.#options;
    const { grave, slight } = risksIn(settings, expires);
    if (grave.length > 0) {
      const remedy = 'If the server keeps its data in another way, or may lose it, pass trustServer: true';
      this.refusal = `data could be lost, since its Redis ${grave.join(', and ')}. ${remedy}`;
      throw new BackendError('refused', this.refusal);
    }
    this.refusal = undefined;
    if (slight.length === 0) return;
    const text = `The ${kind} can lose its last writes in a crash: its Redis ${slight.join(', and ')}.`;
    if (text === this.#lastWarning) return;
    this.#lastWarning = text;
    if (report) report(text);
    else if (!warned.has(text)) warn(text);
    warned.add(text);
  }
}
