import { subscribe } from 'node:diagnostics_channel';
import { syncBuiltinESMExports } from 'node:module';
import { hasPreloads } from '../../imprint/register.ts';
import { currentHolder } from '../job-contexts.ts';

/** Functions of `process` that change its user. Only root may call them. */
const userSetters = ['setuid', 'seteuid', 'setgid', 'setegid', 'setgroups', 'initgroups'] as const;

/** The variables, and the rest under names that no variable can have. */
type State = Readonly<NodeJS.ProcessEnv>;
const [directoryKey, maskKey] = ['=directory', '=mask'];

/**
 * Detects changes of the working directory, environment, user and umask, which would affect the next job.
 *
 * To read the whole environment takes as long as a short job. So the jobs module gets it in a proxy that notices writes, and it is only
 * read where writes may pass that proxy. A job gets the environment itself, because a proxy cannot be cloned. From then on, the addon
 * says whether there is anything new to read.
 */
export class ProcessState {
  /** The current value of `process.env`. */
  #env: NodeJS.ProcessEnv = process.env;
  /** The same for the jobs module while it loads. */
  #watched: NodeJS.ProcessEnv;
  #isLoaded = false;
  /** Whether code can write without the proxy, now or later: `process.env` may be kept in a variable. */
  #isExposed: boolean = hasPreloads;
  #isWritten = false;
  #directory = '';
  #variables = '';
  #isMaskWritten = false;
  #mask: number = process.umask();
  #isOtherUser = false;
  readonly #umask: () => number = process.umask.bind(process);
  /** For each running load, what jobs have changed beside it. */
  readonly #loads: Set<Set<string>> = new Set();
  #beforeStep: State | undefined;
  /** Undefined: there is no quick way to know. */
  #hasNews: (() => boolean) | undefined;
  /** The result of the last comparison. */
  #wereEqual = false;

  /**
   * Has to be made before the jobs module is loaded, which may keep what it finds in `process.env`. `hasNews`: whether the environment of
   * the process has changed since the last call.
   */
  constructor(hasNews?: () => boolean) {
    this.#hasNews = hasNews;
    this.#watched = this.#watch(this.#env);
    Object.defineProperty(process, 'env', {
      configurable: true,
      enumerable: true,
      get: () => {
        this.#touch();
        this.#isExposed ||= this.#isLoaded;
        return this.#isLoaded ? this.#env : this.#watched;
      },
      set: (env: NodeJS.ProcessEnv) => {
        this.#touch();
        this.#hasNews = undefined;
        this.#env = this.#watched = env;
        this.#isExposed = true;
      },
    });
    this.#watchFiles();
    this.#watchDirectory();
    this.#watchMask();
    this.#watchUser();
    // A thread may share the environment.
    subscribe('worker_threads', () => (this.#isExposed = true));
    // For modules that import `env`, `loadEnvFile` and the like by their names.
    syncBuiltinESMExports();
  }

  /** The jobs module is loaded: the current state is the baseline. */
  settle(): void {
    this.#isLoaded = true;
    this.#directory = directory();
    this.#variables = JSON.stringify(this.#env);
    this.#isWritten = false;
    this.#mask = process.umask();
    this.#isMaskWritten = this.#isOtherUser = false;
  }

  /** Loads a value that stays. Changes in the meantime join the baseline, unless a job has made them. */
  async keeping<T>(load: () => Promise<T>): Promise<T> {
    this.#endStepOfJob();
    const ofJobs = new Set<string>();
    const before = this.#now();
    this.#loads.add(ofJobs);
    try {
      const value = await load();
      this.#endStepOfJob();
      this.#adopt(differences(before, this.#now()).filter((name) => !ofJobs.has(name)));
      return value;
    } finally {
      this.#loads.delete(ofJobs);
    }
  }

  #adopt(names: readonly string[]): void {
    const settled = JSON.parse(this.#variables) as NodeJS.ProcessEnv;
    for (const name of names) {
      if (name === directoryKey) this.#directory = directory();
      else if (name === maskKey) this.#mask = this.#umask();
      else settled[name] = this.#env[name];
    }
    this.#variables = JSON.stringify(settled);
    this.#wereEqual = false;
  }

  /**
   * Called before a possible change. During a load, the changes from here to the next microtask are attributed to the
   * running job.
   */
  #touch(): void {
    if (this.#loads.size === 0) return;
    const holder = currentHolder();
    if (holder === undefined || holder.isKept === true) return this.#endStepOfJob();
    if (this.#beforeStep !== undefined) return;
    this.#beforeStep = this.#now();
    queueMicrotask(() => this.#endStepOfJob());
  }

  #endStepOfJob(): void {
    if (this.#beforeStep === undefined) return;
    for (const name of differences(this.#beforeStep, this.#now())) for (const ofJobs of this.#loads) ofJobs.add(name);
    this.#beforeStep = undefined;
  }

  #now(): State {
    return { ...this.#env, [directoryKey]: directory(), [maskKey]: String(this.#umask()) };
  }

  /** Whether anything differs from the baseline. */
  get areChanged(): boolean {
    if (this.#isOtherUser || directory() !== this.#directory) return true;
    if (this.#isMaskWritten && process.umask() !== this.#mask) return true;
    if (!this.#isWritten && !this.#isExposed) return false;
    if (this.#hasNews?.() !== false || !this.#wereEqual)
      this.#wereEqual = JSON.stringify(this.#env) === this.#variables;
    return !this.#wereEqual;
  }

  /**
   * Writes go to the environment itself, which the kernel and native code know. An object that only inherits from it, as many make the
   * environment of a child, gets its own properties.
   */
  #watch(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
    const writing = <T>(write: () => T): T => {
      this.#touch();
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
      this.#touch();
      this.#isWritten = true;
      load(...path);
    };
  }

  #watchDirectory(): void {
    const chdir = process.chdir.bind(process);
    process.chdir = (to) => (this.#touch(), chdir(to));
  }

  #watchMask(): void {
    const umask = process.umask.bind(process);
    process.umask = (mask?: string | number) => {
      if (mask === undefined) return umask();
      this.#touch();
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

function differences(one: State, other: State): string[] {
  return Object.keys({ ...one, ...other }).filter((name) => one[name] !== other[name]);
}

function directory(): string {
  try {
    return process.cwd();
  } catch {
    return 'gone';
  }
}
