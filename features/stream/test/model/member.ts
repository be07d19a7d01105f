import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError } from '@muster/base';
import { StoreError } from '@muster/store';
import { dispatch, type StreamConsumer, type StreamEvent } from '../../src/index.ts';
import type { Aggregates, Label } from './aggregates.ts';
import type { Decision, Model } from './model.ts';
import { Dice, type Program, type Reading } from './program.ts';
import { numberIn, valueOf, type Process } from './world.ts';

export interface MemberOptions {
  readonly name: string;
  /** What the model calls its group. */
  readonly group: string;
  readonly reading: Reading;
  readonly program: Program;
  readonly model: Model;
  readonly aggregates: Aggregates;
  readonly process: Process;
  readonly consumer: StreamConsumer<Buffer>;
  /** Aborted when it is told to stop, or dies. */
  readonly stopping: AbortSignal;
  /** Ends `dispatch`. */
  readonly signal: AbortSignal;
  /** Resolves when it is to stall no longer. */
  readonly released: Promise<unknown>;
  readonly log: (text: string) => void;
  /** It is away for 3 s from its first use on. */
  readonly isServiceAway: () => boolean;
  readonly saw: (n: number, position: string) => void;
}

/** A delivery that user code has. */
interface Taken {
  readonly n: number;
  attempt: number;
}

/** The user code of one consumer. It tells the model what it sees and decides, until it is dead. */
export class Member {
  readonly #options: MemberOptions;
  readonly #dice: Dice;
  #taken = 0;

  constructor(options: MemberOptions) {
    this.#options = options;
    this.#dice = new Dice(`${options.program.seed} ${options.name}`);
  }

  /** Resolves when the topic has ended, or the consumer was stopped. */
  async run(): Promise<void> {
    const { reading, stopping, model, group, process } = this.#options;
    try {
      if (reading.by === 'receive') await this.#receive();
      else if (reading.by === 'loop') while (await this.#loop());
      else if (reading.by === 'values') while (await this.#values());
      else await this.#dispatch(reading.by === 'dispatch with keys');
      if (!stopping.aborted) model.sawEnd(group);
    } catch (error) {
      const isStop = stopping.aborted && ['cancelled', 'closed'].includes(codeOf(error));
      if (!isStop && !process.isDead) throw error;
    }
  }

  /** Takes a few events, and decides about them in any order. */
  async #receive(): Promise<void> {
    const { consumer, stopping } = this.#options;
    for (let event = await consumer.receive(); event; event = await consumer.receive()) {
      const held = [{ event, taken: this.#take(event) }];
      for (let more = this.#dice.below(3); more > 0; more -= 1) {
        const next = await consumer.receive(AbortSignal.timeout(5));
        if (next) held.splice(this.#dice.below(2), 0, { event: next, taken: this.#take(next) });
      }
      for (const one of held) {
        await this.#work(one.event);
        if (stopping.aborted) return;
        await this.#carryOut(one.event, this.#decide(one.taken, this.#choose('retry', 'retry', 'reject')));
      }
    }
  }

  /** @returns whether it has left the loop early */
  async #loop(): Promise<boolean> {
    for await (const event of this.#options.consumer) {
      const taken = this.#take(event);
      await this.#work(event);
      const decision = this.#decide(taken, this.#choose('retry', 'reject', 'break'));
      if (decision === 'break') return true;
      if (decision !== 'acknowledge' || this.#dice.below(4) === 0) await this.#carryOut(event, decision);
    }
    return false;
  }

  /** @returns whether it has left the loop early */
  async #values(): Promise<boolean> {
    const { consumer, model, group, name, process, log } = this.#options;
    try {
      for await (const value of consumer.values()) {
        if (process.isDead) return false;
        const n = numberIn(value);
        log(`${name} gets the value ${n}`);
        model.expect(value.equals(valueOf(n, value.length)), `Values: ${n} has changed.`);
        const attempt = model.delivered(group, name, n);
        await this.#stall();
        // It does not learn the attempt, so it fails only on the first.
        if (this.#decide({ n, attempt }, attempt === 1 ? this.#choose('break') : 'acknowledge') === 'break')
          return true;
      }
      return false;
    } catch (error) {
      if (!(error instanceof StoreError) || process.isDead) throw error;
      log(`${name} gets no value: ${error.code}`);
      if (error.code !== 'lost') model.missedOne(group);
      await sleep(20);
      return true;
    }
  }

  async #dispatch(hasKeys: boolean): Promise<void> {
    const { consumer, model, program, stopping, signal, name, process } = this.#options;
    /** In the order of their arrival. */
    const open = new Map<StreamEvent<Buffer>, Taken>();
    const keyOf = (event: StreamEvent<Buffer>): string => `${(event.metadata as Label).n % 3}`;
    const arrived = new WeakSet<object>();
    const arrive = (event: StreamEvent<Buffer>): StreamEvent<Buffer> => {
      if (!arrived.has(event)) open.set(event, this.#take(event));
      arrived.add(event);
      return event;
    };
    const settle = (event: StreamEvent<Buffer>, decision: Decision): void => {
      this.#decide(open.get(event) as Taken, decision);
      open.delete(event);
    };
    const job = async (event: StreamEvent<Buffer>): Promise<void> => {
      const taken = open.get(event);
      if (taken === undefined) return model.expect(false, `Attempts: ${name} runs a job after its last attempt.`);
      model.expect(
        event.attempt === taken.attempt || process.isDead,
        `Attempts: ${name} runs ${taken.n} with attempt ${event.attempt}, and not ${taken.attempt}.`,
      );
      const isFirst = !hasKeys || [...open.keys()].find((one) => keyOf(one) === keyOf(event)) === event;
      model.expect(isFirst || process.isDead, `Keys: ${name} runs ${taken.n} before an earlier event of its key.`);
      await this.#work(event);
      const outcome =
        taken.n % 11 === 3 ? 'fail' : this.#dice.pick('fail', 'no room', 'deployment', 'done', 'done', 'done', 'done');
      if (program.hasDefaults ? !this.#options.isServiceAway() : outcome === 'done') return;
      if (outcome === 'deployment')
        throw new ClusterError(this.#dice.pick('maintenance', 'unknown_job'), 'Not now.', { detail: 'deployment' });
      if (outcome === 'no room') throw Object.assign(new Error('no room'), { retryable: true });
      if (taken.attempt < program.attempts) taken.attempt += 1;
      else if (!stopping.aborted) settle(event, 'reject');
      throw new Error('failed');
    };
    await dispatch(consumer, job, {
      concurrency: this.#dice.pick(1, 3, 8),
      ...(!program.hasDefaults && { attempts: program.attempts, backoff: 1 }),
      signal,
      args: arrive,
      key: hasKeys ? (event) => keyOf(arrive(event)) : undefined,
      onResult: (_, event) => settle(event, 'acknowledge'),
    });
  }

  #take(event: StreamEvent<Buffer>): Taken {
    const { model, aggregates, group, name, process, log, saw } = this.#options;
    const [{ n }, { attempt, id, position }] = [event.metadata as Label, event];
    if (process.isDead) return { n, attempt };
    log(`${name} gets ${n}, attempt ${attempt}`);
    aggregates.arrived(event.metadata as Label, id);
    model.delivered(group, name, n, attempt);
    saw(n, position);
    return { n, attempt };
  }

  /** Mostly reads the value, for which it waits while the store is away. */
  async #work(event: StreamEvent<Buffer>): Promise<void> {
    const { model, group, stopping } = this.#options;
    const { n, size } = event.metadata as Label;
    await this.#stall();
    while (!stopping.aborted && this.#dice.below(8) > 0) {
      const value = await event.get().catch(codeOf);
      if (stopping.aborted) return;
      if (typeof value !== 'string') return model.expect(value.equals(valueOf(n, size)), `Values: ${n} has changed.`);
      if (value !== 'lost') return model.missed(group, n);
      await sleep(20);
    }
  }

  async #stall(): Promise<void> {
    if (this.#taken++ >= this.#options.reading.stallsAfter) await this.#options.released;
    if (this.#dice.below(4) === 0) await sleep(2);
  }

  #choose(...failures: readonly Decision[]): Decision {
    const { program, isServiceAway } = this.#options;
    if (program.hasDefaults)
      return isServiceAway() ? this.#dice.pick(...failures.filter((one) => one !== 'reject')) : 'acknowledge';
    return this.#dice.below(4) === 0 ? this.#dice.pick(...failures) : 'acknowledge';
  }

  #decide({ n, attempt }: Taken, decision: Decision): Decision {
    const { model, group, name, process, stopping, log } = this.#options;
    if (process.isDead) return decision;
    log(`${name}: ${decision} ${n}`);
    model.decided(group, n, decision, attempt, stopping.aborted);
    return decision;
  }

  /** Sometimes it changes its mind, which must change nothing. */
  async #carryOut(event: StreamEvent<Buffer>, decision: Decision): Promise<void> {
    const error = new Error('failed');
    const call = (what: Decision): Promise<void> => {
      if (what === 'acknowledge') return event.acknowledge();
      if (what === 'reject') return event.reject(error);
      return event.retry({ error, after: this.#options.program.hasDefaults ? undefined : this.#dice.pick(0, 0, 20) });
    };
    const second = this.#dice.below(8) === 0 ? [this.#dice.pick('acknowledge', 'retry', 'reject')] : [];
    await Promise.all([decision, ...second].map(call));
  }
}

export function codeOf(error: unknown): string {
  return (error as { readonly code?: string }).code ?? String(error);
}
