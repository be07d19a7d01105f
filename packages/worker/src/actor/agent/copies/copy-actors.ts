import type { PostgresOptions } from '@muster/backends/postgres';
import { messageOf, pause, within } from '@muster/base';
import { ClusterError, ValueCodec, workHandler } from '@muster/rexi';
import type { JobView, SessionView } from '../../../contract/views.ts';
import type { ActorsOptions } from '../actors-options.ts';
import { Actors } from '../actors.ts';
import { readAddress } from '../address.ts';
import type { MessageListener } from '../life/message.ts';
import type { Holder } from './claim.ts';
import { Claim } from './claim.ts';
import type { Head } from './relay.ts';
import { Relay, relayVersion } from './relay.ts';
import { Visit } from './visit.ts';

// Copies of a service embed their nodes, and share only a log store. One of them owns each queue.
//
//   Claim    says which one, in a log of that store
//   Relay    carries the packed messages of the others to it, and the answers back
//   Visit    is such a message at the owner
//
// None of them knows what a message means. Every message to a queue may be repeated, so one that is in doubt fails, and its caller sends it again.

export interface CopyOptions extends Pick<Holder, 'copy' | 'address'> {
  /** Undefined: the log store cannot carry messages. */
  readonly database: PostgresOptions | undefined;
}

/** A message of this node that waits for the claim, or for the answer of the owner `at`. */
interface Waiting {
  readonly job: JobView;
  readonly told: MessageListener;
  at?: Holder;
}

const queueKey = 'queue';
const queuePart = new ValueCodec().pack({ actor: queueKey });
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
  #relay: Relay | undefined;
  /** Visits pass for messages of this session, since a node starts no durable actor before a coordinator has introduced it. */
  #session: SessionView | undefined;
  #isClosing = false;

  constructor(options: ActorsOptions & CopyOptions) {
    super({
      ...options,
      fail: (job, error) => (job instanceof Visit ? job.refuse(error) : options.fail(job, error)),
      claim: (kind, ms) => this.#take(kind, ms),
    });
    this.#options = options;
  }

  override enter(job: JobView, told: MessageListener): void {
    const { entry, task } = job;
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

  override leave(job: JobView): void {
    const { id } = job.task;
    const to = this.#forget(id)?.at?.address;
    if (to !== undefined) this.#relay?.send({ to, head: { is: 'cancel', from: this.#options.address, id } });
    super.leave(job);
  }

  /** A queue that the jobs module no longer has is left to the other copies. */
  override renew(): void {
    super.renew();
    const kinds = new Set(Array.from(this.#options.executors.jobs.values(), ({ actor }) => actor?.kind));
    for (const [queue, claim] of this.#claims)
      if (!kinds.has(queue) && this.#claims.delete(queue)) void this.#stop(queue).then(() => claim.release());
  }

  /** Each queue is released as soon as it has ended, however long other actors take. */
  override async close(): Promise<void> {
    this.#isClosing = true;
    this.#relay?.close();
    this.#failWaiting('The node is closing.');
    const closed = super.close();
    const released = Array.from(this.#claims, async ([queue, claim]) => {
      await this.#stop(queue, 'closing');
      await within(claim.release(), { ms: releaseMs, clock: this.#options.clock });
    });
    await Promise.all([closed, ...released]);
  }

  #claimOf(queue: string, ms: number): Claim {
    const known = this.#claims.get(queue);
    if (known !== undefined) return known;
    const { logs, clock, copy, address, database } = this.#options;
    const claim: Claim = new Claim({
      open: async () => (await logs.store()).open(`/owner/${queue}`),
      self: { version: relayVersion, copy, address, ms },
      clock,
      changed: () => {
        this.#failWaiting(`The queue "${queue}" is moving to another copy of the service.`, queue);
        if (claim.stranger !== undefined) void this.#stop(queue);
      },
    });
    this.#claims.set(queue, claim);
    const failed = (error: unknown): void =>
      this.#failWaiting(`The copy of the service that owns the queue cannot be reached: ${messageOf(error)}`);
    const received = (head: Head, body: Uint8Array): void => this.#received(head, body);
    this.#relay ??= database && new Relay({ database, address, clock, received, failed });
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
    if (this.#relay === undefined) throw ownedElsewhere(queue, needsPostgres);
    if (owner.version > relayVersion)
      throw ownedElsewhere(queue, 'It runs a later version of Muster; upgrade this one.');
    waiting.at = owner;
    const head = { is: 'call', from: this.#options.address, id, queue, term: owner.term, job: job.entry.name } as const;
    this.#relay.send({ to: owner.address, head, body });
  }

  #forget(id: number): Waiting | undefined {
    const waiting = this.#waiting.get(id);
    this.#waiting.delete(id);
    return waiting;
  }

  /** Fails the messages that were sent to an owner. */
  #failWaiting(text: string, queue?: string): void {
    for (const [id, { job, at }] of this.#waiting)
      if (at !== undefined && (queue === undefined || queue === queueOf(job)))
        this.#forget(id)?.told.refuse(new ClusterError('unavailable', text));
  }

  #received(head: Head, body: Uint8Array): void {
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
      this.#relay?.send({ to, head: { is: 'error', id, code: code === 'maintenance' ? 'unavailable' : code, text } });
    const session = this.#session;
    if (session === undefined || claim?.isMine !== true || claim.holder?.term !== term)
      return refuse({ code: 'unavailable', text: `The queue "${queue}" has another owner by now.` });
    if (entry?.actor?.kind !== queue || entry.stream)
      return refuse({ code: 'unknown_job', text: `The copy of the service that owns the queue lacks "${job}".` });
    const task = { id: nextTask(), job, ref, args, shard: queuePart };
    const visit: Visit = new Visit({ session, entry, task }, (answer) => {
      this.#visits.delete(ref);
      if (answer instanceof Uint8Array) this.#relay?.send({ to, head: { is: 'reply', id }, body: answer });
      else if (answer !== undefined) refuse(answer);
      // The actor may be in the middle of a step.
      clock.soon(() => super.leave(visit));
    });
    this.#visits.set(ref, visit);
    try {
      super.enter(visit, { turn: visit.turn, refuse: visit.refuse });
    } catch (error) {
      visit.refuse(error as ClusterError);
    }
  }
}

function queueOf({ entry }: JobView): string {
  return entry.actor?.kind ?? '';
}

const needsPostgres =
  "Copies can share a queue only through PostgreSQL: give all of them logs: { kind: 'postgres', url }, or connect them to the same nodes. " +
  'This copy takes over when the other one has ended. If that was killed, as an earlier run of this program may have been, it takes up to 5 s.';

function ownedElsewhere(queue: string, todo: string): ClusterError {
  return new ClusterError('unavailable', `Another copy of the service owns the queue "${queue}". ${todo}`);
}
