import type { ActorInfo, ActorsOptions } from './actors-options.ts';
import type { ActorFacts } from '@muster/rexi';
import { ClusterError } from '@muster/rexi';
import type { ActorRole, JobEntry } from '../executor/executor.ts';
import type { HandOver } from '../node/hand-over.ts';
import type { Job } from '../node/jobs/job.ts';
import { LiveActor } from './live-actor.ts';
import type { MessageListener } from './live-actor.ts';
import { readAddress } from './address.ts';
import { LogOrders } from './log-orders.ts';
import type { LogOrder } from './actor-order.ts';
import { logOrders } from './actor-order.ts';
import type { ActorDown } from './orders.ts';
import { orderEntry, readExit } from './orders.ts';
import type { ActorRules } from './rules.ts';

/** Maximum number of actors per node, including starting and ending ones. */
const maxActors = 10_000;

/** The actors of a node by kind and key. They belong to no session, but their messages do. */
export class Actors implements HandOver {
  readonly name = 'actors';
  readonly #options: ActorsOptions;
  readonly #live: Map<string, LiveActor> = new Map();
  readonly #of: Map<Job, LiveActor> = new Map();
  /** Messages to durable actors that wait until the node knows whether it has the log. */
  readonly #entering: Set<Job> = new Set();
  readonly #logOrders: LogOrders;
  #closing = false;

  constructor(options: ActorsOptions) {
    this.#options = options;
    const end = async (actor: string): Promise<void> => this.#live.get(actor)?.end('moved');
    this.#logOrders = new LogOrders({ ...options, end });
  }

  /** All actors that were started and not forgotten. */
  get all(): ActorInfo[] {
    return [...this.#live.values()].map(({ info }) => info);
  }

  /** What observers are told of them, those with the most waiting messages first. */
  facts(kind?: string): ActorFacts[] {
    const chosen = [...this.#live.values()].filter(({ info }) => kind === undefined || info.kind === kind);
    return chosen.map(({ facts }) => facts).sort((a, b) => b.waiting - a.waiting || b.running - a.running);
  }

  /**
   * Adds a message. Reports when it can run, or why it cannot. `leave` must be called afterwards in any case.
   * @throws ClusterError `bad_options` for a cast without an actor; `overloaded`, `maintenance`
   */
  enter(job: Job, told: MessageListener): void {
    const { key } = readAddress(job.task.shard, job.entry.name);
    if (job.entry.actor?.order !== undefined) return this.#order(job, job.entry.actor, key);
    if (this.#closing) throw new ClusterError('maintenance', 'The node is closing.');
    const role = roleOf(job);
    if (role.rules.durable && !this.#live.has(`${role.kind}/${key}`)) void this.#enterDurable(job, told, role, key);
    else this.#enter(job, told, role, key);
  }

  #enter(job: Job, told: MessageListener, role: ActorRole, key: string): void {
    const actor = this.#actor(role, key);
    this.#of.set(job, actor);
    actor.enter(job, told);
  }

  async #enterDurable(job: Job, told: MessageListener, role: ActorRole, key: string): Promise<void> {
    const name = `${role.kind}/${key}`;
    this.#entering.add(job);
    try {
      const isHere = await this.#options.logs.has(name);
      if (!this.#entering.delete(job)) return;
      if (!isHere)
        throw new ClusterError('maintenance', `The log of actor ${name} is not on this node.`, { detail: 'elsewhere' });
      this.#enter(job, told, role, key);
    } catch (error) {
      this.#entering.delete(job);
      told.refuse(error instanceof ClusterError ? error : unusable(name, error));
    }
  }

  /** The message has ended or was cancelled. */
  leave(job: Job): void {
    this.#entering.delete(job);
    this.#of.get(job)?.leave(job);
    this.#of.delete(job);
  }

  /** The job entry for a request about an actor. Undefined: it is another job. */
  orderEntry(job: string): JobEntry | undefined {
    return orderEntry(job, this.#options.executors.jobs.values());
  }

  /**
   * The node has a new jobs module. Actors with snapshots or logs restart with it when no message is running. Others
   * would lose their state, so they keep the old one until they end. Actors whose kind was removed end.
   */
  renew(): void {
    for (const actor of this.#live.values())
      if (actor.keeps || this.#roleOf(actor.info.kind) === undefined) void this.#renew(actor);
  }

  /** Ends each actor when no message is running. Waiting messages are refused, so that they reach its next node. */
  async handOver(): Promise<void> {
    await this.close();
    const roles = Array.from(this.#options.executors.jobs.values(), ({ actor }) => actor);
    await this.#logOrders.givenAway(new Set(roles.flatMap((role) => (role?.rules.durable ? [role.kind] : []))));
  }

  /** Ends all actors with their `terminate`. Resolves when none is left. */
  async close(): Promise<void> {
    this.#closing = true;
    await Promise.all([...this.#live.values()].map((actor) => actor.end('closing')));
  }

  /** Handles a request about an actor. If there is no such actor, the answer comes at once. */
  #order(job: Job, role: ActorRole, key: string): void {
    const { kind, order } = role;
    const { answer } = this.#options;
    const told = (down: ActorDown): void => answer(job, down);
    if (logOrders.has(order ?? ''))
      return void this.#logOrders.perform(order as LogOrder, kind, key, job.task.args).then(told);
    const actor = order === 'link' ? this.#actor(role, key) : this.#live.get(`${kind}/${key}`);
    if (order === 'exit') {
      actor?.exit(job, readExit(job.task.args));
      return told({ reason: 'told' });
    }
    if (actor === undefined || actor.isDown) return told({ reason: 'none' });
    this.#of.set(job, actor);
    if (order === 'link') return actor.link(job, readExit(job.task.args), told);
    actor.watch(job, told);
    if (order === 'move') void actor.end('moved');
  }

  async #renew(actor: LiveActor): Promise<void> {
    const { kind, key } = actor.info;
    await actor.end('reloaded');
    const role = this.#roleOf(kind);
    if (role !== undefined && !this.#closing && this.#live.size < maxActors) this.#actor(role, key);
  }

  #roleOf(kind: string): ActorRole | undefined {
    for (const { actor } of this.#options.executors.jobs.values()) if (actor?.kind === kind) return actor;
    return undefined;
  }

  #actor({ kind, rules }: ActorRole, key: string): LiveActor {
    const name = `${kind}/${key}`;
    const known = this.#live.get(name);
    if (known !== undefined) return known;
    if (this.#closing) throw new ClusterError('maintenance', 'The node is closing.');
    if (this.#live.size >= maxActors)
      throw new ClusterError('overloaded', `The node already has ${maxActors} actors, the maximum.`);
    const forget = (): void => void this.#live.delete(name);
    const newRules = (): ActorRules | undefined => this.#roleOf(kind)?.rules;
    const made = new LiveActor({ ...this.#options, kind, key, rules, newRules, forget });
    this.#live.set(name, made);
    return made;
  }
}

function roleOf({ entry }: Job): ActorRole {
  if (entry.actor !== undefined) return entry.actor;
  throw new ClusterError('unknown_job', `The job "${entry.name}" does not belong to an actor.`);
}

function unusable(name: string, cause: unknown): ClusterError {
  const text = cause instanceof Error ? cause.message : String(cause);
  return new ClusterError('unavailable', `The log of actor ${name} cannot be used: ${text}`, { cause });
}
