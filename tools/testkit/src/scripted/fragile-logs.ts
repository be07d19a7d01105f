import type { Log, LogSeams, LogStore } from '@muster/log';
import { LogError, memoryLogs } from '@muster/log';

/**
 * A log store in memory for tests. Nodes share it like a server, which a test can make hang, and lose waiting appends.
 */
export class FragileLogs {
  readonly store: LogStore;
  readonly #real: LogStore;
  #waiting: { readonly go: () => void; readonly fail: (error: Error) => void }[] | undefined;
  #prefix = '';

  constructor(seams: LogSeams = {}) {
    const real = (this.#real = memoryLogs(seams));
    const open = (name: string): Log => this.#open(name);
    const own = { reach: 'network', open, close: () => Promise.resolve() };
    this.store = overriding(real, own);
  }

  /** The logs as a store of one node, which never hangs. */
  get local(): LogStore {
    return this.#real;
  }

  /** From now on, appends wait in the logs whose names begin with `prefix`. */
  hang(prefix = ''): void {
    this.#prefix = prefix;
    this.#waiting ??= [];
  }

  /** The waiting appends succeed, or fail without a trace. */
  resume(outcome: 'saved' | 'lost'): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const { go, fail } of waiting)
      if (outcome === 'saved') go();
      else fail(new LogError('unavailable', { detail: 'the server was restarted' }));
  }

  /** The first byte of each entry of a log. */
  async kinds(name: string): Promise<number[]> {
    const log = this.#real.open(name);
    const kinds: number[] = [];
    for await (const { value } of log.read()) kinds.push(value[0] ?? 0);
    await log.close();
    return kinds;
  }

  #open(name: string): Log {
    const log = this.#real.open(name);
    const append: Log['append'] = (values, options) =>
      new Promise((resolve, fail) => {
        const go = (): void => resolve(log.append(values, options));
        if (this.#waiting === undefined || !name.startsWith(this.#prefix)) go();
        else this.#waiting.push({ go, fail });
      });
    return overriding(log, { append });
  }
}

export function overriding<T extends object>(real: T, own: object): T {
  return new Proxy(real, {
    get(_, name) {
      const value: unknown = Reflect.get(name in own ? own : real, name);
      return typeof value === 'function' ? (value.bind(real) as unknown) : value;
    },
  });
}
