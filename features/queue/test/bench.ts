import { ClusterError } from '@muster/base';
import { ValueCodec } from '@muster/rexi';
import { seededEntropy, virtualClock, type VirtualClock } from '@muster/rexi/testing';
import { settingsOf, type QueueOptions } from '../src/actor/declaration.ts';
import type { Queue } from '../src/client/queue.ts';
import { Queues } from '../src/client/queues.ts';
import type { Ended, Outcome, Start, WorkAnswer, WorkMessage } from '../src/protocol.ts';
import { QueueOwner } from '../src/state/queue-owner.ts';
import type { Fact } from '../src/state/facts.ts';
import { valueOf } from '../src/state/job.ts';
import { restoreInto, snapshotOf, type Snapshot } from '../src/state/snapshot.ts';
import { Table } from '../src/state/table.ts';
import { packValue } from '../src/values.ts';

const codec = new ValueCodec({ limits: { bytes: 2 ** 30, items: 2 ** 30 } });
const copy = <T>(value: T): T => codec.unpack(codec.pack(value)) as T;

export const sources = ['log', 'snapshot'] as const;
export const done = (result?: unknown): Outcome => ({ is: 'completed', result: packValue(result, 'result') });
export const threw = (message = 'no'): Outcome => ({ is: 'failed', error: { name: 'Error', message } });
export const crashed: Outcome = { is: 'crashed', error: { name: 'ClusterError', message: 'died' } };
export const argsOf = ({ args }: Start): unknown => codec.unpack(args as Uint8Array);

/** A queue and its real handle on virtual time, with a log in memory. The test plays the runners. */
export class Bench {
  readonly clock: VirtualClock = virtualClock();
  readonly queue: Queue;
  table!: Table;
  owner!: QueueOwner;
  /** Whether messages of the handle get through, and their answers. */
  link: 'up' | 'down' | 'one way' = 'up';
  /** Whether large values are gone, as from a store that evicts. */
  hasLostValues = false;
  /** By how many ms the time of day is wrong. */
  offset = 0;
  /** Whether the queue refuses the questions that one of 0.6 does not know. */
  isOld = false;
  /** The messages that the handle has sent, by their handlers. */
  readonly sent: string[] = [];
  readonly #epoch: number;
  #options: QueueOptions;
  #snapshot: Snapshot | undefined;
  #log: (readonly Fact[])[] = [];
  #activation = 0;
  #handles = 0;

  constructor(options: QueueOptions = {}, start = '2027-01-01T00:00:00Z') {
    this.#epoch = Date.parse(start);
    this.#options = options;
    this.restart();
    this.queue = this.queueIn(undefined);
  }

  /** The handle that the job of this attempt has, or else a service. */
  queueIn(attempt: Start | undefined): Queue {
    return new Queues({
      clock: this.clock,
      entropy: seededEntropy(attempt === undefined ? 'handle' : `handle ${(this.#handles += 1)}`),
      actor: () => ({ call: (handler, message) => this.#call(handler, copy(message) as never) }),
      unpack: (bytes) => codec.unpack(bytes),
      queued: attempt && { ...attempt, queue: 'uploads' },
    }).get('uploads');
  }

  get now(): number {
    return this.#epoch + this.clock.now() + this.offset;
  }

  /** Ends the activation of the queue. Time may pass before `restart`. */
  stop(): void {
    this.#activation += 1;
  }

  /** Begins a new activation from the log, perhaps with other code. */
  restart(options: QueueOptions = this.#options): void {
    this.#options = options;
    const activation = (this.#activation += 1);
    this.table = this.replayed();
    this.owner = new QueueOwner(this.table, settingsOf(options), {
      entropy: seededEntropy(activation),
      names: ['a', 'b'],
      now: () => ({ monotonic: this.clock.now(), wall: this.now }),
      after: (ms, run) => this.clock.after(ms, () => activation === this.#activation && run()),
      record: (facts) => void this.#log.push(copy(facts)),
    });
  }

  /** Begins a new activation from the whole log, or from a snapshot that is taken now. */
  restartFrom(source: (typeof sources)[number]): void {
    if (source === 'snapshot') this.snapshot();
    this.restart();
  }

  replayed(): Table {
    const table = new Table(settingsOf(this.#options));
    if (this.#snapshot !== undefined) restoreInto(table, copy(this.#snapshot));
    for (const facts of this.#log) for (const fact of copy(facts)) table.apply(fact);
    return table;
  }

  snapshot(): void {
    [this.#snapshot, this.#log] = [copy(snapshotOf(this.table)), []];
  }

  /** The result of a call of the handle, for which no time has to pass. */
  async soon<T>(call: Promise<T>): Promise<T> {
    call.catch(() => undefined);
    await this.clock.settle();
    return call;
  }

  async add(...given: Parameters<Queue['add']>): Promise<string> {
    return (await this.soon(this.queue.add(...given))).id;
  }

  runner(name = 'n1', jobs: readonly string[] = ['a', 'b']): PlayedRunner {
    return new PlayedRunner(this, name, jobs);
  }

  async #call(handler: string, message: never): Promise<unknown> {
    this.sent.push(handler);
    if (this.link === 'down') throw new ClusterError('down', 'The session is lost.');
    if (handler === 'value' && this.hasLostValues) return { refused: 'lost', detail: 'key' };
    const { id, of, op } = message as { id: string; of: string; op: string };
    if (this.isOld && ['add', 'wait', 'release'].includes(op)) return { refused: 'unsupported', detail: op };
    if (this.isOld && op === 'finished') delete (message as { ms?: number }).ms;
    const job = this.table.find(id);
    const answer = await (handler === 'value'
      ? valueOf((of === 'args' ? job!.args : job!.history!.result) as string)
      : this.owner[handler as 'add' | 'ask' | 'watch'](message));
    if (this.link === 'one way') throw new ClusterError('down', 'The session is lost.');
    return copy(answer);
  }
}

export class PlayedRunner {
  readonly held: Map<number, Start> = new Map();
  readonly #bench: Bench;
  readonly #name: string;
  readonly #jobs: readonly string[];
  #serial = 0;

  constructor(bench: Bench, name: string, jobs: readonly string[]) {
    this.#bench = bench;
    this.#name = name;
    this.#jobs = jobs;
  }

  /** Sends a message, and holds what its answer brings. */
  async say(parts: Partial<WorkMessage> = {}): Promise<WorkAnswer> {
    const answer = await this.#bench.owner.work(this.message(parts));
    for (const start of answer.start) this.held.set(start.fence, start);
    return answer;
  }

  message(parts: Partial<WorkMessage> = {}): WorkMessage {
    const serial = (this.#serial += 1);
    const who = { runner: this.#name, node: this.#name, serial, settled: serial - 1, dying: 10_000 };
    const holds = [...this.held.keys()];
    return {
      ...who,
      jobs: this.#jobs,
      holds,
      killing: [],
      waiting: [],
      ready: [],
      ended: [],
      progress: [],
      wait: false,
      ...parts,
    };
  }

  /** Takes jobs, and asks that they may begin. */
  async take(): Promise<readonly Start[]> {
    const { start } = await this.say();
    const ready = start.filter(({ asks }) => asks).map(({ fence }) => fence);
    if (ready.length > 0) await this.say({ waiting: ready, ready, jobs: [] });
    return start;
  }

  /** Reports an end, and takes nothing. */
  async end({ id, fence }: Pick<Ended, 'id' | 'fence'>, outcome: Outcome = done()): Promise<void> {
    this.held.delete(fence);
    await this.say({ ended: [{ id, fence, outcome }], jobs: [] });
  }

  /** Completes all that it gets, and returns their arguments in order. */
  async workOff(): Promise<unknown[]> {
    const all: unknown[] = [];
    for (let starts = await this.take(); starts.length > 0; starts = await this.take())
      for (const start of starts) {
        all.push(argsOf(start));
        await this.end(start);
      }
    return all;
  }
}
