import type { ActorInfo, ActorsOptions } from './actors-options.ts';
import { messageOf, onAbort } from '@muster/base';
import type { ActorFacts, FailedMessage, FailedMessageCommand } from '@muster/rexi';
import { ClusterError, ValueCodec } from '@muster/rexi';
import type { ActorRole, ActorRules, Draining, Executor, HandOver, JobView, LogOrder } from '@muster/worker/extension';
import { LiveActor } from './life/live-actor.ts';
import type { MessageListener } from './life/message.ts';
import { HangDetector } from './life/hang-detector.ts';
import type { ActorLogs } from './journal/actor-logs.ts';
import { DurableLifecycle, notDurable } from './journal/durable-lifecycle.ts';
import type { DueActors, DueRequest } from './journal/durable-lifecycle.ts';
import { SnapshotCommands } from './snapshots/snapshot-commands.ts';
import type { Pin } from './snapshots/snapshots.ts';
import { listFailed } from './reminders/failed-lists.ts';
import type { WakeAnswer } from './reminders/schedule.ts';
import type { ActorSearch, FoundActors } from './search/search.ts';
import { joinFound, matcherOf } from './search/search.ts';
import { searchStores } from './search/stored-actors.ts';
import { ActorEvictor } from './actor-evictor.ts';
import { isPinned, joinsActor, readAddress } from './address.ts';
import { LogCommands } from './placement/log-commands.ts';
import { logOrders } from '@muster/worker/extension';
import type { ActorDown } from '../define/commands.ts';
import { nameOf, readExit } from '../define/commands.ts';
import { hasSnapshots, keepsState, wakes } from '../define/actor-rules.ts';

// The agent's side of actors: `Actors` starts a node's actors on demand, and dispatches messages and commands to them.
// A message goes through `enter`, then `#withLog` (is the actor's log or snapshot here?), to its `LiveActor`.
// `#command` handles requests about an actor. `renew`, `handOver` and `close` end actors for a reload, drain or stop.
//
// Actors' code runs in ../executor/, and ../define/actor.ts defines them. ../extension.ts joins them to a node.
//
//   life/        has the mailbox, the activations and the links of one actor
//   snapshots/   stores the state of actors that are not durable
//   journal/     stores the events of durable actors, in the log store that open.ts chooses
//   reminders/   knows when a durable actor must wake or expire
//   placement/   answers coordinators that look for a log, or move it
//   copies/      shares actors and queues among the copies of a service
//   search/      finds actors by name for operators
//   archive/     reads and copies logs for operators

/** A node's actors, as `ActorOwnership` sees them. */
export interface Residents {
  readonly live: ReadonlyMap<string, LiveActor>;
  /** The names of the actors that are live, or for which a request waits for the log or is opening it. */
  readonly inUse: () => Set<string>;
}

/**
 * All actors of a node, by kind and key. Starts them on demand, and passes them messages and commands. Actors belong to
 * no session, but their messages do.
 */
export class Actors implements HandOver {
  readonly name = 'actors';
  readonly #options: ActorsOptions;
  readonly #abandoned: WeakSet<LiveActor> = new WeakSet();
  readonly #pins: WeakMap<LiveActor, Pin> = new WeakMap();
  readonly #live: Map<string, LiveActor> = new Map();
  readonly #actorOfJob: Map<JobView, LiveActor> = new Map();
  /** Messages to durable actors that wait until the node knows whether it has the log, with the names of those actors. */
  readonly #entering: Map<JobView, string> = new Map();
  readonly #logCommands: LogCommands;
  readonly #snapshotCommands: SnapshotCommands | undefined;
  readonly #lifecycle: DurableLifecycle;
  readonly #evictor: ActorEvictor = new ActorEvictor();
  #closing = false;
  /** Called when a coordinator has begun to take the logs of the draining node. */
  #onLogsWanted: (() => void) | undefined;

  constructor(options: ActorsOptions) {
    this.#options = options;
    const end = async (actor: string): Promise<void> => {
      this.#onLogsWanted?.();
      return this.#live.get(actor)?.end('moved');
    };
    const kinds = (): ReadonlySet<string> => {
      const roles = Array.from(options.executors.jobs.values(), ({ actor }) => actor);
      return new Set(roles.flatMap((role) => (role?.rules.durable ? [role.kind] : [])));
    };
    const endAll = (): void => {
      const durable = kinds();
      for (const actor of this.#live.values()) if (durable.has(actor.info.kind)) void actor.end('moved');
    };
    const isBusy = (actor: string): boolean => {
      const { waiting = 0, running = 0 } = this.#live.get(actor)?.info ?? {};
      return waiting + running > 0;
    };
    options.logs.bringAlong();
    const notice = (order: string, actor: string): void => this.#lifecycle.notice(order, actor);
    this.#logCommands = new LogCommands({ ...options, end, endAll, kinds, isBusy, notice });
    this.#snapshotCommands = options.snapshots.copies && new SnapshotCommands(options.snapshots.copies, options);
    this.#lifecycle = new DurableLifecycle({
      ...options,
      now: options.wallClock,
      isLive: (actor) => this.#live.has(actor),
    });
  }

  get logs(): ActorLogs {
    return this.#options.logs;
  }

  /** All actors that were started and not forgotten. */
  get all(): ActorInfo[] {
    return [...this.#live.values()].map(({ info }) => info);
  }

  /** The kinds whose snapshots can move to other nodes. */
  get movingKinds(): string[] {
    const entries = this.#snapshotCommands === undefined ? [] : [...this.#options.executors.jobs.values()];
    return [...new Set(entries.flatMap(({ actor }) => (actor && hasSnapshots(actor.rules) ? actor.kind : [])))];
  }

  /** The facts for observers about each actor, those with the most waiting messages first. */
  facts(kind?: string): ActorFacts[] {
    const chosen = [...this.#live.values()].filter(({ info }) => kind === undefined || info.kind === kind);
    return chosen.map(({ facts }) => facts).sort((a, b) => b.waiting - a.waiting || b.running - a.running);
  }

  /** Finds actors for an operator, without starting any. */
  async search(query: ActorSearch): Promise<FoundActors> {
    const stored = query.after === undefined ? [] : await searchStores(this.#options, query);
    return joinFound([this.searchMemory(query), ...stored], query);
  }

  /** Muster's own actors are listed only by their load, since operators know them as queues, workflows and pipelines. */
  protected searchMemory(query: ActorSearch): FoundActors {
    const matches = matcherOf(query);
    const roles = [...this.#options.executors.jobs.values()].flatMap(({ actor }) => actor ?? []);
    const hidden = new Set(
      roles.filter(({ rules }) => rules.isOwn && query.after !== undefined).map(({ kind }) => kind),
    );
    const found = [...this.#live].filter(([name, { info }]) => matches(name) && !hidden.has(info.kind));
    return joinFound([{ actors: found.map(([, { facts }]) => facts), more: 0 }], query);
  }

  /**
   * Adds a message. Reports when it can run, or why it cannot. `leave` must be called afterwards in any case.
   * @throws ClusterError `bad_options` for a cast without an actor; `overloaded`, `maintenance`
   */
  enter(job: JobView, told: MessageListener): void {
    const { key, isKeyed, joins } = readAddress(job.task.shard, job.entry.name);
    if (job.entry.actor?.order !== undefined) return this.#command(job, job.entry.actor, key, told);
    const role = roleOf(job);
    const listener = isKeyed ? withKey(job, told) : told;
    if (joins === true) {
      const actor = this.#live.get(`${role.kind}/${key}`);
      if (actor === undefined)
        throw new ClusterError('maintenance', `The actor ${role.kind}/${key} has just left this node.`, {
          detail: 'moved',
        });
      this.#actorOfJob.set(job, actor);
      return actor.enter(job, listener, true);
    }
    if (this.#closing) throw new ClusterError('maintenance', 'The node is closing.');
    this.#withLog(job, role, key, { run: () => this.#enter(job, listener, role, key), refuse: told.refuse });
  }

  #enter(job: JobView, told: MessageListener, role: ActorRole, key: string): void {
    const actor = this.#actor(role, key, job);
    // Pinned and unpinned calls have separate snapshots, so a restart could switch the actor to the other one.
    if (this.#options.snapshots.separatesPins && hasSnapshots(role.rules) && pinOf(job) !== this.#pins.get(actor))
      throw mixedPins(actor.name);
    this.#actorOfJob.set(job, actor);
    actor.enter(job, told);
  }

  /** A durable actor only starts where its log is. Requests keep their order while the node checks that. */
  #withLog(job: JobView, { kind, rules }: ActorRole, key: string, pending: PendingEntry): void {
    if (hasSnapshots(rules) && this.#hasLeft(`${kind}/${key}`) && pinOf(job) === undefined) {
      const text = `The snapshot of actor ${kind}/${key} has left this node.`;
      return pending.refuse(new ClusterError('maintenance', text, { detail: 'elsewhere' }));
    }
    if (!rules.durable) return void pending.run();
    const name = `${kind}/${key}`;
    const { locks } = this.#options.logs;
    const { rosterGate } = this.#logCommands;
    if (this.#live.has(name) && !locks.has(name) && rosterGate.isOver(job.session)) return void pending.run();
    this.#entering.set(job, name);
    const enter = async (): Promise<void> => {
      try {
        if (!this.#live.has(name) || this.#options.logs.isGivenUp) await this.#expectLog(job, name);
        if (this.#entering.has(job)) await pending.run();
      } catch (error) {
        if (this.#entering.has(job)) pending.refuse(error instanceof ClusterError ? error : unusable(name, error));
      }
      this.#entering.delete(job);
    };
    rosterGate.after(job.session, () => void locks.take(name, enter));
  }

  #hasLeft(name: string): boolean {
    return !this.#live.has(name) && this.#snapshotCommands?.isFenced(name) === true;
  }

  async #expectLog({ session }: JobView, name: string): Promise<void> {
    const { logs } = this.#options;
    const hasLog = await logs.has(name);
    if (session.isGuest === true && logs.isShared) return;
    // An imported log only counts once a search has found no newer one.
    if (hasLog && !(await (await logs.given()).isImported(name))) return;
    throw new ClusterError('maintenance', `The log of actor ${name} is not on this node.`, { detail: 'elsewhere' });
  }

  /** A hook for `CopyActors`: lets a message proceed that may have begun in another copy of the service. */
  follow(_job: JobView): void {}

  /** The message has ended or was cancelled. */
  leave(job: JobView): void {
    this.#entering.delete(job);
    this.#actorOfJob.get(job)?.leave(job);
    this.#actorOfJob.delete(job);
  }

  /** The actors that a coordinator should wake. @throws ClusterError `unavailable` */
  async due(max: number, asked: DueRequest = {}): Promise<DueActors> {
    const roles = Array.from(this.#options.executors.jobs.values(), ({ actor }) => actor);
    const kinds = new Set(roles.flatMap((role) => (role && wakes(role.rules) && !this.#closing ? [role.kind] : [])));
    return this.#lifecycle.due([...kinds], max, asked).catch((cause: unknown) => {
      throw new ClusterError('unavailable', `The index of due actors cannot be read: ${String(cause)}`, { cause });
    });
  }

  /** The reminders and messages that are kept as failed, and which of their actors run here. @throws ClusterError `unavailable` */
  async failed(kind?: string, key?: string): Promise<{ messages: FailedMessage[]; live: string[] }> {
    const roles = Array.from(this.#options.executors.jobs.values(), ({ actor }) => actor);
    const kinds = new Set(roles.flatMap((role) => (role && wakes(role.rules) ? role.kind : [])));
    const actorsOf = async (each: string): Promise<{ kind: string; key: string }[]> => {
      const keys = key === undefined ? this.#lifecycle.scheduled(each) : Promise.resolve([key]);
      return (await keys.catch((cause: unknown) => Promise.reject(unusable(`${each}/…`, cause)))).map((one) => ({
        kind: each,
        key: one,
      }));
    };
    const actors = await Promise.all([...kinds].filter((each) => each === (kind ?? each)).map(actorsOf));
    const messages = await listFailed(this.logs, actors.flat());
    return { messages, live: [...new Set(messages.map(nameOf))].filter((name) => this.#live.has(name)) };
  }

  /** Repeats or discards failed messages of an actor. Resolves with their number. @throws ClusterError */
  async resolveFailed(kind: string, key: string, failed: FailedMessageCommand): Promise<number> {
    const name = nameOf({ kind, key });
    const role = this.#roleOf(kind);
    const args = new ValueCodec().pack({ failed });
    if (this.#closing) throw new ClusterError('maintenance', 'The node is closing.');
    const wake = async (): Promise<WakeAnswer | undefined> => {
      const live = this.#live.get(name);
      if (live !== undefined) return live.wake(args);
      const isHere = role?.rules.durable === true && (await this.logs.has(name));
      return isHere ? this.#lifecycle.tend({ ...role, order: 'wake' }, key, args) : undefined;
    };
    const answer = await this.logs.locks
      .take(name, wake)
      .catch((cause: unknown) => Promise.reject(unusable(name, cause)));
    if (answer?.reason === 'later')
      throw new ClusterError('unavailable', `Actor ${name} is starting or ending. Try again.`);
    return answer?.resolved ?? 0;
  }

  /** Like `close`, when the node ends and no log will move any more. */
  async shutDown(): Promise<void> {
    await this.close();
    await this.#lifecycle.sweeper.close();
  }

  async closeStores(): Promise<void> {
    await Promise.all([this.#options.snapshots.close(), this.logs.close()]);
  }

  /** Whether a running message may wait for the message with this address. */
  isJoining(address: Uint8Array): boolean {
    return joinsActor(address);
  }

  /** Whether the executor is at work on last snapshots, which a kill would lose. */
  isSaving(executor: Executor): boolean {
    return HangDetector.of(executor).isSaving(this.#options.clock.now());
  }

  /**
   * The node has a new jobs module. Actors with snapshots or logs restart with it when no message is running. Others
   * would lose their state, so they keep the old one until they end. Actors whose kind was removed end.
   */
  renew(): void {
    for (const actor of this.#live.values())
      if (actor.keeps || this.#roleOf(actor.info.kind) === undefined) void this.#renew(actor);
  }

  /** Tells all actors that the node ends in `ms`. */
  drain(ms: number): void {
    for (const actor of this.#live.values()) actor.hurry(ms);
  }

  /** Whether a last snapshot is still to be stored, so that another node would start an actor with an outdated state. */
  get owesSnapshots(): boolean {
    return [...this.#live.values()].some((actor) => actor.owesSnapshot);
  }

  /** The node waits no longer, and its actors may start elsewhere. Reports those whose last snapshot is missing, once. */
  abandon(): void {
    const cause = 'the node could wait no longer for its last snapshot';
    for (const actor of this.#live.values()) {
      if (!actor.owesSnapshot || this.#abandoned.has(actor)) continue;
      this.#abandoned.add(actor);
      this.#options.note('snapshot-lost', { actor: actor.name, cause });
    }
  }

  /** Ends each actor when no message is running. Waiting messages are refused, so that they reach its next node. */
  async handOver({ deadline, late, quiet }: Draining): Promise<void> {
    // Logs move a few at a time, so all actors must get ready at once. If nobody takes the logs, messages have the whole time.
    this.#onLogsWanted = (): void => {
      this.#onLogsWanted = undefined;
      for (const actor of this.#live.values()) void actor.end('moved');
      const evict = (): void => this.#live.forEach((actor) => actor.evict());
      if (late.aborted) evict();
      else onAbort(late, evict);
    };
    for (const signal of [late, deadline])
      onAbort(signal, () => this.#live.forEach((actor) => actor.hurry(signal === deadline ? 'over' : 'late')));
    const ended = this.close();
    const snapshots = this.movingKinds.length > 0 ? this.#snapshotCommands?.givenAway(deadline, ended) : undefined;
    const logs = ended.then(() => this.#logCommands.givenAway(deadline, quiet));
    for (const outcome of await Promise.allSettled([logs, snapshots]))
      if (outcome.status === 'rejected') throw outcome.reason;
  }

  /** Ends all actors with their `terminate`. Resolves when none is left. */
  async close(): Promise<void> {
    this.#closing = true;
    await Promise.all([...this.#live.values()].map((actor) => actor.end('closing')));
  }

  protected get residents(): Residents {
    const names = (): string[] => [...this.#live.keys(), ...this.#entering.values(), ...this.#options.logs.locks.names];
    return { live: this.#live, inUse: () => new Set(names()) };
  }

  /** Ends one actor, if it runs. */
  protected async end(actor: string, why: 'moved' | 'closing'): Promise<void> {
    await this.#live.get(actor)?.end(why);
  }

  /** Handles a request about an actor. If there is no such actor, the answer comes at once. */
  #command(job: JobView, role: ActorRole, key: string, listener: MessageListener): void {
    const { kind, order } = role;
    const { answer } = this.#options;
    const told = (down: ActorDown): void => answer(job, down);
    if (order === 'delete' || order === 'wake') return this.#tend(job, role, key, listener);
    if (order === 'list')
      return void this.#settle(job, `${kind}/…`, this.#lifecycle.list(kind, this.#roleOf(kind)?.rules, job.task.args));
    if (order === 'snapshot') return void this.#moveSnapshot(job, `${kind}/${key}`);
    if (order === 'read') return this.#read(job, role, key, listener);
    if (logOrders.has(order ?? '')) return void this.#logCommands.perform(order as LogOrder, kind, key, job).then(told);
    if (order === 'link') return this.#link(job, role, key, told);
    const actor = this.#live.get(`${kind}/${key}`);
    if (order === 'exit') {
      actor?.exit(job, readExit(job.task.args));
      return told({ reason: 'told' });
    }
    // A durable actor lives where its log is, which need not be its home.
    const stays = order === 'vacate' || (order === 'move' && !this.#options.logs.isShared);
    if (stays && role.rules.durable) return told({ reason: 'none' });
    const ends = order === 'move' || order === 'vacate';
    if (ends) this.#snapshotCommands?.leaves(`${kind}/${key}`);
    // It may still be trying to store its last snapshot.
    if (ends && actor?.isDown === true) return void actor.end('moved').then(() => told({ reason: 'none' }));
    if (actor === undefined || actor.isDown) return told({ reason: 'none' });
    this.#actorOfJob.set(job, actor);
    actor.watch(job, told);
    if (ends) void actor.end('moved');
  }

  async #moveSnapshot(job: JobView, name: string): Promise<void> {
    try {
      this.#options.answer(job, { reason: 'snapshot', ...(await this.#snapshotCommands?.perform(name, job)) });
    } catch (cause) {
      this.#options.fail(
        job,
        cause instanceof ClusterError ? cause : new ClusterError('unavailable', messageOf(cause), { cause }),
      );
    }
  }

  #link(job: JobView, role: ActorRole, key: string, told: (down: ActorDown) => void): void {
    const run = (): void => {
      const actor = this.#actor(role, key, job);
      if (!actor.isLinkable) return told({ reason: 'none' });
      this.#actorOfJob.set(job, actor);
      actor.link(job, readExit(job.task.args), told);
    };
    this.#withLog(job, role, key, { run, refuse: (error) => this.#options.fail(job, error) });
  }

  /** Handles the commands `delete` and `wake`. They start no actor. */
  #tend(job: JobView, role: ActorRole, key: string, listener: MessageListener): void {
    if (!role.rules.durable) throw notDurable(role.kind, 'deleted');
    if (this.#closing) throw new ClusterError('maintenance', 'The node is closing.');
    const name = `${role.kind}/${key}`;
    const withLog = (): Promise<void> => this.#settle(job, name, this.#lifecycle.tend(role, key, job.task.args));
    const run = (): Promise<void> | void => {
      const actor = this.#live.get(name);
      if (actor === undefined) return withLog();
      if (role.order === 'wake') return void this.#settle(job, name, actor.wake(job.task.args));
      // A deletion waits for earlier messages. It is also the way out for an actor that cannot start.
      const refuse = (error: ClusterError): void =>
        error.detail === 'gave up' ? void this.#options.logs.locks.take(name, withLog) : listener.refuse(error);
      return this.#enter(job, { ...listener, refuse }, role, key);
    };
    this.#withLog(job, role, key, { run, refuse: listener.refuse });
  }

  #read(job: JobView, role: ActorRole, key: string, { refuse }: MessageListener): void {
    if (!role.rules.durable) throw notDurable(role.kind, 'read');
    const name = `${role.kind}/${key}`;
    this.#withLog(job, role, key, {
      run: () => this.#settle(job, name, this.#lifecycle.read(name, job.task.args)),
      refuse,
    });
  }

  #settle(job: JobView, name: string, work: Promise<ActorDown>): Promise<void> {
    const { answer, fail } = this.#options;
    return work.then(
      (result) => answer(job, result),
      (error: unknown) => fail(job, error instanceof ClusterError ? error : unusable(name, error)),
    );
  }

  async #renew(actor: LiveActor): Promise<void> {
    const { kind, key } = actor.info;
    await actor.end('reloaded');
    const { logs } = this.#options;
    await logs.locks.take(`${kind}/${key}`, async () => {
      const role = this.#roleOf(kind);
      // Its log may have left meanwhile, or its kind is durable only now.
      if (role?.rules.durable && !(await logs.has(`${kind}/${key}`).catch(() => false))) return;
      if (role !== undefined && hasSnapshots(role.rules) && this.#hasLeft(`${kind}/${key}`)) return;
      if (role !== undefined && !this.#closing && this.#evictor.has(keepsState(role.rules)))
        this.#actor(role, key, actor);
    });
  }

  #roleOf(kind: string): ActorRole | undefined {
    for (const { actor } of this.#options.executors.jobs.values()) if (actor?.kind === kind) return actor;
    return undefined;
  }

  /** `cause`: the request that needs the actor, or its predecessor before a reload. */
  #actor({ kind, rules }: ActorRole, key: string, cause: JobView | LiveActor): LiveActor {
    const name = `${kind}/${key}`;
    const known = this.#live.get(name);
    if (known !== undefined) return known;
    if (this.#closing) throw new ClusterError('maintenance', 'The node is closing.');
    const [lifecycle, evictor] = [this.#lifecycle, this.#evictor];
    evictor.enter(keepsState(rules));
    const ended = hasSnapshots(rules)
      ? this.#snapshotCommands?.register(name, (): Promise<void> => made.end('moved'))
      : undefined;
    const forget = (): void => {
      ended?.();
      if (this.#live.delete(name)) evictor.leave(keepsState(rules));
      // While the node drains, its log may be on its way.
      if (!this.#closing) lifecycle.sweeper.ended(name);
    };
    const newRules = (): ActorRules | undefined => this.#roleOf(kind)?.rules;
    const asked = cause instanceof LiveActor ? this.#pins.get(cause) : pinOf(cause);
    const pin = hasSnapshots(rules) ? asked : undefined;
    // With the spread first, V8 would give the options of each actor a hidden class of their own.
    const made: LiveActor = new LiveActor({
      kind,
      key,
      pin,
      rules,
      lifecycle,
      evictor,
      newRules,
      forget,
      ...this.#options,
    });
    if (pin !== undefined) this.#pins.set(made, pin);
    this.#live.set(name, made);
    return made;
  }
}

/** The continuations of a request that needs its actor. */
interface PendingEntry {
  /** Later requests wait for its promise. */
  readonly run: () => Promise<void> | void;
  readonly refuse: (error: ClusterError) => void;
}

function pinOf({ task }: JobView): Pin | undefined {
  return isPinned(task.shard) ? 'named' : undefined;
}

function mixedPins(name: string): ClusterError {
  const text = `The actor ${name} is called both with and without the option node, and each form has its own snapshot. Pass node in all its calls or in none, or use two keys.`;
  return new ClusterError('bad_options', text, { detail: 'node' });
}

function roleOf({ entry }: JobView): ActorRole {
  if (entry.actor !== undefined) return entry.actor;
  throw new ClusterError('unknown_job', `The job "${entry.name}" does not belong to an actor.`);
}

function unusable(name: string, cause: unknown): ClusterError {
  const text = messageOf(cause);
  return new ClusterError('unavailable', `The log of actor ${name} cannot be used: ${text}`, { cause });
}

/**
 * The listener for a message with an idempotency key. The executor finds the key in the address, and knows the replies.
 * @throws ClusterError `bad_options` if the message cannot have a key
 */
function withKey({ entry, task }: JobView, told: MessageListener): MessageListener {
  if (entry.actor?.rules.durable !== true || entry.stream) {
    const text = `idempotencyKey needs a durable actor, and a handler that returns one value; got "${entry.name}".`;
    throw new ClusterError('bad_options', text, { detail: 'idempotencyKey' });
  }
  return {
    refuse: told.refuse,
    turn: (turn) => told.turn({ ...turn, address: task.shard }),
  };
}
