// One lifetime of an actor in an executor, as the agent sees it.
//
// `Activation.start` finds an executor (`findHome`) and runs `init` there as a task. `#events` serves that task's
// requests: snapshots, log operations, offers to move. `stop`, `crash` and `halt` end it, and `#forceEnd` kills the
// process if that takes too long, unless `HangDetector` shows that it is still packing snapshots.

import type { Clock, Timer } from '@muster/rexi';
import { ClusterError, ValueCodec } from '@muster/rexi';
import { Crash, forceEnd, InvalidMessage, jobOver, lineCodec, packRefusal } from '@muster/worker/extension';
import type {
  ActorRules,
  Executor,
  ExecutorEvents,
  Executors,
  JobEntry,
  OwnRunning,
  Task,
} from '@muster/worker/extension';
import type { ActorEnd } from '../../define/actor.ts';
import type { ActorExit } from '../../define/commands.ts';
import { haltOf, overdue, trapOf } from '../../define/commands.ts';
import type { ActorEvictor } from '../actor-evictor.ts';
import { maxPackingMs, HangDetector } from './hang-detector.ts';

export interface ActivationOptions {
  readonly executors: Executors;
  readonly rules: ActorRules;
  readonly evictor: ActorEvictor;
  /** A unique name: `index/shard-7`. */
  readonly name: string;
  /** Its kind. */
  readonly kind: string;
  /** A task number that no other task of the agent has. */
  readonly task: number;
  /** Whether it will give its executor back once its present messages are handled. Default: no. */
  readonly yields: () => boolean;
  /** The packed arguments of `init`. */
  readonly args: (signal: AbortSignal) => Promise<Uint8Array>;
  /** Stores a snapshot of its state. */
  readonly storeSnapshot: (snapshot: Uint8Array) => void;
  /** Handles the log operations of a durable actor. */
  readonly operate: (operation: string, payload: Uint8Array) => Promise<Uint8Array>;
  /** Receives log lines of the actor. */
  readonly said: (event: string, facts: object) => void;
  readonly clock: Clock;
  /** Called synchronously when its state is ready. */
  readonly up: (activation: Activation) => void;
  /** Called synchronously when it has ended, before anything else. */
  readonly down: (cause: string | undefined) => void;
  /** Called when its process is to be replaced, and it may be able to continue in another one. */
  readonly movable: (activation: Activation) => void;
  /** The answer to `prepareMove`: whether its state is safe. Returns whether it moves. */
  readonly prepared: (activation: Activation, isSafe: boolean) => boolean;
  /** The answer to `check`: why its snapshot has failed, if it has. */
  readonly checked: (activation: Activation, cause: string | undefined) => void;
  /** Called when its own work exceeds the time limit. */
  readonly hung: (activation: Activation, cause: string) => void;
}

/** The maximum ms by which an actor's stop is postponed for the snapshots of other actors in its process. */
export const maxOwedMs = 300_000;

/** Maximum length of a log line. */
const maxLineLength = 1_024;

/** The log operations. */
const logOperations: ReadonlySet<string> = new Set([
  'replay',
  'record',
  'append',
  'saved',
  'remind',
  'position',
  'entries',
  'outline',
  'skip',
]);

const codec = new ValueCodec();
const empty = new Uint8Array(0);

/** Outside of messages, an actor cannot use objects, because they would have no owner. */
const noObjects = packRefusal(
  new ClusterError('unavailable', 'An actor can only use objects in a handler, not outside of messages.'),
);

/**
 * One lifetime of an actor in an executor, as the agent sees it: from its start until it has completely ended. For the
 * executor, it is a task that ends on request. Its messages are separate tasks.
 */
export class Activation implements OwnRunning {
  readonly executor: Executor;
  readonly task: number;
  /** Whether other actors may be in its process. */
  readonly isShared: boolean;
  /** Rejects when it has crashed, and resolves when it was stopped. */
  readonly ended: Promise<void>;
  usesTimers = false;
  /** Whether its subscriptions were told to end. */
  isDraining = false;
  readonly #options: ActivationOptions;
  readonly #hangDetector: HangDetector;
  /** The jobs of the module with which it has started. */
  readonly #jobs: Executors['jobs'];
  /** Ends the wait for its start. Undefined once it is ready. */
  #up: (() => void) | undefined;
  #finish!: (error?: ClusterError) => void;
  #isOver = false;
  /** The request with which it has offered to move. */
  #offer = 0;
  /** The request whose answer lets it try a snapshot. */
  #checkRequest: number | undefined;
  /** Exists during a check. */
  #checkLimit: Timer | undefined;
  #packsSince: number | undefined;
  /** When it was asked to end. */
  #askedAt: number | undefined;
  /** Whether its stop gets no extra time for other actors that block its process. */
  #isHurried = false;
  #why: ActorEnd = 'closing';
  #crash: ClusterError | undefined;
  /** It has ended, and only waits until its halted handler can have no further effect. */
  #isSpent = false;
  /** Limits the time of its own work. */
  #wall: Timer | undefined;

  /** Starts the actor. Resolves when its state is ready. @throws ClusterError */
  static async start(options: ActivationOptions, signal: AbortSignal): Promise<Activation> {
    const args = await options.args(signal);
    let home: Home;
    do home = await findHome(options, signal);
    while (home.executor.ending);
    const activation = new Activation(options, home);
    if (signal.aborted) {
      activation.#finish();
      throw signal.reason;
    }
    signal.addEventListener('abort', () => activation[forceEnd]());
    await activation.#begin(args);
    return activation;
  }

  private constructor(options: ActivationOptions, { executor, isShared }: Home) {
    const { executors, task } = options;
    this.#options = options;
    this.isShared = isShared;
    this.executor = executor;
    this.task = task;
    this.#jobs = executors.jobs;
    this.#hangDetector = HangDetector.of(executor);
    this.#hangDetector.residents.add(this);
    this.ended = new Promise((resolve, reject) => {
      this.#finish = (error) => {
        if (this.#isOver) return;
        this.#isSpent = this.#hangDetector.halted.has(this);
        if (!this.#isSpent) this.#hangDetector.residents.delete(this);
        if (this.#hangDetector.hasOnlyHalted) void executor.kill('only halted handlers are left');
        if (this.#isSpent) return;
        this.#isOver = true;
        this.#hangDetector.savers.delete(this);
        this.#wall?.cancel();
        this.#checkLimit?.cancel();
        if (this.#checkRequest !== undefined && !executor.ending) executor.answer(this.#checkRequest, false, jobOver);
        const failed = this.#crash ?? error;
        options.down(failed?.text);
        executors.release(executor);
        // If it has its own executor, all leftovers end with that.
        if (!isShared) executors.retire(ownerOf(options, false));
        if (failed === undefined) resolve();
        else reject(failed);
        this.#up?.();
      };
    });
    this.ended.catch(() => undefined); // Its supervisor handles the error.
  }

  /** Whether the jobs module with which it started has this handler too, as the same type (stream or call). */
  hasAlike({ name, stream }: JobEntry): boolean {
    return this.#jobs.get(name)?.stream === stream;
  }

  /** Whether its process has no other actor. */
  get isAlone(): boolean {
    return this.#hangDetector.residents.size === 1;
  }

  /** Whether it shares its process only because the node is full. */
  get isInExtraProcess(): boolean {
    return this.isShared && this.#options.rules.isolation === 'exclusive';
  }

  /** Whether its last snapshot is still to come, if it takes any. */
  get owesSnapshot(): boolean {
    return this.#askedAt === undefined || this.#hangDetector.savers.has(this);
  }

  /** Sets the reason for a later stop. */
  setStopReason(why: ActorEnd): void {
    this.#why = why;
  }

  /** Denies its stop the extra time for other actors that block its process. */
  hurry(): void {
    this.#isHurried = true;
  }

  /** Asks it to end. Resolves when it has ended completely. */
  async stop(): Promise<void> {
    this.#requestStop(this.#why);
    await this.ended.catch(() => undefined);
  }

  [forceEnd](): void {
    this.#forceEnd('it did not end in time');
  }

  /** Its state may be damaged, so it ends with an error. */
  crash(cause: string): void {
    if (this.#isOver || this.#crash !== undefined) return;
    this.#crash = new ClusterError('job_failed', cause);
    this.#requestStop('crashed');
    this.#options.clock.after(
      this.#options.rules.stopMs,
      () => this.#isSpent || this.#forceEnd('it did not end after its crash'),
    );
  }

  /** Cuts off its running handler, before a `crash`. It does not end while that handler could have an effect; see executor/halt.ts. */
  halt(id: number, cause: string): void {
    const { name, kind } = this.#options;
    const kill = (): void => void this.executor.kill(cause);
    if (this.#isOver || this.isAlone) return kill();
    const gone = (): void => {
      this.#hangDetector.halted.delete(this);
      if (this.#isSpent) this.#finish();
    };
    this.#hangDetector.halted.add(this);
    const task: Task = { id, job: haltOf(kind), ref: name, args: empty, shard: empty, actor: this.task };
    const failed = (): void => void this.executor.kill(cause).then(gone);
    this.executor.run(task, { ...this.#events(), taken: ignored, reply: gone, exited: gone, stopped: failed, failed });
  }

  /** No message is running or will start. The actor finishes its own work, and secures its state. */
  prepareMove(): void {
    this.executor.answer(this.#offer, true, empty);
  }

  /** Whether the actor supports `check`. */
  get checks(): boolean {
    return this.#checkRequest !== undefined;
  }

  /** No message is running or will start. The actor tries whether it could take its last snapshot. */
  check(): void {
    const { clock, rules } = this.#options;
    this.executor.answer(this.#checkRequest ?? 0, true, empty);
    // The executor takes two snapshots at most, and gives each `stopMs`, unless it is blocked.
    const ms = 2 * (rules.stopMs + maxPackingMs);
    const wait = (): void => {
      this.#checkLimit = clock.after(ms, () => {
        if (this.#graceMs(0, Infinity) > 0) wait();
        else this.#hang('its snapshot blocks its process');
      });
    };
    wait();
  }

  #checked(request: number, payload: Uint8Array): void {
    this.#checkRequest = request;
    if (this.#checkLimit === undefined) return;
    this.#checkLimit.cancel();
    this.#checkLimit = undefined;
    this.#options.checked(
      this,
      payload.length === 0 ? undefined : Buffer.from(payload).toString('utf8', 0, maxLineLength),
    );
  }

  #prepared(request: number, isSafe: boolean): void {
    this.executor.answer(request, true, this.#options.prepared(this, isSafe) ? Uint8Array.of(1) : empty);
  }

  #packing(): void {
    this.#packsSince = this.#options.clock.now();
    this.#hangDetector.packs(this.#packsSince);
  }

  #watching(payload: Uint8Array): void {
    this.#hangDetector.watchedUntil = this.#options.clock.now() + (Number(Buffer.from(payload).toString()) || 0);
  }

  /**
   * How much longer its process may pack a last snapshot, or be silent. Silence counts from `askedAt` at the earliest,
   * and until `latest`.
   */
  #graceMs(askedAt: number, latest: number): number {
    const silent = this.#isHurried ? 0 : Math.min(this.#hangDetector.silentUntil(askedAt), latest);
    return Math.max(this.#hangDetector.packsUntil, silent) - this.#options.clock.now();
  }

  /** Postpones `step` while `#graceMs` grants more time. Returns whether it did. */
  #postpone(step: () => void): boolean {
    const { clock, rules } = this.#options;
    const asked = this.#askedAt;
    const left = asked === undefined ? this.#graceMs(0, 0) : this.#graceMs(asked, asked + rules.stopMs + maxOwedMs);
    if (left > 0) clock.after(Math.min(left, Math.max(100, rules.stopMs)), step);
    return left > 0;
  }

  #store(snapshot: Uint8Array): void {
    this.#packed();
    this.#hangDetector.savers.delete(this);
    this.#options.storeSnapshot(snapshot);
  }

  #packed(): void {
    const { clock, rules } = this.#options;
    const now = clock.now();
    if (this.#packsSince !== undefined) this.#hangDetector.packed(now + Math.min(now - this.#packsSince, rules.stopMs));
    this.#packsSince = undefined;
  }

  #offered(request: number): void {
    this.#offer = request;
    this.#options.movable(this);
  }

  /** Calls its `trapExit` between two messages. `failed` is called if that throws. */
  tell(id: number, ended: ActorExit, failed: (cause: string) => void): void {
    const { name, kind } = this.#options;
    const task: Task = { id, job: trapOf(kind), ref: name, args: codec.pack(ended), shard: empty, actor: this.task };
    this.executor.run(task, {
      ...this.#events(),
      taken: ignored,
      reply: ignored,
      stopped: ignored,
      exited: ignored,
      failed: (_task, { code, message }) => code === 'job_failed' && failed(message),
    });
  }

  async #begin(args: Uint8Array): Promise<void> {
    const { name, kind, task: id } = this.#options;
    // The part tells the executor if the actor shares it, contrary to the rules of its kind.
    const shard = this.isInExtraProcess ? codec.pack('shared') : empty;
    const task: Task = { id, job: kind, ref: name, args, shard };
    const up = new Promise<void>((resolve) => (this.#up = resolve));
    this.executor.run(task, this.#events());
    await up;
    // If it was ready and has already ended, it did start.
    if (this.#up === undefined) return;
    await this.ended;
    throw new ClusterError('closed', 'It ended before it was ready.');
  }

  /** Its own work has started or ended. */
  #limitOwnWork(begins: boolean): void {
    const { clock, rules } = this.#options;
    const { wallMs } = rules;
    this.#wall?.cancel();
    if (begins && wallMs > 0)
      this.#wall = clock.after(wallMs, () => this.#hang(`its own work took more than ${wallMs} ms`));
  }

  #hang(cause: string): void {
    this.hurry();
    this.#options.hung(this, cause);
  }

  #requestStop(why: ActorEnd): void {
    if (this.#isOver || this.#askedAt !== undefined) return;
    const { clock, rules } = this.#options;
    this.#askedAt = clock.now();
    // Idle ends may never cease, and the kill of a cancelled message must not wait for ever.
    if (rules.snapshotMs > 0 && !rules.durable && why !== 'idle' && why !== 'crashed')
      this.#hangDetector.savers.add(this);
    this.executor.abort(this.task, why);
  }

  /**
   * It did not end in time, or its start is no longer needed. Its own process is killed. A shared process first
   * abandons it, because other actors run there, and is killed only if it does not answer, because its thread is
   * blocked.
   */
  #forceEnd(why: string): void {
    if (this.#isOver) return;
    const { clock, rules } = this.#options;
    if (this.#postpone(() => this.#forceEnd(why))) return;
    if (!this.isShared) return this.#kill(why);
    if (this.#askedAt !== undefined) {
      this.executor.abort(this.task, overdue);
      clock.after(rules.stopMs, () => this.#kill(why));
    } else {
      this.#requestStop(this.#why);
      clock.after(rules.stopMs, () => this.#forceEnd(why));
    }
  }

  #kill(why: string): void {
    if (!this.#isOver && !this.#postpone(() => this.#kill(why))) void this.executor.kill(why);
  }

  #operate(request: number, operation: string, payload: Uint8Array): void {
    this.#options.operate(operation, payload).then(
      (answer) => request > 0 && this.executor.answer(request, true, answer),
      (error: unknown) => request > 0 && this.executor.answer(request, false, packRefusal(error)),
    );
  }

  #events(): ExecutorEvents {
    return {
      taken: () => {
        if (this.#up === undefined) throw new InvalidMessage('an actor that is up for the second time');
        this.#up();
        this.#up = undefined;
        this.#options.up(this);
      },
      failed: (_task, failure) => this.#finish(new Crash(failure)),
      stopped: () => this.#finish(),
      exited: (cause) => this.#finish(new ClusterError('executor_lost', `its executor died: ${cause}`)),
      request: (_task, request, operation, payload) => {
        // The bytes belong to the socket's buffer.
        if (operation === 'snapshot') this.#store(Uint8Array.prototype.slice.call(payload));
        else if (operation === 'packing' && payload.length > 0) this.#packing();
        else if (operation === 'packing') this.#packed();
        else if (operation === 'watching') this.#watching(payload);
        else if (operation === 'move') this.#offered(request);
        else if (operation === 'prepared') this.#prepared(request, payload.length > 0);
        else if (operation === 'check') this.#checked(request, payload);
        else if (operation === 'timers') this.usesTimers = true;
        else if (operation === 'own') this.#limitOwnWork(payload.length > 0);
        else if (logOperations.has(operation)) this.#operate(request, operation, payload);
        else this.executor.answer(request, false, noObjects);
      },
      notice: (task, { lines }) => {
        for (const line of lines) this.#options.said(...eventOf(line));
        this.executor.noted(task, true);
      },
      printed: ignored,
      rows: never,
      parked: never,
      reply: never,
      last: never,
      rowKeys: never,
    };
  }
}

function ignored(): void {}

function never(): never {
  throw new InvalidMessage('rows or a value of an actor');
}

/** Where an actor runs. */
interface Home {
  readonly executor: Executor;
  readonly isShared: boolean;
}

/** The owner is this activation, or the kind, so that no other tasks share the executor. */
function ownerOf({ kind, task }: ActivationOptions, isShared: boolean): string {
  return isShared ? `actors ${kind}` : `actor ${task}`;
}

/** An executor as its kind declares, or else the kind's extra process. @throws ClusterError */
async function findHome(options: ActivationOptions, signal: AbortSignal): Promise<Home> {
  const { executors, rules, evictor, kind, said } = options;
  const { processStarts } = evictor;
  const isShared = rules.isolation === 'shared';
  try {
    return { executor: await acquire(options, ownerOf(options, isShared), signal), isShared };
  } catch (error) {
    // It retries while other actors keep getting processes.
    if (!isOverloaded(error) || rules.mayShare !== true || evictor.processStarts > processStarts) throw error;
    const request = { kind: 'builtin', incarnation: ownerOf(options, true), willOffer: options.yields } as const;
    const executor = await executors.acquire(request, () => signal);
    if (!isShared && !evictor.extraProcesses.has(kind)) said('actors-share', { kind });
    evictor.extraProcesses.set(kind, executor);
    return { executor, isShared: true };
  }
}

function isOverloaded(error: unknown): boolean {
  return error instanceof ClusterError && error.code === 'overloaded';
}

/**
 * Gets an executor. On a full node, waits for actors that are about to be idle, but leaves half of `startMs` for its
 * start.
 * @throws ClusterError
 */
async function acquire(
  { executors, rules, evictor, kind, yields, clock }: ActivationOptions,
  owner: string,
  signal: AbortSignal,
): Promise<Executor> {
  const request = { kind: rules.isOwn === true ? 'builtin' : 'actor', incarnation: owner, willOffer: yields } as const;
  const until = clock.now() + rules.startMs / 2;
  const { processStarts } = evictor;
  let timer: Timer | undefined;
  // Many processes take longer to start than one actor may. While others get theirs, it gives up in time to ask again.
  const whileSlow = (): AbortSignal => {
    const slow = new AbortController();
    timer = clock.after(rules.startMs / 2, () => {
      if (evictor.processStarts > processStarts)
        slow.abort(new ClusterError('overloaded', 'Many actors wait for their executors.'));
    });
    return AbortSignal.any([signal, slow.signal]);
  };
  try {
    const mayAskAgain = rules.mayShare === true && rules.isolation === 'exclusive';
    return await executors.acquire(request, mayAskAgain ? whileSlow : () => signal);
  } catch (error) {
    timer?.cancel();
    if (!isOverloaded(error) || evictor.extraProcesses.get(kind)?.ending === false) throw error;
    const over = new AbortController();
    timer = clock.after(Math.max(0, until - clock.now()), () => over.abort(error));
    return await executors.acquire({ ...request, waitsForOffers: true }, () => AbortSignal.any([signal, over.signal]));
  } finally {
    timer?.cancel();
  }
}

/** Turns an actor's log line into an event of the node. User code shares the executor, so a line may be any value. */
function eventOf(line: Uint8Array): [event: string, facts: object] {
  try {
    const said = lineCodec.unpack(line) as { readonly message?: unknown; readonly fields?: Record<string, unknown> };
    const { queue, job, id, why, stack, lacked } = said.fields ?? {};
    if (typeof lacked === 'string') return ['field-lacked', { field: lacked.slice(0, maxLineLength) }];
    if (queue === undefined) return ['actor-said', { line: JSON.stringify(said).slice(0, maxLineLength) }];
    const short = (value: unknown): unknown => (typeof value === 'string' ? value.slice(0, maxLineLength) : undefined);
    const facts = { queue: short(queue), job: short(job), id: short(id), why: short(why), stack: short(stack) };
    return [said.message === 'failed' ? 'queued-job-failed' : 'queue-said', facts];
  } catch {
    return ['actor-said', { line: 'an invalid line' }];
  }
}
