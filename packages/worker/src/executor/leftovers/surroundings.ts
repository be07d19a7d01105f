import { subscribe } from 'node:diagnostics_channel';
import { syncBuiltinESMExports } from 'node:module';

/** Options by which Node loads code of users before ours. */
const preloads = /(?:^|\s)(?:-r|--require|--import|--loader|--experimental-loader)(?=[\s=]|$)/;

/** Functions of `process` that change its user. Only root may call them. */
const userSetters = ['setuid', 'seteuid', 'setgid', 'setegid', 'setgroups', 'initgroups'] as const;

/**
 * The working directory, the environment, the user and the mode of new files, which a job may change for the next one.
 *
 * To read the whole environment takes as long as a short job. So the jobs module gets it in a proxy that notices writes, and it is only
 * read where writes may pass that proxy. A job gets the environment itself, because a proxy cannot be cloned.
 */
export class Surroundings {
  /** What `process.env` is. */
  #env: NodeJS.ProcessEnv = process.env;
  /** The same for the jobs module while it loads. */
  #watched: NodeJS.ProcessEnv;
  #isLoaded = false;
  /** Somebody can write without the proxy, now or later: `process.env` may be kept in a variable. */
  #isExposed: boolean = preloads.test([...process.execArgv, process.env['NODE_OPTIONS']].join(' '));
  #isWritten = false;
  #directory = '';
  #variables = '';
  #isMaskWritten = false;
  #mask: number = process.umask();
  #isOtherUser = false;

  /** Has to be made before the jobs module is loaded, which may keep what it finds in `process.env`. */
  constructor() {
    this.#watched = this.#watch(this.#env);
    Object.defineProperty(process, 'env', {
      configurable: true,
      enumerable: true,
      get: () => {
        this.#isExposed ||= this.#isLoaded;
        return this.#isLoaded ? this.#env : this.#watched;
      },
      set: (env: NodeJS.ProcessEnv) => {
        this.#env = this.#watched = env;
        this.#isExposed = true;
      },
    });
    this.#watchFiles();
    this.#watchMask();
    this.#watchUser();
    // A thread may share the environment.
    subscribe('worker_threads', () => (this.#isExposed = true));
    // For modules that import `env`, `loadEnvFile` and the like by their names.
    syncBuiltinESMExports();
  }

  /** The jobs module is loaded: what is there now belongs there. */
  settle(): void {
    this.#isLoaded = true;
    this.#directory = directory();
    this.#variables = JSON.stringify(this.#env);
    this.#isWritten = false;
    this.#mask = process.umask();
    this.#isMaskWritten = this.#isOtherUser = false;
  }

  /** Loads a value that stays. What changes meanwhile belongs there too; what a job has changed before does not. */
  async keeping<T>(load: () => Promise<T>): Promise<T> {
    const [variables, start, mask] = [{ ...this.#env }, directory(), process.umask()];
    const value = await load();
    const settled = JSON.parse(this.#variables) as NodeJS.ProcessEnv;
    for (const name of Object.keys({ ...variables, ...this.#env }))
      if (variables[name] !== this.#env[name]) settled[name] = this.#env[name];
    this.#variables = JSON.stringify(settled);
    if (directory() !== start) this.#directory = directory();
    if (process.umask() !== mask) this.#mask = process.umask();
    return value;
  }

  /** Whether anything is not as it was when it settled. */
  get areChanged(): boolean {
    if (this.#isOtherUser || directory() !== this.#directory) return true;
    if (this.#isMaskWritten && process.umask() !== this.#mask) return true;
    return (this.#isWritten || this.#isExposed) && JSON.stringify(this.#env) !== this.#variables;
  }

  /**
   * Writes go to the environment itself, which the kernel and native code know. An object that only inherits from it, as many make the
   * environment of a child, gets its own properties.
   */
  #watch(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
    const writing = <T>(write: () => T): T => {
      this.#isWritten = true;
      return write();
    };
    const watched: NodeJS.ProcessEnv = new Proxy(env, {
      set: (_, name, value: string, receiver: object) =>
        receiver === watched
          ? writing(() => ((env[name as string] = value), true))
          : Reflect.defineProperty(receiver, name, { value, writable: true, enumerable: true, configurable: true }),
      defineProperty: (_, name, how) => writing(() => Reflect.defineProperty(env, name, how)),
      deleteProperty: (_, name) => writing(() => Reflect.deleteProperty(env, name)),
    });
    return watched;
  }

  /** `process.loadEnvFile` writes to the environment without any proxy. */
  #watchFiles(): void {
    const load = process.loadEnvFile.bind(process);
    process.loadEnvFile = (...path) => {
      this.#isWritten = true;
      load(...path);
    };
  }

  #watchMask(): void {
    const umask = process.umask.bind(process);
    process.umask = (mask?: string | number) => {
      if (mask === undefined) return umask();
      this.#isMaskWritten = true;
      return umask(mask);
    };
  }

  #watchUser(): void {
    const setters = process as unknown as Record<string, ((...ids: unknown[]) => void) | undefined>;
    for (const name of userSetters) {
      const set = setters[name]?.bind(process);
      if (set === undefined) continue; // Windows has none of them.
      setters[name] = (...ids) => {
        set(...ids);
        this.#isOtherUser = true;
      };
    }
  }
}

function directory(): string {
  try {
    return process.cwd();
  } catch {
    return 'gone';
  }
}
