// Lets a chaos sweep pause the traffic between a service and its nodes at an exact step of a job.
import { queuesAt } from '@muster/queue/client';
import { formatRef, type Message } from '@muster/rexi';
import { MessageReader } from '../proxy/message-reader.ts';
import type { Proxy } from '../proxy/proxy.ts';
import type { Wire } from '../proxy/wire.ts';
import type { Step } from './plan.ts';

/** A job that the service has cast. */
export interface CastJob {
  readonly ref: string;
  readonly job: string;
  readonly node: string;
  end?: 'finished' | 'killed';
}

/** At these steps the message is held back. At the others it is the last one to arrive. */
const beforeArrival: ReadonlySet<Step> = new Set(['before-cast', 'between-casts', 'before-last-ack']);

/** Whether a connection is that of a service or its guardian. The runners of queues are coordinators too. */
export function isOfService({ role, from }: Wire): boolean {
  return (role === 'coordinator' || role === 'guardian') && !from.startsWith('queues-');
}

/** Reads the messages between the service and the nodes, and halts them at a step. */
export class Traffic {
  /** All incarnations of the service. */
  readonly incarnations: Set<string> = new Set();
  /** The jobs since `haltAt`, by reference. */
  readonly jobs: Map<string, CastJob> = new Map();
  /** The references of all jobs that have run to their end. */
  readonly answered: Set<string> = new Set();
  /** The names of the queues that the nodes have. */
  queues: ReadonlySet<string> = new Set();
  /** The node that most recently announced queues. */
  queueNode: string | undefined;
  /** The job at whose step the traffic was halted. */
  halted: CastJob | undefined;
  readonly #proxies: Proxy[] = [];
  /** The messages of nodes inside the service that wait for the release. Undefined: they are not held. */
  #held: (() => void)[] | undefined;
  readonly #streams: Set<string> = new Set();
  /** A job whose first answer halts the traffic. An earlier halt could outlast the lease while its executor starts. */
  #starting: CastJob | undefined;
  #latest: CastJob | undefined;
  #awaited: { readonly step: Step; readonly job: string | undefined } | undefined;

  watch(node: string, proxy: Proxy): void {
    this.#proxies.push(proxy);
    proxy.greet = (wire) => {
      const readers = { up: new MessageReader(), down: new MessageReader() };
      wire.tap = (direction, chunk) => {
        if (!isOfService(wire) || wire.role !== 'coordinator') return;
        const messages = readers[direction].take(chunk);
        const { incarnation } = wire;
        this.incarnations.add(incarnation);
        for (const message of messages) this.#read(message, node, (counter) => formatRef({ incarnation, counter }));
      };
    };
  }

  /** Reads a message of a node inside the service, which waits for `pass`. */
  ask(
    { node, incarnation, message }: { node: string; incarnation: string; message?: Message },
    pass: () => void,
  ): void {
    this.incarnations.add(incarnation);
    if (message) this.#read(message, node, (counter) => formatRef({ incarnation, counter }));
    if (this.#held) this.#held.push(pass);
    else pass();
  }

  /** When a job that is cast from now on reaches the step, holds all traffic of the service until `release`. The guardian's goes on. */
  haltAt(step: Step | undefined, job?: string): void {
    this.jobs.clear();
    this.halted = this.#latest = undefined;
    this.#awaited = step && { step, job };
  }

  /** Whether this is a message to a queue, such as `billing.add`. */
  isForQueue(job: string): boolean {
    return this.queues.has(job.split('.')[0] ?? '');
  }

  halt(): void {
    this.#starting = undefined;
    this.hold((wire) => isOfService(wire) && wire.role === 'coordinator');
  }

  hold(concerns: (wire: Wire) => boolean): void {
    this.#held ??= [];
    for (const proxy of this.#proxies) proxy.fault({ kind: 'hold' }, concerns);
  }

  release(): void {
    this.#awaited = this.#starting = undefined;
    for (const proxy of this.#proxies) proxy.heal();
    for (const pass of this.#held ?? []) pass();
    this.#held = undefined;
  }

  #read(message: Message, node: string, refOf: (counter: number) => string): void {
    const job = 'counter' in message ? this.jobs.get(refOf(message.counter)) : undefined;
    if (job && job === this.#starting && ['rows', 'reply', 'last', 'exit'].includes(message.type)) this.halt();
    switch (message.type) {
      case 'session-accepted': {
        const queues = queuesAt([{ jobs: message.jobs.map(({ name }) => name) }]);
        if (queues.length > 0) {
          this.queues = new Set(queues);
          this.queueNode = node;
        }
        return message.jobs.forEach(({ name, stream }) => stream && this.#streams.add(name));
      }
      case 'cast':
        return message.parts.forEach(({ counter }) => this.#cast({ ref: refOf(counter), job: message.job, node }));
      case 'stream-init':
        return this.#reach('after-init', job);
      case 'stream-start':
        return this.#reach('after-start', job);
      case 'rows':
        return this.#reach('mid-stream', job);
      case 'reply':
      case 'last':
        if (job) this.answered.add(job.ref);
        this.#reach('before-last-ack', job);
        return end(job, 'finished');
      case 'exit':
      case 'stream-cancel':
        return end(job, 'finished');
      case 'kill':
        return message.counters.forEach((counter) => end(this.jobs.get(refOf(counter)), 'killed'));
      default:
    }
  }

  #cast(cast: CastJob): void {
    // Muster's own orders, such as `kind.$where`, would take the faults that are meant for the user's jobs.
    if (cast.job.includes('.$')) return;
    this.jobs.set(cast.ref, cast);
    this.#reach('before-cast', cast);
    if (this.#latest?.job === cast.job && this.#latest.node !== cast.node) this.#reach('between-casts', cast);
    // A function starts without another message.
    if (!this.#streams.has(cast.job)) this.#reach('after-start', cast);
    this.#latest = cast;
  }

  #reach(step: Step, cast: CastJob | undefined): void {
    if (cast === undefined || this.#awaited?.step !== step || (this.#awaited.job ?? cast.job) !== cast.job) return;
    this.#awaited = undefined;
    this.halted = cast;
    if (step === 'after-start') this.#starting = cast;
    else if (beforeArrival.has(step)) this.halt();
    // The proxy forwards this chunk before the next tick.
    else process.nextTick(() => this.halt());
  }
}

/** Records how a job has ended. A kill counts even if it has crossed the job's result on the wire. */
function end(job: CastJob | undefined, how: 'finished' | 'killed'): void {
  if (job !== undefined && job.end !== 'killed') job.end = how;
}

/** Messages to actors and queues (`kind.handler`) start no job of their own, and are often meant to finish. */
export function isMessage({ job }: Pick<CastJob, 'job'>): boolean {
  return job.includes('.');
}
