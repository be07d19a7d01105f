// The entry `muster/testing`: `testContext`, a fake `ctx` for unit tests of jobs, actors and checkpoints. `contextOf`
// builds it and records its uses in `ctx.seen`, and `clusterOf` runs child jobs in the same process.
import { aFunction, anObject, checkOptions, ClusterError, systemClock } from '@muster/base';
import type { Transaction } from '@muster/workflow';
import { Document } from '@muster/workflow';
import type { CheckpointContext } from '@muster/workflow/jobs';
import type { Caller } from '@muster/rexi';
import {
  JobError,
  RowReader,
  rowsName,
  ValueCodec,
  kindsOf,
  verbsOf,
  Attachments,
  Outflow,
  withInflows,
  onlyBytes,
  withAttachments,
  withConversion,
  type Inflow,
} from '@muster/rexi';
import { MemoryConnector, refHook, Store } from '@muster/store';
import { Locals } from '@muster/worker';
import { loadJobs } from './node/load-jobs.ts';
import type { ActorContext, HandlerContext, MessageContext } from '@muster/actor';
import type { JobContext } from '@muster/worker/jobs';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { types } from 'node:util';

type Plain =
  'signal' | 'ref' | 'node' | 'trace' | 'shard' | 'queued' | 'groupLevel' | 'deadline' | 'dataDir' | 'tmpDir';

/** Fields of the context that a test sets, and what stands in for the cluster. */
export interface TestContextOptions<Part = unknown, Row = unknown>
  extends
    Partial<Pick<JobContext, Plain>>,
    Partial<Pick<ActorContext, 'key'>>,
    Partial<Pick<CheckpointContext, 'document' | 'isDryRun' | 'attempt' | 'secrets'>> {
  readonly part?: Part;
  readonly startAfter?: Row;
  /** The jobs that `ctx.cluster` can call and stream: your module, or functions in their place. Default: none. */
  readonly jobs?: object;
  /** Gets each event of `ctx.record`, to change the state of a durable actor. Default: events are only listed. */
  readonly apply?: (event: never) => void;
}

/** The uses of its context by the code under test, in order. */
interface Seen {
  readonly logs: { readonly message: string; readonly fields?: Readonly<Record<string, unknown>> }[];
  readonly progress: unknown[];
  readonly events: unknown[];
  /** The promises of `ctx.waitUntil`, for the test to await. */
  readonly lateWork: PromiseLike<unknown>[];
  /** The reminders that are set now, by name. Of a recurring one, `when` is the first time. */
  readonly reminders: Map<string, { readonly when: number | Date; readonly every?: number; readonly message: unknown }>;
  /** The messages of `ctx.publish`. */
  readonly published: unknown[];
  /** The messages of `ctx.send`. */
  readonly sent: { readonly kind: string; readonly key: string; readonly handler: string; readonly args: unknown }[];
  /** The messages that `ctx.after` has scheduled and that were not cancelled. The test calls `run`. */
  readonly timers: { readonly ms: number; readonly run: () => unknown }[];
  isDeleted: boolean;
}

/** A context for a job, an actor, a message or a checkpoint. */
// oxlint-disable-next-line typescript/no-explicit-any -- it fits whichever jobs a context declares
export type TestContext<Part = never, Row = never> = JobContext<any, { part: Part; startAfter: Row }> &
  Omit<MessageContext<unknown>, keyof JobContext> &
  ActorContext &
  Omit<CheckpointContext, Exclude<keyof JobContext, 'log' | 'progress'>> & { readonly seen: Seen };

/** The result of `testContext`. It also has the members that a `TestContext` which is written by hand may lack. */
export type FullTestContext<Part = never, Row = never> = TestContext<Part, Row> & Pick<HandlerContext, 'publish'>;

/**
 * Makes a context with which a test calls a job, a handler of an actor or a checkpoint in its own process. `ctx.seen`
 * has what the code has logged, reported and recorded. Objects and the document are in memory.
 *
 * No timer fires: call its `run` in `ctx.seen.timers`. `dataDir` and `tmpDir` default to a new temporary directory,
 * which nobody removes. Requests of `ctx.cluster` ignore all options but `limit`, and a job's error is the `cause` of
 * `job_failed`. Schemas, sizes and reminders are not validated.
 * @example
 * const ctx = testContext({ part: 'cat.png' });
 * assert.equal(await resize.run({ width: 320 }, ctx), 'cat-320.png');
 * assert.deepEqual(ctx.seen.progress, [100]);
 * @throws ClusterError `bad_options`
 */
export function testContext<Part = never, Row = never>(
  options: TestContextOptions<Part, Row> = {},
): FullTestContext<Part, Row> {
  const connector = new MemoryConnector();
  const store = new Store({ name: 'test', connector });
  const given = checked(options);
  const node = { store, locals: new Locals(systemClock), dataDir: given.dataDir };
  return contextOf(given, node) as FullTestContext<Part, Row>;
}

/** The state that a job shares with its child jobs. */
interface Node {
  readonly store: Store;
  readonly locals: Locals;
  dataDir: string | undefined;
}

/** Copies a value as if it had travelled. */
type Sent = <T>(value: T) => T;

const absent = { trace: undefined, shard: undefined, queued: undefined, groupLevel: undefined, deadline: undefined };
const defaults = { ref: 'test', node: 'test', key: 'test', isDryRun: false, attempt: 1, secrets: {} };

function checked(options: TestContextOptions): TestContextOptions {
  const any = { holds: () => true, is: 'any value' };
  const names = [
    ...Object.keys({ ...absent, ...defaults }),
    'signal',
    'dataDir',
    'tmpDir',
    'document',
    'part',
    'startAfter',
  ];
  const rules = { ...Object.fromEntries(names.map((name) => [name, any])), jobs: anObject, apply: aFunction };
  checkOptions(options, rules, { of: 'testContext' });
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}

function contextOf(options: TestContextOptions, node: Node): FullTestContext<unknown, unknown> {
  const { jobs, apply, signal = new AbortController().signal, ...given } = options;
  const { store, locals } = node;
  const seen: Seen = {
    logs: [],
    progress: [],
    events: [],
    lateWork: [],
    reminders: new Map(),
    published: [],
    sent: [],
    timers: [],
    isDeleted: false,
  };
  const user = { title: 'a test', isKept: false, isOver: false };
  const codec = new ValueCodec({ refs: refHook(store) });
  // As on a cluster, it is a copy, and throws for what cannot travel.
  const stored: Sent = (value) => codec.unpack(codec.pack(value)) as typeof value;
  const sent: Sent = (value) => withConversion(true, () => withAttachments(onlyBytes, () => stored(value)));
  const child = (): JobContext => contextOf({ signal, node: given.node ?? defaults.node, ...(jobs && { jobs }) }, node);
  const document: Transaction = given.document ?? new Document().begin();
  let { tmpDir } = given;
  return {
    ...{ ...absent, ...defaults, part: undefined, startAfter: undefined, ...given, signal, document, seen },
    get dataDir() {
      return (node.dataDir ??= mkdtempSync(join(tmpdir(), 'muster-test-')));
    },
    get tmpDir() {
      return (tmpDir ??= mkdtempSync(join(tmpdir(), 'muster-test-')));
    },
    waitUntil: (promise) => void seen.lateWork.push(promise),
    store: { put: (value) => store.put(value), ref: (from) => store.ref(from) },
    cluster: clusterOf(jobs, child, sent, codec.large()),
    log: (message, fields) => void seen.logs.push(sent({ message, ...(fields && { fields }) })),
    progress: (value: unknown) => void seen.progress.push(sent(value)),
    ping: () => undefined,
    local: (key, load, how) => locals.get(user, key, load, how),
    dropLocal: (key) => locals.drop(user, key),
    record(...events) {
      seen.events.push(...stored(events));
      for (const event of stored(events)) apply?.(event as never);
    },
    saved: () => Promise.resolve(),
    remind(name, when, message) {
      const times =
        typeof when === 'object' && 'every' in when ? { when: when.first ?? when.every, every: when.every } : { when };
      seen.reminders.set(name, { ...times, message: stored(message) });
    },
    publish: (message) => void seen.published.push(sent(message)),
    send: ({ kind, key }, handler, args) => void seen.sent.push({ kind, key, handler, args: stored(args) }),
    cancelReminder: (name) => void seen.reminders.delete(name),
    delete() {
      seen.isDeleted = true;
      seen.reminders.clear();
    },
    after(ms, run) {
      const timer = { ms, run };
      seen.timers.push(timer);
      return { cancel: () => void (seen.timers.includes(timer) && seen.timers.splice(seen.timers.indexOf(timer), 1)) };
    },
  };
}

/** The copy of arguments or of a result that the other side gets, with its blobs and streams. */
async function carried(codec: ValueCodec, value: unknown): Promise<unknown> {
  const attachments = new Attachments('streams');
  const packed = withConversion(true, () => withAttachments(attachments, () => codec.pack(value)));
  const outflows = attachments.streams.map((stream) => new Outflow(stream));
  const filled = attachments.isUnread ? await attachments.fill(packed) : packed;
  const inflows: Inflow[] = [];
  const copy = withInflows(inflows, () => codec.unpack(filled));
  outflows.forEach((outflow, at) => void pump(outflow, inflows[at] as Inflow));
  return copy;
}

async function pump(outflow: Outflow, inflow: Inflow): Promise<void> {
  inflow.onLeft = () => outflow.release();
  try {
    while (await inflow.wantsMore()) {
      const { chunks, isLast } = await outflow.next();
      inflow.add(Buffer.concat(chunks));
      if (isLast) inflow.end();
    }
  } catch (error) {
    inflow.fail(error as Error);
  }
}

/** A fake `ctx.cluster` that calls and streams jobs in this process, and checks their schemas. Other methods throw. */
function clusterOf(
  jobs: object | undefined,
  child: () => JobContext,
  sent: Sent,
  codec: ValueCodec,
): JobContext['cluster'] {
  /** Returns the function that starts the job. */
  const prepare = async (name: string, args: unknown, isStream: boolean): Promise<() => unknown> => {
    const about = { job: name };
    const table = jobs && loadJobs(jobs);
    const job = (isStream ? table?.get(rowsName(name)) : undefined) ?? table?.get(name);
    if (job === undefined)
      throw new ClusterError('unknown_job', `There is no job "${name}"; pass it in testContext({ jobs }).`, about);
    if (job.stream !== isStream) {
      const is = job.stream ? 'a generator: it is streamed, not called' : 'a function: it is called, not streamed';
      throw new ClusterError('bad_options', `The job "${name}" is ${is}.`, about);
    }
    const value = await carried(codec, args);
    const result = (await job.schema?.['~standard'].validate(value)) ?? { value };
    if (result.issues === undefined) return () => job.run(result.value, child());
    throw new ClusterError('invalid_args', `Invalid arguments for "${name}": ${result.issues[0]?.message}`, about);
  };
  async function call(name: string, args: unknown): Promise<unknown> {
    const start = await prepare(name, args, false);
    const fail = (error: unknown): never => failed(name, error, sent);
    return carried(codec, await Promise.resolve().then(start).catch(fail));
  }
  async function* made(name: string, start: () => unknown): AsyncGenerator {
    try {
      yield* start() as AsyncIterable<unknown>;
    } catch (error) {
      failed(name, error, sent);
    }
  }
  async function* rows(name: string, args: unknown, limit: number): AsyncGenerator {
    const start = await prepare(name, args, true);
    let left = limit;
    for await (const row of left > 0 ? made(name, start) : []) {
      yield sent(row);
      if ((left -= 1) === 0) return;
    }
  }
  const stream = (name: string, args: unknown, { limit = Infinity } = {}): AsyncIterable<unknown> => {
    const all = rows(name, args, limit);
    return new RowReader({
      job: name,
      pull: () => all.next().then(({ done, value }) => (done === true ? undefined : [value])),
      end: () => void all.return(undefined).catch(() => undefined),
    });
  };
  const refusing = (verb: string) => (): never => {
    throw new ClusterError(
      'bad_options',
      `ctx.cluster has no "${verb}" in a unit test; use Cluster.local for this job.`,
    );
  };
  const others = 'hedged quorum all broadcast scatter cover merge unordered groups reduce map actor queue'.split(' ');
  const caller = { ...Object.fromEntries(others.map((verb) => [verb, refusing(verb)])), call, stream };
  return {
    ...caller,
    actors: kindsOf(refusing('actors')),
    jobs: verbsOf(caller as unknown as Caller),
  } as unknown as JobContext['cluster'];
}

/** Throws what the caller of a job gets for its error. */
function failed(job: string, error: unknown, sent: Sent): never {
  let cause = error;
  try {
    cause = sent(error);
  } catch {
    // A cluster would leave out the fields that cannot travel.
  }
  throw new JobError(types.isNativeError(error) ? error.message : String(error), { job, cause });
}
