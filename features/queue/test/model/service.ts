// A service that uses the real handle at random, and checks each answer.
import { seededEntropy } from '@muster/rexi/testing';
import type { AddOptions, Queue } from '../../src/client/queue.ts';
import { Queues } from '../../src/client/queues.ts';
import { QueueError } from '../../src/errors.ts';
import { unpack, type Entry, type Ledger, type Numbered } from './ledger.ts';
import { jobNames, type Activations } from './activations.ts';
import { padding } from './node.ts';
import { Machine, type World } from './world.ts';

/** What all services have done. */
export class Calls {
  numbers = 0;
  open = 0;
  readonly accepted: string[] = [];
  /** Jobs that somebody has tried to retry. Any answer about their end may be out of date. */
  readonly retried: Set<string> = new Set();
  /** What must hold when all is over. */
  readonly atEnd: (() => void)[] = [];
}

export class Service {
  readonly machine: Machine;
  readonly queue: Queue;
  readonly #world: World;
  readonly #ledger: Ledger;
  readonly #calls: Calls;

  constructor(activations: Activations, calls: Calls, name: string) {
    const machine = (this.machine = new Machine(activations.world, name));
    this.#world = activations.world;
    this.#ledger = activations.ledger;
    this.#calls = calls;
    this.queue = new Queues({
      clock: machine,
      entropy: seededEntropy(name),
      actor: () => ({ call: (handler, message, { timeout }) => activations.call(machine, handler, message, timeout) }),
      unpack,
    }).get('uploads', { timeout: activations.world.pick([2_000, 40_000, 40_000]) });
  }

  act(): void {
    const [world, { accepted }] = [this.#world, this.#calls];
    if (world.extra(0.15)) return this.#meddle();
    const id = accepted.at(-1 - world.int(Math.min(accepted.length, 12)));
    const kind = world.int(100);
    if (id === undefined || kind < 65)
      for (let left = world.pick([1, 1, 3]); left > 0; left -= 1) this.call(this.#add());
    else if (kind < 80) this.call(this.#cancel(id));
    else if (kind < 88) this.call(this.#get(id));
    else if (kind < 94) this.call((this.#calls.retried.add(id), this.queue.retry(id)));
    else if (kind < 99) this.call(this.queue.remove(id));
    else this.call(this.queue.pause().then(() => this.queue.resume()));
  }

  /** Cancels, retries or removes a recent child, or its parent. */
  #meddle(): void {
    const [world, { jobs, dismissed }] = [this.#world, this.#ledger];
    const children = [...jobs].filter(([, job]) => job.parent !== undefined && !job.isRemoved);
    const failed = children.filter(([, job]) => job.state === 'failed');
    const [child, entry] = world.pick(world.pick([children.slice(-6), failed])) ?? [];
    if (child === undefined) return;
    const id = world.pick([child, entry?.parent ?? child]);
    const method = world.pick(['cancel', 'retry', 'retry', 'remove']);
    if (method === 'retry') this.#calls.retried.add(id);
    if (method === 'remove') dismissed.add(id);
    this.call(this.queue[method](id).catch(unless('not_found')));
  }

  /** A queue that is away may fail any call. */
  call(call: Promise<unknown>): void {
    this.#calls.open += 1;
    const failed = (error: unknown): void =>
      this.#world.check(codeOf(error) === 'unavailable', `A call has thrown ${(error as Error).stack}`);
    void call.catch(failed).then(() => (this.#calls.open -= 1));
  }

  #options(): AddOptions {
    const world = this.#world;
    const second = world.pick(['drop', 'after', 'replace']);
    const ms = second === 'drop' ? world.pick([0, 2_000]) : undefined;
    return {
      id: world.extra(0.1) ? `own ${this.#calls.numbers}` : undefined,
      key: world.pick([undefined, 'key 1', 'key 2', 'key 3']),
      priority: world.pick([undefined, undefined, 200]),
      delay: world.chance(0.15) ? world.int(3_000) : undefined,
      unique: world.chance(0.35) ? { name: world.pick(['name 1', 'name 2']), second, ms } : undefined,
    };
  }

  async #add(): Promise<void> {
    const [world, { added }, calls] = [this.#world, this.#ledger, this.#calls];
    const [number, options, at] = [(calls.numbers += 1), this.#options(), world.clock.now()];
    const args: Numbered = {
      number,
      padding: world.chance(0.03) ? padding : undefined,
      isParent: options.unique === undefined && world.extra(0.2),
    };
    const answer = await this.queue.add(world.pick(jobNames), args, options).catch(unless('full'));
    const { name, second = 'drop' } = typeof options.unique === 'object' ? options.unique : {};
    const isTaken = answer !== undefined && (answer.isNew || second === 'replace');
    world.tell(`${this.machine.name}: the add ${number} gives ${JSON.stringify(answer)}`);
    const checkLog = (): void =>
      world.check(added.has(number) === isTaken, `The answer to the add ${number} is wrong.`);
    checkLog();
    calls.atEnd.push(checkLog);
    if (answer === undefined) return;
    const { id } = answer;
    world.check(this.#entry(id)?.unique === name, `${id} cannot stand for the add ${number}.`);
    calls.accepted.push(id);
    if (second !== 'drop')
      calls.atEnd.push(() => {
        const { state, startedAt = -1 } = this.#entry(id) ?? {};
        world.check(state === 'cancelled' || startedAt >= at, `${id} has not started after the add ${number}.`);
      });
    if (args.isParent === true || world.chance(0.3)) await this.#result(id);
    if (args.isParent !== true) return;
    calls.retried.add(id);
    await this.queue.retry(id);
  }

  async #result(id: string): Promise<void> {
    const world = this.#world;
    try {
      const { number } = (await this.queue.result(id)) as Numbered;
      const { state, fence } = this.#entry(id) ?? {};
      world.check(state === 'completed' && number === fence, `${id} gives a result that has not counted.`);
    } catch (error) {
      const code = codeOf(error);
      if (code === 'not_found') this.#expectGone(id);
      else if (code === 'failed' || code === 'cancelled') this.#expectState(id, code);
      else throw error;
    }
  }

  async #cancel(id: string): Promise<void> {
    const isCancelled = await this.queue.cancel(id).catch(unless('not_found'));
    this.#world.tell(`${this.machine.name}: cancelling ${id} gives ${isCancelled}`);
    if (isCancelled === undefined) return this.#expectGone(id);
    if (this.#calls.retried.has(id)) return;
    const runs = [...this.#ledger.alive.values()].some((claim) => claim.id === id);
    this.#world.check(!runs, `${id} runs after its cancel has resolved.`);
    if (isCancelled) this.#expectState(id, 'cancelled');
    else if (this.#entry(id)?.isRemoved !== true) this.#expectState(id, 'completed', 'failed');
  }

  async #get(id: string): Promise<void> {
    if ((await this.queue.get(id)) === undefined) this.#expectGone(id);
  }

  #entry(id: string): Entry | undefined {
    return this.#ledger.jobs.get(id);
  }

  #expectGone(id: string): void {
    this.#world.check(this.#entry(id)?.isRemoved === true, `${id} was accepted, but is not found.`);
  }

  #expectState(id: string, ...states: readonly unknown[]): void {
    const { state } = this.#entry(id) ?? {};
    const holds = states.includes(state) || this.#calls.retried.has(id);
    this.#world.check(holds, `${id} is said to be ${states.join(' or ')}, but is ${state}.`);
  }
}

const codeOf = (error: unknown): string | undefined => (error instanceof QueueError ? error.code : undefined);

function unless(code: string): (error: unknown) => undefined {
  return (error) => {
    if (codeOf(error) !== code) throw error;
  };
}
