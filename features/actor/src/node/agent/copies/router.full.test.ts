// Copies of a service under virtual time. Router, channel, sequence, ownership and directory are the real ones. The actors are scripted, and so is
// the database, which is slow, fails, and loses relay messages in silence. MUSTER_SEED=N repeats one run.
import type { VirtualClock } from '@muster/base/testing';
import { numbersFrom, virtualClock } from '@muster/base/testing';
import type { Log } from '@muster/log';
import { memoryLogs } from '@muster/log';
import { ClusterError, ValueCodec } from '@muster/rexi';
import { rounds } from '@muster/rexi/testing';
import { describe, expect, it, vi } from 'vitest';
import type { Executor, ExecutorEvents, JobEntry } from '../../../../../../packages/worker/src/contract/executor.ts';
import type { JobView } from '../../../../../../packages/worker/src/contract/views.ts';
import type { MessageListener } from '../life/message.ts';
import { DeadlockDetector } from './deadlock-detector.ts';
import { ActorOwnership } from './actor-ownership.ts';
import { PeerSequence } from './peer-sequence.ts';
import { RelayChannel } from './relay-channel.ts';
import type { Head, RelayMessage } from './relay.ts';
import { Router } from './router.ts';
import { InboundCall } from './inbound-call.ts';

type Bug = 'ignores-gaps' | 'sends-no-probe' | 'repeats-what-was-read' | 'starts-at-once' | 'breaks-for-each-outage';

/** A call, or a stream that reads a counter until the run ends. */
interface Message {
  readonly name: string;
  readonly actor: string;
  readonly caller: string;
  readonly isStream: boolean;
  runs: number;
  rows: number;
  /** `ok`, or the code of its error. */
  end?: string;
}

const codec = new ValueCodec();
const rules = { durable: true };
const jobs = new Map(
  ['add', 'follow'].map((handler) => {
    const name = `room.${handler}`;
    const isStream = handler === 'follow';
    return [name, { name, stream: isStream, actor: { kind: 'room', rules, concurrent: isStream } } as JobEntry];
  }),
);

class World {
  readonly clock: VirtualClock = virtualClock();
  readonly random: () => number;
  readonly bug: Bug | undefined;
  readonly store = memoryLogs();
  readonly copies: Copy[] = [];
  readonly messages: Map<string, Message> = new Map();
  readonly violations: Set<string> = new Set();
  /** The table `relay`. */
  rows: RelayMessage[] = [];
  /** Of the database, in each direction. */
  delayMs = 2;
  /** By caller and actor: the newest message that has run. */
  readonly #newest: Map<string, number> = new Map();

  constructor(seed: number, bug?: Bug) {
    this.random = numbersFrom(seed);
    this.bug = bug;
  }

  pick<T>(list: readonly T[]): T {
    return list[Math.floor(this.random() * list.length)]!;
  }

  delay(): Promise<void> {
    return new Promise((done) => this.clock.after(this.delayMs * (0.5 + this.random()), done));
  }

  get living(): Copy[] {
    return this.copies.filter(({ isKilled }) => !isKilled);
  }

  add(isOld = false): void {
    this.copies.push(new Copy(this, `c${this.copies.length}`, isOld));
  }

  send(isStream = this.random() < 0.05): Message {
    const caller = this.pick(this.living);
    const name = String(this.messages.size);
    const actor = this.pick(['a', 'b', 'c', 'd', 'e', 'f']);
    const message = { name, actor, caller: caller.address, isStream, runs: 0, rows: 0 };
    this.messages.set(name, message);
    caller.send(message);
    return message;
  }

  ran(message: Message, at: Copy): void {
    const pair = `${message.caller} ${message.actor}`;
    if ((message.runs += 1) > 1) this.violations.add('a message has run twice');
    if (Number(message.name) < (this.#newest.get(pair) ?? -1)) this.violations.add('a message has overtaken another');
    this.#newest.set(pair, Number(message.name));
    if (this.living.some((copy) => copy !== at && copy.live.has(`room/${message.actor}`)))
      this.violations.add('an actor runs in two copies');
  }
}

/** One node, with the wiring of `CopyActors`. `isOld`: it has no numbers, like one of 0.5. */
class Copy {
  readonly address: string;
  readonly live: Map<string, object> = new Map();
  /** What stops each handler that runs here, by its task. */
  readonly running: Map<number, { readonly actor: string; readonly stop: (error?: ClusterError) => void }> = new Map();
  isKilled = false;
  /** Until then, its relay fails. */
  failsUntil = 0;
  /** Until then, its relay does not look. */
  sleepsUntil = 0;
  readonly #world: World;
  readonly #router: Router;
  readonly #ownership: ActorOwnership;
  readonly #unsent: RelayMessage[] = [];
  readonly #collectors: (() => void)[] = [];
  readonly #own: Map<JobView, { end: (how: string) => void; executor?: Executor }> = new Map();
  #tasks = 0;

  constructor(world: World, address: string, isOld: boolean) {
    const { clock, bug } = world;
    this.#world = world;
    this.address = address;
    const common = { address, clock, wallClock: () => clock.now() };
    const fail = (job: JobView, error: ClusterError): void =>
      job instanceof InboundCall ? job.refuse(error) : this.#own.get(job)?.end(error.code);
    const deadlocks = new DeadlockDetector({ ...common, fail });
    const logs = { node: 'n', store: async () => ({ open: () => this.#slowLog() }) };
    const sequence = new PeerSequence({
      clock,
      send: (row) => void ((bug !== 'sends-no-probe' || row.head.is !== 'probe') && this.#unsent.push(row)),
      deliver: (head, body) => channel.received(head as never, body),
      broke: (other, why, read) => this.#router.broke(other, why, false, bug === 'repeats-what-was-read' ? 0 : read),
    });
    const channel: RelayChannel = new RelayChannel({
      ...common,
      sequence,
      beforeSending: (collect) => this.#collectors.push(collect),
      others: () => this.#ownership.others,
      heard: (from, relayCall) => this.#router.heard(from, relayCall),
      broke: (...news) => this.#router.broke(...news),
    });
    this.#ownership = new ActorOwnership({
      ...common,
      self: { version: 1, address, copy: address, node: 'n', ms: 7_000, pid: 1 },
      leaseMs: 5_000,
      works: true,
      executors: { jobs },
      logs,
      residents: { live: this.live, inUse: () => new Set(this.live.keys()) },
      waits: () => [],
      changed: () => this.#router.changed(),
      note: () => undefined,
      struckOff: () => {
        sequence.reset();
        channel.reset('struck off');
      },
    } as never);
    if (bug === 'starts-at-once') this.#ownership.membership.mayStart = () => true;
    this.#router = new Router({
      clock,
      fail,
      logs,
      channel,
      deadlocks,
      ownership: this.#ownership,
      nextTask: () => (this.#tasks += 1),
      entryOf: (job: string) => jobs.get(job),
      enter: (job: JobView, told: MessageListener) => this.#enter(job, told),
      leave: () => undefined,
    } as never);
    void this.#relay(sequence, channel, isOld || bug === 'ignores-gaps');
  }

  send(message: Message): void {
    const entry = jobs.get(message.isStream ? 'room.follow' : 'room.add')!;
    const shard = codec.pack({ actor: message.actor }).slice();
    const task = { id: (this.#tasks += 1), job: entry.name, ref: message.name, args: Buffer.from(message.name), shard };
    const job = { entry, task, hasReturned: false } as unknown as JobView;
    const own: { end: (how: string) => void; executor?: Executor } = {
      end: (how) => {
        if (message.end !== undefined || this.isKilled) return;
        message.end = how;
        this.#own.delete(job);
        this.#router.leave(job);
      },
    };
    this.#own.set(job, own);
    const events = {
      taken: () => undefined,
      reply: () => own.end('ok'),
      rows: (_task: number, _count: number, batch: Uint8Array) => {
        if (Buffer.from(batch).toString() !== String((message.rows += 1)))
          this.#world.violations.add('a stream has skipped rows');
      },
      stopped: () => own.end('ok'),
      exited: () => own.end('executor_lost'),
    } as unknown as ExecutorEvents;
    this.#router.enter(job, {
      refuse: ({ code }) => own.end(code),
      turn: ({ executor }) => (own.executor = executor).run(task, events),
    });
  }

  stopStreams(): void {
    for (const [{ entry, task }, { executor }] of this.#own) if (entry.stream) executor?.abort(task.id, 'enough');
  }

  /** The actors of this node. A message begins at once. */
  #enter(job: JobView, told: MessageListener): void {
    const { clock } = this.#world;
    const message = this.#world.messages.get(Buffer.from(job.task.args).toString())!;
    const name = `room/${message.actor}`;
    if (!this.live.has(name)) this.#start(name);
    const run: Executor['run'] = ({ id }, events) => {
      this.#world.ran(message, this);
      let rows = 0;
      const step = (): void => {
        if (!message.isStream) return stop(() => events.reply(id, Uint8Array.of(1), []));
        events.rows(id, 1, Buffer.from(String((rows += 1))));
        timer = clock.after(400, step);
      };
      let timer = clock.after(this.#world.random() * 30, step);
      const stop = (tell: () => void): void => {
        timer.cancel();
        if (this.running.delete(id)) tell();
      };
      const end = (error?: ClusterError): void =>
        error ? events.exited(error.text, undefined as never) : events.stopped(id);
      this.running.set(id, { actor: name, stop: (error) => stop(() => end(error)) });
      events.taken(id);
    };
    const abort = (id: number): void => clock.soon(() => this.running.get(id)?.stop());
    told.turn({ executor: { run, abort } as unknown as Executor, actor: 1, failed: () => undefined });
  }

  #start(name: string): void {
    const halt = (): void => {
      for (const { actor, stop } of this.running.values())
        if (actor === name) stop(new ClusterError('executor_lost', 'moved'));
    };
    const end = (): void => {
      actor.isLeaving = true;
      this.#world.clock.after(50, () => {
        halt();
        this.live.delete(name);
      });
    };
    const actor = { info: { kind: 'room' }, mayMove: true, isLeaving: false, halt, end };
    this.live.set(name, actor);
  }

  #slowLog(): Log {
    const log = this.#world.store.open('copies');
    const append: Log['append'] = async (...given) => {
      await this.#world.delay();
      if (this.isKilled) throw new Error('The process is gone.');
      return log.append(...given).finally(() => this.#world.delay());
    };
    return new Proxy(log, { get: (_, name: 'end') => (name === ('append' as string) ? append : log[name]?.bind(log)) });
  }

  /** As `Relay` does. An exchange that fails may have had its effect. */
  async #relay(sequence: PeerSequence, channel: RelayChannel, isOld: boolean): Promise<void> {
    const world = this.#world;
    const { clock, random } = world;
    const rest = (ms: number): Promise<void> => new Promise((done) => clock.after(ms, done));
    for (; !this.isKilled; await rest(Math.max(40, this.sleepsUntil - clock.now()))) {
      for (const collect of this.#collectors.splice(0)) collect();
      const rows = this.#unsent.splice(0).filter(({ head }) => !isOld || head.id >= 0);
      await world.delay();
      const isFailing = clock.now() < this.failsUntil;
      const taken = isFailing && random() < 0.5 ? [] : this.#exchange(rows, isOld);
      await world.delay();
      if (isFailing) {
        this.#unsent.length = 0;
        this.#collectors.length = 0;
        sequence.reset();
        channel.failed('the database is away');
        await rest(460);
      } else if (!this.isKilled) for (const { head, body } of taken) sequence.received(head, body ?? Buffer.alloc(0));
    }
  }

  #exchange(rows: readonly RelayMessage[], isOld: boolean): RelayMessage[] {
    const world = this.#world;
    const plain = (head: Head): Head => ({ ...head, numbers: undefined as never });
    for (const { head, ...row } of rows) {
      const isPlain = isOld || (world.bug === 'breaks-for-each-outage' && head.is === 'break');
      world.rows.push({ ...row, head: { ...(isPlain ? plain(head) : head), notifier: this.address } });
    }
    const taken = world.rows.filter(({ to }) => to === this.address);
    world.rows = world.rows.filter(({ to }) => to !== this.address);
    return isOld ? taken.map((row) => ({ ...row, head: plain(row.head) })) : taken;
  }
}

const faults: Record<string, (world: World) => void> = {
  switchover: (world) => (world.rows = []),
  'lost message': (world) => world.rows.splice(Math.floor(world.random() * world.rows.length), 1),
  'late messages': (world) => (world.pick(world.living).sleepsUntil = world.clock.now() + world.random() * 4_000),
  'slow database': (world) => (world.delayMs = world.pick([2, 2, 75, 150])),
  'broken connection': (world) => (world.pick(world.living).failsUntil = world.clock.now() + world.random() * 1_500),
  outage: (world) => world.living.forEach((copy) => (copy.failsUntil = world.clock.now() + world.random() * 2_000)),
  'new copy': (world) => world.copies.length < 4 && world.add(),
  kill: (world) => world.living.length > 2 && (world.pick(world.living).isKilled = true),
};

/** Returns the promises that were broken. Beside a copy of 0.5, no relay message is lost in silence. */
async function simulate(
  seed: number,
  { bug, hasOld = false }: { bug?: Bug; hasOld?: boolean } = {},
): Promise<string[]> {
  const world = new World(seed, bug);
  const { clock, violations, messages } = world;
  const kinds = Object.keys(faults).filter((name) => !hasOld || !/switchover|lost/.test(name));
  for (const isOld of [false, hasOld]) world.add(isOld);
  await clock.pass(1_000);
  for (let step = 0; step < 120; step += 1) {
    for (let count = world.random() * 3; count > 1; count -= 1) world.send();
    await clock.pass(world.random() * 80);
    if (world.random() < 0.15) faults[world.pick(kinds)]!(world);
  }
  world.delayMs = 2;
  await clock.pass(12_000);
  for (const copy of world.living) copy.stopStreams();
  await clock.pass(100);
  if (!hasOld) world.rows = [];
  await clock.pass(8_000);
  const callers = world.living.map(({ address }) => address);
  for (const { end, runs, caller } of messages.values()) {
    if (end === undefined && callers.includes(caller)) violations.add('a message has no end');
    if (end === 'ok' && runs === 0) violations.add('a message was answered, and has not run');
  }
  if (!hasOld && world.living.some(({ running }) => running.size > 0)) violations.add('a handler runs for nobody');
  const last = Array.from({ length: 12 }, () => world.send(false));
  await clock.pass(3_000);
  if (last.some(({ end }) => end !== 'ok')) violations.add('a call fails after all faults');
  for (const copy of world.copies) copy.isKilled = true;
  return [...violations];
}

/** Both copies lose the database, and one of them notices that only seconds later, as when its connection was silent. */
async function afterOutage(bug?: Bug): Promise<(string | undefined)[]> {
  const world = new World(1, bug);
  const { clock } = world;
  for (const isOld of [false, false]) world.add(isOld);
  await clock.pass(1_000);
  for (let count = 0; count < 12; count += 1) world.send(false);
  await clock.pass(1_000);
  const [quick, slow] = world.copies as [Copy, Copy];
  quick.failsUntil = clock.now() + 100;
  slow.sleepsUntil = clock.now() + 5_000;
  await clock.pass(3_500);
  slow.failsUntil = slow.sleepsUntil + 100;
  const calls = Array.from({ length: 24 }, () => world.send(false)).filter(({ caller }) => caller === quick.address);
  await clock.pass(100);
  // The failing exchange must not take the relay messages, or their loss would be a reason to fail.
  const waiting = world.rows.splice(0);
  await clock.pass(1_600);
  world.rows.unshift(...waiting);
  await clock.pass(5_000);
  return [...new Set(calls.map(({ end }) => end))];
}

const seed = Number(process.env['MUSTER_SEED'] ?? NaN);
const seeds = Number.isNaN(seed) ? Array.from({ length: rounds(20) }, (_, at) => at + 1) : [seed];

describe('The router of actors', { timeout: 120_000 }, () => {
  it.each(seeds)('keeps its promises with lost and late relay messages, and a slow database: seed %i', async (each) => {
    expect(await simulate(each)).toEqual([]);
  });

  it('fails a message for a copy of 0.5 with version_mismatch', async () => {
    const world = new World(1);
    for (let count = 0; count < 2; count += 1) world.add();
    await world.clock.pass(1_000);
    using _ = vi.spyOn(ActorOwnership.prototype, 'destinationOf').mockReturnValue({ waitsFor: 'upgrade' });
    const call = world.send(false);
    await world.clock.pass(11_000);
    expect(call.end).toBe('version_mismatch');
  });

  it('refuses a message from a copy of 0.5 with version_mismatch, and does not run it', async () => {
    const world = new World(1);
    for (let count = 0; count < 2; count += 1) world.add();
    await world.clock.pass(1_000);
    const heard = Reflect.get(Router.prototype, 'heard');
    using _ = vi.spyOn(Router.prototype, 'heard').mockImplementation(function (this: Router, from, relayCall) {
      heard.call(
        this,
        from,
        relayCall.say === 'message' ? { ...relayCall, args: relayCall.args.slice(0, 1) } : relayCall,
      );
    });
    const calls = Array.from({ length: 12 }, () => world.send(false));
    await world.clock.pass(2_000);
    expect(new Set(calls.map(({ end, runs }) => `${end} ${runs}`))).toEqual(new Set(['ok 1', 'version_mismatch 0']));
  });

  it('lets no message pass one that the former copy of its actor has still to send back', async () => {
    // In this run, a copy sends two messages back one by one, while a third waits.
    expect(await simulate(9, { hasOld: true })).toEqual([]);
  });

  it('fails no call that was made after an outage, however late the other copy reports it', async () => {
    expect(await afterOutage()).toEqual(['ok']);
    expect(await afterOutage('breaks-for-each-outage')).toContain('executor_lost');
  });

  it('looks for the place of an actor, not of each message, and less often, while a burst waits for the database', async () => {
    const world = new World(1);
    world.delayMs = 3_000;
    world.add();
    const calls = Array.from({ length: 3_000 }, () => world.send(false));
    using destinationOf = vi.spyOn(ActorOwnership.prototype, 'destinationOf');
    await world.clock.pass(1_000);
    expect(destinationOf.mock.calls.length).toBeLessThan(50);
    world.delayMs = 2;
    await world.clock.pass(15_000);
    expect(new Set(calls.map(({ end }) => end))).toEqual(new Set(['ok']));
  });

  it.each([
    ['ignores-gaps', 'a stream has skipped rows'],
    ['sends-no-probe', 'a message has no end'],
    ['repeats-what-was-read', 'a message has run twice'],
    ['starts-at-once', 'an actor runs in two copies'],
  ] as const)('is caught with the planted bug %s', async (bug, violation) => {
    let found: string[] = [];
    for (let each = 1; each <= 40 && !found.includes(violation); each += 1) found = await simulate(each, { bug });
    expect(found).toContain(violation);
  });
});
