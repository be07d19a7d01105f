import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { MemoryConnector, Store, StoreError } from '@muster/store';
import { consumerGroups, deadLetterGroup, deadLetterTopic, StreamConsumer, StreamProducer } from '../../src/index.ts';
import type { DeadLetter } from '../../src/consumer/dead-letters.ts';
import type { ConsumerGroup } from '../../src/consumer/open-consumers.ts';
import type { From } from '../../src/index.ts';
import { Aggregates, labelOf, type Label } from './aggregates.ts';
import { codeOf, Member } from './member.ts';
import { Model, type Start } from './model.ts';
import type { Program, Reading, Step, Stop } from './program.ts';
import { insist, isRetryable, numberIn, valueOf, World, type Kind, type Process } from './world.ts';

/** Programs run side by side, and `consumerGroups` tells them apart only by their topics. */
let topics = 0;
/** Milliseconds. Only for what hangs: a broker may need a minute to forget a reader. */
const patience = { silence: 150_000, removal: 90_000, lag: 5_000, producer: 600_000 };
/** Lines of history. A program that has more goes round in circles. */
const endless = 20_000;
/** Milliseconds after which a `close` may have given up on something. A loop gets no more for its event. */
const slowClose = 1_000;

export interface Outcome {
  /** The promises that were broken. */
  readonly broken: readonly string[];
  /** All that has happened. */
  readonly history: readonly string[];
}

/** Runs a program on servers of its own, and compares what happens with the model. */
export async function runProgram(program: Program, kind: Kind): Promise<Outcome> {
  const model = new Model(program);
  const world = await World.open(kind, ({ n, isCopy }) => isCopy || model.removed(n));
  const run = new Run(program, model, world);
  try {
    return await run.outcome();
  } finally {
    await world.close();
  }
}

interface Sender {
  readonly name: string;
  readonly process: Process;
  readonly producer: StreamProducer;
  readonly sent: number[];
  readonly isAggregating: boolean;
}

interface Reader {
  readonly name: string;
  readonly group: string;
  readonly reading: Reading;
  readonly process: Process;
  readonly consumer: StreamConsumer<Buffer>;
  readonly signs: readonly string[];
  readonly stopping: AbortController;
  readonly signal: AbortController;
  readonly running: Promise<void>;
}

class Run {
  readonly #topic = `t${(topics += 1)}`;
  /** The `store` of producers that name another one in `stores`. */
  readonly #unused = new MemoryConnector();
  /** Consumers that have been told to stop, and may still be open. */
  #stopping = 0;
  readonly #program: Program;
  readonly #model: Model;
  readonly #aggregates: Aggregates;
  readonly #world: World;
  readonly #history: string[] = [];
  readonly #began = performance.now();
  /** The producer in each place, once its predecessor has gone. Undefined: it has ended the topic. */
  readonly #places: (Promise<Sender> | undefined)[] = [];
  readonly #readers = new Set<Reader>();
  /** The groups that exist: the model's name for each name of the program. A group that was removed comes back as another. */
  readonly #groups = new Map<string, string>();
  readonly #background: Promise<unknown>[] = [];
  /** The signs of life of consumers that are gone. */
  readonly #signs: string[] = [];
  readonly #finale = new AbortController();
  readonly #over = new AbortController();
  #last: { readonly n: number; readonly position: string } | undefined;
  #serviceBackAt: number | undefined;
  #names = 0;
  /** When something has last happened. */
  #heard = performance.now();
  /** How often broker or store have gone or come back. */
  #changes = 0;
  #hasBrokerFailed = false;

  constructor(program: Program, model: Model, world: World) {
    this.#program = program;
    this.#model = model;
    this.#aggregates = new Aggregates(model, program.batch);
    this.#world = world;
    for (const group of program.groups) this.#groups.set(group, group);
  }

  async outcome(): Promise<Outcome> {
    const { broken } = this.#model;
    const state = { isDone: false };
    void this.#noting(this.#run()).then(() => (state.isDone = true));
    while (!state.isDone && broken.length === 0) {
      await sleep(25);
      if (performance.now() - this.#heard < patience.silence && this.#history.length < endless) continue;
      const owed = [...this.#groups.values()].map((group) => `${group} owes [${this.#model.owed(group).join()}]`);
      broken.push(`The program does not end: ${owed.join(', ')}.`);
    }
    const outcome = { broken: [...broken], history: [...this.#history] };
    this.#over.abort();
    for (const { stopping, signal } of this.#readers) for (const one of [stopping, signal]) one.abort();
    return outcome;
  }

  async #run(): Promise<void> {
    for (const place of [0, 1]) await (this.#places[place] = this.#sender(place));
    for (const step of this.#program.steps) {
      // In a tick of its own, so that no step comes between a decision and its call.
      await sleep(0, undefined, { signal: this.#over.signal });
      this.#log(JSON.stringify(step));
      await this.#take(step);
    }
    await this.#drain();
    await this.#readLetters();
    this.#model.finished();
    await this.#checkStore();
  }

  async #take(step: Step): Promise<void> {
    const [world, model] = [this.#world, this.#model];
    const reader = 'which' in step ? [...this.#readers][step.which % this.#readers.size] : undefined;
    switch (step.do) {
      case 'send':
        return void this.#watch(this.#places[step.place]?.then((sender) => this.#send(sender, step)));
      case 'replace producer':
        return this.#replace(step.place, step.how);
      case 'end second producer':
        return this.#end(1);
      case 'consume':
        return world.isBrokerAway ? undefined : this.#consume(step);
      case 'stop consumer': {
        // The broker would need a minute to forget a reader without a group.
        if (reader === undefined || (world.isBrokerAway && reader.reading.group === undefined)) return;
        this.#stopping += 1;
        const stopped = this.#watch(this.#stop(reader, step.how).finally(() => (this.#stopping -= 1)));
        return world.isBrokerAway || world.isStoreAway ? undefined : stopped;
      }
      case 'ask behind':
        return reader && !world.isBrokerAway ? this.#askBehind(reader) : undefined;
      case 'ask groups':
        return reader && !world.isBrokerAway ? this.#askGroups(reader) : undefined;
      case 'stop broker':
        if (world.kind === 'memory') return;
        this.#changes += 1;
        this.#hasBrokerFailed = true;
        model.brokerIs('away');
        return world.stopBroker(step.which, step.how);
      case 'stop store':
        this.#changes += 1;
        world.isStoreAway = true;
        return model.storeIs('away');
      case 'bring back': {
        const { isBrokerAway } = world;
        await world.bringBack();
        this.#changes += 1;
        model.storeIs('back');
        // One of three servers catches up, and leaders change, for a time that no client can know.
        return isBrokerAway && world.kind !== 'jetstream-3' ? model.brokerIs('back') : undefined;
      }
      case 'wait':
        return sleep(step.ms);
    }
  }

  /** The first place has a name, and the second has none. */
  async #sender(place: number): Promise<Sender> {
    const { groups, behind, keeps, batch, aggregating, choosing } = this.#program;
    const [name, isAggregating] = [this.#name('p'), aggregating.includes(place)];
    const process = await this.#world.spawn('producer');
    const { events: publisher, store, clock } = process;
    const unused = new Store({ name: 'unused', connector: this.#unused });
    const producer = new StreamProducer({
      publisher,
      ...(choosing.includes(place) ? { store: unused, stores: { [this.#topic]: store, other: unused } } : { store }),
      clock,
      groups,
      behind,
      batch,
      name: place === 0 ? 'first' : undefined,
      keep: keeps ? { ms: 3_600_000 } : undefined,
      patience: patience.producer,
      filter: (_, metadata) => metadata !== undefined,
      aggregate: isAggregating ? (values) => this.#aggregate(name, values as Buffer[]) : undefined,
    });
    await producer.open(this.#topic);
    return { name, process, producer, sent: [], isAggregating };
  }

  #aggregate(name: string, values: readonly Buffer[]): Buffer | undefined {
    this.#log(`${name} aggregates ${values.map(numberIn).join()}`);
    return this.#aggregates.aggregate(name, values);
  }

  #send({ name, producer, process, sent, isAggregating }: Sender, { sizes, also }: Step & { do: 'send' }): void {
    const [model, aggregates] = [this.#model, this.#aggregates];
    const stop = new AbortController();
    if (also === 'abort before') stop.abort();
    for (const size of sizes) {
      const n = model.sending(name);
      sent.push(n);
      this.#log(`${name} sends ${n}`);
      const metadata = also === 'filter out' ? undefined : labelOf(n, size);
      if (isAggregating && metadata) aggregates.giving(name, n, size);
      const sending = producer.send(this.#topic, valueOf(n, size), { metadata, id: `id-${n}`, signal: stop.signal });
      const failed = (error: unknown): void => {
        this.#log(`the send of ${n} fails: ${String(error)}`);
        const isCancelled = stop.signal.aborted && codeOf(error) === 'cancelled';
        const event = aggregates.settled(n, false);
        if (process.isDead || (isCancelled && /may still arrive/.test(String(error)))) model.abandoned(event);
        else if (isCancelled || (error instanceof StoreError && this.#changes > 0)) model.refused(event);
        else throw error;
      };
      const settled = sending.then(
        () => (metadata ? model.accepted(aggregates.settled(n, true)) : model.refused(n)),
        failed,
      );
      void this.#watch(process.isDead ? undefined : settled);
    }
    if (also === 'flush') void this.#watch(producer.flush(this.#topic));
    if (also === 'abort') setTimeout(() => stop.abort(), sizes.length - 1);
  }

  #replace(place: number, how: 'leave' | 'die'): void {
    const successor = this.#places[place]?.then(async ({ producer, process, sent }) => {
      // Without a name, a successor would wait for 30 s.
      if (how === 'die' && place === 0 && this.#world.kind !== 'memory') {
        process.die();
        for (const n of sent) this.#model.abandoned(n);
        void Promise.allSettled([producer.close({ signal: AbortSignal.abort() }), process.exit()]);
      } else {
        await producer.close({ end: false });
        await process.exit();
      }
      return this.#sender(place);
    });
    this.#places[place] = successor;
    void this.#watch(successor);
  }

  #end(place: number): void {
    const ending = this.#places[place]?.then(async ({ name, producer, process }) => {
      this.#model.ending();
      if (place === 1) await producer.closeTopic(this.#topic);
      await producer.close();
      this.#log(`${name} has ended the topic`);
      await process.exit();
    });
    this.#places[place] = undefined;
    void this.#watch(ending);
  }

  async #consume(reading: Reading): Promise<void> {
    const [model, world, program] = [this.#model, this.#world, this.#program];
    const known = reading.group === undefined ? undefined : this.#groups.get(reading.group);
    const group = known ?? this.#name(reading.group ?? 'own');
    const name = this.#name(`${group}.`);
    const skips = (n: number): boolean => reading.group === 'picky' && n % 3 === 0;
    const [start, from] = this.#startOf(reading);
    const [stopping, signal] = [new AbortController(), new AbortController()];
    const process = await world.spawn('consumer', program.buriesElsewhere);
    const before = await world.signsOfLife();
    if (known === undefined) model.creating(group, start, skips);
    model.joining(group, name);
    const consumer = await insist(() =>
      StreamConsumer.open<Buffer>({
        subscriber: process.events,
        store: process.store,
        clock: process.clock,
        topic: this.#topic,
        deadLetters: program.buriesElsewhere && reading.group !== undefined ? process.letters : undefined,
        group: reading.group && group,
        from,
        window: reading.window,
        ordered: reading.window === 4 ? false : undefined,
        ...(!program.hasDefaults && { attempts: program.attempts, backoff: 0 }),
        filter: reading.group === 'picky' ? (label) => !skips((label as Label).n) : undefined,
        signal: reading.by.startsWith('dispatch') ? this.#over.signal : signal.signal,
      }),
    );
    if (known === undefined) model.created(group, start);
    if (reading.group !== undefined) this.#groups.set(reading.group, group);
    this.#log(`${name} is open, from ${start}`);
    const signs = (await world.signsOfLife()).filter((sign) => !before.includes(sign));
    const member = new Member({
      name,
      group,
      reading,
      program,
      model,
      aggregates: this.#aggregates,
      process,
      consumer,
      stopping: stopping.signal,
      signal: signal.signal,
      released: Promise.race([once(stopping.signal, 'abort'), once(this.#finale.signal, 'abort')]),
      log: (text) => this.#log(text),
      isServiceAway: () => performance.now() < (this.#serviceBackAt ??= performance.now() + 3_000),
      saw: (n, position) => (this.#last = { n, position }),
    });
    const running = this.#watch(member.run());
    this.#readers.add({ name, group, reading, process, consumer, signs, stopping, signal, running });
  }

  #startOf({ from }: Reading): [Start, From] {
    if (from === 'position' && this.#last) return [this.#last.n, { position: this.#last.position }];
    return from === 'new' ? ['new', 'new'] : ['oldest', from === 'time' ? { time: new Date(1_000) } : 'oldest'];
  }

  async #stop(reader: Reader, how: Stop): Promise<void> {
    const [model, world] = [this.#model, this.#world];
    const { name, group, reading, process, consumer, stopping, signal, running } = reader;
    const [began, changes] = [performance.now(), this.#changes];
    const isCalm = !world.isBrokerAway && !world.isStoreAway;
    const isJetStream = world.kind.startsWith('jetstream');
    this.#readers.delete(reader);
    stopping.abort();
    if (how === 'die' && reading.group !== undefined && world.kind !== 'memory') {
      process.die();
      this.#log(`${name} dies`);
      model.vanished(group, name, isJetStream);
      signal.abort();
      void Promise.allSettled([consumer.close(), process.exit()]);
      this.#signs.push(...reader.signs);
      return isCalm ? world.expire(this.#signs.splice(0)) : undefined;
    }
    const isRemovable = this.#changes === 0 && !this.#program.groups.includes(group);
    const removeGroup = how === 'remove group' && isRemovable && ![...this.#readers].some((one) => one.group === group);
    if (removeGroup || reading.group === undefined) model.removing(group);
    if (removeGroup) this.#groups.delete(reading.group ?? '');
    model.leaving(group, name);
    this.#log(`${name} closes`);
    if (how === 'signal') signal.abort();
    if (how === 'signal') await running;
    const closing = how === 'dispose' ? consumer[Symbol.asyncDispose]() : consumer.close({ removeGroup });
    await closing.catch((error: unknown) => {
      // Without a group, it says so if it drops a retry.
      if (reading.group !== undefined || codeOf(error) !== 'closed') throw error;
    });
    await running;
    await process.exit();
    this.#log(`${name} has closed`);
    // After an outage, a client needs an unknown time to come back. One that has seen the end is back.
    const isBack = !this.#hasBrokerFailed || this.#finale.signal.aborted;
    const isOrderly = isCalm && changes === this.#changes && isBack;
    if (isOrderly && performance.now() - began < slowClose) return model.left(group, name);
    model.vanished(group, name, world.kind !== 'redis');
    this.#signs.push(...reader.signs);
  }

  async #askGroups(reader: Reader): Promise<void> {
    const name = reader.reading.group && reader.group;
    const listed = async (): Promise<ConsumerGroup[]> =>
      (await consumerGroups()).filter(({ topic, group }) => topic === this.#topic && group === name);
    const open = [...this.#readers].filter(({ group, reading }) => (reading.group && group) === name).length;
    const [stopping, found] = [this.#stopping, await listed()];
    const count = found.reduce((sum, { consumers }) => sum + consumers, 0);
    const isRight = count >= open && count <= open + stopping && found.length === (name === undefined ? count : 1);
    this.#model.expect(isRight, `Groups: ${name} has ${open} consumers, and is listed as ${JSON.stringify(found)}.`);
    if (name !== undefined) await this.#askBehind(reader, async () => (await listed())[0]?.behind ?? Number.NaN);
  }

  async #askBehind({ group, consumer }: Reader, ask = (): Promise<number> => consumer.behind()): Promise<void> {
    const model = this.#model;
    const before = model.owed(group);
    const isRight = (found: number): boolean => model.mayBeBehind(group, before, found);
    const behind = await this.#lagOf(ask, isRight);
    model.expect(isRight(behind), `Lag: ${group} is ${behind} behind, and owes [${model.owed(group).join()}].`);
  }

  /** Brokers count events and acknowledgements a little after they have answered. @returns the first right lag, or the last one */
  async #lagOf(ask: () => Promise<number>, isRight: (behind: number) => boolean): Promise<number> {
    for (const end = performance.now() + patience.lag; ; await sleep(20)) {
      const isLast = performance.now() > end;
      const behind = await insist(ask);
      if (isRight(behind) || isLast) return behind;
    }
  }

  /** The producers end the topic, and each group reads to its end. */
  async #drain(): Promise<void> {
    this.#log('the rest is read');
    await this.#world.expire(this.#signs.splice(0));
    for (const group of this.#groups.keys())
      if (![...this.#readers].some(({ reading }) => reading.group === group))
        await this.#consume({ group, from: 'new', by: 'loop', window: undefined, stallsAfter: Infinity });
    this.#finale.abort();
    for (const place of [0, 1]) this.#end(place);
    for (const work of this.#background) await work;
    const oneOfEach = new Map([...this.#readers].map(({ group, consumer }) => [group, consumer]));
    for (const [group, consumer] of this.#hasBrokerFailed ? [] : oneOfEach) {
      const behind = await this.#lagOf(
        () => consumer.behind(),
        (found) => found === 0,
      );
      this.#model.expect(behind === 0, `Lag: ${group} is ${behind} behind at the end.`);
    }
    for (const reader of this.#readers) await this.#stop(reader, 'close');
  }

  async #readLetters(): Promise<void> {
    this.#log('the dead letters are read');
    await this.#looking(deadLetterTopic(this.#topic), deadLetterGroup, async (consumer) => {
      while ((await insist(() => consumer.behind())) > 0 && !this.#over.signal.aborted) {
        const event = await consumer.receive(AbortSignal.timeout(1_000));
        if (event === undefined) continue;
        const { id, metadata, group = '', attempts, error } = event.metadata as DeadLetter;
        const { n, size } = metadata as Label;
        const value = await event.get();
        this.#log(`letter of ${n} for ${group} after ${attempts} attempts: ${error}`);
        this.#aggregates.arrived(metadata as Label, id);
        this.#model.expect(!this.#program.hasDefaults, `Outages: the good event ${n} is a dead letter.`);
        const isWhole = value?.equals(valueOf(n, size)) ?? true;
        this.#model.expect(isWhole, `Dead letters: that of ${n} has changed.`);
        this.#model.expect(group !== '', `Dead letters: a reader without a group has made that of ${n}.`);
        if (group !== '') this.#model.lettered({ n, group, attempts, error, hasValue: value !== undefined });
        await event.acknowledge();
      }
    });
  }

  /** What others have left is removed by the next consumer. */
  async #checkStore(): Promise<void> {
    const left = (): string[] =>
      [...this.#world.objects.values()]
        .filter(({ n, isCopy }) => !this.#model.mayRemain(n, isCopy))
        .map(({ n, isCopy }) => (isCopy ? `the copy of ${n}` : `${n}`));
    this.#model.expect(this.#unused.count === 0, 'Stores: a value went to `store`, although its topic has another.');
    const end = performance.now() + patience.removal;
    while (left().length > 0 && performance.now() < end) {
      await this.#looking(this.#topic, 'a', () => sleep(200));
      await this.#looking(deadLetterTopic(this.#topic), deadLetterGroup, () => sleep(200));
      if (left().length > 0) await sleep(3_000, undefined, { signal: this.#over.signal });
    }
    this.#model.expect(left().length === 0, `Objects: the store still has ${left().join(', ')}.`);
  }

  async #looking(
    name: string,
    group: string,
    look: (consumer: StreamConsumer<Buffer | undefined>) => Promise<void>,
  ): Promise<void> {
    const process = await this.#world.spawn('consumer', this.#program.buriesElsewhere && name !== this.#topic);
    const options = { subscriber: process.letters, store: process.store, topic: name, group };
    await using consumer = await insist(() => StreamConsumer.open<Buffer | undefined>(options), isRetryable);
    await look(consumer);
  }

  /** For work that goes on beside the steps, and must be over at the end. */
  #watch(work: Promise<unknown> | undefined): Promise<void> {
    const watched = this.#noting(work);
    this.#background.push(watched);
    return watched;
  }

  /** An error that the program does not expect is a broken promise. */
  #noting(work: Promise<unknown> | undefined): Promise<void> {
    return Promise.resolve(work).then(
      () => {},
      (error: unknown) => this.#model.expect(false, `Errors: ${(error as Error).stack}`),
    );
  }

  #name(front: string): string {
    return `${front}${(this.#names += 1)}`;
  }

  #log(text: string): void {
    this.#heard = performance.now();
    this.#history.push(`${Math.round(this.#heard - this.#began)} ${text}`);
  }
}
