import { shown, systemEntropy, within } from '@muster/base';
import type { ChildBegin, SubscriptionPosition, Timer } from '@muster/rexi';
import { ClusterError, withConversion } from '@muster/rexi';
import type { InitContext, ActorEnd, ActorOptions, Handler } from '../define/actor.ts';
import { isSubscription, overdue, remindOf, trapOf } from '../define/commands.ts';
import type { FromExecutor, HostedTask, LoadedJob, RunOptions } from '@muster/worker/extension';
import type { HostedActor } from './hosted-actor.ts';
import { packCancellation, packOutgoing, packReminder } from './reminders.ts';
import { storingCodec } from './storing-codec.ts';
import { followedBy, lackedField, RestoredFields } from './added-field.ts';
import { DurableState, unpackState } from './durable-state.ts';
import {
  asError,
  carrierFrom,
  described,
  failure,
  madeDataDir,
  notSerializable,
  packLine,
  RunningTask,
  thrown,
} from '@muster/worker/extension';
import { authorOf, DirtyCheckScheduler } from './dirty-check-scheduler.ts';
import { Mutex } from './mutex.ts';
import { atMost, reportPacking, sendSnapshot, SnapshotProbe } from './last-snapshot.ts';
import { Publications } from './publications.ts';
import { SharedDeadlines } from './shared-deadlines.ts';

// Runs an actor's own code inside its executor. The actor is one long task, and each of its messages is another task.
//
//   begin    makes the state, with `init`, from a snapshot, or through `Replay`
//   admit    lets a message in
//   record   passes events to `DurableState`, which applies them and sends them to the agent
//   publish  passes a message to `Publications`, which subscribers read
//   unwind   ends the actor, with a last snapshot if its kind has snapshots

/** The start arguments of an actor. */
interface ActorArgs {
  readonly key: string;
  /** Packed. Undefined: there is none. */
  readonly snapshot?: Uint8Array | undefined;
  /** Whether the agent knows the request `handled`. */
  readonly handles?: boolean;
  /** Whether it wants the request `timers`. */
  readonly timers?: boolean;
  /** Whether it knows the request `check`. */
  readonly checks?: boolean;
  /** Whether it knows the requests `position` and `entries`. */
  readonly reads?: boolean;
  /** Whether it has found the log without a state, so that there is nothing to replay. */
  readonly isBlank?: boolean;
}

/** The job of one handler. */
export interface MessageJob extends LoadedJob {
  readonly handler: Handler<unknown>;
}

const empty = new Uint8Array(0);
/** How long an idle durable actor may write its last snapshot, in ms. The agent waits twice as long. */
const maxLastSnapshotMs = 30_000;
const one = Uint8Array.of(1);
const maxPublishedBytes = 1024 * 1024;

/**
 * Runs an actor in its executor, from `init` to `terminate`. The task is `taken` when `init` has returned the state. It
 * ends when it is asked to or fails; before that, its messages fail.
 */
export class ActorTask extends RunningTask implements HostedActor {
  key = '';
  readonly concurrent: readonly string[];
  readonly #options: ActorOptions<unknown, unknown>;
  readonly #mutex: Mutex = new Mutex();
  readonly #messages: Map<number, RunningTask> = new Map();
  readonly #timers: Set<Timer> = new Set();
  /** The handlers with the actor's state as first argument, created when needed. */
  readonly #bound: Map<string, LoadedJob> = new Map();
  #snapshotProbe: SnapshotProbe | undefined;
  #state: unknown;
  #hasState = false;
  /** Whether the actor has set timers. A snapshot cannot hold them, so such an actor does not move. */
  #usesTimers = false;
  /** Whether it has offered to move to another process, and was not told to stay. */
  #isOffered = false;
  #why: ActorEnd = 'closing';
  /** Timeout for an `init` whose actor was already ended. */
  #initTimeout: Timer | undefined;
  /**
   * The numbers of the last snapshot that was started, and of the newest one that was sent. An older one that finishes
   * later is outdated.
   */
  #begunSnapshots = 0;
  #sentSnapshot = 0;
  #openSnapshots = 0;
  /** Whether it ends, and has not taken its last snapshot yet. */
  #owesSnapshot = false;
  /** Resolves when no snapshot is being written to the log. */
  #writing: Promise<void> = Promise.resolve();
  /** Only for actors whose state is in a log. */
  readonly #durable: DurableState | undefined;
  /** Only for durable actors that are not built in. */
  readonly #dirtyChecks: DirtyCheckScheduler | undefined;
  #publications: Publications | undefined;
  #hasAddedNaN = false;
  /** Only for a plain actor that has begun with a snapshot. */
  #restored: RestoredFields | undefined;
  /** The reminders that `init` or `restore` has set. */
  readonly #firstReminders: Uint8Array[] = [];

  constructor(order: RunOptions, options: ActorOptions<unknown, unknown>) {
    super(order);
    this.#options = options;
    this.concurrent = [...(options.concurrent ?? [])];
    if (options.durable === true) this.#durable = new DurableState(this, options, (text) => this.#log(text, {}));
    const [durable, crash] = [this.#durable, (error: unknown): void => super.blame(error)];
    if (durable !== undefined && this.job.actor?.rules.isOwn !== true)
      this.#dirtyChecks = new DirtyCheckScheduler({
        actor: this,
        durable,
        mutex: this.#mutex,
        messages: this.#messages,
        crash,
      });
  }

  get durable(): DurableState | undefined {
    return this.#durable;
  }

  get output(): HostedActor['output'] {
    return this.#durable?.output;
  }

  begin(): void {
    // Timers that `init` sets wait until the log was replayed.
    if (this.#durable !== undefined) this.#mutex.enter(this, () => undefined);
    this.host.inside(this, () => {
      try {
        Promise.resolve(this.#make()).then(this.#initiated, this.#failed);
      } catch (error) {
        this.#failed(error);
      }
    });
  }

  #make(): unknown {
    const { init, restore } = this.#options;
    const { key, snapshot } = this.args as ActorArgs;
    this.key = key;
    const ctx = this.#actorContext(key);
    if (this.#durable !== undefined) return this.#durable.make(key, ctx, this.args as ActorArgs);
    if (restore === undefined || snapshot === undefined) return init(key, ctx);
    return restore(key, unpackState(this.host.snapshotCodec, snapshot, 'snapshot', this.#options) as never, ctx);
  }

  /** Outside its messages, an actor has no owner for objects. */
  override keepObjects(): void {}

  /** Whether it accepts messages. */
  get isUp(): boolean {
    return this.#hasState && this.state === 'open';
  }

  get #shownState(): unknown {
    const guard = this.#durable?.guard;
    return guard === undefined ? this.#state : guard.view;
  }

  /** The message or timer that occupies it. */
  get occupant(): object | undefined {
    return this.#mutex.owner;
  }

  /** The handler as a job with the state already bound. */
  bound(job: LoadedJob): LoadedJob {
    const known = this.#bound.get(job.name);
    if (known !== undefined) return known;
    const { handlers } = this.#options;
    const handler = (job as MessageJob).handler as unknown as (...all: unknown[]) => unknown;
    const plain: LoadedJob['run'] = (args, ctx) => Reflect.apply(handler, handlers, [this.#shownState, args, ctx]);
    const follow: LoadedJob['run'] = (from, { signal }) =>
      handler(this.#published.follow(from as SubscriptionPosition | undefined, () => this.#greeting(), signal));
    const run = isSubscription(job) ? follow : this.#checked(plain, job);
    const remind: LoadedJob['run'] = (args, ctx) => {
      const reminder = args as { readonly message: Uint8Array };
      return run({ ...reminder, message: this.host.plainCodec.unpack(reminder.message) }, ctx);
    };
    const made = { ...job, run: job.name === remindOf(job.actor?.kind ?? '') ? remind : run };
    this.#bound.set(job.name, made);
    return made;
  }

  #checked(run: LoadedJob['run'], job: LoadedJob): LoadedJob['run'] {
    if (this.#dirtyChecks !== undefined) return this.#dirtyChecks.around(run, job);
    return this.#restored === undefined ? run : followedBy((ctx) => this.#refuseAddedNaN(ctx), run, job);
  }

  #refuseAddedNaN(ctx: object): void {
    const path = this.#restored?.undo();
    if (path === undefined) return;
    for (const message of this.#messages.values())
      if (message.context === ctx) message.lose(notSerializable(lackedField(path)));
  }

  /** The handler may change the state in its next line, so subscribers get the message when it awaits or returns. */
  publish(by: HostedTask, message: unknown): void {
    if (!this.#hasState) throw new ClusterError('bad_options', `The actor "${this.job.name}" cannot publish in init.`);
    if (this.state === 'ended') throw new ClusterError('closed', 'The actor has ended and cannot publish.');
    const packed = withConversion(true, () => this.host.plainCodec.pack(message, 'message'));
    if (packed.length > maxPublishedBytes) {
      const text = `A published message may have at most ${maxPublishedBytes} bytes; got ${packed.length}. Let subscribers ask for large data.`;
      throw new ClusterError('not_serializable', text, { detail: 'message' });
    }
    const published = this.#published;
    if (!published.add(Uint8Array.prototype.slice.call(packed))) return;
    queueMicrotask(() => {
      if (this.state === 'ended') return;
      this.#durable?.stored?.keepFirst();
      const author = authorOf(this.#mutex, by) ?? this;
      this.#durable?.published(author, published.count);
      if (this.#dirtyChecks?.capture(by) === false) return published.retract();
      // Changes that subscribers may have seen cannot be undone.
      if (this.#durable?.keyed.mayUndo(author) === true) this.#durable.output.catchUp();
      published.release();
    });
  }

  get #published(): Publications {
    return (this.#publications ??= new Publications(this.host.clock, {
      series: this.#durable ? '' : Buffer.from(systemEntropy.bytes(8)).toString('hex'),
      seen: this.#durable?.keyed.published ?? 0,
    }));
  }

  #greeting(): readonly unknown[] {
    const { onSubscribe } = this.#options;
    if (onSubscribe === undefined || this.#dirtyChecks?.mayShow(undefined) === false) return [];
    const end = this.#durable?.guard?.begin(false);
    let messages: unknown;
    let fault: Error | undefined;
    try {
      messages = onSubscribe(this.#shownState);
    } finally {
      fault = end?.();
    }
    if (fault !== undefined) throw fault;
    // A copy, since it is packed a moment later.
    if (Array.isArray(messages)) return [...(messages as unknown[])];
    throw new ClusterError(
      'bad_options',
      `onSubscribe must return a list of messages at once; got ${shown(messages)}.`,
    );
  }

  /** Called when one of the actor's messages is told that it must end soon. */
  endSubscriptions(): void {
    this.#published.close();
  }

  /** Changes the state durably. `by`: the message that does so, or this actor. @throws ClusterError */
  record(by: HostedTask, events: readonly unknown[]): void {
    this.#durableTo('record').record(by, events);
  }

  send(by: HostedTask, to: unknown, handler: string, args: unknown): void {
    this.#durableTo('use ctx.send').send(by, () =>
      packOutgoing(storingCodec(this.host.plainCodec), to, handler, args, carrierFrom(by.context)),
    );
    this.#durable?.stored?.keepFirst();
    // Any output would save the message, so the state must be there first.
    if (this.#durable?.stored !== undefined) queueMicrotask(() => this.#dirtyChecks?.capture(by));
  }

  async saved(by: HostedTask): Promise<void> {
    this.#durableTo('wait for its log');
    this.#dirtyChecks?.expectCaptured(by);
    // The agent forgets a message at its end, and would not answer.
    const asker = by.state === 'ended' ? this : by;
    if (asker.state === 'ended') throw new ClusterError('closed', 'The actor has ended.');
    await this.host.ask(asker, 'saved', empty);
  }

  remind(by: HostedTask, name: string, when: unknown, message: unknown): void {
    this.#change(by, 'remind', packReminder(storingCodec(this.host.plainCodec), name, when, message));
  }

  cancelReminder(by: HostedTask, name: string): void {
    this.#change(by, 'remind', packCancellation(name));
  }

  delete(by: HostedTask): void {
    const erase = (): void => this.#change(by, 'delete', empty);
    if (this.#dirtyChecks === undefined) erase();
    else this.#dirtyChecks.delete(by, erase);
  }

  #change(by: HostedTask, operation: 'remind' | 'delete', payload: Uint8Array): void {
    const durable = this.#durableTo(operation === 'delete' ? 'be deleted' : 'have reminders');
    if (operation === 'remind') {
      this.#expectReminders();
      durable.stored?.keepFirst();
      this.#dirtyChecks?.expectCaptured(by);
    }
    durable.change(by, operation, payload);
    if (operation === 'delete') for (const timer of this.#timers) timer.cancel();
  }

  #expectReminders(): void {
    if (this.#options.onReminder === undefined) {
      const text = `The actor "${this.job.actor?.kind}" needs "onReminder" to have reminders.`;
      throw new ClusterError('bad_options', text);
    }
  }

  /** `ctx.remind` outside of messages. Only the end of the log shows whether those of `init` count. */
  #remind(request: Uint8Array): void {
    if (this.#hasState) return this.#change(this, 'remind', request);
    this.#expectReminders();
    this.#firstReminders.push(request);
  }

  #durableTo(what: string): DurableState {
    if (this.#durable !== undefined && this.#hasState) return this.#durable;
    const why = this.#durable ? 'its state is not ready yet' : 'it is not durable';
    throw new ClusterError('bad_options', `The actor "${this.job.name}" cannot ${what}: ${why}.`);
  }

  /** Starts a message when no other message runs that excludes it. */
  admit(message: RunningTask, concurrent: boolean, begin: () => void): void {
    this.#messages.set(message.id, message);
    if (isSubscription(message.job)) {
      // It waits for ever, which must not keep cancelled handlers going.
      message.waitsFrom = Infinity;
      return begin();
    }
    if (concurrent) return begin();
    this.#mutex.enter(message, () => {
      if (message.state !== 'open') return message.skip();
      if (this.#isTrap(message)) this.#reportOwnWork(true);
      begin();
    });
  }

  /** Logs the error of a handler whose caller has left, unless it comes only from the cancellation. */
  unheard({ job }: HostedTask, error: unknown): void {
    const { code, name } = Object(error) as { readonly code?: unknown; readonly name?: unknown };
    if (code === 'cancelled' || code === 'closed' || name === 'AbortError') return;
    this.#log(`"${job.name}" has failed after its caller had left`, { error: described(error).message });
  }

  keeps(value: object): boolean {
    const holds = (field: unknown): boolean =>
      field === value || (field instanceof Map && [...field.values()].includes(value));
    return Object.values(this.#state ?? {}).some(holds);
  }

  keepsWaiting(message: RunningTask): boolean {
    return this.#mutex.isWaiting(message);
  }

  heldBy({ job: { actor, name } }: HostedTask): ChildBegin['holds'] {
    if (actor?.concurrent !== false) return undefined;
    return { kind: actor.kind, key: this.key, handler: name.slice(actor.kind.length + 1), concurrent: this.concurrent };
  }

  /** A message has ended. */
  left(message: RunningTask): void {
    if (!this.#messages.delete(message.id)) return;
    if (this.#isTrap(message)) this.#reportOwnWork(false);
    this.#mutex.leave(message);
  }

  #noteTimers(): void {
    if (!this.#usesTimers && (this.args as ActorArgs).timers === true)
      this.host.send({ type: 'request', task: this.id, request: 0, operation: 'timers', payload: empty });
    this.#usesTimers = true;
  }

  #isTrap({ job }: RunningTask): boolean {
    return job.name === trapOf(this.job.actor?.kind ?? '');
  }

  /**
   * Reports the start and end of work that no message caused. Its agent enforces the time limit, because code that
   * blocks the event loop would delay a timer here.
   */
  #reportOwnWork(begins: boolean): void {
    if ((this.job.actor?.rules.wallMs ?? 0) === 0) return;
    const payload = begins ? one : empty;
    this.host.send({ type: 'request', task: this.id, request: 0, operation: 'own', payload });
    if (begins) this.host.flush();
  }

  override abort(reason: string): void {
    if (reason === overdue) return this.#abandon();
    this.#why = reason as ActorEnd;
    super.abort(reason);
  }

  /** Whether it ends in order. Work that this has aborted may throw, which must not cost the last snapshot. */
  get isEnding(): boolean {
    return this.state === 'aborting' && this.#hasState && this.#why !== 'crashed';
  }

  override blame(error: unknown): void {
    if (this.isEnding) this.#log('work failed at the end', { error: described(error).message });
    else super.blame(error);
  }

  protected unwind(): void {
    if (this.state !== 'aborting') return;
    if (this.#hasState) return void this.#terminate();
    // It has no state to lose. Other actors may share this process, so the agent does not wait for this one.
    this.#initTimeout = this.host.clock.after(this.#stopMs, () => this.#spoil('its init goes on'));
    this.skip();
  }

  /** Gives up on an actor that has not ended within `stopMs`. */
  #abandon(): void {
    if (this.state === 'ended') return;
    const error = `it takes longer than stopMs (${this.#stopMs} ms)`;
    this.#log(this.#owesSnapshot ? 'the snapshot failed' : 'its end failed', { error });
    this.#spoil('it does not end');
    this.skip();
  }

  /** Its remaining work ends with this process, which accepts no new jobs and ends after its last actor. */
  #spoil(what: string): void {
    const why = `an actor of the kind "${this.job.actor?.kind ?? this.job.name}" was abandoned: ${what}`;
    this.host.spoil(why);
  }

  protected override finish(outcome: FromExecutor): void {
    if (this.state === 'ended') return;
    this.#durable?.keyed.drop();
    this.#publications?.close();
    for (const timer of this.#timers) timer.cancel();
    const lost = failure(
      'executor_lost',
      `The actor ended while this message was running: ${'message' in outcome ? outcome.message : this.#why}`,
    );
    for (const message of [...this.#messages.values()]) message.lose(lost);
    super.finish(outcome);
  }

  readonly #initiated = (state: unknown): void => {
    this.#state = state;
    this.#hasState = true;
    if ((this.args as ActorArgs).snapshot !== undefined) this.#restored = new RestoredFields(state);
    if (this.state === 'open') {
      const { snapshot } = this.#options;
      if ((this.args as ActorArgs).checks === true)
        this.#snapshotProbe = new SnapshotProbe(this, this.#mutex, () => snapshot?.(state));
      void this.#snapshotProbe?.answer();
      this.host.send({ type: 'taken', task: this.id });
      this.#durable?.saveFirst();
      for (const request of this.#firstReminders.splice(0)) if (this.#durable?.isNew === true) this.#remind(request);
      this.#planSnapshot(this.#durable?.isOverdue);
      if (this.host.isSpoiled) this.offerMove();
      this.#mutex.leave(this);
    } else if (this.#initTimeout !== undefined) void this.#terminateLate();
  };

  readonly #failed = (error: unknown): void => {
    this.#initTimeout?.cancel();
    this.fail(thrown(error, this.host.codec));
  };

  /** Its `init` finished too late. Its resources are closed anyway. */
  async #terminateLate(): Promise<void> {
    try {
      await this.host.inside(this, () => this.#options.terminate?.(this.#state, this.#why));
    } catch {
      // The agent no longer knows this actor, so nobody would get the error.
    }
    this.#initTimeout?.cancel();
  }

  /**
   * Its process is to be replaced. The agent answers when no message runs, and starts no more. If the state is safe then, in the log or in
   * a snapshot, the actor ends and continues in another process. Otherwise it stays.
   */
  offerMove(): void {
    const { host } = this;
    if (!this.isUp || this.#usesTimers) return;
    if (this.#isOffered || (this.#durable ?? this.#options.snapshot) === undefined) return;
    this.#isOffered = true;
    host.ask(this, 'move', empty).then(
      () => this.#prepareMove(),
      () => undefined,
    );
  }

  /** Messages wait meanwhile, so it does not wait for a running snapshot, but offers again afterwards. */
  #prepareMove(): void {
    const tell = async (isSafe: boolean): Promise<void> => {
      if (this.state !== 'open') return;
      const answer = await this.host.ask(this, 'prepared', isSafe && !this.#usesTimers ? one : empty);
      this.#isOffered = answer.length > 0;
    };
    if (this.#mutex.isLocked) void tell(false).then(() => this.#after(0, () => this.offerMove()));
    else this.#runBetweenMessages({}, async () => tell(this.#durable !== undefined || (await this.#snapshotInTime())));
  }

  /** A snapshot that comes later is discarded, since messages have run meanwhile. */
  async #snapshotInTime(): Promise<boolean> {
    const isSent = await atMost(this, { ms: this.#stopMs, divides: true }, () => this.#snapshot());
    if (isSent === undefined) this.#sentSnapshot = this.#begunSnapshots += 1;
    return isSent === true;
  }

  get #stopMs(): number {
    return this.job.actor?.rules.stopMs ?? 0;
  }

  /** Runs between two messages, like the actor's own timers. */
  #planSnapshot(isOverdue = false): void {
    const { snapshotMs = 0 } = this.job.actor?.rules ?? {};
    if (snapshotMs === 0) return;
    this.#after(isOverdue ? 0 : snapshotMs, async () => {
      if (this.#durable !== undefined) return this.#snapshotToLog(this.#durable);
      // The snapshot has no time limit here, but may delay other actors of the process that are stopping.
      const limit = { ms: this.#stopMs, divides: true, late: () => undefined };
      const isSent = await SharedDeadlines.of(this.host).watch(this, limit, () => this.#snapshot());
      if (isSent && this.host.isSpoiled) this.offerMove();
      this.#planSnapshot();
    });
  }

  /** The snapshot is taken between two messages, and written while others run. */
  async #snapshotToLog(durable: DurableState): Promise<void> {
    const say = (error: unknown): void => this.#log('the snapshot failed', { error: described(error).message });
    const write = await durable.snapshot().catch(say);
    this.#writing = Promise.resolve(write?.()).catch(say);
    void this.#writing.then(() => this.state === 'open' && this.#planSnapshot());
  }

  /** Without this, an actor that is always idle before `snapshotMs` would never shorten its log. */
  async #lastSnapshotToLog(durable: DurableState): Promise<void> {
    reportPacking(this, true);
    const kept = this.#writing.then(() => this.#snapshotToLog(durable)).then(() => this.#writing);
    await within(kept, { ms: maxLastSnapshotMs, clock: this.host.clock });
    reportPacking(this, false);
  }

  /** Returns whether it was sent. If it fails, the previous snapshot remains. */
  async #snapshot(): Promise<boolean> {
    const { snapshot } = this.#options;
    const number = (this.#begunSnapshots += 1);
    this.#openSnapshots += 1;
    let isAnnounced = false;
    try {
      const value = await this.host.inside(this, () => snapshot?.(this.#state));
      if (number < this.#sentSnapshot || this.state === 'ended') return false;
      this.#sentSnapshot = number;
      isAnnounced = this.state === 'aborting' || this.#isOffered;
      if (isAnnounced) reportPacking(this, true);
      this.#warnOfNaN(sendSnapshot(this, value, (this.args as ActorArgs).snapshot));
      return true;
    } catch (error) {
      if (isAnnounced) reportPacking(this, false);
      this.#log('the snapshot failed', { error: described(error).message });
      return false;
    } finally {
      this.#openSnapshots -= 1;
    }
  }

  async #terminate(): Promise<void> {
    const { snapshot, terminate } = this.#options;
    this.#owesSnapshot = snapshot !== undefined && this.#durable === undefined && this.#why !== 'crashed';
    const isStored = this.#snapshotProbe !== undefined && (await this.#snapshotProbe.end(this.#why === 'crashed'));
    // A snapshot that is under way changes nothing.
    if (this.#why !== 'crashed' && this.#mutex.isLocked && this.#openSnapshots === 0) await this.#ownWorkEnded();
    const takesOne = this.#owesSnapshot && !isStored;
    const time = SharedDeadlines.of(this.host);
    const limit = { ms: this.#stopMs, late: () => this.#abandon() };
    if (takesOne) {
      await time.turn(this);
      await time.watch(this, { ...limit, divides: true }, () => this.#snapshot());
    }
    this.#owesSnapshot = false;
    if (this.#why === 'idle' && this.#durable?.needsSnapshot === true) await this.#lastSnapshotToLog(this.#durable);
    this.#durable?.stopWriting();
    // The snapshots of other actors that are ending come first.
    if (takesOne && terminate !== undefined) await time.turn(this);
    // It was given up, and its next activation may have begun.
    if (this.state === 'ended') return;
    // An actor that has no other way may save its state there.
    const divides = (snapshot ?? this.#durable) === undefined;
    const say = (error: unknown): void => this.#log('terminate failed', { error: described(error).message });
    const run = (): unknown => this.host.inside(this, () => this.#options.terminate?.(this.#shownState, this.#why));
    const guarded = (): unknown => this.#durable?.guard?.watch(false, run) ?? run();
    try {
      if (terminate !== undefined) await time.watch(this, { ...limit, divides }, guarded);
    } catch (error) {
      say(error);
    }
    if (terminate !== undefined && this.#why !== 'crashed') this.#dirtyChecks?.captureLast(say);
    this.finish({ type: 'stopped', task: this.id });
  }

  /** A timer may be half way through a change. One that ignores the signal leaves half of the time for the snapshot. */
  #ownWorkEnded(): Promise<void> {
    const entered = (): Promise<void> => new Promise((resolve) => this.#mutex.enter({}, resolve));
    return atMost(this, { ms: this.#stopMs / 2, divides: false }, entered);
  }

  /** Logs a missing field once. A snapshot or a timer belongs to no message that could fail instead. */
  #warnOfNaN(lacked: string | undefined): void {
    if (lacked === undefined || this.#hasAddedNaN) return;
    this.#hasAddedNaN = true;
    this.#log('the stored state lacked a field', { lacked });
  }

  /** Writes a line to the node's log, because the caller that ended the actor gets no errors. */
  #log(message: string, fields: Readonly<Record<string, unknown>>): void {
    if (this.state === 'ended') return;
    const line = packLine(this.host.plainCodec, message, fields);
    this.host.send({ type: 'notice', task: this.id, ping: false, lines: [line], value: empty });
  }

  #actorContext(key: string): InitContext {
    const { host, context } = this;
    // Queues and workflows write no files there.
    const { isOwn, durable } = this.job.actor?.rules ?? {};
    return {
      key,
      node: host.node,
      get dataDir() {
        return isOwn && durable ? host.dataDir : madeDataDir(host.dataDir);
      },
      signal: context.signal,
      after: (ms, run) => (this.#noteTimers(), this.#after(ms, run)),
      record: (...events) => this.record(this, events),
      saved: () => this.saved(this),
      remind: (name, when, message) => this.#remind(packReminder(storingCodec(host.plainCodec), name, when, message)),
      publish: (message) => this.publish(this, message),
      warn: (message, fields) => this.#log(message, fields),
    };
  }

  #after(ms: number, run: () => unknown): Timer {
    let hasBegun = false;
    const timer = this.host.clock.after(ms, () => {
      this.#timers.delete(cancelling);
      this.#runBetweenMessages(cancelling, () => ((hasBegun = true), run()));
    });
    const cancelling: Timer = {
      cancel: () => {
        this.#timers.delete(cancelling);
        // A callback that cancels its own timer is still running.
        if (!hasBegun) this.#mutex.leave(cancelling);
        timer.cancel();
      },
    };
    this.#timers.add(cancelling);
    return cancelling;
  }

  #runBetweenMessages(who: object, run: () => unknown): void {
    this.#mutex.enter(who, () => void this.#call(run).finally(() => this.#mutex.leave(who)));
  }

  async #call(run: () => unknown): Promise<void> {
    if (this.state !== 'open') return;
    this.#reportOwnWork(true);
    try {
      await this.host.inside(this, run);
      this.#dirtyChecks?.capture(this);
      this.#warnOfNaN(this.#restored?.undo());
    } catch (error) {
      this.blame(asError(error));
    }
    if (this.state === 'open') this.#reportOwnWork(false);
  }
}
