// The plain JavaScript model of a cluster, with which `muster-differ` and `expectSameResult` compute expected results.
import { ScatterError } from '@muster/coordinator';
import { ClusterError, JobError } from '@muster/rexi';
import { MemoryConnector, resolveRefs, Store } from '@muster/store';
import type { Actor } from '@muster/actor';
import type { JobContext } from '@muster/worker/jobs';
import { copyOf, largeCopyOf } from './copy.ts';
import { plainContext } from './plain-context.ts';
import { PlainRows } from './plain-rows.ts';
import type { Outcome, Rows, Talker, World } from './world.ts';

/** The parts of a cluster on which results depend. */
export interface Layout {
  /** The names of the nodes. */
  readonly nodes: readonly string[];
  readonly shards: readonly (number | string)[];
}

export interface PlainOptions {
  readonly shard?: number | string;
  readonly node?: string;
  readonly over?: 'shards' | 'nodes' | readonly (number | string)[];
  readonly parts?: readonly unknown[];
  readonly partial?: boolean;
  readonly limit?: number;
  readonly skip?: number;
  readonly timeout?: number;
  readonly by?: string;
  readonly result?: 'value' | 'key' | 'auto';
}

type JobBody = (args: unknown, ctx: JobContext) => unknown;

/** Wraps a result that may be a promise. Otherwise, awaiting the start of a job would also await its result. */
interface Begun {
  readonly result: unknown;
}

type Part = Pick<JobContext, 'shard' | 'part' | 'node'> & { readonly id: number | string };

/**
 * The reference model of a cluster in plain JavaScript: one process, one step after the other, and nothing that can get lost. It
 * defines the expected results of a real cluster.
 */
export class PlainWorld implements World {
  readonly #jobs: Readonly<Record<string, unknown>>;
  readonly #layout: Layout;
  readonly #context: Partial<JobContext>;
  readonly #kept: Store = new Store({ name: 'kept', connector: new MemoryConnector() });
  readonly #actors: Map<string, Talker> = new Map();

  /** `context`: fields of the job context that are added or replaced. */
  constructor(jobs: Readonly<Record<string, unknown>>, layout: Layout, context: Partial<JobContext> = {}) {
    this.#jobs = jobs;
    this.#layout = layout;
    this.#context = context;
  }

  async call(name: string, args: unknown, options: PlainOptions = {}): Promise<unknown> {
    const value = await this.#value(name, args, this.#one(options), options);
    return options.result === 'key' ? this.#kept.put(value) : value;
  }

  async hedged(name: string, args: unknown, options: PlainOptions = {}): Promise<unknown> {
    return this.call(name, args, options);
  }

  async quorum(name: string, args: unknown, options: PlainOptions = {}): Promise<{ readonly value: unknown }> {
    try {
      return { value: await this.call(name, args, options) };
    } catch (cause) {
      throw new ClusterError('incomplete', 'No replica has answered.', { cause });
    }
  }

  async all(name: string, args: unknown, options: PlainOptions = {}): Promise<readonly Outcome[]> {
    const outcomes = await Promise.all(
      this.#parts(options).map(async (plan): Promise<Outcome> => {
        try {
          return { shard: plan.id, value: await this.#value(name, args, plan, options) };
        } catch (error) {
          return { shard: plan.id, error };
        }
      }),
    );
    complete(name, outcomes, options);
    return outcomes;
  }

  async broadcast(name: string, args: unknown, options: PlainOptions = {}): ReturnType<World['broadcast']> {
    const all = await this.all(name, args, { ...options, over: 'nodes' });
    return { replies: all.filter(({ error }) => !error), missing: all.filter(({ error }) => error) };
  }

  stream(name: string, args: unknown, options: PlainOptions = {}): Rows {
    return new PlainRows(this.#rows(name, args, this.#one(options), options), options);
  }

  /** Returns the rows part by part. A cluster returns them in any order, which the comparison must ignore. */
  unordered(name: string, args: unknown, options: PlainOptions = {}): Rows {
    const missing: Outcome[] = [];
    return new PlainRows(this.#gathered(name, args, options, missing), options, missing);
  }

  cover(name: string, args: unknown, options: PlainOptions = {}): Rows {
    return this.unordered(name, args, options);
  }

  merge(name: string, args: unknown, { by = '', ...options }: PlainOptions = {}): Rows {
    const missing: Outcome[] = [];
    const all = this.#gathered(name, args, options, missing);
    const order = (row: unknown): number => (row as Readonly<Record<string, number>>)[by] as number;
    async function* inOrder(): AsyncGenerator<unknown> {
      const read: unknown[] = [];
      for await (const row of all) read.push(row);
      yield* read.toSorted((a, b) => order(a) - order(b));
    }
    return new PlainRows(inOrder(), options, missing);
  }

  /** Only supports folds. Subclasses can add groups. */
  groups(name: string, args: unknown, options: PlainOptions = {}): Pick<Rows, 'toArray'> {
    return { toArray: async () => (await this.reduce(name, args, options)) as unknown[] };
  }

  async reduce(name: string, args: unknown, options: PlainOptions = {}): Promise<unknown> {
    const { initial, reduce } = options as { initial: unknown; reduce: (all: unknown, row: unknown) => unknown };
    return (await this.unordered(name, args, options).toArray()).reduce(reduce, initial);
  }

  /** Maps one item after the other. */
  async *map(
    name: string,
    items: Iterable<unknown> | AsyncIterable<unknown>,
    { partial }: PlainOptions = {},
  ): AsyncGenerator<unknown> {
    let index = 0;
    for await (const item of items) {
      const outcome: Outcome = await this.call(name, item).then(
        (value) => ({ value }),
        (error: Error) => ({ error: Object.assign(error, { index }) }),
      );
      if (partial !== true && outcome.error !== undefined) throw outcome.error;
      yield partial === true ? { index, item, ...outcome } : outcome.value;
      index += 1;
    }
  }

  actor(kind: string, key: string): Talker {
    const name = `${kind}/${key}`;
    const talker = this.#actors.get(name) ?? new PlainActor(this.#jobs[kind] as Actor, key);
    this.#actors.set(name, talker);
    return talker;
  }

  #one({ shard, node = this.#layout.nodes[0] ?? '' }: PlainOptions): Part {
    return { id: shard ?? node, shard: shard === undefined ? undefined : { id: shard }, node, part: undefined };
  }

  #parts({ over = 'shards', parts }: PlainOptions): Part[] {
    const [first = ''] = this.#layout.nodes;
    if (parts !== undefined) return parts.map((part, id) => ({ id, part, node: first, shard: undefined }));
    if (over === 'nodes') return this.#layout.nodes.map((node) => this.#one({ node }));
    return (over === 'shards' ? this.#layout.shards : over).map((shard) => this.#one({ shard }));
  }

  async #begin(name: string, args: unknown, { shard, node, part }: Part, signal: AbortSignal): Promise<Begun> {
    const job = this.#jobs[name] as { readonly run: JobBody; readonly args?: unknown } | JobBody;
    const changes = Object.getOwnPropertyDescriptors(this.#context);
    const context = Object.defineProperties(plainContext({ shard, node, part, signal }), changes);
    if (typeof job === 'function') return { result: job(largeCopyOf(args), context) };
    return { result: job.run(await accepted(largeCopyOf(args), job.args), context) };
  }

  async #value(name: string, args: unknown, plan: Part, options: PlainOptions): Promise<unknown> {
    const signal = signalFor(options);
    try {
      const { result } = await this.#begin(name, args, plan, signal);
      return largeCopyOf(await result);
    } catch (error) {
      throw asCallersSee(error, signal);
    }
  }

  async *#rows(name: string, args: unknown, plan: Part, options: PlainOptions): AsyncGenerator<unknown> {
    const signal = signalFor(options);
    try {
      const { result } = await this.#begin(name, args, plan, signal);
      for await (const row of result as AsyncIterable<unknown>) yield copyOf(row);
    } catch (error) {
      throw asCallersSee(error, signal);
    }
  }

  async *#gathered(name: string, args: unknown, options: PlainOptions, missing: Outcome[]): AsyncGenerator<unknown> {
    const parts = this.#parts(options);
    let hasRows = false;
    for (const plan of parts) {
      try {
        for await (const row of this.#rows(name, args, plan, options)) {
          hasRows = true;
          yield row;
        }
      } catch (error) {
        missing.push({ shard: plan.id, error });
      }
    }
    complete(name, missing, options, hasRows || missing.length < parts.length);
  }
}

/**
 * @throws ScatterError if a part is missing, unless the request allows partial answers. If all parts have failed permanently, it is
 * always thrown.
 */
function complete(
  name: string,
  outcomes: readonly Outcome[],
  { partial = false }: PlainOptions,
  hasSome: boolean = outcomes.some(({ error }) => error === undefined),
): void {
  const missing = outcomes.flatMap(({ shard, error }) =>
    error === undefined ? [] : [{ shard, error: error as ClusterError }],
  );
  const isAnswer = partial && (hasSome || !missing.every(({ error }) => isLasting(error)));
  if (missing.length > 0 && !isAnswer) throw new ScatterError(name, missing);
}

/** Whether a retry would not help. */
function isLasting(error: unknown): boolean {
  return error instanceof ClusterError && !error.retryable && error.code !== 'deadline' && error.code !== 'timeout';
}

/** Returns the arguments after the job's schema was applied. @throws ClusterError `invalid_args` if the schema rejects them */
async function accepted(args: unknown, by: unknown): Promise<unknown> {
  if (by === 'values' || by === 'lazy') return resolveRefs(args, (ref) => ref.get());
  if (typeof by !== 'object' || by === null || !('~standard' in by)) return args;
  const { validate } = by['~standard'] as { validate: (value: unknown) => Checked | Promise<Checked> };
  const checked = await validate(args);
  if (checked.issues === undefined) return checked.value;
  throw new ClusterError('invalid_args', checked.issues.map(({ message }) => message).join('; '));
}

/** The result of a Standard Schema. */
interface Checked {
  readonly value?: unknown;
  readonly issues?: readonly { readonly message: string }[] | undefined;
}

/** There is no real timeout: in programs, only jobs that never end by themselves have one. */
function signalFor({ timeout }: PlainOptions): AbortSignal {
  const over = new ClusterError('deadline', 'The overall timeout has passed.');
  return timeout === undefined ? new AbortController().signal : AbortSignal.abort(over);
}

/** If a job throws, its caller gets a `JobError` with the error as its cause. */
function asCallersSee(error: unknown, signal?: AbortSignal): unknown {
  if (error instanceof ClusterError) return error;
  if (signal?.aborted === true && (error as Error).name === 'AbortError') return signal.reason;
  return new JobError(error instanceof Error ? error.message : String(error), { cause: copyOf(error) });
}

interface PlainActorOptions {
  readonly init: (key: string) => unknown;
  readonly handlers: Readonly<Record<string, (state: unknown, args: unknown) => unknown>>;
  readonly throws?: string;
}

/** An actor in plain JavaScript: it handles one message after the other, and has a new state after a crash. */
class PlainActor implements Talker {
  readonly #options: PlainActorOptions;
  readonly #key: string;
  #state: unknown;
  #last: Promise<unknown> = Promise.resolve();

  constructor({ options }: Actor, key: string) {
    this.#options = options as unknown as PlainActorOptions;
    this.#key = key;
  }

  call(message: string, args?: unknown): Promise<unknown> {
    const sent = largeCopyOf(args);
    const answer = this.#last.then(() => this.#handle(message, sent));
    this.#last = answer.catch(() => undefined);
    return answer;
  }

  stream(message: string, args?: unknown): Rows {
    const rows = this.call(message, args) as Promise<readonly unknown[]>;
    async function* all(): AsyncGenerator<unknown> {
      yield* await rows;
    }
    return new PlainRows(all(), {});
  }

  async #handle(message: string, args: unknown): Promise<unknown> {
    const { init, handlers, throws } = this.#options;
    this.#state ??= await init(this.#key);
    try {
      const answer = await handlers[message]?.(this.#state, args);
      if (typeof answer !== 'object' || answer === null || !(Symbol.asyncIterator in answer))
        return largeCopyOf(answer);
      const rows: unknown[] = [];
      for await (const row of answer as AsyncIterable<unknown>) rows.push(copyOf(row));
      return rows;
    } catch (error) {
      if (throws === 'crash') this.#state = undefined;
      throw asCallersSee(error);
    }
  }
}
