// The queue as a durable actor: activations that may overlap, and the log that they share.
import { ClusterError } from '@muster/base';
import { LogCheck } from '@muster/actor/builtin';
import { seededEntropy } from '@muster/rexi/testing';
import { workHandler, type AddMessage, type Handlers, type WorkMessage } from '../../src/protocol.ts';
import { QueueOwner } from '../../src/state/queue-owner.ts';
import type { Fact } from '../../src/state/facts.ts';
import { valueOf } from '../../src/state/job.ts';
import type { Settings } from '../../src/state/settings.ts';
import { restoreInto, snapshotOf, type Snapshot } from '../../src/state/snapshot.ts';
import { Table } from '../../src/state/table.ts';
import { copy, type Ledger } from './ledger.ts';
import { down, Machine, type World } from './world.ts';

export const jobNames: readonly string[] = ['a', 'b'];

export class Activations {
  readonly world: World;
  readonly ledger: Ledger;
  readonly all: SimulatedActivation[] = [];
  /** The log. Only its owner can write. */
  owner: SimulatedActivation | undefined;
  snapshot: Snapshot | undefined;
  facts: Fact[] = [];
  /** True time until which the log does not answer. */
  awayUntil = 0;
  readonly #settings: Settings;
  /** A caller stays with an activation until a call fails. */
  readonly #known: Map<Machine, SimulatedActivation> = new Map();

  constructor(world: World, ledger: Ledger, settings: Settings) {
    this.world = world;
    this.ledger = ledger;
    this.#settings = settings;
  }

  get living(): SimulatedActivation[] {
    return this.all.filter(({ machine }) => !machine.isDead);
  }

  /** The activations before it are not told. It may come from a deployment with another lease. */
  begin(): SimulatedActivation {
    const lease = this.world.chance(0.8) ? this.#settings.lease : this.world.pick([1_000, 5_000]);
    const activation = new SimulatedActivation(this, { ...this.#settings, lease });
    this.all.push(activation);
    return activation;
  }

  call(from: Machine, handler: string, message: unknown, timeout: number): Promise<unknown> {
    const activation = this.#activationFor(from);
    return new Promise((resolve, reject) => {
      const left = new AbortController();
      const fail = (error: unknown): void => (this.#known.delete(from), timer.cancel(), reject(error));
      const timer = from.after(timeout, () => {
        fail(new ClusterError('timeout', 'No answer has come.'));
        this.world.carry(from, activation.machine, () => left.abort());
      });
      const back = (run: () => void): void => this.world.carry(activation.machine, from, run);
      this.world.carry(from, activation.machine, () =>
        activation.handle(handler as keyof Handlers, message as never, left.signal, {
          answer: (answer) => back(() => (timer.cancel(), resolve(answer))),
          fail: () => back(() => fail(down())),
        }),
      );
    });
  }

  #activationFor(from: Machine): SimulatedActivation {
    const { world, living } = this;
    let activation = this.#known.get(from);
    if (activation === undefined || activation.machine.isDead) activation = living.at(-1) ?? this.begin();
    if (!world.isCalm && living.length > 1 && world.chance(0.1)) activation = world.pick(living);
    this.#known.set(from, activation);
    return activation;
  }
}

interface Reply {
  answer(answer: unknown): void;
  fail(): void;
}

class SimulatedActivation {
  readonly machine: Machine;
  readonly #activations: Activations;
  readonly #settings: Settings;
  readonly #table: Table;
  readonly #log = new LogCheck(() => this.#saved());
  #queueOwner: QueueOwner | undefined;
  /** Messages that have come while it reads the log. */
  readonly #early: (() => void)[] = [];
  readonly #open: Set<Reply> = new Set();
  /** Requests to the log that are under way, in order, each with the answers that wait for it. */
  readonly #requests: { readonly perform: () => boolean; readonly waiting: (() => void)[] }[] = [];

  constructor(activations: Activations, settings: Settings) {
    this.machine = new Machine(activations.world, `activation ${activations.all.length + 1}`);
    this.#activations = activations;
    this.#settings = settings;
    this.#table = new Table(settings);
    this.#request(() => this.#takeLog());
    this.#whenSaved(() => this.#start());
  }

  #takeLog(): boolean {
    const { world, snapshot, facts } = this.#activations;
    world.tell(`${this.machine.name} takes the log, with a lease of ${this.#settings.lease}`);
    this.#activations.owner = this;
    const table = this.#table;
    if (snapshot !== undefined) restoreInto(table, copy(snapshot));
    try {
      for (const fact of facts) table.apply(fact);
    } catch (error) {
      world.check(false, `The log cannot be replayed: ${String(error)}`);
    }
    if (world.bug === 'a new activation does not wait for old leases')
      for (const lease of table.leases.values()) lease.holdMs = 0;
    if (world.bug === 'a new activation forgets how far its schedules were') table.schedules.clear();
    return true;
  }

  #start(): void {
    const [{ machine }, { world }] = [this, this.#activations];
    const isByWall = world.bug === 'the queue counts leases by the time of day';
    this.#queueOwner = new QueueOwner(this.#table, this.#settings, {
      entropy: seededEntropy(machine.name),
      names: jobNames,
      now: () => ({ monotonic: isByWall ? machine.wall() : machine.now(), wall: machine.wall() }),
      after: (ms, run) => machine.after(ms, run),
      record: (facts) => this.#record(copy(facts)),
    });
    for (const handle of this.#early.splice(0)) handle();
  }

  /** A write that is under way may still be saved. */
  kill(): void {
    this.#activations.world.tell(`${this.machine.name} ends`);
    this.machine.isDead = true;
    for (const reply of this.#open) reply.fail();
    this.#open.clear();
  }

  takeSnapshot(): void {
    if (this.#queueOwner === undefined) return;
    const snapshot = copy(snapshotOf(this.#table));
    this.#write(() => Object.assign(this.#activations, { snapshot, facts: [] }));
  }

  #record(facts: readonly Fact[]): void {
    const activations = this.#activations;
    this.#log.wrote();
    this.#write(() => facts.forEach((fact) => (activations.facts.push(fact), activations.ledger.saved(fact))));
  }

  #write(write: () => unknown): void {
    const activations = this.#activations;
    this.#request(() => {
      const mayWrite = activations.owner === this || activations.world.bug === 'a replaced activation can write';
      if (mayWrite) write();
      return mayWrite;
    });
  }

  /** Like `saved` of an actor's context. */
  #saved(): Promise<void> {
    const activations = this.#activations;
    if (activations.world.bug === 'a replaced activation answers as long as it writes nothing')
      return Promise.resolve();
    if (this.#requests.length === 0) this.#request(() => activations.owner === this);
    return new Promise((resolve) => this.#whenSaved(resolve));
  }

  #request(perform: () => boolean): void {
    if (this.#requests.push({ perform, waiting: [] }) === 1) this.#flush();
  }

  /** Requests that have gathered travel together. The log has them some time before the activation learns of that. */
  #flush(): void {
    const { world, awayUntil } = this.#activations;
    const latency = (): number => (!world.isCalm && world.chance(0.01) ? world.int(1_500) : 1 + world.int(4));
    const batch = [...this.#requests];
    world.clock.after(Math.max(0, awayUntil - world.clock.now()) + latency(), () => {
      if (this.machine.isDead && world.chance(0.5)) return;
      const isOwner = batch.every(({ perform }) => perform());
      this.machine.after(latency(), () => {
        if (!isOwner) return this.kill();
        this.#requests.splice(0, batch.length);
        if (this.#requests.length > 0) this.#flush();
        for (const { waiting } of batch) for (const run of waiting) run();
      });
    });
  }

  #whenSaved(run: () => void): void {
    if (this.#requests.length === 0) run();
    else this.#requests.at(-1)!.waiting.push(run);
  }

  handle(handler: keyof Handlers, message: never, signal: AbortSignal, reply: Reply): void {
    const [queueOwner, { world }] = [this.#queueOwner, this.#activations];
    this.#open.add(reply);
    if (queueOwner === undefined) return void this.#early.push(() => this.handle(handler, message, signal, reply));
    const send = (answer: unknown): void => void (this.#open.delete(reply) && reply.answer(answer));
    const handle = (): unknown => {
      if (handler === workHandler) return queueOwner.work(this.#heard(message), signal);
      if (handler === 'watch') return queueOwner.watch(message, signal);
      if (handler === 'add') return queueOwner.add(this.#added(message));
      return handler === 'value' ? this.#value(message) : queueOwner[handler](message);
    };
    this.#log.strict(handle).then(
      (answer) =>
        world.bug === 'answers do not wait for the log' ? send(answer) : this.#whenSaved(() => send(answer)),
      (error: unknown) => world.check(false, `The handler ${handler} has thrown ${(error as Error).stack}`),
    );
  }

  #value({ id, of }: Parameters<Handlers['value']>[0]): unknown {
    const job = this.#table.find(id);
    const value = of === 'args' ? job?.args : job?.history?.result;
    return value === undefined
      ? { refused: 'not_found', detail: 'it has just been removed' }
      : valueOf(value as string);
  }

  #added(message: AddMessage): AddMessage {
    if (this.#activations.world.bug === 'the queue does not recognise a repeated add') this.#table.senders.clear();
    return message;
  }

  #heard(message: WorkMessage): WorkMessage {
    const { serial, ended } = message;
    const fenceOf = (id: string): number => this.#table.open.get(id)?.history?.run?.fence ?? 0;
    switch (this.#activations.world.bug) {
      case 'the queue leaves no time for a kill':
        return { ...message, dying: 0 };
      case 'the queue waits for a silent runner for ever':
        return { ...message, dying: 1e9 };
      case 'the queue takes back jobs that are on their way':
        return { ...message, settled: serial - 1 };
      case 'the queue takes the end of an earlier attempt':
        return { ...message, ended: ended.map((end) => ({ ...end, fence: fenceOf(end.id) })) };
      default:
        return message;
    }
  }
}
