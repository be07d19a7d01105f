/** Validates the checkpoints (steps) that a workflow registers, and computes the dependencies between them. */
import { anInteger, aSwitch, aText, checkOptions, shown, type Rule, type Rules } from '@muster/base';
import { EngineError } from '../errors.ts';
import { checkPattern, overlap } from '../document/scope.ts';
import { checkShared, storedFields } from '../document/values.ts';

/** One checkpoint of a run. */
export interface CheckpointOptions {
  /** The name of the job. Default: the name of the checkpoint. */
  readonly job?: string | undefined;
  /** The arguments of the job. Any serializable value. */
  readonly args?: unknown;
  /** The checkpoints that must be completed before. Default: the one registered before it. */
  readonly after?: readonly string[] | undefined;
  /** Run beside the checkpoint registered before it. The next one waits for both. Default: false. */
  readonly parallel?: boolean | undefined;
  /** Put it directly before this checkpoint, which then waits for it. */
  readonly insertBefore?: string | undefined;
  /** Seconds that it will take, for the progress of the run. Default 1. */
  readonly estimate?: number | undefined;
  /** Number of further attempts after a failure. If its node is lost or its changes conflict, it runs again in any case. Default 0. */
  readonly retry?: number | undefined;
  /** Milliseconds between a failed attempt and the next one. Default 0. */
  readonly retryDelay?: number | undefined;
  /** Milliseconds after which an attempt is killed, and has failed. The wait for an executor counts; snapshots and undoing do not. Default: no limit. */
  readonly timeout?: number | undefined;
  /**
   * A version that replaces the hash of its code. Raising it undoes and repeats the completed checkpoint, and all that
   * were completed later.
   */
  readonly version?: string | number | undefined;
  /** A job that undoes what this one has done outside of the document. It gets the same arguments, and must tolerate half-done work. */
  readonly compensate?: string | undefined;
  /**
   * After a failure, compensate and restore only before the next attempt, so that you can look at what it has left. What others write to its
   * resources until then is lost. Default: false.
   */
  readonly deferUndo?: boolean | undefined;
  /** Paths of the document that it reads, such as `/machines/*`. Everything else is refused. Default: all. */
  readonly reads?: readonly string[] | undefined;
  /** Paths of the document that it changes. Default: all. */
  readonly writes?: readonly string[] | undefined;
  /** Names of resources that it changes. Checkpoints that use the same resource do not run at the same time. */
  readonly resources?: readonly string[] | undefined;
}

/** A checkpoint with all defaults, as plain data. */
export interface Checkpoint {
  readonly name: string;
  readonly job: string;
  readonly args: unknown;
  /** In the order of registration. */
  readonly after: readonly string[];
  /** The checkpoints that wait directly for it. */
  readonly next?: readonly string[] | undefined;
  readonly estimate: number;
  readonly retry: number;
  readonly retryDelay: number;
  readonly timeout: number;
  readonly version: string | undefined;
  readonly compensate: string | undefined;
  readonly deferUndo?: boolean | undefined;
  readonly reads: readonly string[] | undefined;
  readonly writes: readonly string[] | undefined;
  readonly resources: readonly string[];
  /** Why it waits for checkpoints that it does not name, by their names. */
  readonly because: Readonly<Record<string, string>>;
}

const nameForm = /^[\w.:-]{1,100}$/;
export const aName: Rule = {
  holds: (value) => typeof value === 'string' && nameForm.test(value),
  is: 'a name of 1 to 100 letters, digits and . _ : -',
};
const names: Rule = { holds: (value) => Array.isArray(value) && value.every(aName.holds), is: 'a list of names' };
const paths: Rule = { holds: (value) => Array.isArray(value) && value.every(aText.holds), is: 'a list of paths' };
const milliseconds = (min: number): Rule => ({
  holds: (value) => typeof value === 'number' && value >= min && value < 2 ** 31,
  is: `${min} or more milliseconds, and less than 24 days`,
});
const rules: Rules<CheckpointOptions> = {
  job: aText,
  args: { holds: () => true, is: 'a value' },
  after: names,
  parallel: { holds: (value) => typeof value === 'boolean', is: 'true or false' },
  insertBefore: aName,
  estimate: { holds: (value) => Number(value) > 0 && Number.isFinite(value), is: 'a positive number of seconds' },
  retry: anInteger(0),
  retryDelay: milliseconds(0),
  timeout: milliseconds(1),
  version: { holds: (value) => aText.holds(value) || Number.isFinite(value), is: 'a text or a number' },
  compensate: aText,
  deferUndo: aSwitch,
  reads: paths,
  writes: paths,
  resources: names,
};
/** Collects the checkpoints that a workflow registers, and computes which waits for which. It does no I/O, and a refused call changes nothing. */
export class Registrations {
  #list: readonly (readonly [name: string, CheckpointOptions])[] = [];

  /** @throws EngineError `bad_options`; then nothing has changed */
  add(name: string, options: CheckpointOptions): void {
    if (!aName.holds(name)) throw bad(`the name of a checkpoint must be ${aName.is}; got ${shown(name)}`);
    if (this.has(name)) throw bad(`there is a checkpoint "${name}" already`);
    checkOptions(options, rules, { of: `the checkpoint "${name}"` });
    const { after, parallel, insertBefore, reads = [], writes = [] } = options;
    for (const path of [...reads, ...writes]) checkPattern(path);
    if (after !== undefined && parallel === true)
      throw bad(`"${name}": \`after\` cannot be combined with \`parallel\``);
    for (const other of [...(after ?? []), ...(insertBefore === undefined ? [] : [insertBefore])])
      if (!this.has(other)) throw bad(`"${name}" names the checkpoint "${other}", which is not registered`);
    const at =
      insertBefore === undefined ? this.#list.length : this.#list.findIndex(([other]) => other === insertBefore);
    if (after?.some((other) => this.#list.findIndex(([known]) => known === other) >= at))
      throw bad(`"${name}" cannot wait for a checkpoint behind "${insertBefore}"`);
    this.#list = this.#list.toSpliced(at, 0, [name, copyOf({ ...options })]);
  }

  get size(): number {
    return this.#list.length;
  }

  has(name: string): boolean {
    return this.#list.some(([known]) => known === name);
  }

  /** All checkpoints, each behind those that it waits for. */
  checkpoints(): Checkpoint[] {
    const made: Checkpoint[] = [];
    /** Checkpoints beside each other, and what all of them wait for. */
    let group: { readonly names: string[]; readonly after: readonly string[] } = { names: [], after: [] };
    const inserted = new Map<string, string[]>();
    for (const [name, options] of this.#list) {
      const { parallel = false, insertBefore } = options;
      const after = options.after ?? (parallel ? group.after : group.names);
      if (parallel) group.names.push(name);
      else group = { names: [name], after };
      if (insertBefore !== undefined) inserted.set(insertBefore, [...(inserted.get(insertBefore) ?? []), name]);
      const all = [...new Set([...after, ...(inserted.get(name) ?? [])])];
      made.push(checkpointOf(name, options, all));
    }
    return withNext(ordered(made));
  }
}

function withNext(checkpoints: readonly Checkpoint[]): Checkpoint[] {
  const next = new Map(checkpoints.map(({ name }) => [name, [] as string[]]));
  for (const { name, after } of checkpoints) for (const earlier of after) next.get(earlier)?.push(name);
  return checkpoints.map((checkpoint) => ({ ...checkpoint, next: next.get(checkpoint.name) }));
}

function checkpointOf(name: string, options: CheckpointOptions, after: readonly string[]): Checkpoint {
  const { job = name, args, estimate = 1, retry = 0, compensate, reads, writes, resources = [] } = options;
  const { retryDelay = 0, timeout = Infinity, deferUndo } = options;
  const version = options.version === undefined ? undefined : String(options.version);
  const attempts = { retry, retryDelay, timeout, deferUndo };
  return { name, job, args, version, after, estimate, ...attempts, compensate, reads, writes, resources, because: {} };
}

/**
 * Adds dependencies between checkpoints that share a resource or a written path, so that they run in the order of
 * registration.
 */
function ordered(checkpoints: readonly Checkpoint[]): Checkpoint[] {
  const places = new Map(checkpoints.map(({ name }, at) => [name, at]));
  const words = Math.ceil(checkpoints.length / 32);
  /** One bit for each checkpoint that surely comes before. */
  const before = checkpoints.map(() => new Uint32Array(words));
  const add = (to: number, other: number): void => {
    const [own, more] = [before[to], before[other]];
    if (own === undefined || more === undefined) return;
    for (let i = 0; i < words; i += 1) own[i] = (own[i] ?? 0) | (more[i] ?? 0);
    own[other >>> 5] = (own[other >>> 5] ?? 0) | (1 << (other & 31));
  };
  const isBefore = (other: number, at: number): boolean =>
    ((before[at]?.[other >>> 5] ?? 0) & (1 << (other & 31))) !== 0;
  return checkpoints.map((checkpoint, at) => {
    for (const name of checkpoint.after) add(at, places.get(name) ?? at);
    const because = new Map<string, string>();
    const declares = (checkpoint.writes ?? checkpoint.reads) !== undefined || checkpoint.resources.length > 0;
    for (let other = declares ? at - 1 : -1; other >= 0; other -= 1) {
      const earlier = checkpoints[other];
      const why = earlier === undefined || isBefore(other, at) ? undefined : disturbance(earlier, checkpoint);
      if (earlier === undefined || why === undefined) continue;
      because.set(earlier.name, why);
      add(at, other);
    }
    return { ...checkpoint, because: Object.fromEntries(because), after: [...checkpoint.after, ...because.keys()] };
  });
}

function disturbance(one: Checkpoint, other: Checkpoint): string | undefined {
  const resource = one.resources.find((name) => other.resources.includes(name));
  if (resource !== undefined) return `both change the resource ${resource}`;
  const shared = (a: readonly string[] = [], b: readonly string[] = []): string | undefined =>
    a.find((path) => b.some((written) => overlap(path, written)));
  const both = shared(one.writes, other.writes);
  if (both !== undefined) return `both write ${both}`;
  const read = shared(one.writes, other.reads) ?? shared(one.reads, other.writes);
  return read === undefined ? undefined : `one reads ${read}, and the other writes it`;
}

/**
 * Copies a value, since the caller may change it for the next checkpoint. A value that cannot be sent stays as it is,
 * and is refused later.
 */
export function copyOf<T>(value: T): T {
  checkShared(value); // Also within instances, which are not copied but hashed.
  return storedFields({ value }, { bytes: 0, items: 0, levels: 0 }, (other) => other)['value'] as T;
}

export function bad(detail: string): EngineError {
  return new EngineError('bad_options', { detail });
}
