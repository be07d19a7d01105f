// A coordinator in its own process, controlled by its lab. It ends with the lab.
import { orUndefined } from '@muster/base';
import type { Cluster } from 'muster';
import type { ConnectOptions } from '@muster/coordinator';
import { connect } from 'muster';
import { ScatterError } from '@muster/coordinator';
import { now } from '../process/child.ts';
import type { CommandReply, Failure, LoadState, CoordinatorCommand, RequestState, Verb } from './messages.ts';

/** A request and its state. */
type Following = { -readonly [Fact in keyof RequestState]: RequestState[Fact] } & { readonly abort: AbortController };

const requests = new Map<string, Following>();
let cluster: Cluster | undefined;
let incarnation = '';
let open = 0;

/** Answers, with the current incarnation and open requests. They decide which jobs are orphans. */
function answer(id: number, rest: Pick<CommandReply, 'value' | 'error'> = {}): void {
  incarnation = orUndefined(() => cluster?.incarnation) ?? incarnation; // A closed cluster throws.
  process.send?.({ id, ...rest, open, incarnation } satisfies CommandReply);
}

/** Counts a request while it runs. */
async function counted<T>(run: () => Promise<T>): Promise<T> {
  open += 1;
  answer(0);
  try {
    return await run();
  } finally {
    open -= 1;
    answer(0);
  }
}

/**
 * Waits for `count` nodes, with retries: the `connect` constant also limits each dial, and is short here. @throws after
 * 20 s
 */
async function allUp(to: Cluster, count: number): Promise<void> {
  for (const deadline = now() + 20_000; ;) {
    try {
      return await to.whenUp(count);
    } catch (error) {
      if (failureOf(error).code !== 'unreachable' || now() > deadline) throw error;
    }
  }
}

function connected(): Cluster {
  if (cluster === undefined) throw new Error('The coordinator is not connected yet.');
  return cluster;
}

function requestOf(name: string): Following {
  const state = requests.get(name);
  if (state === undefined) throw new Error(`Unknown request "${name}".`);
  return state;
}

/** Reads a request to its end and records the result. */
async function follow(state: Following, run: () => Promise<void>): Promise<void> {
  try {
    await run();
  } catch (error) {
    const parts = error instanceof ScatterError ? error.parts.map((part) => failureOf(part.error)) : undefined;
    state.error = { ...failureOf(error), ...(parts && { parts }) };
    answer(0, { error: state.error });
  }
  state.ended = true;
  state.endedAt = now();
}

function failureOf(error: unknown): Failure {
  const { code, name, message, node, ref } = error as Error & Partial<Record<'code' | 'node' | 'ref', string>>;
  return {
    code: code ?? name,
    message,
    ...(node !== undefined && { node }),
    ...(ref !== undefined && { ref: String(ref) }),
  };
}

/** Checks rows with a number in `i`: from each node, they must arrive in order, without gaps or repeats. */
async function readAll(state: Following, rows: AsyncIterable<unknown>): Promise<void> {
  const next = new Map<string, number>();
  for await (const row of rows) {
    state.rows += 1;
    const { i, node = '' } = (row ?? {}) as { i?: unknown; node?: unknown };
    if (typeof i !== 'number') continue;
    const from = String(node);
    if (i !== (next.get(from) ?? 0)) state.inOrder = false;
    next.set(from, i + 1);
  }
}

/** Makes calls at a steady rate, whatever their results. At most `max` are open. */
class Load {
  readonly #state = { answered: 0, open: 0, held: 0, failed: {} as Record<string, number>, refusedWithin: 0 };
  readonly #timer: NodeJS.Timeout;

  constructor(everyMs: number, max: number, job: string, args: object) {
    this.#timer = setInterval(() => {
      if (this.#state.open >= max) this.#state.held += 1;
      else void this.#call(job, args);
    }, everyMs);
  }

  get state(): LoadState {
    return this.#state;
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  async #call(job: string, args: object): Promise<void> {
    const state = this.#state;
    const began = now();
    state.open += 1;
    try {
      await connected().call(job, args, { timeout: 20_000 });
      state.answered += 1;
    } catch (error) {
      const { code } = failureOf(error);
      state.failed[code] = (state.failed[code] ?? 0) + 1;
      if (code === 'overloaded') state.refusedWithin = Math.max(state.refusedWithin, now() - began);
    }
    state.open -= 1;
  }
}

/** Calls `kind.message` of the actor that `key` names. */
async function ask(
  job: string,
  args: object,
  { key = '', ...options }: { readonly key?: string; readonly signal?: AbortSignal },
): Promise<unknown> {
  const [kind = '', message = ''] = job.split('.');
  return connected().actor(kind, key).call(message, args, options);
}

let load: Load | undefined;

const verbs: Readonly<Record<string, (...args: never[]) => unknown>> = {
  async connect({ minNodes = 1, ...options }: ConnectOptions) {
    cluster = await connect({ ...options, minNodes: 0 });
    cluster.on('fenced', () => undefined);
    await allUp(cluster, minNodes);
    return cluster.incarnation;
  },
  begin(name: string, verb: Verb, job: string, args: object, options: object) {
    const abort = new AbortController();
    const state: Following = { rows: 0, inOrder: true, ended: false, abort };
    requests.set(name, state);
    const all = { ...options, signal: abort.signal };
    const run = async (): Promise<void> => {
      if (verb === 'call') state.value = await connected().call(job, args, all);
      else if (verb === 'ask') state.value = await ask(job, args, all);
      else await readAll(state, connected()[verb](job, args, all));
    };
    void counted(() => follow(state, run));
  },
  load(everyMs: number, max: number, job: string, args: object) {
    load = new Load(everyMs, max, job, args);
  },
  loaded: () => load?.state,
  stopLoad: () => load?.stop(),
  /** Casts a job, and exits as soon as the cast was handed to the link. */
  exitAfterCast(job: string, args: object) {
    for (let i = 0; i < 4; i += 1) void connected().call(job, args);
    setImmediate(() => process.exit(7));
  },
  state(name: string) {
    const { abort: _abort, ...state } = requestOf(name);
    return state;
  },
  abort: (name: string) => requestOf(name).abort.abort(),
  call: (job: string, args: object, options: object) => counted(() => connected().call(job, args, options)),
  ask: (job: string, args: object, options: object) => counted(() => ask(job, args, options)),
  incarnation: () => connected().incarnation,
  wallClock: () => Date.now(),
  close: () => connected().close(),
};

process.on('message', async ({ id, verb, args }: CoordinatorCommand) => {
  try {
    const value: unknown = await verbs[verb]?.(...(args as never[]));
    answer(id, { value });
  } catch (error) {
    const { code, message } = error as Error & { code?: string };
    answer(id, { error: { code: code ?? 'Error', message } });
  }
});
process.on('disconnect', () => process.exit(0));
