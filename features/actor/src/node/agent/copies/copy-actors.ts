import type { PostgresOptions } from '@muster/backends/postgres';
import { messageOf, pause, within } from '@muster/base';
import { ClusterError, ValueCodec, workHandler, type Keyring } from '@muster/rexi';
import type { Failure, JobView, SessionView } from '@muster/worker/extension';
import { commandEntry } from '../../define/commands.ts';
import type { ActorsOptions } from '../actors-options.ts';
import { Actors } from '../actors.ts';
import { readAddress } from '../address.ts';
import type { MessageListener } from '../life/message.ts';
import type { Snapshot, Snapshots } from '../snapshots/snapshots.ts';
import type { QueueOwner } from './queue-lease.ts';
import { QueueLease } from './queue-lease.ts';
import type { ActorSearch, FoundActors } from '../search/search.ts';
import { joinFound } from '../search/search.ts';
import { CopySearch } from './copy-search.ts';
import { DeadlockDetector } from './deadlock-detector.ts';
import type { Head } from './relay.ts';
import { goesToFirstUser, ActorOwnership } from './actor-ownership.ts';
import { PeerSequence } from './peer-sequence.ts';
import { RelayChannel } from './relay-channel.ts';
import { Relay, relayVersion } from './relay.ts';
import { Router } from './router.ts';
import type { CopyChoices } from './sharing.ts';
import { sharingOf } from './sharing.ts';
import type { CallEvent, Refused } from './inbound-call.ts';
import { InboundCall } from './inbound-call.ts';

// `CopyActors` extends a node's `Actors`, so that several copies of a service can share their actors and queues.
// The copies embed their nodes, and share only a log store. One copy owns each queue, and each actor.
//
//   QueueLease       elects the owner of a queue, in a `LeaseLog` of that store
//   Membership       renews each node's lease in another log, which gives the `ActorDirectory`
//   ActorOwnership   decides from that directory where each actor runs
//   Router           sends a message there; once it has begun, a `RemoteExecutor` represents it at the caller
//   InboundCall      represents it at the owner
//   RelayChannel     batches the method calls between the two
//   PeerSequence     numbers relay messages, to detect losses
//   Relay            carries them through a PostgreSQL table
//
// None of them interprets a message. Every message to a queue may be repeated, so one whose outcome is unknown fails,
// and its caller retries.

export interface CopyOptions extends Pick<QueueOwner, 'copy' | 'address'> {
  readonly keyring: Keyring;
  /** Undefined: the log store cannot carry messages. */
  readonly database: PostgresOptions | undefined;
  /** Undefined: only coordinators decide where actors run, and an actor's log fences any second activation. */
  readonly choices: CopyChoices | undefined;
}

/** A message of this node that waits for the queue's lease to be read, or for the answer of the owner `at`. */
interface Waiting {
  readonly job: JobView;
  readonly told: MessageListener;
  at?: QueueOwner;
}

/** The parts with which a node shares actors other than queues. */
interface Shared {
  readonly ownership: ActorOwnership;
  readonly channel: RelayChannel;
  readonly router: Router;
  readonly search: CopySearch;
}

const queueKey = 'queue';
const codec = new ValueCodec();
const queuePart = codec.pack({ actor: queueKey });
/** The commands that must reach the node of their actor. */
const routedCommands: ReadonlySet<string | undefined> = new Set([undefined, 'down', 'link', 'exit', 'delete', 'wake']);
const releaseMs = 1_000;
/** How long the first messages to another copy wait for a runner of this one. */
const runnerMs = 5_000;

/**
 * The actors of a node whose service may run as several copies. Forwards each message to the copy that owns its actor
 * or queue.
 */
export class CopyActors extends Actors {
  readonly #options: ActorsOptions & CopyOptions;
  readonly #leases: Map<string, QueueLease> = new Map();
  /** By the number of their task. */
  readonly #waiting: Map<number, Waiting> = new Map();
  readonly #inboundCalls: Map<string, InboundCall> = new Map();
  /** By queue: the wait for the first message of a runner. */
  readonly #runners: Map<string, { readonly heard: AbortController; readonly over: Promise<void> }> = new Map();
  readonly #sequence: PeerSequence;
  #relay: Relay | undefined;
  /**
   * Inbound calls use this session, because a node starts no durable actor before a coordinator has brought the roster.
   */
  #session: SessionView | undefined;
  #shared: Shared | undefined;
  #isClosing = false;
  #left: Promise<void> | undefined;

  constructor(options: ActorsOptions & CopyOptions) {
    const { snapshots } = options;
    const of: Snapshots['of'] = (name, pin) => this.#guarded(name, snapshots.of(name, pin));
    super({
      ...options,
      snapshots: { of, close: () => snapshots.close(), ...(snapshots.copies && { copies: snapshots.copies }) },
      fail: (job, error) => (job instanceof InboundCall ? job.refuse(error) : options.fail(job, error)),
      answer: (job, down) =>
        job instanceof InboundCall
          ? job.done(down instanceof Uint8Array ? down : codec.pack(down))
          : options.answer(job, down),
      claim: (kind, ms) => this.#take(kind, ms),
      lacksLease: (kind) => this.#shared?.ownership.lacksLease(kind) === true,
      runsHere: (kind, key) => (this.#shared?.ownership.destinationOf({ kind, key }) ?? 'here') === 'here',
    });
    this.#options = options;
    this.#sequence = new PeerSequence({
      clock: options.clock,
      send: (message) => this.#openRelay()?.send(message),
      deliver: (head, body) => this.#received(head, body),
      broke: (address, why, read) => {
        this.#giveUpQueueMessages(why, address);
        this.#shared?.router.broke(address, why, false, read);
      },
    });
    this.#share();
  }

  /** A node joins the directory once its jobs module has actors other than queues. */
  #share(): void {
    const { choices, executors, clock, copy, address, logs } = this.#options;
    if (choices === undefined || this.#shared !== undefined) return this.#shared?.ownership.renew();
    const kinds = [...executors.jobs.values()].flatMap(({ actor }) => actor?.rules ?? []);
    if (!kinds.some((rules) => rules.isOwn !== true || goesToFirstUser(rules))) return;
    const sharing = sharingOf(choices);
    const deadlocks = new DeadlockDetector(this.#options);
    const ownership: ActorOwnership = new ActorOwnership({
      ...this.#options,
      ...sharing,
      self: { ...sharing.self, version: relayVersion, copy, address, node: logs.node },
      residents: this.residents,
      waits: () => deadlocks.waits,
      changed: () => (this.#relay === undefined && ownership.others.length > 0 && this.#openRelay(), router.changed()),
      struckOff: () => {
        const why = 'this copy was cut off from the database, or blocked';
        this.#resetRelay(why);
        channel.reset(why);
      },
    });
    const channel: RelayChannel = new RelayChannel({
      clock,
      address,
      sequence: this.#sequence,
      beforeSending: (collect) => this.#openRelay()?.beforeSending(collect),
      others: () => ownership.others,
      heard: (from, call) => search.heard(from, call) || router.heard(from, call),
      broke: (...event) => router.broke(...event),
    });
    const router: Router = new Router({
      ...this.#options,
      ownership,
      channel,
      deadlocks,
      enter: (job, told) => super.enter(job, told),
      leave: (job) => super.leave(job),
      entryOf: (job) => executors.jobs.get(job) ?? commandEntry(job, executors.jobs.values()),
    });
    const search: CopySearch = new CopySearch({ clock, channel, inMemory: (query) => this.searchMemory(query) });
    this.#shared = { ownership, channel, router, search };
  }

  /** Includes the actors in the memory of other copies, so that each copy gives the same list. */
  override async search(query: ActorSearch): Promise<FoundActors> {
    if (this.#shared === undefined) return super.search(query);
    const { ownership, search } = this.#shared;
    const members = [...ownership.membership.directory.members.values()];
    const others = members.filter(({ copy }) => copy !== this.#options.copy);
    return joinFound(await Promise.all([super.search(query), ...others.map((one) => search.ask(one, query))]), query);
  }

  #guarded(name: string, snapshot: Snapshot): Snapshot {
    return this.#shared?.ownership.guarded(name, snapshot) ?? snapshot;
  }

  override enter(job: JobView, told: MessageListener): void {
    const { entry, task } = job;
    const { ownership, router } = this.#shared ?? {};
    const isShared = entry.actor && routedCommands.has(entry.actor.order) && ownership?.shares(entry.actor.rules);
    if (isShared && !this.#isClosing && router !== undefined)
      return router.isNeeded || ownership?.lacksLease(entry.actor?.kind ?? '') === true
        ? router.enter(job, told)
        : router.enterAlone(job, told);
    const ms = entry.actor?.order === undefined && !this.#isClosing ? entry.actor?.rules.claimMs : undefined;
    if (ms === undefined || readAddress(task.shard, entry.name).key !== queueKey) return super.enter(job, told);
    const lease = this.#leaseOf(queueOf(job), ms);
    this.#session ??= job.session;
    const waiting = { job, told };
    this.#waiting.set(task.id, waiting);
    const route = (): void => void (this.#waiting.has(task.id) && this.#route(waiting, lease.foreignOwner));
    lease.firstRead.then(() => this.#afterRunnerPolls(job, lease, route)).catch(told.refuse);
  }

  /**
   * Delays messages to another copy's queue until a runner of this copy has polled. In a deployment, the owner learns
   * of new jobs from the runners of the new copy. Until then it would refuse to add them.
   */
  #afterRunnerPolls(job: JobView, { foreignOwner }: QueueLease, route: () => void): Promise<void> | void {
    const queue = queueOf(job);
    let runner = this.#runners.get(queue);
    if (runner === undefined) {
      const heard = new AbortController();
      runner = { heard, over: pause(runnerMs, { clock: this.#options.clock, signal: heard.signal }) };
      this.#runners.set(queue, runner);
    }
    if (job.entry.name !== `${queue}.${workHandler}`) return foreignOwner ? runner.over.then(route) : route();
    runner.heard.abort(null);
    route();
  }

  override follow(job: JobView): void {
    this.#shared?.router.follow(job);
  }

  override leave(job: JobView): void {
    const { id } = job.task;
    const to = this.#forget(id)?.at?.address;
    if (to !== undefined) this.#sequence.send({ to, head: { is: 'cancel', from: this.#options.address, id } });
    this.#shared?.router.leave(job);
    super.leave(job);
  }

  /** A queue that the jobs module no longer has is left to the other copies. */
  override renew(): void {
    super.renew();
    this.#share();
    const kinds = new Set(Array.from(this.#options.executors.jobs.values(), ({ actor }) => actor?.kind));
    for (const [queue, lease] of this.#leases)
      if (!kinds.has(queue) && this.#leases.delete(queue)) void this.#stop(queue).then(() => lease.release());
  }

  /** Each queue is released as soon as it has ended, however long other actors take. */
  override async close(): Promise<void> {
    this.#isClosing = true;
    this.#failWaiting('The node is closing.');
    const closed = super.close();
    this.#shared?.ownership.close();
    this.#shared?.router.endParked();
    const released = Array.from(this.#leases, async ([queue, lease]) => {
      await this.#stop(queue, 'closing');
      await within(lease.release(), { ms: releaseMs, clock: this.#options.clock });
    });
    await Promise.all([(this.#left ??= closed.then(() => this.#leaveDirectory())), ...released]);
  }

  /** The last answers are sent first, or the other nodes would consider their messages lost. */
  async #leaveDirectory(): Promise<void> {
    const limits = { ms: releaseMs, clock: this.#options.clock, holdsProcess: true };
    await this.#shared?.router.close();
    if (this.#shared !== undefined && this.#relay !== undefined) await within(this.#relay.flush(), limits);
    this.#relay?.close();
    if (this.#shared !== undefined) await within(this.#shared.ownership.membership.leave(), limits);
  }

  #openRelay(): Relay | undefined {
    const { database, address, clock, note } = this.#options;
    if (this.#relay !== undefined || database === undefined) return this.#relay;
    const failed = (error: unknown, isUnsent: boolean): void => {
      this.#resetRelay(messageOf(error));
      this.#shared?.channel.failed(messageOf(error), isUnsent);
    };
    const stuck = (error: unknown): void => {
      // A database that is away has its own warning.
      if (this.#shared?.ownership.membership.isHeld !== false) note('relay-stuck', { why: messageOf(error) });
    };
    const received = (head: Head, body: Uint8Array): void => this.#sequence.received(head, body);
    this.#relay = new Relay({ database, address, clock, received, failed, stuck });
    return this.#relay;
  }

  #resetRelay(why: string): void {
    this.#sequence.reset();
    this.#giveUpQueueMessages(why);
  }

  /** Fails the queue messages exchanged with one node, or with all. Their callers retry. */
  #giveUpQueueMessages(why: string, address?: string): void {
    const text = `The copy of the service that owns the queue cannot be reached: ${why}`;
    this.#failWaiting(text, ({ at }) => address === undefined || at?.address === address);
    if (address === undefined) return;
    for (const [ref, inbound] of this.#inboundCalls) if (ref.startsWith(`${address}/`)) inbound.cancel();
  }

  #leaseOf(queue: string, ms: number): QueueLease {
    const known = this.#leases.get(queue);
    if (known !== undefined) return known;
    const { logs, clock, copy, address, keyring, sessions } = this.#options;
    const lease: QueueLease = new QueueLease({
      open: async () => (await logs.store()).open(`/owner/${queue}`),
      self: { version: relayVersion, copy, address, ms },
      side: () => ({ secrets: keyring.fingerprints, coordinators: sessions().filter((one) => !one.lostBy).length }),
      clock,
      changed: () => {
        this.#failWaiting(
          `The queue "${queue}" has changed its owner among the copies of the service. The next owner reads its log first, which takes longer the more the queue keeps.`,
          ({ job }) => queueOf(job) === queue,
        );
        if (lease.foreignOwner !== undefined) void this.#stop(queue);
      },
    });
    this.#leases.set(queue, lease);
    this.#openRelay();
    return lease;
  }

  async #take(queue: string, ms: number): Promise<void> {
    const lease = this.#isClosing ? this.#leases.get(queue) : this.#leaseOf(queue, ms);
    await lease?.take();
    if (lease?.isMine !== true) throw new ClusterError('unavailable', 'another copy of the service owns the queue');
  }

  /** Parked messages of other copies would delay the stop. Their senders see the lease change, and retry. */
  #stop(queue: string, why: 'moved' | 'closing' = 'moved'): Promise<void> {
    for (const inbound of this.#inboundCalls.values()) if (queueOf(inbound) === queue) inbound.cancel();
    return this.end(`${queue}/${queueKey}`, why);
  }

  /** @throws ClusterError */
  #route(waiting: Waiting, owner: QueueOwner | undefined): void {
    const { job, told } = waiting;
    const { id, args: body } = job.task;
    if (owner === undefined || this.#isClosing) {
      this.#forget(id);
      return super.enter(job, told);
    }
    const queue = queueOf(job);
    if (this.#relay === undefined)
      throw ownedElsewhere(queue, owner.copy === this.#options.copy ? needsSecret : needsPostgres);
    if (owner.version > relayVersion)
      throw ownedElsewhere(queue, 'It runs a later version of Muster; upgrade this one.');
    waiting.at = owner;
    const head = { is: 'call', from: this.#options.address, id, queue, term: owner.term, job: job.entry.name } as const;
    this.#sequence.send({ to: owner.address, head, body }, isPoll(job.entry.name));
  }

  #forget(id: number): Waiting | undefined {
    const waiting = this.#waiting.get(id);
    this.#waiting.delete(id);
    return waiting;
  }

  /** Fails the messages that were sent to an owner. */
  #failWaiting(text: string, isMeant: (waiting: Waiting) => boolean = () => true): void {
    for (const [id, waiting] of this.#waiting)
      if (waiting.at !== undefined && isMeant(waiting))
        this.#forget(id)?.told.refuse(new ClusterError('unavailable', text));
  }

  #received(head: Head, body: Uint8Array): void {
    if (head.is === 'word' || head.is === 'piece' || head.is === 'break')
      return this.#shared?.channel.received(head, body);
    if (head.is === 'call') return this.#accept(head, body);
    if (head.is === 'cancel') return this.#inboundCalls.get(`${head.from}/${head.id}`)?.cancel();
    const waiting = this.#forget(head.id);
    if (head.is === 'error') waiting?.told.refuse(new ClusterError(head.code, head.text));
    else if (waiting !== undefined) this.#options.answer(waiting.job, body);
  }

  #accept({ from: to, id, queue, term, job }: Extract<Head, { is: 'call' }>, args: Uint8Array): void {
    const { executors, nextTask, clock } = this.#options;
    const [lease, entry, ref] = [this.#leases.get(queue), executors.jobs.get(job), `${to}/${id}`];
    // `maintenance` would send the caller to another node of its own copy.
    const refuse = ({ code, text }: Pick<ClusterError, 'code' | 'text'>): void =>
      void this.#sequence.send({
        to,
        head: { is: 'error', id, code: code === 'maintenance' ? 'unavailable' : code, text },
      });
    const session = this.#session;
    if (session === undefined || lease?.isMine !== true || lease.owner?.term !== term)
      return refuse({ code: 'unavailable', text: `The queue "${queue}" has another owner by now.` });
    if (entry?.actor?.kind !== queue || entry.stream)
      return refuse({ code: 'unknown_job', text: `The copy of the service that owns the queue lacks "${job}".` });
    const task = { id: nextTask(), job, ref, args, shard: queuePart };
    const tell = (event: CallEvent, first?: unknown): void => {
      if (event === 'reply')
        this.#sequence.send({ to, head: { is: 'reply', id }, body: Buffer.from(first as Uint8Array) }, isPoll(job));
      else if (event === 'refused') refuse(first as Refused);
      else if (event === 'failed') refuse({ code: (first as Failure).code, text: (first as Failure).message });
      else if (event === 'exited')
        refuse({ code: 'executor_lost', text: `The process of the queue has ended: ${String(first)}` });
    };
    const over = (): void => {
      this.#inboundCalls.delete(ref);
      // The actor may be in the middle of a step.
      clock.soon(() => super.leave(inbound));
    };
    const inbound: InboundCall = new InboundCall({ session, entry, task, clock, tell, over });
    this.#inboundCalls.set(ref, inbound);
    try {
      super.enter(inbound, { turn: inbound.turn, refuse: inbound.refuse });
    } catch (error) {
      inbound.refuse(error as ClusterError);
    }
  }
}

/** A runner polls for work continuously, and repeats a poll that gets no answer. */
function isPoll(job: string): boolean {
  return job.endsWith(`.${workHandler}`);
}

function queueOf({ entry }: JobView): string {
  return entry.actor?.kind ?? '';
}

const needsSecret = 'It is a node that shares no secret with this one: give all nodes the same.';
const needsPostgres =
  "Copies can share a queue only through PostgreSQL: give all of them logs: { kind: 'postgres', url }, or connect them to the same nodes. " +
  'This copy takes over when the other one has ended. If that was killed, as an earlier run of this program may have been, it takes up to 5 s.';

function ownedElsewhere(queue: string, todo: string): ClusterError {
  return new ClusterError('unavailable', `Another copy of the service owns the queue "${queue}". ${todo}`);
}
