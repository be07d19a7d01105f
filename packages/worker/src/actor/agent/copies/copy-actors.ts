import type { PostgresOptions } from '@muster/backends/postgres';
import { messageOf, pause, within } from '@muster/base';
import { ClusterError, ValueCodec, workHandler, type Keyring } from '@muster/rexi';
import type { Failure } from '../../../contract/executor.ts';
import type { JobView, SessionView } from '../../../contract/views.ts';
import { orderEntry } from '../../define/orders.ts';
import type { ActorsOptions } from '../actors-options.ts';
import { Actors } from '../actors.ts';
import { readAddress } from '../address.ts';
import type { MessageListener } from '../life/message.ts';
import type { Snapshot, Snapshots } from '../snapshots/snapshots.ts';
import type { Holder } from './claim.ts';
import { Claim } from './claim.ts';
import { Deadlocks } from './deadlocks.ts';
import type { Head } from './relay.ts';
import { goesToFirstUser, Hosting } from './hosting.ts';
import { Numbering } from './numbering.ts';
import { Post } from './post.ts';
import { Relay, relayVersion } from './relay.ts';
import { Router } from './router.ts';
import type { CopyChoices } from './sharing.ts';
import { sharingOf } from './sharing.ts';
import type { News, Refused } from './visit.ts';
import { Visit } from './visit.ts';

// Copies of a service embed their nodes, and share only a log store. One of them owns each queue, and each actor.
//
//   Claim            says which one has a queue, in a `ClaimLog` of that store
//   Membership       has a claim for each node in another; from that `Roll`, `Hosting` knows where each actor runs
//   Relay            carries the packed messages of the others to the owner, and the answers back
//   Numbering        notices when it has lost some
//   Visit            is such a message at the owner
//   Router           sends the messages of actors; `RemoteExecutor` is one that has begun, at its caller
//
// None of them knows what a message means. Every message to a queue may be repeated, so one that is in doubt fails, and its caller sends it again.

export interface CopyOptions extends Pick<Holder, 'copy' | 'address'> {
  readonly keyring: Keyring;
  /** Undefined: the log store cannot carry messages. */
  readonly database: PostgresOptions | undefined;
  /** Undefined: coordinators alone decide where actors run, and their logs fence the others. */
  readonly choices: CopyChoices | undefined;
}

/** A message of this node that waits for the claim, or for the answer of the owner `at`. */
interface Waiting {
  readonly job: JobView;
  readonly told: MessageListener;
  at?: Holder;
}

const queueKey = 'queue';
const codec = new ValueCodec();
const queuePart = codec.pack({ actor: queueKey });
/** The orders that need the node of their actor. */
const routedOrders: ReadonlySet<string | undefined> = new Set([undefined, 'down', 'link', 'exit', 'delete', 'wake']);
const releaseMs = 1_000;
/** How long the first messages to another copy wait for a runner of this one. */
const runnerMs = 5_000;

/** The actors of a node whose service may run several times. */
export class CopyActors extends Actors {
  readonly #options: ActorsOptions & CopyOptions;
  readonly #claims: Map<string, Claim> = new Map();
  /** By the number of their task. */
  readonly #waiting: Map<number, Waiting> = new Map();
  readonly #visits: Map<string, Visit> = new Map();
  /** By queue: the wait for the first message of a runner. */
  readonly #runners: Map<string, { readonly heard: AbortController; readonly over: Promise<void> }> = new Map();
  readonly #numbering: Numbering;
  #relay: Relay | undefined;
  /** Visits pass for messages of this session, since a node starts no durable actor before a coordinator has introduced it. */
  #session: SessionView | undefined;
  #shared: { readonly hosting: Hosting; readonly post: Post; readonly router: Router } | undefined;
  #isClosing = false;
  #left: Promise<void> | undefined;

  constructor(options: ActorsOptions & CopyOptions) {
    const { snapshots } = options;
    const of: Snapshots['of'] = (name, pin) => this.#guarded(name, snapshots.of(name, pin));
    super({
      ...options,
      snapshots: { of, close: () => snapshots.close(), ...(snapshots.copies && { copies: snapshots.copies }) },
      fail: (job, error) => (job instanceof Visit ? job.refuse(error) : options.fail(job, error)),
      answer: (job, down) =>
        job instanceof Visit
          ? job.done(down instanceof Uint8Array ? down : codec.pack(down))
          : options.answer(job, down),
      claim: (kind, ms) => this.#take(kind, ms),
      lacksLease: (kind) => this.#shared?.hosting.lacksLease(kind) === true,
      runsHere: (kind, key) => (this.#shared?.hosting.placeOf({ kind, key }) ?? 'here') === 'here',
    });
    this.#options = options;
    this.#numbering = new Numbering({
      clock: options.clock,
      send: (letter) => this.#openRelay()?.send(letter),
      deliver: (head, body) => this.#received(head, body),
      broke: (address, why, read) => {
        this.#giveUpQueueMessages(why, address);
        this.#shared?.router.broke(address, why, false, read);
      },
    });
    this.#share();
  }

  /** A node joins the roll once its jobs module has actors other than queues. */
  #share(): void {
    const { choices, executors, clock, copy, address, logs } = this.#options;
    if (choices === undefined || this.#shared !== undefined) return this.#shared?.hosting.renew();
    const kinds = [...executors.jobs.values()].flatMap(({ actor }) => actor?.rules ?? []);
    if (!kinds.some((rules) => rules.isOwn !== true || goesToFirstUser(rules))) return;
    const sharing = sharingOf(choices);
    const deadlocks = new Deadlocks(this.#options);
    const hosting: Hosting = new Hosting({
      ...this.#options,
      ...sharing,
      self: { ...sharing.self, version: relayVersion, copy, address, node: logs.node },
      residents: this.residents,
      waits: () => deadlocks.waits,
      changed: () => (this.#relay === undefined && hosting.others.length > 0 && this.#openRelay(), router.changed()),
      struckOff: () => {
        const why = 'this copy was cut off from the database, or blocked';
        this.#resetLetters(why);
        post.reset(why);
      },
    });
    const post: Post = new Post({
      clock,
      address,
      numbering: this.#numbering,
      beforeSending: (collect) => this.#openRelay()?.beforeSending(collect),
      others: () => hosting.others,
      heard: (from, word) => router.heard(from, word),
      broke: (...news) => router.broke(...news),
    });
    const router: Router = new Router({
      ...this.#options,
      hosting,
      post,
      deadlocks,
      enter: (job, told) => super.enter(job, told),
      leave: (job) => super.leave(job),
      entryOf: (job) => executors.jobs.get(job) ?? orderEntry(job, executors.jobs.values()),
    });
    this.#shared = { hosting, post, router };
  }

  #guarded(name: string, snapshot: Snapshot): Snapshot {
    return this.#shared?.hosting.guarded(name, snapshot) ?? snapshot;
  }

  override enter(job: JobView, told: MessageListener): void {
    const { entry, task } = job;
    const { hosting, router } = this.#shared ?? {};
    const isShared = entry.actor && routedOrders.has(entry.actor.order) && hosting?.shares(entry.actor.rules);
    if (isShared && !this.#isClosing && router !== undefined)
      return router.isNeeded || hosting?.lacksLease(entry.actor?.kind ?? '') === true
        ? router.enter(job, told)
        : router.enterAlone(job, told);
    const ms = entry.actor?.order === undefined && !this.#isClosing ? entry.actor?.rules.claimMs : undefined;
    if (ms === undefined || readAddress(task.shard, entry.name).key !== queueKey) return super.enter(job, told);
    const claim = this.#claimOf(queueOf(job), ms);
    this.#session ??= job.session;
    const waiting = { job, told };
    this.#waiting.set(task.id, waiting);
    const route = (): void => void (this.#waiting.has(task.id) && this.#route(waiting, claim.stranger));
    claim.looked.then(() => this.#behindRunner(job, claim, route)).catch(told.refuse);
  }

  /** In a deployment, the owner learns of new jobs from the runners of the new copy. Until then it would refuse to add them. */
  #behindRunner(job: JobView, { stranger }: Claim, route: () => void): Promise<void> | void {
    const queue = queueOf(job);
    let runner = this.#runners.get(queue);
    if (runner === undefined) {
      const heard = new AbortController();
      runner = { heard, over: pause(runnerMs, { clock: this.#options.clock, signal: heard.signal }) };
      this.#runners.set(queue, runner);
    }
    if (job.entry.name !== `${queue}.${workHandler}`) return stranger ? runner.over.then(route) : route();
    runner.heard.abort(null);
    route();
  }

  override follow(job: JobView): void {
    this.#shared?.router.follow(job);
  }

  override leave(job: JobView): void {
    const { id } = job.task;
    const to = this.#forget(id)?.at?.address;
    if (to !== undefined) this.#numbering.send({ to, head: { is: 'cancel', from: this.#options.address, id } });
    this.#shared?.router.leave(job);
    super.leave(job);
  }

  /** A queue that the jobs module no longer has is left to the other copies. */
  override renew(): void {
    super.renew();
    this.#share();
    const kinds = new Set(Array.from(this.#options.executors.jobs.values(), ({ actor }) => actor?.kind));
    for (const [queue, claim] of this.#claims)
      if (!kinds.has(queue) && this.#claims.delete(queue)) void this.#stop(queue).then(() => claim.release());
  }

  /** Each queue is released as soon as it has ended, however long other actors take. */
  override async close(): Promise<void> {
    this.#isClosing = true;
    this.#failWaiting('The node is closing.');
    const closed = super.close();
    this.#shared?.hosting.close();
    this.#shared?.router.endParked();
    const released = Array.from(this.#claims, async ([queue, claim]) => {
      await this.#stop(queue, 'closing');
      await within(claim.release(), { ms: releaseMs, clock: this.#options.clock });
    });
    await Promise.all([(this.#left ??= closed.then(() => this.#leaveRoll())), ...released]);
  }

  /** The last answers come first, or the others would take their messages for lost. */
  async #leaveRoll(): Promise<void> {
    const limits = { ms: releaseMs, clock: this.#options.clock, holdsProcess: true };
    await this.#shared?.router.close();
    if (this.#shared !== undefined && this.#relay !== undefined) await within(this.#relay.flush(), limits);
    this.#relay?.close();
    if (this.#shared !== undefined) await within(this.#shared.hosting.membership.leave(), limits);
  }

  #openRelay(): Relay | undefined {
    const { database, address, clock, note } = this.#options;
    if (this.#relay !== undefined || database === undefined) return this.#relay;
    const failed = (error: unknown, isUnsent: boolean): void => {
      this.#resetLetters(messageOf(error));
      this.#shared?.post.failed(messageOf(error), isUnsent);
    };
    const stuck = (error: unknown): void => {
      // A database that is away has its own warning.
      if (this.#shared?.hosting.membership.isHeld !== false) note('relay-stuck', { why: messageOf(error) });
    };
    const received = (head: Head, body: Uint8Array): void => this.#numbering.received(head, body);
    this.#relay = new Relay({ database, address, clock, received, failed, stuck });
    return this.#relay;
  }

  #resetLetters(why: string): void {
    this.#numbering.reset();
    this.#giveUpQueueMessages(why);
  }

  /** Those with one node, or with all. Their callers repeat them. */
  #giveUpQueueMessages(why: string, address?: string): void {
    const text = `The copy of the service that owns the queue cannot be reached: ${why}`;
    this.#failWaiting(text, ({ at }) => address === undefined || at?.address === address);
    if (address === undefined) return;
    for (const [ref, visit] of this.#visits) if (ref.startsWith(`${address}/`)) visit.cancel();
  }

  #claimOf(queue: string, ms: number): Claim {
    const known = this.#claims.get(queue);
    if (known !== undefined) return known;
    const { logs, clock, copy, address, keyring, sessions } = this.#options;
    const claim: Claim = new Claim({
      open: async () => (await logs.store()).open(`/owner/${queue}`),
      self: { version: relayVersion, copy, address, ms },
      side: () => ({ secrets: keyring.fingerprints, coordinators: sessions().filter((one) => !one.lostBy).length }),
      clock,
      changed: () => {
        this.#failWaiting(
          `The queue "${queue}" is moving to another copy of the service.`,
          ({ job }) => queueOf(job) === queue,
        );
        if (claim.stranger !== undefined) void this.#stop(queue);
      },
    });
    this.#claims.set(queue, claim);
    this.#openRelay();
    return claim;
  }

  async #take(queue: string, ms: number): Promise<void> {
    const claim = this.#isClosing ? this.#claims.get(queue) : this.#claimOf(queue, ms);
    await claim?.take();
    if (claim?.isMine !== true) throw new ClusterError('unavailable', 'another copy of the service owns the queue');
  }

  /** Parked messages of other copies would delay the end. Their senders see the claim change, and repeat them. */
  #stop(queue: string, why: 'moved' | 'closing' = 'moved'): Promise<void> {
    for (const visit of this.#visits.values()) if (queueOf(visit) === queue) visit.cancel();
    return this.end(`${queue}/${queueKey}`, why);
  }

  /** @throws ClusterError */
  #route(waiting: Waiting, owner: Holder | undefined): void {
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
    this.#numbering.send({ to: owner.address, head, body }, isPoll(job.entry.name));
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
      return this.#shared?.post.received(head, body);
    if (head.is === 'call') return this.#visit(head, body);
    if (head.is === 'cancel') return this.#visits.get(`${head.from}/${head.id}`)?.cancel();
    const waiting = this.#forget(head.id);
    if (head.is === 'error') waiting?.told.refuse(new ClusterError(head.code, head.text));
    else if (waiting !== undefined) this.#options.answer(waiting.job, body);
  }

  #visit({ from: to, id, queue, term, job }: Extract<Head, { is: 'call' }>, args: Uint8Array): void {
    const { executors, nextTask, clock } = this.#options;
    const [claim, entry, ref] = [this.#claims.get(queue), executors.jobs.get(job), `${to}/${id}`];
    // `maintenance` would send the caller to another node of its own copy.
    const refuse = ({ code, text }: Pick<ClusterError, 'code' | 'text'>): void =>
      void this.#numbering.send({
        to,
        head: { is: 'error', id, code: code === 'maintenance' ? 'unavailable' : code, text },
      });
    const session = this.#session;
    if (session === undefined || claim?.isMine !== true || claim.holder?.term !== term)
      return refuse({ code: 'unavailable', text: `The queue "${queue}" has another owner by now.` });
    if (entry?.actor?.kind !== queue || entry.stream)
      return refuse({ code: 'unknown_job', text: `The copy of the service that owns the queue lacks "${job}".` });
    const task = { id: nextTask(), job, ref, args, shard: queuePart };
    const tell = (news: News, first?: unknown): void => {
      if (news === 'reply')
        this.#numbering.send({ to, head: { is: 'reply', id }, body: Buffer.from(first as Uint8Array) }, isPoll(job));
      else if (news === 'refused') refuse(first as Refused);
      else if (news === 'failed') refuse({ code: (first as Failure).code, text: (first as Failure).message });
      else if (news === 'exited')
        refuse({ code: 'executor_lost', text: `The process of the queue has ended: ${String(first)}` });
    };
    const over = (): void => {
      this.#visits.delete(ref);
      // The actor may be in the middle of a step.
      clock.soon(() => super.leave(visit));
    };
    const visit: Visit = new Visit({ session, entry, task, clock, tell, over });
    this.#visits.set(ref, visit);
    try {
      super.enter(visit, { turn: visit.turn, refuse: visit.refuse });
    } catch (error) {
      visit.refuse(error as ClusterError);
    }
  }
}

/** A runner asks for work all the time, and repeats a question that gets no answer. */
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
