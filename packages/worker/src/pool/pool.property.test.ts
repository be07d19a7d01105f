import { rounds } from '@muster/rexi/testing';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { FakeExecutor } from '../../test/pool-bench.ts';
import { PoolBench } from '../../test/pool-bench.ts';
import { keyOf } from './demand.ts';
import type { Isolation, SpawnLimits } from '../contract/executor.ts';

const limits = { executors: 5, shared: 2 };
const spares = 2;
const turnMs = 3_000;
const allLimits: readonly SpawnLimits[] = [{}, { heap: 2 ** 25 }, { files: 64 }];

/** A client that wants an executor for one task, and the result. */
interface User {
  readonly task: number;
  readonly isolation: Isolation;
  readonly incarnation: string;
  readonly parks: boolean;
  readonly spawnLimits: SpawnLimits;
  readonly withdrawal: AbortController;
  executor: FakeExecutor | undefined;
  told: string | undefined;
}

type Step =
  | {
      readonly do: 'acquire';
      readonly isolation: Isolation;
      readonly incarnation: string;
      readonly parks: boolean;
      readonly spawnLimits: SpawnLimits;
    }
  /** `which` selects one of the possible clients. */
  | { readonly do: 'withdraw' | 'finish' | 'leave' | 'abort' | 'kill' | 'die'; readonly which: number }
  | { readonly do: 'retire'; readonly incarnation: string }
  | { readonly do: 'habits'; readonly launches: number; readonly loads: number; readonly dies: number }
  | { readonly do: 'pass'; readonly ms: number };

const incarnation = fc.constantFrom('a', 'b');
const which = fc.nat(20);
const acquire: fc.Arbitrary<Step> = fc.record({
  do: fc.constant('acquire' as const),
  isolation: fc.constantFrom<Isolation>('exclusive', 'shared'),
  incarnation,
  parks: fc.boolean(),
  spawnLimits: fc.oneof(
    { weight: 4, arbitrary: fc.constant({}) },
    { weight: 1, arbitrary: fc.constantFrom(...allLimits) },
  ),
});
const happening: fc.Arbitrary<Step> = fc.record({
  do: fc.constantFrom('withdraw', 'finish', 'leave', 'abort', 'kill', 'die'),
  which,
});
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 8, arbitrary: acquire },
  { weight: 10, arbitrary: happening },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('retire' as const), incarnation }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('habits' as const),
      launches: fc.constantFrom(-5, 0, 10),
      loads: fc.constantFrom(-20, 5, 90, 900),
      settles: fc.constantFrom(0, 5, 900),
      dies: fc.constantFrom(0, 5, 300),
    }),
  },
  { weight: 6, arbitrary: fc.record({ do: fc.constant('pass' as const), ms: fc.constantFrom(0, 1, 10, 100, 2_000) }) },
);

/** A pool with its clients, and the rules that must always hold. */
class World {
  readonly bench: PoolBench;
  readonly users: User[] = [];
  /** Broken rules. */
  readonly broken: Set<string> = new Set();

  constructor(bench: PoolBench) {
    this.bench = bench;
    bench.lent = ({ ending, settling, aborted: condemned }) => {
      this.must('no ending executor is given to a client', !ending);
      this.must('no executor is given away before it is known whether its last job left something behind', !settling);
      this.must('no executor is given away that may have to be killed for another job', condemned === 0);
    };
  }

  /** Shared executors with leftovers. Others may take their places. */
  readonly #spoiled: Set<FakeExecutor> = new Set();

  async take(it: Step): Promise<void> {
    switch (it.do) {
      case 'acquire':
        this.#acquire(it);
        break;
      case 'retire':
        this.bench.pool.retire(it.incarnation);
        break;
      case 'habits':
        Object.assign(this.bench.habits, it);
        break;
      case 'pass':
        await this.bench.clock.pass(it.ms);
        this.must('a withdrawn request is removed', !this.users.some(isWithdrawnInVain));
        // Requests wait briefly behind a stream that has just got its turn, since it will probably end.
        if (this.#waitsInVain()) await this.bench.clock.pass(turnMs);
        this.must('nobody waits for executors that others may keep', !this.#waitsInVain());
        break;
      default:
        this.#happen(it.do, it.which);
    }
    // A client learns about its executor before anything else happens to it, as between two events of a process.
    await this.bench.clock.settle();
    this.check();
  }

  must(hold: string, holds: boolean): void {
    if (!holds) this.broken.add(hold);
  }

  check(): void {
    const { bench } = this;
    const replaced = Math.min(limits.executors, bench.all.filter((one) => this.#spoiled.has(one)).length);
    this.must('there are no more executors than allowed', bench.pool.size <= limits.executors + replaced);
    for (const executor of bench.all) {
      const here = this.users.filter((user) => user.executor === executor);
      const alone = here.length <= 1 || here.every(({ isolation }) => isolation === 'shared');
      this.must('an exclusive executor has one task', alone);
      this.must(
        'every client has the executor that it requested',
        here.every(({ spawnLimits }) => keyOf(spawnLimits) === keyOf(executor.spawnLimits)),
      );
      this.must('a shared executor has one incarnation', new Set(here.map((user) => user.incarnation)).size <= 1);
    }
  }

  #waitsInVain(): boolean {
    return this.users.some(isUndecided) && !this.#comes();
  }

  /** Whether an executor will be free for a client, even if all tasks that may park do so. */
  #comes(): boolean {
    const { bench, users } = this;
    const back = users.some(({ executor, isolation, parks }) => executor && isolation === 'exclusive' && !parks);
    const kept = bench.all.filter((one) => !one.ending && users.some(({ executor }) => executor === one));
    const replaced = Math.min(limits.executors, kept.filter((one) => this.#spoiled.has(one)).length);
    return back || kept.length - replaced < limits.executors || kept.some(({ aborted: condemned }) => condemned > 0);
  }

  /** All clients leave, and enough time passes for failed starts to be repeated. */
  async end(): Promise<void> {
    const { bench } = this;
    await bench.clock.settle();
    this.check();
    Object.assign(bench.habits, { launches: 10, loads: 90, settles: 1, dies: 5 });
    for (let round = 0; round < 20 && this.users.some(isUndecided); round += 1) {
      await bench.clock.pass(15_000);
      for (const user of this.#holding) this.#finish(user);
      await bench.clock.pass(10);
    }
    this.must('every request is served or refused', !this.users.some(isUndecided));
    for (const user of this.#holding) this.#finish(user);
    for (const name of ['a', 'b']) bench.pool.retire(name);
    await bench.clock.pass(60_000);
    const usual = bench.alive.filter(({ spawnLimits }) => keyOf(spawnLimits) === keyOf({}));
    const others = new Set(bench.alive.map(({ spawnLimits }) => keyOf(spawnLimits))).size - 1;
    const left = usual.length === spares && bench.alive.length === spares + others;
    this.must('only the spares are left', left && bench.pool.size === bench.alive.length);
    await bench.during(bench.pool.close());
    this.must('nothing is left after the close', bench.alive.length === 0);
  }

  get #holding(): User[] {
    return this.users.filter(({ executor }) => executor !== undefined);
  }

  #acquire({ isolation, incarnation: owner, parks, spawnLimits }: Extract<Step, { do: 'acquire' }>): void {
    const withdrawal = new AbortController();
    const user: User = {
      task: this.users.length,
      isolation,
      incarnation: owner,
      parks,
      spawnLimits,
      withdrawal,
      executor: undefined,
      told: undefined,
    };
    this.users.push(user);
    void this.#use(user);
  }

  /** Like Placing: gives back an executor that ends before it is used, and requests another one. */
  async #use(user: User): Promise<void> {
    const { task, isolation, incarnation: owner, parks, spawnLimits, withdrawal } = user;
    const kind = isolation === 'shared' ? 'shared' : parks ? 'generator' : 'function';
    try {
      for (;;) {
        const executor = await this.bench.acquire(kind, owner, { getSignal: () => withdrawal.signal, spawnLimits });
        if (withdrawal.signal.aborted) {
          user.told = 'withdrawn';
          return this.bench.pool.release(executor);
        }
        if (executor.ending && this.broken.size === 0) continue;
        executor.put(task);
        user.executor = executor;
        return;
      }
    } catch (error) {
      user.told = (error as { code?: string }).code ?? String(error);
    }
  }

  #happen(what: Extract<Step, { which: number }>['do'], index: number): void {
    const able = this.users.filter((user) => (what === 'withdraw' ? isUndecided(user) : isLive(user)));
    const user = able[index % Math.max(1, able.length)];
    if (user === undefined) return;
    const executor = user.executor as FakeExecutor;
    if (what === 'withdraw') user.withdrawal.abort(new Error('withdrawn'));
    else if (what === 'finish') this.#finish(user);
    else if (what === 'leave') this.#leave(user);
    else if (what === 'abort') executor.abort(user.task);
    else if (what === 'kill') void executor.kill('its grace is over');
    else void executor.die();
  }

  #finish(user: User): void {
    const executor = user.executor as FakeExecutor;
    user.executor = undefined;
    user.told = 'done';
    this.bench.finish(executor, user.task);
  }

  /** Ends, and leaves something behind. */
  #leave(user: User): void {
    const executor = user.executor as FakeExecutor;
    executor.company = true;
    executor.finish(user.task);
    user.executor = undefined;
    user.told = 'done';
    this.bench.pool.release(executor);
    if (user.isolation === 'shared') this.#spoiled.add(executor);
    executor.listener.fit(user.isolation === 'exclusive' ? 'forked' : 'spoiled', 'a job left a process behind');
  }
}

const isUndecided = (user: User): boolean => user.executor === undefined && user.told === undefined;
const isWithdrawnInVain = (user: User): boolean => isUndecided(user) && user.withdrawal.signal.aborted;
const isLive = ({ executor }: User): boolean => executor !== undefined && !executor.ending;

const stream = { do: 'acquire', isolation: 'exclusive', incarnation: 'a', parks: true, spawnLimits: {} } as const;

/** Streams have taken all executors in turn when a call comes. Few random runs get there. */
const callBehindTurn: Step[] = [
  ...Array.from({ length: 4 }, () => stream),
  { ...stream, isolation: 'shared', parks: false },
  { do: 'pass', ms: 2_000 },
  { ...stream, parks: false },
  { do: 'pass', ms: 0 },
];

it('No task gets an ending executor, no request is lost, and there are never too many executors', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 80, size: 'max' }), async (steps) => {
      const world = new World(await PoolBench.open({ limits, spares }));
      for (const each of steps) await world.take(each);
      await world.end();
      expect([...world.broken]).toEqual([]);
    }),
    { numRuns: rounds(200, 80), examples: [[callBehindTurn]] },
  );
}, 120_000);

it('However actors, feeds and calls come and go, no call is refused, and actors have one process beyond the maximum at most', async () => {
  const event = fc.record({
    do: fc.constantFrom('actor', 'actor', 'actor', 'call', 'call', 'feed', 'rest', 'wake', 'end'),
    which,
    ms: fc.constantFrom(0, 0, 1, 50, 500),
  });
  await fc.assert(
    fc.asyncProperty(fc.array(event, { maxLength: 60, size: 'max' }), async (events) => {
      const b = await PoolBench.open({ limits: { executors: 3, shared: 1 }, spares });
      const actors = new Map<number, { readonly executor: FakeExecutor; withdraw?: (() => void) | undefined }>();
      const done: Promise<unknown>[] = [];
      const end = (task: number): void => {
        const actor = actors.get(task);
        actors.delete(task);
        actor?.withdraw?.();
        if (actor !== undefined) b.finish(actor.executor, task);
        b.pool.retire(`actor ${task}`);
      };
      const start = async (task: number): Promise<void> => {
        const executor = await b.acquire('actor', `actor ${task}`).catch(() => b.acquire('builtin', 'actors'));
        executor.put(task);
        actors.set(task, { executor });
      };
      const call = async (task: number): Promise<void> => {
        const executor = await b.acquire('function');
        executor.put(task);
        b.clock.after(100, () => b.finish(executor, task));
      };
      for (const [task, event] of events.entries()) {
        const [chosen = 0, actor] = [...actors][event.which % actors.size] ?? [];
        if (event.do === 'actor') done.push(start(task));
        else if (event.do === 'feed') done.push(b.acquire('shared', 'a').then((executor) => executor.put(task)));
        else if (event.do === 'call') done.push(call(task));
        else if (event.do === 'end' && actor !== undefined) end(chosen);
        else if (event.do === 'rest' && actor !== undefined)
          actor.withdraw ??= b.pool.offer(actor.executor, () => b.clock.soon(() => end(chosen)));
        else if (actor !== undefined) {
          actor.withdraw?.();
          actor.withdraw = undefined;
        }
        await b.clock.pass(event.ms);
        expect(new Set([...actors.values()].map(({ executor }) => executor)).size).toBeLessThanOrEqual(4);
        expect(b.alive.length).toBeLessThanOrEqual(6);
      }
      await expect(b.during(Promise.all(done))).resolves.toHaveLength(done.length);
    }),
    { numRuns: rounds(200, 80) },
  );
}, 120_000);
